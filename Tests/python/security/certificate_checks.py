"""`swiftwaterd --check-config` refuses certificates with which no cluster forms, and says why.

    certificate_checks.py BINARIES
"""

import contextlib
import pathlib
import subprocess
import sys
import tempfile

from expect import true
from runner import Runner

NEW_KEY = "-newkey ec -pkeyopt ec_paramgen_curve:P-256 -nodes"
AUTHORITY = "basicConstraints=critical,CA:TRUE"
# Title, part of the complaint (None: valid), and what differs from a sound certificate.
CASES = [
    ("a sound certificate", None, {}),
    ("a wildcard name", None, {"host": "n1.example.test"}),
    ("an intermediate in --cert", None, {"issuer": "middle", "chain": ["middle"]}),
    ("an intermediate in --ca", None, {"issuer": "middle", "trusted": ["root", "middle"]}),
    ("for servers only", "excludes clientAuth", {"usage": "serverAuth"}),
    ("for clients only", "extended key usage", {"usage": "clientAuth"}),
    ("an intermediate for servers only", "excludes clientAuth", {"issuer": "narrow", "chain": ["narrow"]}),
    ("--ca without the root", "root authority", {"issuer": "middle", "trusted": ["middle"]}),
    ("a missing intermediate", "intermediates", {"issuer": "middle"}),
    ("another authority", "root authority", {"trusted": ["other"]}),
    ("expired", "expired", {"days": -1}),
    ("another address", "not valid for 127.0.0.2", {"host": "127.0.0.2"}),
    ("another name", "not valid for n1.other.test", {"host": "n1.other.test"}),
]


def openssl(words):
    subprocess.run(["openssl", *words.split()], check=True, capture_output=True)


def sign(name, issuer, *extensions, days=90):
    pathlib.Path("extensions").write_text("\n".join(extensions))
    openssl(f"req -new {NEW_KEY} -keyout {name}.key -subj /CN={name} -out request")
    openssl(f"x509 -req -in request -CA {issuer}.crt -CAkey {issuer}.key -days {days} -extfile extensions -out {name}.crt")


def bundle(file, names):
    pathlib.Path(file).write_text("".join(pathlib.Path(f"{name}.crt").read_text() for name in names))
    return file


def flags(issuer="root", chain=(), trusted=("root",), usage="serverAuth,clientAuth", days=90, host="127.0.0.1"):
    sign("n1", issuer, f"extendedKeyUsage={usage}", "subjectAltName=IP:127.0.0.1,DNS:*.example.test", days=days)
    return ["--cert", bundle("cert", ["n1", *chain]), "--key", "n1.key", "--ca", bundle("ca", trusted),
            "--initial-cluster", f"n1={host}:1,n2=127.0.0.1:2"]


def revoked(binaries):
    for words in (["ca"], ["member", "n1", "127.0.0.1"], ["revoke", "n1"]):
        subprocess.run([binaries / "swiftwater", "certs", *words], check=True, capture_output=True)
    return ["--cert", "certs/n1.crt", "--key", "certs/n1.key", "--ca", "certs/ca.crt", "--crl", "certs/ca.crl"]


def check(binaries, complaint, words):
    done = subprocess.run([binaries / "swiftwaterd", "--check-config", "--name", "n1", *words], capture_output=True, text=True)
    true(done.returncode == (64 if complaint else 0) and (complaint or "") in done.stderr, f"{done.returncode}: {done.stderr}")


def main():
    runner, binaries = Runner(), pathlib.Path(sys.argv[1]).resolve()
    with tempfile.TemporaryDirectory() as directory, contextlib.chdir(directory):
        for name in ("root", "other"):
            openssl(f"req -x509 {NEW_KEY} -keyout {name}.key -out {name}.crt -subj /CN={name} -days 90")
        sign("middle", "root", AUTHORITY)
        sign("narrow", "root", AUTHORITY, "extendedKeyUsage=serverAuth")
        for title, complaint, changes in CASES:
            runner.check(title, check, binaries, complaint, flags(**changes))
        runner.check("revoked", check, binaries, "--crl revokes", revoked(binaries))
    return runner.finish()


if __name__ == "__main__":
    sys.exit(main())
