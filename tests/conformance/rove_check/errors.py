"""The ways in which a check, or the whole run, ends early."""

from .message import show


class CheckError(Exception):
    """The peer has not done what the specification demands."""


class UnsupportedError(Exception):
    """The peer lacks an optional function that the check needs."""


class SetupError(Exception):
    """The program cannot run, or cannot continue."""


def require(condition: object, otherwise: str) -> None:
    if not condition:
        raise CheckError(otherwise)


def equal(what: str, found: object, expected: object) -> None:
    if found != expected:
        raise CheckError(f"{what}: expected {show(expected):.300}, found {show(found):.300}")
