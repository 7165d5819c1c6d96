"""Certificates as etcd's installers make them, issued with the openssl command."""

import ssl
import subprocess
from dataclasses import dataclass
from pathlib import Path

BOTH = "serverAuth,clientAuth"


def openssl(*words):
    subprocess.run(["openssl", *map(str, words)], check=True, capture_output=True)


@dataclass
class Pair:
    crt: Path
    key: Path
    issuer: "Pair | None" = None

    def issue(self, file, name=None, hosts="IP:127.0.0.1,DNS:localhost", usage=BOTH, is_ca=False, rsa=False):
        """`name` defaults to `file`; an empty one gives no common name."""
        pair = Pair(self.crt.with_name(f"{file}.crt"), self.crt.with_name(f"{file}.key"), self)
        if rsa:
            openssl("genrsa", "-traditional", "-out", pair.key, 2048)
        else:
            openssl("ecparam", "-genkey", "-name", "prime256v1", "-out", pair.key)
        extensions = {"basicConstraints": "critical,CA:TRUE"} if is_ca else {"subjectAltName": hosts, "extendedKeyUsage": usage}
        words = [word for kind, value in extensions.items() if value for word in ("-addext", f"{kind}={value}")]
        signer = [] if pair.crt == self.crt else ["-CA", self.crt, "-CAkey", self.key]
        subject = "/O=shop" if name == "" else f"/CN={name or file}"
        openssl("req", "-x509", "-config", "/dev/null", "-days", 90, "-key", pair.key, "-subj", subject, "-out", pair.crt, *signer, *words)
        return pair

    def revoke(self, file, *pairs, form="DER"):
        index, config, draft, path = (self.crt.with_name(f"{file}.{end}") for end in ("index", "cnf", "pem", "crl"))
        index.write_text("")
        config.write_text(f"[ca]\ndefault_ca=own\n[own]\ndatabase={index}\ndefault_md=sha256\ncrl_extensions=v2\n"
                          "[v2]\nauthorityKeyIdentifier=issuer\n")
        command = ["ca", "-config", config, "-cert", self.crt, "-keyfile", self.key]
        for pair in pairs:
            openssl(*command, "-revoke", pair.crt)
        openssl(*command, "-gencrl", "-crldays", 1, "-out", draft)
        openssl("crl", "-in", draft, "-outform", form, "-out", path)
        return path

    def flags(self, prefix=""):
        return {f"{prefix}cert-file": self.crt, f"{prefix}key-file": self.key, f"{prefix}trusted-ca-file": self.issuer.crt,
                f"{prefix}client-cert-auth": "true"}

    @property
    def for_etcdctl(self):
        return [f"--cacert={self.issuer.crt}", f"--cert={self.crt}", f"--key={self.key}"]

    @property
    def for_swiftwater(self):
        return [f"--ca={self.issuer.crt}", f"--cert={self.crt}", f"--key={self.key}"]


def authority(directory, name="ca"):
    return Pair(directory / f"{name}.crt", directory / f"{name}.key").issue(name, is_ca=True)


def showing(pair=None):
    """A client that accepts any server, so that only the server can refuse."""
    context = ssl.SSLContext(ssl.PROTOCOL_TLS_CLIENT)
    context.check_hostname, context.verify_mode = False, ssl.CERT_NONE
    if pair:
        context.load_cert_chain(pair.crt, pair.key)
    return context


def enable_users(member):
    """Stores `secret`. root has the password `pw`, and app has no role."""
    for command in ("put secret 42", "user add root:pw", "user grant-role root root", "user add app --no-password", "auth enable"):
        member.ctl(*command.split())
