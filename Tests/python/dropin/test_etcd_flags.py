"""The translation of etcd's flags, variables and configuration file, as `etcd --print-config` shows it."""

import fnmatch
import json
import re
import shutil

import pytest
from etcd_rig import ETCD_BIN, output
from manual_pages import code_spans, page, rows
from rig import ROOT

pytestmark = pytest.mark.suite(basic=True)


def attempt(etcd, given, env=None):
    """`given` is a command line, or a configuration file if it ends in a newline."""
    if given.endswith("\n"):
        (etcd.directory / "etcd.yml").write_text(given)
        given = "--config-file etcd.yml"
    return etcd.run(etcd.link, "--print-config", *given.split(), env={"SWIFTWATER_MEMORY": "16GiB"} | (env or {}))


def settings(done, code=0):
    assert done.returncode == code, done.stderr
    return {name: json.loads(value) for name, value in re.findall(r"^([\w-]+): (.*?)  +#", done.stdout, re.M)}


def assert_has(done, expected, code=0):
    found = settings(done, code)
    assert {name: found.get(name) for name in expected} == expected


def help_sections(etcd):
    return {part.split(":\n")[0]: re.findall(r"^  --(\S+) ?(.*)", part, re.M) for part in output(etcd.run(etcd.link, "-h")).split("\n\n")}


@pytest.mark.parametrize("given, expected", [
    ("", {"name": "default", "data-dir": "default.etcd", "listen-client": "http://localhost:2379", "heartbeat": "100ms",
          "initial-peer-urls": "default=http://localhost:2380", "election-timeout": "1000ms", "token-ttl": "5m",
          "quota": str(2 << 30), "compact-after": None, "log-format": "zap", "require-client-cert": False, "ignore-cert-user": True}),
    ("-name x --name=Node.A --data-dir= --", {"data-dir": "Node.A.etcd", "initial-peer-urls": "Node.A=http://localhost:2380"}),
    ("--initial-cluster default=http://localhost:2380,b=http://[::1]:1, --initial-cluster-state existing",
     {"initial-peer-urls": "default=http://localhost:2380,b=http://[::1]:1", "bootstrap": "existing"}),
    ("--strict-reconfig-check=False --enable-grpc-gateway=0 -force-new-cluster",
     {"skip-reconfig-check": True, "disable-json": True, "force-new-cluster": True}),
    ("--max-txn-ops 0x100 --max-request-bytes 2_000_000 --max-learners 010",
     {"max-txn-ops": "256", "max-request-size": "2000000", "max-learners": "8"}),
    ("--experimental-watch-progress-notify-interval 1m1.5s", {"watch-progress-interval": "61500ms"}),
    ("--watch-progress-notify-interval 1µs --quota-backend-bytes -1", {"watch-progress-interval": "1ms", "quota": None}),
    ("--auto-compaction-retention 8 --auth-token-ttl 7200", {"compact-after": "8h", "token-ttl": "2h", "token-ttl-fixed": False}),
    ("--auto-compaction-retention 2h30m", {"compact-after": "150m"}),
    ("--auto-compaction-retention 1000 --auto-compaction-mode revision", {"compact-keep": "1000", "compact-after": None}),
    ("--auto-compaction-retention 9223372036854775807 --auth-token-ttl 18446744073709551615",
     {"compact-after": "36500d", "token-ttl": "36500d"}),
    ("--auth-token jwt,priv-key=k.pem,sign-method=RS256,ttl=10s", {"token-ttl": "10s", "token-ttl-fixed": True}),
    ("--trusted-ca-file ca.crt", {"require-client-cert": True, "ignore-cert-user": True}),
    ("--experimental-client-cert-auth --experimental-max-learners 3 --experimental-novelty 5 --experimental-other --name n",
     {"require-client-cert": True, "ignore-cert-user": False, "max-learners": "3", "name": "n"}),
    ("--log-level warn --log-format console --log-outputs default,systemd/journal --enable-v2=false --proxy off --wal-dir=",
     {"log-level": "warning", "log-format": "zap-console", "log-outputs": "stderr,systemd/journal"}),
    ("quota-backend-bytes: 8e9\nwatch-progress-notify-interval: 5000000000\nstrict-reconfig-check: no\nproxy: off\n",
     {"quota": "8000000000", "watch-progress-interval": "5s", "skip-reconfig-check": True}),
    ('{"Name": "j", "data-dir": null, "log-outputs": ["stdout", "a.log"]}\n', {"data-dir": "j.etcd", "log-outputs": "stdout,a.log"}),
    ("\ufeff---\r\nname: a\r\nname: b\r\nlisten-client-urls: >\r\n  http://127.0.0.1:2,\r\n  http://127.0.0.1:1\r\n",
     {"name": "b", "listen-client": "http://127.0.0.1:1,http://127.0.0.1:2"}),
    ("client-transport-security: &both\n  allowed-cn: [a, b]\n  client-cert-auth: true\n  crl-file: c\n"
     "peer-transport-security:\n  <<: *both\n  crl-file: p\n",
     {"client-allowed-names": "a,b", "peer-allowed-names": "a,b", "require-peer-cert": True, "crl": "c", "peer-crl": "p"}),
    ("client-cert-auth: true\nloop: &a {again: *a}\n", {"require-client-cert": True}),
])
def test_settings_are_translated(etcd, given, expected):
    assert_has(attempt(etcd, given), expected)


