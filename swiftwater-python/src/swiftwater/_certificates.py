"""The client's PEM files, which an agent may replace while the program runs."""

from __future__ import annotations

import codecs
import logging
import os
import ssl
from pathlib import Path
from typing import NoReturn, Union

import grpc

from ._clock import monotonic

File = Union[str, os.PathLike[str], None]
log = logging.getLogger("swiftwater")


def read(setting: str, path: Path) -> bytes:
    try:
        # OpenSSL skips a byte order mark, but grpcio's own TLS library does not.
        return path.read_bytes().replace(codecs.BOM_UTF8, b"")
    except OSError as error:
        # A value that is no file name may be the key itself, in base64.
        name = f" ({path})" if path.suffix or setting != "key" else ""
        raise OSError(error.errno, f"cannot read the file in `{setting}`{name}: {error.strerror}; pass the path of a PEM file") from None


def locate(setting: str, file: str | os.PathLike[str]) -> Path:
    name = os.fsdecode(file)
    if not name:
        raise ValueError(f"`{setting}` is empty: pass the path of a PEM file, or None")
    if "-----BEGIN" in name or "PRIVATE KEY" in name:
        raise ValueError(f"`{setting}` holds PEM text: pass the path of a file instead")
    return Path(name).absolute()


def refuse_encrypted_key() -> NoReturn:
    raise ValueError("the file in `key` is encrypted: decrypt it with `openssl pkey`")


class Certificates:
    """`credentials` holds the last usable set of files."""

    def __init__(self, ca: File, cert: File, key: File) -> None:
        files = {"ca": ca, "cert": cert, "key": key}
        self._paths = {setting: locate(setting, file) for setting, file in files.items() if file is not None}
        self._contents = self._read()
        self._read_at = monotonic()
        self._problem = ""
        # A pipe can be read only once.
        self._are_files = all(path.is_file() for path in self._paths.values())
        if self._are_files:
            self._check()
        self.credentials = self._make_credentials()

    def refresh(self, max_age: float = 0) -> None:
        """Reads the files again, unless that was done less than `max_age` seconds ago."""
        if not self._are_files or monotonic() < self._read_at + max_age:
            return
        self._read_at = monotonic()
        try:
            contents = self._read()
            if contents != self._contents:
                self._check()
                # The check opens the files itself, so it may have seen a later set.
                if contents == self._read():
                    self._contents = contents
                    self.credentials = self._make_credentials()
            self._problem = ""
        except (OSError, ValueError) as error:
            if str(error) != self._problem:
                self._problem = str(error)
                log.warning("keeping the previous certificates: %s", error)

    def _read(self) -> dict[str, bytes]:
        return {setting: read(setting, path) for setting, path in self._paths.items()}

    def _make_credentials(self) -> grpc.ChannelCredentials:
        return grpc.ssl_channel_credentials(*map(self._contents.get, ("ca", "key", "cert")))

    def _check(self) -> None:
        """grpcio accepts any bytes, and then fails each connection as if the member were down."""
        context = ssl.SSLContext(ssl.PROTOCOL_TLS_CLIENT)
        # The strength of a key is for grpcio and the member to judge.
        context.set_ciphers("DEFAULT:@SECLEVEL=0")
        for setting in self._paths.keys() - {"key"}:
            try:
                context.load_verify_locations(self._paths[setting])
            except ssl.SSLError:
                raise ValueError(f"`{setting}` ({self._paths[setting]}) holds no valid certificate: pass a PEM file") from None
        if "cert" in self._paths:
            try:
                context.load_cert_chain(self._paths["cert"], self._paths["key"], refuse_encrypted_key)
            except ssl.SSLError:
                raise ValueError(f"`key` ({self._paths['key']}) is not the private key of `cert` ({self._paths['cert']}): "
                                 "pass the PEM files of one pair") from None
