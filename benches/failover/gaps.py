"""Decides when a client is served again, and summarises the rounds. It does no I/O. Times are in seconds."""

import statistics
from dataclasses import dataclass, field

# The time between two writes of a client. Its small load lets many clusters share a machine.
INTERVAL = 0.05
# Service is steady after this time without a pause: longer than an election of etcd.
STEADY = 2.0
# A longer gap is a pause. A busy machine causes shorter ones.
PAUSE = 0.5
# After so many rounds in a row without a result, more would only take time.
GIVE_UP_AFTER = 3


class Gaps:
    """The gaps between the acknowledgements of one stream of writes, from the fault on."""

    def __init__(self, fault: float) -> None:
        self.fault = fault
        self.last = fault
        self.longest = 0.0
        self.pause_end = fault

    def acknowledged(self, at: float) -> None:
        gap = at - self.last
        self.last = max(self.last, at)
        self.longest = max(self.longest, gap)
        if gap > PAUSE:
            self.pause_end = at

    def is_steady(self, now: float) -> bool:
        return now - self.last <= PAUSE and self.last - self.pause_end >= STEADY

    def is_late(self, now: float, cap: float) -> bool:
        """Returns whether a pause reaches beyond the cap. So service that comes and goes has not returned."""
        return (now if now - self.last > PAUSE else self.pause_end) - self.fault > cap


@dataclass
class Series:
    """The rounds of one kind of client."""

    # The longest gap of each round, or `None` if service did not return.
    gaps: list[float | None] = field(default_factory=list)

    def is_given_up(self) -> bool:
        return self.gaps[-GIVE_UP_AFTER:] == [None] * GIVE_UP_AFTER

    def words(self, rounds: int) -> str:
        """Returns the median and the worst in milliseconds. A round without a return is the worst."""
        count = len(self.gaps)
        missing = self.gaps.count(None)
        if count == 0:
            return "not measured"
        if missing == count:
            return f"did not return in {count} of {count} rounds" + ("; stopped" if count < rounds else "")
        values = [float("inf") if gap is None else gap for gap in self.gaps]
        figures = (statistics.median(values), max(values))
        text = "/".join("did not return" if value == float("inf") else f"{value * 1000:,.0f}" for value in figures)
        if missing:
            return f"{text} (no return in {missing} of {count} rounds{'; stopped' if count < rounds else ''})"
        return text if count == rounds else f"{text} (only {count} of {rounds} rounds)"
