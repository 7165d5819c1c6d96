"""A slip in the settings must not drop a protection or open another store. A start and --check-config share these checks."""

import re

import pytest
from rig import OWN_NETWORK
from tls import Certificates

pytestmark = pytest.mark.suite(quick=True)


def attempt(rig, arguments="", **variables):
    """The exit code and the errors of --check-config."""
    env = {f"SWIFTWATER_{name}": value for name, value in variables.items()}
    words = arguments.split() if isinstance(arguments, str) else arguments
    done = rig.run(rig.binaries / "swiftwaterd", *words, "--check-config", env=env)
    return done.returncode, done.stderr


@pytest.mark.parametrize("program", ["", "etcd"])
def test_a_variable_that_differs_in_its_last_word_is_refused(rig, program):
    meant = {"ROOT_PASSWORD": "ROOT_PASSWORD_FILE", "ROOT_PASSWORD_PATH": "ROOT_PASSWORD_FILE", "ARCHIVE_KEY": "ARCHIVE_KEY_FILE",
             "ARCHIVE_URL": "ARCHIVE", "PEER_SECRET": "PEER_SECRET_FILE", "CERT_FILE": "CERT", "DATA_PATH": "DATA_DIR"}
    code, errors = attempt(rig, program, **dict.fromkeys(meant, "hunter2"))
    assert code and "hunter2" not in errors
    for name, setting in meant.items():
        assert f"SWIFTWATER_{name}: unknown setting. Did you mean SWIFTWATER_{setting}?" in errors


@pytest.mark.parametrize("program", ["", "etcd"])
def test_the_variables_of_kubernetes_and_of_the_client_are_harmless(rig, program):
    names = """PORT SERVICE_HOST SERVICE_PORT_API HTTP_PORT ARCHIVE_SERVICE_HOST PEER_PORT_2380_TCP_ADDR ENDPOINTS TOKEN HISTORY ETCD_USER
        MEMBER_DOMAIN LOCK_KEY LOCK_TOKEN CHANGED_KEY REVISION TYPE VALUE"""
    assert attempt(rig, program, **dict.fromkeys(names.split(), "x"))[0] == 0


def test_force_new_cluster_is_never_suggested(rig):
    (rig.directory / "file").write_text("new-cluster: true\nforce-cluster-on: n1\n")
    lines = ["--config file", "--force-new-clustr", "--force-new-cluster-in", "--force-new-cluster-o", "etcd --forc-new-cluster",
             "etcd --force-new-cluster-in"]
    attempts = [attempt(rig, line) for line in lines]
    attempts.append(attempt(rig, FORCE_NEW="1", FORCE_NEWCLUSTER="1", FORCE_NEW_CLUSTER_AT="n1"))
    for code, errors in attempts:
        assert code and not re.search("(?i)did you mean.*force", errors), errors


@pytest.mark.parametrize("arguments, variable, status, choice", [
    ("--force-new-cluster-on n1", "", 0, "--recovery-choice"), ("--config file", "", 0, "'recovery-choice'"),
    ("", "n1", 0, "SWIFTWATER_RECOVERY_CHOICE"), ("etcd", "n1", 0, "SWIFTWATER_RECOVERY_CHOICE"),
    ("etcd --force-new-cluster-on n1", "", 2, "SWIFTWATER_RECOVERY_CHOICE")])
def test_the_obsolete_force_setting_points_to_the_codes(rig, arguments, variable, status, choice):
    (rig.directory / "file").write_text("force-new-cluster-on: n1\n")
    code, errors = attempt(rig, arguments, FORCE_NEW_CLUSTER_ON=variable)
    assert code == status and errors.count("remove it") == 1 and choice in errors, errors
    assert not re.search("(?i)force.new.cluster(?!.on)", errors), errors


def test_an_empty_obsolete_setting_is_no_leftover(rig):
    (rig.directory / "file").write_text("force-new-cluster-on: ''\n")
    assert attempt(rig, ["--config", "file", "--force-new-cluster-on", ""], FORCE_NEW_CLUSTER_ON="") == (0, "")


