"""The settings of the Python package, and its certificate files."""

import base64
import shutil
import traceback
from pathlib import Path

import pytest
import python_package
from expect import eventually
from tls import Certificates, SecureCluster

sw = python_package.load()


def test_a_setting_that_cannot_work_fails_at_once_and_shows_no_secret(rig):
    certificates = Certificates(rig)
    for name in "ann", "bob":
        certificates.make("client", name)
    certificates.openssl("pkey -in ann.key -aes256 -passout pass:word -out locked.key")
    ca, cert, key = certificates.flags("ann")[1::2]
    pem = Path(key).read_text()
    encoded = base64.b64encode(pem.encode()).decode()
    secrets = ["s3cret", pem.splitlines()[1][:40], encoded[:60]]
    for remedy, settings in [
        ("only the token", dict(token="s3cret\nmore")), ("only the token", dict(token="s3creté")), ("must be str", dict(token=b"s3cret")),
        ("must be str", dict(user="ann", password=["s3cret"])), ("`password`", dict(endpoints="http://ann:s3cret@127.0.0.1:1")),
        ("IPV6", dict(endpoints="[n1]:1")), ("path of a file", dict(cert=cert, key=pem)),
        ("path of a file", dict(cert=cert, key=pem.encode())), ("path of a PEM file", dict(cert=cert, key=encoded)),
        ("missing.crt", dict(ca="missing.crt")), ("no valid certificate", dict(ca=key)),
        ("one pair", dict(ca=ca, cert=cert, key=certificates.file("bob.key"))),
        ("openssl pkey", dict(cert=cert, key=certificates.file("locked.key"))),
    ]:
        with pytest.raises((ValueError, TypeError, OSError), match=remedy) as raised:
            sw.Client(**{"endpoints": "127.0.0.1:1"} | settings)
        report = "".join(traceback.format_exception(raised.value))
        assert not any(secret in report for secret in secrets)


def test_a_renewal_takes_effect_once_its_files_are_complete(caplog):
    with SecureCluster(members=1, client="root") as cluster:
        certificates = cluster.certificates
        certificates.make("client", "nobody")
        ca, cert, key = cluster.cli_flags[1::2]
        db = cluster.enter_context(sw.Client(cluster.endpoints, ca=ca, cert=cert, key=key))
        db.users.add("root")
        db.users.grant("root", "root")
        db.users.set_authentication(True)
        shutil.copy(certificates.file("nobody.key"), key)
        cluster.kill()
        cluster[0].start()
        eventually(lambda: db.set("k", "v") and "keeping the previous certificates" in caplog.text, "the client notices the new key")
        shutil.copy(certificates.file("nobody.crt"), cert)
        with pytest.raises(sw.Refused):
            eventually(lambda: not db.get("k"), "the client shows the new certificate")
