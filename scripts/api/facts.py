"""Facts about an interface, and the rule that says whether a release's facts still hold.

A fact is a line `SUBJECT: STATEMENT`. It holds if the current build yields the same line. The one
exception is `SUBJECT: requires A, B`, which also holds if the subject now requires less.
"""

from collections.abc import Iterable, Iterator
from typing import NamedTuple

# What an extractor reads: files, or answers of a program, by name.
Texts = dict[str, str]

REQUIRES = ": requires "
EXISTS = ": exists"


class Argument(NamedTuple):
    name: str
    type: str
    # Empty if the caller must give the argument.
    default: str = ""


def requires(subject: str, names: Iterable[str]) -> str:
    return subject + REQUIRES + (", ".join(sorted(names)) or "nothing")


def call(subject: str, arguments: list[Argument]) -> Iterator[str]:
    """Returns the facts about the arguments of a function."""
    for position, argument in enumerate(arguments, 1):
        yield f"{subject}: argument {position:02} is {argument.name}: {argument.type}"
        if argument.default:
            yield f"{subject}: default of {argument.name} is {argument.default}"
    yield requires(subject, (argument.name for argument in arguments if not argument.default))


def to_record(facts: set[str]) -> list[str]:
    """Sorts facts, and leaves out that a subject exists if another fact implies it."""
    described = {fact.partition(": ")[0] for fact in facts if not fact.endswith(EXISTS)}
    return sorted(fact for fact in facts if fact.removesuffix(EXISTS) not in described)


def required(fact: str) -> set[str]:
    return set(fact.partition(REQUIRES)[2].split(", ")) - {"nothing"}


def broken(released: Iterable[str], current: set[str]) -> list[str]:
    """Returns a line for each released fact that no longer holds."""
    found = []
    for fact in sorted(set(released) - current):
        if REQUIRES not in fact:
            found.append(fact)
            continue
        start = fact.partition(REQUIRES)[0] + REQUIRES
        # A function has one such fact for each overload.
        now = sorted(other for other in current if other.startswith(start))
        if not any(required(other) <= required(fact) for other in now):
            found.append(f"{fact} (now: {now[0][len(start) :]})" if now else fact)
    return found
