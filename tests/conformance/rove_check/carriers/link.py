"""What all carriers share (transports.md, 9.1): streams, datagrams and error codes."""

import asyncio
from collections.abc import Callable

from ..message import Message
from ..schema import NAMES, NUMBERS

CARRIERS = ("quic", "webtransport", "websocket")
# A client pings at least every 30 s.
PING_S = 20
# The streams of a client's first flight, while the relay connects to the server.
MOST_WAITING = 10_000

# Bytes, or one of `End`, `Reset`, `Stop`, `Close` and `Lost`.
Item = bytes | Message
Handler = Callable[[int | None, Item], None]


def code_name(number: int) -> str | int:
    return NAMES["ErrorCode"].get(number, number)


def code_number(code: str | int) -> int:
    return NUMBERS["ErrorCode"][code] if isinstance(code, str) else code


def lost(why: str, is_violation: bool = False) -> Message:
    return Message("Lost", why=why, is_violation=is_violation)


class Link:
    """One end of a connection. A stream has its index: 0 for the first one.

    With the index `None`, bytes are a datagram, and a message concerns the connection.
    """

    carrier = ""

    def __init__(self, is_client: bool) -> None:
        self.is_client, self.has_ended = is_client, False
        self._handler: Handler | None = None
        self._waiting: list[tuple[int | None, Item]] = []
        # Streams on which this end can send nothing more.
        self._finished: set[int] = set()
        if is_client:
            asyncio.get_running_loop().call_later(PING_S, self._keep_alive)

    def attach(self, handler: Handler) -> None:
        """Passes all that has arrived, and all that will, to the handler."""
        self._handler = handler
        for index, item in self._waiting:
            handler(index, item)
        self._waiting.clear()

    def deliver(self, index: int | None, item: Item) -> None:
        if self.has_ended:
            return
        if isinstance(item, Message):
            self.has_ended = index is None
            if index is not None and item.struct == "Stop":
                self._finished.add(index)
        if self._handler:
            self._handler(index, item)
        elif len(self._waiting) < MOST_WAITING:
            self._waiting.append((index, item))

    def put(self, index: int | None, item: Item) -> None:
        """Sends an item, unless its stream or the connection has ended."""
        if self.has_ended:
            return
        if index is None:
            if isinstance(item, bytes):
                self.send_datagram(item)
            else:
                self.has_ended = True
                self.close(code_number(item.code) if item.struct == "Close" else None)
        elif isinstance(item, Message) and item.struct == "Stop":
            self.stop(index, code_number(item.code))
        elif index not in self._finished:
            if isinstance(item, bytes):
                self.send(index, item, is_end=False)
                return
            self._finished.add(index)
            if item.struct == "End":
                self.send(index, b"", is_end=True)
            else:
                self.reset(index, code_number(item.code))

    def _keep_alive(self) -> None:
        if not self.has_ended:
            self.ping()
            asyncio.get_running_loop().call_later(PING_S, self._keep_alive)

    def send(self, index: int, data: bytes, is_end: bool) -> None:
        raise NotImplementedError

    def reset(self, index: int, code: int) -> None:
        raise NotImplementedError

    def stop(self, index: int, code: int) -> None:
        raise NotImplementedError

    def send_datagram(self, data: bytes) -> None:
        raise NotImplementedError

    def ping(self) -> None:
        raise NotImplementedError

    def close(self, code: int | None) -> None:
        """Closes the connection after the bytes that wait. Without a code, it just breaks."""
        raise NotImplementedError