@pytest.mark.parametrize("given, code, message", [
    ("--data-dri x", 2, "not defined: -data-dri\nDid you mean --data-dir?"),
    ("--memory 1GiB", 2, "SWIFTWATER_MEMORY"),
    ("--experimental-peer-cert-allowed-uri x", 2, "not defined"),
    ("--name", 2, "needs an argument"),
    ("--heartbeat-interval 100ms", 2, "-heartbeat-interval"),
    ("--snapshot-count -1", 2, "-snapshot-count"),
    ("--client-cert-auth=yes", 2, "true or false"),
    ("--watch-progress-notify-interval 5", 2, "duration"),
    ("--listen-peer-urls 127.0.0.1:2380", 2, "http://HOST:PORT"),
    ("--initial-cluster-state old", 2, "new, existing"),
    ("--client-cert-auth true", 1, "--client-cert-auth=true"),
    ("--heartbeat-interval 201", 1, "5 times --heartbeat-interval"),
    ("--election-timeout 50001", 1, "at most 50000"),
    ("--listen-client-urls http://127.0.0.1:1", 1, "--advertise-client-urls is required"),
    ("--listen-peer-urls http://example.invalid:1", 1, "expected IP"),
    ("--listen-peer-urls https://127.0.0.1:1", 1, "--peer-cert-file and --peer-key-file"),
    ("--listen-metrics-urls https://127.0.0.1:1", 1, "--cert-file"),
    ("--peer-cert-allowed-cn ,", 1, "only empty items"),
    ("--corrupt-check-time 1s --experimental-corrupt-check-time 1s", 1, "conflicting"),
    ("--auto-compaction-retention 1d", 1, "--auto-compaction-retention"),
    ("--auth-token jwt,ttl=soon", 1, "ttl"),
    ("--auth-token=", 1, "password sign-in"),
    ("--discovery-srv example.invalid", 1, "--discovery-srv is not supported"),
    ("--wal-dir wal", 1, "--wal-dir is not supported"),
    ("--config-file missing.yml", 1, "missing.yml: No such file"),
    ("proxy: on\n", 1, "proxy (etcd.yml:1) is not supported"),
    ("discovery-config:\n  endpoints: [a]\n", 1, "no discovery"),
    ("name: a\nmax-request-bytes: 10\n", 1, "--max-request-bytes comes from max-request-bytes (etcd.yml:2)"),
    ("peer-transport-security:\n  allow-cn: [a]\n", 1, 'etcd.yml:2: "peer-transport-security.allow-cn" is unknown'),
    ("peer-transport-security:\n  force-new-cluster: true\n", 1, "is unknown"),
    ("client_transport_security:\n  client-cert-auth: true\n", 1, "restrict access"),
    ("name: a\n---\nclient-cert-auth: true\n", 1, "second YAML document"),
    ("name: [a\n", 1, "etcd.yml:2"),
])
def test_refusals_name_what_the_user_wrote(etcd, given, code, message):
    done = attempt(etcd, given)
    assert done.returncode == code and message in done.stderr, done.stderr


def test_each_transport_security_section_configures_its_own_listeners(etcd):
    def section(side):
        files = {key: f"{side}.{key}" for key in ["cert-file", "key-file", "client-cert-file", "client-key-file", "trusted-ca-file"]}
        return files | {"allowed-hostname": [side], "auto-tls": side == "client", "skip-client-san-verification": side == "peer"}
    done = attempt(etcd, json.dumps({f"{side}-transport-security": section(side) for side in ["client", "peer"]}) + "\n")
    assert_has(done, {
        "cert": "client.cert-file", "key": "client.key-file", "ca": "client.trusted-ca-file", "client-allowed-hosts": "client",
        "peer-cert": "peer.cert-file", "peer-key": "peer.key-file", "peer-ca": "peer.trusted-ca-file", "peer-allowed-hosts": "peer",
        "peer-dial-cert": "peer.client-cert-file", "peer-dial-key": "peer.client-key-file", "auto-tls": True, "peer-auto-tls": False,
        "peer-skip-address-check": True}, code=1)
    assert "No such file" in done.stderr