def test_a_restriction_is_not_ignored_under_the_name_etcd(rig):
    code, errors = attempt(rig, "etcd", REQUIRE_CLIENT_CERT="true", PEER_ALLOWED_NAMES="a", CERT="client.crt")
    assert code and "use --client-cert-auth" in errors and "use --peer-cert-allowed-cn" in errors and "SWIFTWATER_CERT" not in errors
    assert attempt(rig, "etcd", REQUIRE_CLIENT_CERT="false", DATA_DIR="", CA="")[0] == 0


def test_an_empty_value_drops_no_protection(rig):
    files = """config data-dir root-password-file archive archive-key-file audit-log
        cert key ca crl peer-ca peer-crl peer-secret-file""".split()
    variables = [name.upper().replace("-", "_") for name in [*files, "require-client-cert", "peer-allowed-names"]]
    code, errors = attempt(rig, **dict.fromkeys(variables, ""))
    assert code == 64 and all(f"SWIFTWATER_{name} is empty" in errors for name in variables), errors
    (rig.directory / "file").write_text("".join(f"{name}: ''\n" for name in files[1:]))
    for arguments in ["--config", "file"], [word for name in files for word in (f"--{name}", "")]:
        code, errors = attempt(rig, arguments)
        assert code == 64 and all(f"--{name} is empty" in errors for name in files[1:]), errors
    assert "SWIFTWATER_ROOT_PASSWORD_FILE is empty" in attempt(rig, "etcd", ROOT_PASSWORD_FILE="")[1]
    assert attempt(rig, "--data-dir d", DATA_DIR="", JOIN="", RECOVERY_CHOICE="", RESET_ROOT_PASSWORD="", LOG_LEVEL="") == (0, "")


@pytest.mark.parametrize("flag", ["--config", "etcd --config-file"])
def test_an_empty_file_is_refused_but_one_of_comments_is_not(rig, flag):
    for text, is_valid in {"": False, " \n\n": False, "\ufeff\r\n": False, "# the defaults\n": True, "{}": True}.items():
        (rig.directory / "file").write_text(text)
        code, errors = attempt(rig, f"{flag} file")
        assert (code == 0, "file is empty" in errors) == (is_valid, not is_valid), text


@pytest.mark.parametrize("flags", [
    "--listen-client http://0.0.0.0:2379",
    "--listen-client http://[::]:2379 --insecure",
    "--listen-client-http http://192.0.2.1:2379",
    "--listen-client http://127.0.0.1:2379 --listen-peer http://0.0.0.0:2380",
    "--listen-client http://0.0.0.0:2379 --listen-peer http://0.0.0.0:2380 --allow-plaintext http://0.0.0.0:2379",
    "--listen-client https://0.0.0.0:2379,http://0.0.0.0:2379 --require-client-cert"])
def test_a_plaintext_listener_beyond_loopback_must_be_named(rig, flags):
    words = flags.split()
    if "https" in flags:
        (certificates := Certificates(rig)).member("n1")
        words += certificates.flags("n1")
    code, errors = attempt(rig, words)
    assert code == 64 and "--insecure" not in errors
    assert attempt(rig, words + errors.split()[-2:])[0] == 0


def test_local_listeners_metrics_and_etcds_flags_need_no_permission(rig):
    assert attempt(rig, "--listen-client http://localhost:1,http://[::1]:2,unix://a --listen-metrics http://0.0.0.0:3") == (0, "")
    assert attempt(rig, "--listen 0.0.0.0:1 --allow-plaintext http://0.0.0.0:1") == (0, "")
    assert attempt(rig, "etcd --listen-client-urls http://0.0.0.0:1 --advertise-client-urls http://192.0.2.1:1 "
                        "--listen-client-http-urls http://0.0.0.0:2 --listen-peer-urls http://[::]:2380")[0] == 0


def test_a_start_is_refused_before_it_makes_a_store(rig):
    (rig.directory / "empty").touch()
    for words in "--config empty", "--listen-client http://0.0.0.0:2379":
        rig.run(*OWN_NETWORK, rig.binaries / "swiftwaterd", *words.split(), status=64)
    assert not (rig.directory / "swiftwater-data").exists()
