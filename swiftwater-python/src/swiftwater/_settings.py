"""A client's arguments, checked once."""

from __future__ import annotations

import math
import os
from collections.abc import Iterable
from pathlib import Path
from typing import Union

import grpc

from ._endpoint import parse
from .v1 import auth_pb2

File = Union[str, os.PathLike[str], None]


def variable(name: str) -> str | None:
    return os.environ.get(f"SWIFTWATER_{name}") or None


class Settings:
    def __init__(self, endpoints: str | Iterable[str] | None, timeout: float | None, ca: File, cert: File, key: File, user: str | None,
                 password: str | None, token: str | None) -> None:
        # The environment's credentials are meant for the environment's cluster only.
        if endpoints is None:
            endpoints = variable("ENDPOINTS") or "127.0.0.1:7401"
            ca = ca or variable("CA")
            cert = cert or variable("CERT")
            key = key or variable("KEY")
            token = token or (variable("TOKEN") if user is None else None)
        words = endpoints.replace(",", " ").split() if isinstance(endpoints, str) else [each.strip() for each in endpoints if each.strip()]
        if not words:
            raise ValueError("a client needs at least one endpoint")
        if (cert is None) != (key is None) or (user is None) != (password is None):
            raise ValueError("cert and key must be given together, and so must user and password")
        if timeout is not None and not timeout > 0:
            raise ValueError(f"timeout must be positive or None, not {timeout!r}")
        self.endpoints = [parse(each) for each in words]
        self.timeout = timeout or math.inf
        self.login = None if user is None else auth_pb2.SignInRequest(user=user, password=password)
        self.token = token
        self.credentials = None
        if ca is not None or cert is not None or any(each.startswith("https://") for each in words):
            files = [None if file is None else Path(file).read_bytes() for file in (ca, key, cert)]
            self.credentials = grpc.ssl_channel_credentials(*files)
