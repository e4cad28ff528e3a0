"""Sends what a server must reject, in a session that may end."""

import os

from ..errors import UnsupportedError
from ..message import Message
from .person import Person
from .session import Session, repeating

# Unanswered frames are sent this many times the limit, because the server answers meanwhile.
EXCESS = 8


async def violate(person: Person, code: str, stream: str, *frames: Message | bytes, group: bytes = b"") -> None:
    """Sends frames in a new session, which the server must close with `code`.

    `stream` is a type in lower case, or "datagram". With `group`, an `Open` goes first.
    """
    session = await person.connect()
    if stream == "datagram":
        await repeating(lambda: session.datagrams.send(*frames), session.closed(code))
        return
    if group:
        (await person.open(group)).stream.send(*frames)
    elif stream == "control":
        session.control.send(*frames)
    else:
        session.stream(stream.capitalize(), *frames)
    await session.closed(code)


async def violate_first(person: Person, code: str, *frames: Message | bytes) -> None:
    """Like `violate`, with frames in place of `Hello`."""
    session = await person.dial()
    session.stream("Control", *frames)
    await session.closed(code)


async def overrun(session: Session, code: str, answers: str, count: int) -> None:
    """Expects a close after too many unanswered frames.

    A server that answers each frame before it reads the next never sees the violation.
    """

    def is_answered() -> bool:
        return sum(len(stream.seen(answers)) for stream in session.streams) >= count

    await session.until(lambda: session.end or is_answered() or None, f"a close with {code}")
    if not session.end:
        raise UnsupportedError("the server has answered each frame in time, so it may never have seen too many")
    await session.closed(code)


def opening(group: bytes) -> Message:
    return Message("Open", conversation=group, writer=os.urandom(16))