def test_variables(etcd):
    done = attempt(etcd, "--data-dir d", {
        "ETCD_NAME": "n", "ETCD_DATA_DIR": "", "ETCD_CLIENT_CERT_AUTH": "True", "ETCD_VERSION": "3.6", "ETCD_ROOT_PASSWORD": "secret",
        "ETCD_DISCOVERY_PASSWORD": "secret", "SWIFTWATER_MEMORY": "1GiB", "SWIFTWATER_CERT": "client.crt", "SWIFTWATER_NAME": "other"})
    assert_has(done, {"name": "n", "data-dir": "d", "require-client-cert": True, "memory": "1GiB", "quota": None, "cert": None})
    assert "ETCD_ROOT_PASSWORD" in done.stderr and "SWIFTWATER_CERT" in done.stderr and "secret" not in done.stderr
    for name, value in [("ETCD_NAME", "n"), ("ETCD_ELECTION_TIMEOUT", "1s"), ("ETCD_TLS_MIN_VERSION", "1.2"), ("SWIFTWATER_MEMORY", "1")]:
        done = attempt(etcd, "--name n", {name: value})
        assert done.returncode == 1 and name in done.stderr, done.stderr


def test_a_file_displaces_other_settings_unless_they_restrict_access(etcd):
    refused = attempt(etcd, "name: file\n", {"ETCD_CLIENT_CERT_AUTH": "true"})
    assert refused.returncode == 1 and "ETCD_CLIENT_CERT_AUTH" in refused.stderr
    done = attempt(etcd, "--name flag --wal-dir w", {
        "ETCD_CONFIG_FILE": "etcd.yml", "ETCD_DATA_DIR": "d", "ETCD_AUTH_TOKEN": "jwt,ttl=10m", "ETCD_CLIENT_CERT_AUTH": "false"})
    assert_has(done, {"name": "file", "data-dir": "file.etcd"})
    assert "--name, --wal-dir" in done.stderr


def test_limits_above_the_native_maximum_are_lowered_with_a_warning(etcd):
    done = attempt(etcd, f"--max-request-bytes {32 << 20} --max-txn-ops 1000000 --quota-backend-bytes {12 << 30}")
    assert_has(done, {"max-request-size": str(15 << 20), "max-txn-ops": "30000", "quota": str(12 << 30)})
    assert done.stderr.count("is lowered") == 2 and "--quota-backend-bytes is above" in done.stderr


def test_the_translation_is_a_native_configuration_file(etcd):
    done = attempt(etcd, "--name n --auto-compaction-retention 1")
    (etcd.directory / "native.yml").write_text(done.stdout)
    assert settings(etcd.run(etcd.binaries / "swiftwaterd", "--config", "native.yml", "--print-config")) == settings(done)


@pytest.mark.parametrize("program", [ETCD_BIN / "etcd", ROOT / ".venv/etcd/usr/bin/etcd"], ids=["current", "3.4"])
def test_every_flag_of_real_etcd_is_known(etcd, program):
    real = etcd.run(program, "--help")
    theirs = set(re.findall(r"^ +--([\w-]+)", real.stdout + real.stderr, re.M))
    ours = {name for flags in help_sections(etcd).values() for name, _ in flags}
    assert len(theirs) > 70
    assert {name for name in theirs - ours if name.removeprefix("experimental-") not in ours} == set()


def test_every_ignored_flag_is_reported_and_changes_nothing(etcd):
    samples = {"DURATION": "1s", "NUMBER": "1", "": "true"}
    flags = {name: samples.get(kind, kind.split("|")[0])
             for title, flags in help_sections(etcd).items() if title.startswith("Ignored") for name, kind in flags}
    done = attempt(etcd, " ".join(f"--{name}={value}" for name, value in flags.items()))
    assert len(flags) > 50 and sorted(re.findall(r"^--(\S+) is ignored: ", done.stderr, re.M)) == sorted(flags)
    assert settings(done) == settings(attempt(etcd, ""))


def test_the_manual_lists_exactly_the_honoured_and_refused_flags(etcd):
    patterns = [pattern for row in rows(page("reference/etcd-flags"), "Flags") for pattern in code_spans(row[0])]
    for title, flags in help_sections(etcd).items():
        for name, _ in flags:
            assert any(fnmatch.fnmatch(name, pattern) for pattern in patterns) != title.startswith(("Ignored", "Program")), name


def test_a_link_a_copy_and_the_subcommand_are_the_same_program(etcd):
    copy = shutil.copy(etcd.link, etcd.directory / "etcd-3.6")
    for command in [[etcd.link], [copy], [etcd.binaries / "swiftwaterd", "etcd"]]:
        assert re.fullmatch(r"etcd Version: 3\.6\.\d+\nSwiftwater Version: \S+\n", output(etcd.run(*command, "-version")))
        proxy = etcd.run(*command, "grpc-proxy", "start")
        assert proxy.returncode == 1 and "not supported" in proxy.stderr


@pytest.mark.parametrize("line, code", [
    ("enable-v2: true", 0), ("enable-v2: maybe", 0), ("v2-deprecation: not-yet", 0),
    ("wal-dir: d/wal", 0), ("wal-dir: ./d//member/wal/", 0), ("wal-dir: d-wal", 1), ("wal-dir: d/../wal", 1)])
def test_leftovers_of_old_guides_in_a_file(etcd, line, code):
    assert attempt(etcd, f"data-dir: d/\n{line}\n").returncode == code
