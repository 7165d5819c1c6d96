"""Completions for bash, zsh and fish. Each script finds the command that has been typed so far, and looks it up in the same table."""

import dataclasses
import re
from shlex import quote


@dataclasses.dataclass
class Table:
    # Command: the words and options that may follow it, with their meanings.
    offers: dict
    # Option that takes a value: its choices. Without any, the shell offers files.
    values: dict


def choices(value, meaning):
    if found := re.search(r"\(values: ([^;)]*)", meaning):
        return found[1].split(", ")
    return value.split("|") if "|" in value and "file" not in value else []


def table(top, commands):
    offers, values = {}, {}
    for command in [top, *commands]:
        options = [*top.options(), *command.options()]
        offers[command.name] = {name: meaning for name, _, meaning in options if name != "--version" or command is top}
        values |= {name: choices(value, meaning) for name, value, meaning in options if value}
    for command in commands:
        words = command.name.split()
        for count in range(1, len(words)):
            offers.setdefault(" ".join(words[:count]), {})[words[count]] = command.summary if count == len(words) - 1 else ""
        offers |= {f"{command.name} {action}": dict(offers[command.name]) for action in command.actions()}
        offers[command.name] |= dict.fromkeys(command.actions(), "")
    return Table(offers, values)


def lookup(name, table, typed, entry):
    """The part that bash and zsh share: sets `offers` from the words `typed` before the cursor. `entry` formats one offer."""
    cases = {option: dict.fromkeys(words, "") for option, words in table.values.items()} | table.offers
    arms = "\n".join(f"        {quote(key)}) offers=({' '.join(quote(entry(*offer)) for offer in offers.items())}) ;;"
                     for key, offers in cases.items())
    return f"""    local command={name} option= word
    local -a offers
    for word in {typed}; do
        if [[ -n $option ]]; then
            [[ $word == '=' ]] || option=
            continue
        fi
        case $word in {'|'.join(table.values)}) option=$word ;; esac
        case "$command $word" in {'|'.join(map(quote, table.offers))}) command="$command $word" ;; esac
    done
    case ${{option:-$command}} in
{arms}
    esac"""


def bash(name, table):
    return f"""_{name}() {{
{lookup(name, table, '"${COMP_WORDS[@]:1:COMP_CWORD-1}"', lambda word, _: word)}
    local current=${{COMP_WORDS[COMP_CWORD]#=}}
    [[ $current == -* ]] || offers=("${{offers[@]##-*}}")
    mapfile -t COMPREPLY < <(compgen -W "${{offers[*]}}" -- "$current")
}}
complete -o default -F _{name} {name}
"""


def zsh(name, table):
    return f"""#compdef {name}
{lookup(name, table, '"${(@)words[2,CURRENT-1]}"', lambda word, meaning: f"{word}:{meaning}".removesuffix(":"))}
    [[ $PREFIX == -* ]] || offers=(${{offers:#-*}})
    _describe {name} offers || _files
"""


def fish(name, table):
    lines = [f"""function __{name}_at
    set -l command {name}
    set -l previous ''
    for word in (commandline -opc)
        if not contains -- $previous {' '.join(table.values)}
            contains -- "$command $word" {' '.join(map(quote, table.offers))}; and set command "$command $word"
        end
        set previous $word
    end
    test "$command" = "$argv"
end"""]
    for command, offers in table.offers.items():
        for word, meaning in offers.items():
            offer = f"-l {word[2:]}" if word.startswith("--") else f"-f -a {word}"
            if word in table.values:
                offer += f" -x -a {quote(' '.join(table.values[word]))}" if table.values[word] else " -r -F"
            lines.append(f"complete -c {name} -n '__{name}_at {command}' {offer} -d {quote(meaning)}")
    return "\n".join(lines) + "\n"
