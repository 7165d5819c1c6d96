"""Every flag of swiftwaterd as a flag, an environment variable, and a key in YAML and JSON; and what it says of mistakes."""

import json
import pathlib
import re
import subprocess

import httpx
import pytest
import yaml
from expect import equal, eventually, true
from rig import OWN_NETWORK, free_address, free_ports

pytestmark = pytest.mark.suite(quick=True)
WAYS = ["flags", "environment", "settings.yaml", "settings.json"]
# By what the help calls a flag's value. None of them is a default.
SAMPLES = {"": True, "host:port": "127.0.0.9:9", "name=host:port,…": "a=h:1,b=h:2", "size": "3KiB", "time": "7s", "level": "error",
           "format": "json", "http://host:port": "http://h:1", "share": "0.5", "count": "9", "days": "9", "version": "TLS1.3",
           "url,…": "http://h:1,https://h:2", "name=url,…": "a=http://h:1", "mode": "majority", "HASH": "bcrypt"}


def variable(name):
    return "SWIFTWATER_" + name.upper().replace("-", "_")


def say(settings, way):
    """The arguments and the environment that say `settings` in this way."""
    lists = {name: value if isinstance(value, list) else [value] for name, value in settings.items()}
    if way == "flags":
        return [f"--{name}" if value is True else f"--{name}={value}" for name, values in lists.items() for value in values], {}
    if way == "environment":
        return [], {variable(name): ",".join(map(str, values)) for name, values in lists.items()}
    pathlib.Path(way).write_text(json.dumps(settings, indent="\t") if way.endswith("json") else yaml.safe_dump(settings))
    return ["--config", way], {}


@pytest.fixture(autouse=True)
def in_the_rigs_directory(rig, monkeypatch):
    monkeypatch.chdir(rig.directory)


def run(rig, *arguments, prefix=(), **environment):
    return rig.run(*prefix, rig.binaries / "swiftwaterd", *arguments, env=environment)


def running(rig, name, arguments, environment, until, program="swiftwaterd", **options):
    """Returns the process once its output holds `until`."""
    process = rig.spawn(name, rig.binaries / program, *arguments, env=environment, **options)
    eventually(lambda: until in process.log() or not process.is_running, until)
    process.assert_running()
    return process


@pytest.mark.parametrize("way", WAYS)
def test_every_flag_of_the_help_is_read_from_every_source(rig, way, monkeypatch):
    monkeypatch.delenv("SWIFTWATER_IO_THREADS")
    flags = dict(re.findall(r"^  --([a-z-]+)(?: <(\S+)>)?", run(rig, "--help").stdout.partition("USAGE:")[2], re.M))
    settings = {name: SAMPLES.get(kind, f"some {name}") for name, kind in flags.items()
                if name not in ("version", "config", "check-config", "print-config")}
    true(len(settings) >= 26, f"the help names all flags: {flags}")
    settings["listen"] = ["127.0.0.9:1", "[::1]:2"]
    arguments, environment = say(settings, way)
    printed = run(rig, "--print-config", *arguments, **environment).stdout
    equal(yaml.safe_load(printed), settings)
    for name in settings:
        origin = {"flags": "the command line", "environment": variable(name)}.get(way, rf"{way}:\d+")
        true(re.search(rf"^{name}: .*# from {origin}$", printed, re.M), f"{name} comes from {origin}:\n{printed}")


@pytest.mark.parametrize("way", WAYS)
def test_members_obey_every_source(rig, way):
    for words in (["ca"], ["member", "a", "127.0.0.1"]):
        rig.swiftwater("certs", *words, status=0)
    first, second, web, other = (free_address() for _ in range(4))
    founder = {"name": "a", "data-dir": f"a-{way}", "listen": [first, second], "http": web, "http-names": "alias", "insecure": True,
               "initial-cluster": [f"a={first}"], "cert": "certs/a.crt", "key": "certs/a.key", "ca": "certs/ca.crt",
               "max-value-size": 8, "audit-log": f"audit-{way}", "audit-data": True, "enable-faults": True, "log-format": "json",
               "log-level": "notice"}
    learner = {"name": "b", "data-dir": f"b-{way}", "listen": other, "join": first, "learner": True}
    said = running(rig, "a", *say(founder, way), "became leader").log
    running(rig, "b", *say(learner, way), "belongs to the cluster")
    equal([rig.swiftwater("--endpoints", second, "set", "k", "v" * size).returncode for size in (8, 9)], [0, 2])
    true("learner" in rig.swiftwater("--endpoints", first, "members").stdout, "b does not vote")
    true("certificate_left" in httpx.get(f"http://{web}/metrics", headers={"Host": "alias"}, timeout=60).text, "a has a certificate")
    eventually(lambda: "KV/Set" in pathlib.Path(founder["audit-log"]).read_text(), "the audit trail has the write")
    true(pathlib.Path(founder["data-dir"], "identity").exists() and "FAULTS ARE ENABLED" in said(), said())
    equal({json.loads(line)["level"] for line in said().splitlines()}, {"notice", "warning"})


