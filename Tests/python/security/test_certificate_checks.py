"""`swiftwaterd --check-config` refuses certificates with which no cluster forms, and says why."""

import pytest
from expect import equal, true
from rig import Rig
from tls import Certificates

pytestmark = pytest.mark.suite(quick=True)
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


def openssl(rig, words):
    rig.run("openssl", *words.split(), status=0)


def sign(rig, name, issuer, *extensions, days=90):
    (rig.directory / "extensions").write_text("\n".join(extensions))
    openssl(rig, f"req -new {NEW_KEY} -keyout {name}.key -subj /CN={name} -out request")
    openssl(rig, f"x509 -req -in request -CA {issuer}.crt -CAkey {issuer}.key -days {days} -extfile extensions -out {name}.crt")


def bundle(rig, file, names):
    (rig.directory / file).write_text("".join((rig.directory / f"{name}.crt").read_text() for name in names))
    return file


def flags(rig, issuer="root", chain=(), trusted=("root",), usage="serverAuth,clientAuth", days=90, host="127.0.0.1"):
    sign(rig, "n1", issuer, f"extendedKeyUsage={usage}", "subjectAltName=IP:127.0.0.1,DNS:*.example.test", days=days)
    return ["--cert", bundle(rig, "cert", ["n1", *chain]), "--key", "n1.key", "--ca", bundle(rig, "ca", trusted),
            "--initial-cluster", f"n1={host}:1,n2=127.0.0.1:2"]


def check(rig, complaint, words):
    done = rig.run(rig.binaries / "swiftwaterd", "--check-config", "--name", "n1", *words)
    true(done.returncode == (64 if complaint else 0) and (complaint or "") in done.stderr, f"{done.returncode}: {done.stderr}")


@pytest.fixture(scope="module")
def authorities():
    with Rig() as rig:
        for name in ("root", "other"):
            openssl(rig, f"req -x509 {NEW_KEY} -keyout {name}.key -out {name}.crt -subj /CN={name} -days 90")
        sign(rig, "middle", "root", AUTHORITY)
        sign(rig, "narrow", "root", AUTHORITY, "extendedKeyUsage=serverAuth")
        yield rig


@pytest.mark.parametrize("complaint, changes", [pytest.param(*case, id=title) for title, *case in CASES])
def test_certificate(authorities, complaint, changes):
    check(authorities, complaint, flags(authorities, **changes))


def test_revoked(rig):
    certificates = Certificates(rig)
    certificates.member("n1")
    certificates.make("revoke", "n1")
    check(rig, "--crl revokes", [*certificates.flags("n1"), "--crl", certificates.file("ca.crl")])


@pytest.mark.parametrize("flag", ["--crl", "--peer-crl"])
def test_a_revocation_list_needs_a_trusted_issuer(rig, flag):
    own, namesake = Certificates(rig), Certificates(rig, "namesake")
    own.member("n1")
    words = own.flags("n1")
    if flag == "--peer-crl":
        words = [word.replace("--", "--peer-", 1) if word.startswith("--") else word for word in words]
        words += ["--listen-client", "http://127.0.0.1:1", "--listen-peer", "https://127.0.0.1:2"]
    check(rig, f"no trusted authority has issued {flag}", [*words, flag, namesake.file("ca.crl")])
    (rig.directory / "both").write_text("".join((each.directory / "ca.crl").read_text() for each in (namesake, own)))
    check(rig, None, [*words, flag, "both"])


def test_an_intermediate_in_the_member_s_chain_may_issue_the_revocation_list(authorities):
    (authorities.directory / "index").write_text("")
    (authorities.directory / "config").write_text("[own]\ndatabase=index\n")
    openssl(authorities, "ca -config config -name own -md sha256 -cert middle.crt -keyfile middle.key -gencrl -crldays 1 -out list")
    check(authorities, None, [*flags(authorities, issuer="middle", chain=["middle"]), "--crl", "list"])
    check(authorities, "no trusted authority", [*flags(authorities), "--crl", "list"])


def test_revocation_is_all_or_nothing(rig):
    certificates = Certificates(rig)
    for _ in range(2):
        certificates.member("n1")
    revocations = certificates.directory / "ca.crl"
    before = revocations.read_text()
    (certificates.directory / "n1.crt").write_text("damaged")
    done = rig.swiftwater("certs", "revoke", "n1", "--dir", certificates.directory)
    true(done.returncode != 0 and "not signed by this authority" in done.stderr, done.stderr)
    equal(revocations.read_text(), before)
