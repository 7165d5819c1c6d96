"""swiftwaterd accepts URLs as addresses, and PEM files as Windows saves them."""

import os
import shutil

import pytest
from rig import OWN_NETWORK, Rig, free_address

pytestmark = pytest.mark.suite(quick=True, io_threads=2)
FILES = {"--cert": "n1.crt", "--key": "n1.key", "--ca": "ca.crt", "--crl": "ca.crl"}
TLS = [word for pair in FILES.items() for word in pair]


@pytest.fixture
def check(rig):
    def check(*flags, **options):
        done = rig.run(rig.binaries / "swiftwaterd", "--check-config", "--name", "n1", *flags, **options)
        return done.returncode, done.stderr
    return check


@pytest.fixture(scope="module")
def originals():
    with Rig() as rig:
        for words in (["ca"], ["member", "n1", "127.0.0.1"], ["client", "old"], ["revoke", "old"]):
            rig.swiftwater("certs", *words, status=0)
        yield rig.directory / "certs"


@pytest.fixture
def certs(originals, rig):
    return shutil.copytree(originals, rig.directory / "certs")


@pytest.mark.parametrize("flag", ["--listen=", "--advertise=", "--http=", "--join=", "--initial-cluster=n1=127.0.0.1:7401, n2="])
def test_urls_are_addresses(check, flag, certs):
    assert check(flag + "HTTP://127.0.0.1:7402/") == (0, "")
    assert check(flag + "https://127.0.0.1:7402", *TLS, cwd=certs) == (0, "")
    code, errors = check(flag + "https://127.0.0.1:7402")
    assert code == 64 and "TLS is off" in errors
    assert check(flag + "http://127.0.0.1:7402/path")[0] == 64


@pytest.mark.parametrize("encoding", ["utf-16-le", "utf-16-be"])
def test_pem_files_from_windows(check, encoding, certs):
    for name in FILES.values():
        (certs / name).write_text("\ufeff" + (certs / name).read_text(), encoding=encoding, newline="\r\n")
    assert check(*TLS, cwd=certs) == (0, "")


def test_aws_settings_in_another_encoding_are_not_skipped(check, rig):
    (rig.directory / ".aws").mkdir()
    (rig.directory / ".aws/config").write_text("[default]\nregion = eu-west-1\n", encoding="utf-16-le")
    env = {"HOME": str(rig.directory), "AWS_ENDPOINT_URL": f"http://{free_address()}"}
    code, errors = check("--archive", "s3://bucket", env=env | {"AWS_ACCESS_KEY_ID": "a", "AWS_SECRET_ACCESS_KEY": "b"})
    assert code == 64 and ".aws/config: it is not UTF-8" in errors


def test_an_encrypted_key_names_the_remedy(check, rig, certs):
    rig.run("openssl", "pkey", "-in", "n1.key", "-aes128", "-passout", "pass:secret", "-out", "enc.key", cwd=certs, status=0)
    code, errors = check(*TLS, "--key", "enc.key", cwd=certs)
    assert code == 64 and "enc.key is encrypted; decrypt it with `openssl pkey`" in errors


@pytest.mark.parametrize("name", ["n1.crt", "ca.crt"])
def test_a_half_written_bundle_is_refused(check, name, certs):
    (certs / name).write_text((certs / name).read_text() + (certs / "ca.crt").read_text()[:200])
    code, errors = check(*TLS, cwd=certs)
    assert code == 64 and f"cannot read a certificate from {name}" in errors


@pytest.mark.parametrize("flags", [
    "--data-dir file", "--data-dir file/below", "--data-dir .", "--audit-log missing/audit", "--log-outputs stderr,.",
    "--bootstrap existing", "--bootstrap majority --initial-peer-urls other=http://127.0.0.1:1",
    "--initial-cluster n1=127.0.0.1:1 --advertise 127.0.0.1:2"])
def test_check_config_refuses_what_a_start_would(check, rig, flags):
    (rig.directory / "file").touch()
    assert check("--audit-log", "new", "--log-outputs", "file")[0] == 0
    assert check(*flags.split())[0] == 64
    assert os.listdir(rig.directory) == ["file"]
    assert rig.run(*OWN_NETWORK, rig.binaries / "swiftwaterd", "--listen", "127.0.0.1:0", *flags.split()).returncode in (64, 65, 74)


def test_errors_quote_only_the_start_of_a_long_setting(check, rig):
    long = "some words " * 2_000
    (rig.directory / "long.yaml").write_text(f"quota: {long}\n")
    for flags in (["--config", "long.yaml"], ["--quota", long], ["--cipher-suites", long]):
        status, said = check(*flags)
        assert status == 64 and "'some words" in said and flags[0].replace("config", "quota") in said and len(said) < 1_000