def test_a_flag_wins_over_the_environment_and_that_over_the_file(rig):
    pathlib.Path("f").write_text("name: file\ndata-dir: 007\ninsecure: true\nlisten: [127.0.0.1:1, 127.0.0.1:2]\n")
    printed = run(rig, "--print-config", "--name", "flag", "--listen", "127.0.0.1:3",
                  SWIFTWATER_CONFIG="f", SWIFTWATER_NAME="variable", SWIFTWATER_INSECURE="false", SWIFTWATER_DATA_DIR="").stdout
    found = yaml.safe_load(printed)
    equal([found[name] for name in ("name", "data-dir", "insecure", "listen")], ["flag", "007", False, ["127.0.0.1:3"]])
    true('over "variable" from SWIFTWATER_NAME, over "file" from f:1' in printed, printed)
    pathlib.Path("f").write_text(printed)
    equal(yaml.safe_load(run(rig, "--print-config", "--config", "f").stdout), found)


def refused(rig, text, *lines, **environment):
    pathlib.Path("f").write_text(text)
    for action in (["--check-config"], []):
        done = run(rig, "--config", "f", *action, prefix=OWN_NETWORK, **environment)
        equal(done.returncode, 64)
        for line in lines:
            true(re.search(line, done.stderr, re.M), f"no {line} in:\n{done.stderr}")


def test_all_mistakes_of_a_file_are_named_by_line(rig):
    refused(rig, "data_dir: x\nheartbeat: soon\nname: a\nname: b\ninsecure: maybe\ncert:\n"
            "http: [a, b]\nlisten: {a: b}\nconfig: g\n---\nlisen: x\n",
            "^f:1: .*Did you mean 'data-dir'", "^f:2: .*soon", "^f:4: .*line 3", "^f:5: .*true or false", "^f:6: .*no value",
            "^f:7: .*one value", "^f:8: .*list", "^f:9: ", "^f:11: .*'listen'", SWIFTWATER_HEARTBEAT="20ms")
    refused(rig, "name: a\nhttp: a: b\n", "^f:2:8: ")
    refused(rig, "name:\u00a0a\nhttp: b\n", "line 1 has a tab or a no-break space")
    refused(rig, "name: a\nlisten:\n\t- b\n", "line 3 has a tab")
    refused(rig, "name: a\n\x1a", "^f:2: .*plain UTF-8 text")
    refused(rig, "- name\n", "^f:1: expected keys")
    equal(run(rig, "--config", "missing").stderr, "missing: No such file or directory\n")


def test_contradictions_name_their_sources(rig):
    refused(rig, "\nheartbeat: 2s\n", "twice", "--heartbeat comes from f:2", "comes from SWIFTWATER_ELECTION_TIMEOUT",
            SWIFTWATER_ELECTION_TIMEOUT="1s")
    refused(rig, '{"listen":"0.0.0.0:1"}', "without TLS", "--listen comes from f:1")
    refused(rig, "cert: no.crt\nkey: no.key\nca: no-ca.crt\n", "no-ca.crt", "--ca comes from f:3")


def test_a_misspelt_variable_is_an_error_and_those_of_others_are_not(rig):
    refused(rig, "# defaults\n", "Did you mean SWIFTWATER_DATA_DIR", "^SWIFTWATER_LEARNER: .*true or false",
            SWIFTWATER_DATADIR="x", SWIFTWATER_LEARNER="2")
    others = ["PORT", "PORT_7401_TCP_ADDR", "SERVICE_HOST", "PEERS_SERVICE_PORT", "ENDPOINTS", "TOKEN", "COLOUR"]
    done = run(rig, "--check-config", "--config", "f", **{variable(name): "x" for name in others})
    equal((done.returncode, done.stderr), (0, "SWIFTWATER_COLOUR is not a known setting and is ignored\n"))
    true(not pathlib.Path("swiftwater-data").exists(), "a check makes no data directory")


def test_the_default_election_timeout_is_one_that_a_loaded_host_keeps(rig):
    """Before it is made shorter, run `steady.py --busy 8`."""
    equal(yaml.safe_load(run(rig, "--print-config").stdout)["election-timeout"], "500ms")


def test_members_of_up_inherit_no_settings(rig):
    port, web = free_ports(2)
    arguments = ["up", "--nodes", "1", "--data-dir", "up", "--base-port", str(port), "--http-base-port", str(web)]
    up = running(rig, "up", arguments, {"SWIFTWATER_CRL": "missing"}, str(port), program="swiftwater", stdin=subprocess.PIPE)
    rig.callback(up.stop)
    rig.swiftwater("--endpoints", f"127.0.0.1:{port}", "--timeout", "30s", "set", "k", "v", status=0)
