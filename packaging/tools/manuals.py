"""Man pages and shell completions, made from what the programs print as their help."""

import dataclasses
import re
import time

import completions
from common import EPOCH, gzipped, output

HEADING = re.compile(r"([A-Z][A-Za-z ]{2,30}):?")
ROW = re.compile(r"  (\S.*?) {2,}(\S.*)")


@dataclasses.dataclass
class Command:
    """`swiftwater`, `swiftwater lab drop`, …"""

    name: str
    summary: str
    lines: list

    def rows(self):
        return [found.groups() for found in map(ROW.fullmatch, self.lines) if found]

    def options(self):
        """Each option's name, the name of its value (or None), and its meaning."""
        for term, meaning in self.rows():
            if found := re.fullmatch(r"(?:-\w, )?(--[\w-]+)(?: <?(.*?)>?)?", term):
                yield found[1], found[2], meaning

    def actions(self):
        """The fixed words that may follow the name."""
        text = "\n".join(self.lines)
        if found := re.search(r"^  <action>.*\(values: (.*)\)", text, re.M):
            return found[1].split(", ")
        return re.findall(rf"^  {self.name} ([a-z-]+)\b", text, re.M)


def read(programs, name, summary):
    program, *words = name.split()
    text = output(programs / program, *words, "--help", COLUMNS="10000")
    # ArgumentParser's table is 26 columns wide: a longer term has its meaning on the next line.
    text = re.sub(r"^(  [-<].{21}\S) (?=[A-Za-z])", r"\1  ", re.sub(r"\n {26}(?=\S)", "  ", text), flags=re.M)
    return Command(name, summary, text.removeprefix("OVERVIEW: ").replace("USAGE: ", "Usage\n  ").splitlines())


def subcommands(programs, top):
    for term, summary in top.rows():
        if found := re.match(r"(?!swiftwater)(lab |queue )?[a-z][\w-]*", term):
            yield read(programs, f"{top.name} {found[0]}", summary)


def roff(text):
    text = text.replace("\\", r"\e").replace("-", r"\-").replace("'", r"\(aq").replace("`", r"\(ga").replace("…", "...")
    return r"\&" + text


def page(command, section, version, others):
    title = command.name.replace(" ", "-")
    lines = [f'.TH {title.upper()} {section} {time.strftime("%F", time.gmtime(EPOCH))} "Swiftwater {version}"', ".nh", ".ad l",
             ".SH NAME", rf"{title} \- {roff(command.summary)}", ".SH DESCRIPTION"]
    for line in command.lines:
        if not line:
            lines.append(".PP")
        elif heading := HEADING.fullmatch(line):
            lines.append(f".SH {heading[1].upper()}")
        elif (row := ROW.fullmatch(line)) and not row[1][0].isdigit():
            lines += [".TP", rf"\fB{roff(row[1])}\fR", roff(row[2])]
        elif line.startswith(" "):
            lines += [".RS 2", roff(line[2:]), ".RE"]
        else:
            lines.append(roff(line))
    return "\n".join([*lines, ".SH SEE ALSO", roff(others), ".PP", "/usr/share/doc/swiftwater/docs/operate/runbook.md", ""])


def files(programs, version):
    """By their paths below a prefix such as /usr."""
    daemon = read(programs, "swiftwaterd", "one member of a Swiftwater cluster")
    client = read(programs, "swiftwater", "talk to a Swiftwater cluster")
    commands = list(subcommands(programs, client))
    pages = [(daemon, 8, "swiftwater(1)"), (client, 1, "swiftwaterd(8), and a page for each command, such as swiftwater-get(1)")]
    made = {}
    for command, section, others in pages + [(command, 1, "swiftwater(1)") for command in commands]:
        path = f"share/man/man{section}/{command.name.replace(' ', '-')}.{section}.gz"
        made[path] = gzipped(page(command, section, version, others).encode())
    for top, below in [(daemon, []), (client, commands)]:
        table = completions.table(top, below)
        made[f"share/bash-completion/completions/{top.name}"] = completions.bash(top.name, table).encode()
        made[f"share/zsh/vendor-completions/_{top.name}"] = completions.zsh(top.name, table).encode()
        made[f"share/fish/vendor_completions.d/{top.name}.fish"] = completions.fish(top.name, table).encode()
    return made
