"""A conversation stream that numbers its posts."""

import time
from typing import Any

from ..errors import UnsupportedError, equal, require
from ..message import Message
from .session import Stream, should_retry


def text(words: str | bytes, /, kind: str = "Message", **fields: Any) -> Message:
    """Returns a post with a text, and without a number unless `fields` has one."""
    body = words.encode() if isinstance(words, str) else words
    return Message("Post", kind=kind, **{"content_type": "Text", "body": body, **fields})


def edit(seq: int, words: str, **fields: Any) -> Message:
    return text(words, "Edit", refers_to=seq, **fields)


def reaction(seq: int, emoji: str = "👍", **fields: Any) -> Message:
    return text(emoji, "Reaction", refers_to=seq, **fields)


def deletion(seq: int, **fields: Any) -> Message:
    return Message("Post", kind="Deletion", refers_to=seq, **fields)


class Chat:
    def __init__(self, stream: Stream, conversation: bytes, writer: bytes) -> None:
        self.stream, self.conversation, self.writer = stream, conversation, writer
        self.next_no = 1
        # Set by `Person.open`.
        self.opened = Message("Opened")

    async def confirm(self) -> Message:
        """Returns `Confirmed`. Afterwards the node has all that was acknowledged before."""
        if not self.stream.session.welcome.minor:
            raise UnsupportedError("it needs minor version 1, and the server has 0")
        self.stream.send(Message("Confirm"))
        return await self.stream.next("Confirmed")

    async def post(self, post: Message) -> Message:
        """Returns `Posted` or `Refused`. After a temporary code, it repeats the post."""
        if "post_no" not in post.as_dict():
            post = post.but(post_no=self.next_no)
        deadline = time.monotonic() + self.stream.session.patience
        while True:
            self.stream.send(post)
            outcome = await self.stream.next("Posted|Refused", post_no=post.post_no)
            if outcome.struct == "Posted" or outcome.consumed:
                self.next_no = max(self.next_no, post.post_no + 1)
                return outcome
            if not await should_retry(outcome.code, outcome.retry_after_ms, deadline):
                return outcome

    async def say(self, post: str | Message = "hello", /, **fields: Any) -> int:
        """Returns the seq of a post that must be accepted."""
        outcome = await self.post(text(post, **fields) if isinstance(post, str) else post)
        require(outcome.struct == "Posted", f"a valid post got {outcome}")
        return int(outcome.seq)

    async def refused(self, code: str, post: Message, consumed: bool = True) -> Message:
        outcome = await self.post(post)
        require(outcome.struct == "Refused", f"expected Refused with {code}, found {outcome}")
        equal("the code and `consumed` of Refused", (outcome.code, outcome.consumed), (code, consumed))
        return outcome

    async def event(self, seq: int) -> Message:
        """Waits for the event with this seq."""
        seen = self.stream.seen("Event", seq=seq)
        return seen[0] if seen else await self.stream.next("Event", seq=seq)

    async def echo(self, post: str | Message = "hello", /, **fields: Any) -> Message:
        """Posts, and returns the post's event."""
        return await self.event(await self.say(post, **fields))

    def mark(self, read: int, delivered: int | None = None) -> None:
        self.stream.send(Message("Mark", delivered=read if delivered is None else delivered, read=read))

    async def end(self) -> None:
        self.stream.send(Message("End"))
        await self.stream.next("End")
