"""A client's arguments, checked once."""

from __future__ import annotations

import math
import os
import re
from collections.abc import Iterable

from ._certificates import Certificates, File
from ._endpoint import parse
from .v1 import auth_pb2


def variable(name: str) -> str | None:
    """An empty value usually comes from a variable that was never set. A default would then reach another cluster, or skip TLS."""
    value = os.environ.get(f"SWIFTWATER_{name}")
    if value is not None and not value.strip():
        raise ValueError(f"SWIFTWATER_{name} is empty: give it a value, or unset it")
    return value


def check_timeout(timeout: float) -> float:
    if not timeout > 0:
        raise ValueError(f"timeout must be positive or None, not {timeout!r}")
    return timeout


def check_token(token: str) -> str:
    """A token from a file usually ends in a line break. grpcio cannot send one, and may hang instead of saying so."""
    if not re.fullmatch(r"[!-~]*", token.strip()):
        raise ValueError("the token contains a space, a control character or non-ASCII text: pass only the token itself")
    return token.strip()


class Settings:
    def __init__(self, endpoints: str | Iterable[str] | None, timeout: float | None, ca: File, cert: File, key: File, user: str | None,
                 password: str | None, token: str | None) -> None:
        # The environment's credentials are meant for the environment's cluster only.
        if endpoints is None:
            endpoints = variable("ENDPOINTS") or "127.0.0.1:7401"
            ca = variable("CA") if ca is None else ca
            cert = variable("CERT") if cert is None else cert
            key = variable("KEY") if key is None else key
            token = token or (os.environ.get("SWIFTWATER_TOKEN") if user is None else None)
        words = endpoints.replace(",", " ").split() if isinstance(endpoints, str) else [each.strip() for each in endpoints if each.strip()]
        if not words:
            raise ValueError("a client needs at least one endpoint")
        if any("@" in each for each in words):
            raise ValueError("an endpoint must be HOST:PORT, without credentials: pass those as `user` and `password`")
        for name, text in ("user", user), ("password", password), ("token", token):
            if text is not None and not isinstance(text, str):
                raise TypeError(f"{name} must be str, not {type(text).__name__}")
        if (cert is None) != (key is None) or (user is None) != (password is None):
            raise ValueError("cert and key must be given together, and so must user and password")
        self.endpoints = [parse(each) for each in words]
        self.timeout = math.inf if timeout is None else check_timeout(timeout)
        self.login = None if user is None else auth_pb2.SignInRequest(user=user, password=password)
        self.token = check_token(token or "")
        uses_tls = ca is not None or cert is not None or any(each.startswith("https://") for each in words)
        self.certificates = Certificates(ca, cert, key) if uses_tls else None
