"""The messages of a check in their order, for the report of a failure."""

import collections
import time
from dataclasses import dataclass

from .message import Message

# A failure shows this many messages.
SHOWN = 24


@dataclass(frozen=True)
class Entry:
    at: float
    # The name of the client, or the number of its connection.
    who: str
    up: bool
    stream: str
    message: Message

    def __str__(self) -> str:
        return f"{self.at:7.3f} {self.who} {'->' if self.up else '<-'} {self.stream:<14} {self.message!r:.600}"


class Trace:
    def __init__(self) -> None:
        self._start = time.monotonic()
        self._entries: collections.deque[Entry] = collections.deque(maxlen=SHOWN)

    def add(self, who: str, up: bool, stream: str, message: Message) -> Entry:
        entry, last = Entry(time.monotonic() - self._start, who, up, stream, message), list(self._entries)[-2:]
        # A frame that is repeated until its answer comes would crowd out the others.
        if [(it.who, it.stream, it.message) for it in last] != [(who, stream, message)] * 2:
            self._entries.append(entry)
        return entry

    def lines(self) -> list[str]:
        return [str(entry) for entry in self._entries]
