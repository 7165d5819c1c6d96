"""Checked command-line options."""

import math
import re
from argparse import ArgumentParser, ArgumentTypeError

from .base import GIB, MIB

STORES = ("etcd", "swiftwater")


def add_number(parser: ArgumentParser, flag: str, default: float | None, meaning: str, zero: bool = False) -> None:
    """A positive number, or also `zero`. It is an integer unless the default is a float."""
    def number(text: str) -> float:
        value = float(text) if isinstance(default, float) else int(text)
        if not (0 < value < math.inf or zero and value == 0):
            raise ArgumentTypeError(f"{text} is not a positive number")
        return value

    parser.add_argument(flag, type=number, default=default, metavar="N", help=meaning + (f"; default: {default}" if default else ""))


def add_names(parser: ArgumentParser, flag: str, choices: tuple[str, ...]) -> None:
    def names(text: str) -> list[str]:
        if unknown := set(text.split(",")) - set(choices):
            raise ArgumentTypeError(f"{min(unknown)!r} is not one of {', '.join(choices)}")
        return list(dict.fromkeys(text.split(",")))

    parser.add_argument(flag, type=names, default=list(choices), metavar="A,B", help=f"default: {','.join(choices)}")


def concurrency(text: str) -> tuple[int, int]:
    if not (match := re.fullmatch(r"([1-9]\d*)x([1-9]\d*)", text)):
        raise ArgumentTypeError(f"{text!r} is not CONNECTIONSxSTREAMS, such as 100x10")
    return int(match[1]), int(match[2])


def byte_size(text: str) -> int:
    if not (match := re.fullmatch(r"([1-9]\d*)(MiB|GiB)", text)):
        raise ArgumentTypeError(f"{text!r} is not a size such as 512MiB or 7GiB")
    return int(match[1]) * (MIB if match[2] == "MiB" else GIB)
