"""What a check is, and how checks are listed and selected."""

import re
from collections.abc import Awaitable, Callable, Iterable
from dataclasses import dataclass, field
from typing import Any

from .carriers.link import CARRIERS
from .errors import SetupError
from .relay import Rule
from .schema import REQUIREMENTS

Body = Callable[[Any], Awaitable[None]]


@dataclass
class Check:
    body: Body
    name: str
    # The requirements that it examines, each with a fault of the relay under which it fails.
    faults: dict[str, Rule] = field(default_factory=dict)
    carriers: tuple[str, ...] = CARRIERS
    # Whether the result may depend on the carrier. Otherwise one carrier is enough.
    on_each: bool = False
    # The minor version that the peer needs.
    minor: int = 0
    # The number of backends whose API keys it needs.
    backends: int = 0
    # Seconds that the check spends waiting for a deadline of the specification.
    waits_s: float = 0
    # Whether the relay passes the records of a WebSocket without decoding them.
    passes_records: bool = False


def order(requirement: str) -> list[int]:
    return [int(number) for number in re.findall(r"\d+", requirement)]


def full_name(text: str) -> str:
    """Returns `ROVE-6.4-2` for `6.4-2`, and `ROVE-6.4` for the section `6.4`."""
    return "ROVE-" + text.strip().upper().removeprefix("ROVE-").rstrip(".")


def is_within(requirement: str, part: str) -> bool:
    return requirement == part or requirement.startswith((part + ".", part + "-"))


class Suite:
    """The checks of servers, or those of clients."""

    def __init__(self, side: str) -> None:
        self.side = side
        self.checks: list[Check] = []

    def check(self, requirement: str, fault: Rule, name: str = "", **options: Any) -> Callable[[Body], Body]:
        """Registers a function under its name. Several decorators may stand before one function."""

        def register(body: Body) -> Body:
            found = next((it for it in self.checks if it.body is body), None)
            if found is None:
                found = Check(body, name or body.__name__.replace("_", " "))
                self.checks.append(found)
            binds = REQUIREMENTS.get(full_name(requirement), {}).get("binds")
            if binds not in (self.side, "both") or not options.keys() <= vars(found).keys():
                raise ValueError(f"{found.name}: {requirement} does not bind a {self.side}, or an option is unknown")
            found.faults[full_name(requirement)] = fault
            vars(found).update(options)
            return body

        return register

    def requirements(self) -> list[str]:
        return sorted({requirement for check in self.checks for requirement in check.faults}, key=order)

    def select(self, parts: Iterable[str]) -> list[Check]:
        """Returns the checks of these sections and requirements, or all, sorted."""
        wanted = [full_name(part) for part in parts]
        for part in wanted:
            if not any(is_within(requirement, part) for requirement in self.requirements()):
                exists = any(is_within(requirement, part) for requirement in REQUIREMENTS)
                why = f"has no check of a {self.side}" if exists else "is no section and no requirement"
                raise SetupError(f"{part.removeprefix('ROVE-')!r} {why}; `rove-check list` shows all checks")
        chosen = [it for it in self.checks if not wanted or any(is_within(r, p) for r in it.faults for p in wanted)]
        return sorted(chosen, key=lambda check: min(map(order, check.faults)))
