"""A connection to a server, as a check sees it: frames to send, and frames to wait for."""

import asyncio
import time
from collections.abc import Callable
from typing import Any, TypeVar

from ..carriers.link import Item, Link
from ..codec import encode_frame
from ..errors import CheckError, equal
from ..framer import Framer
from ..message import Message
from ..schema import METHODS, TEMPORARY
from ..trace import Trace
from .monitor import Monitor

# No check needs a hundredth of this. A server that sends more is flooding.
MOST_BYTES = 1 << 25
MOST_FRAMES = 50_000
T = TypeVar("T")


def _describe(structs: str, fields: dict[str, Any]) -> str:
    values: dict[str, Any] = {name: "…" if callable(value) else value for name, value in fields.items()}
    return repr(Message(structs.replace("|", " or "), **values)).replace("'…'", "…")


class Stream:
    """A stream, or with the index `None` the datagrams."""

    def __init__(self, session: "Session", index: int | None) -> None:
        self.session, self.index = session, index
        # All that has arrived, with `End`, `Reset` and `Stop`.
        self.frames: list[Message] = []
        self._taken: set[int] = set()

    def send(self, *messages: Message | bytes) -> None:
        """Sends frames or plain bytes in one piece. `End`, `Reset` or `Stop` may be the last."""
        data = b""
        for message in messages:
            if isinstance(message, Message) and message.matches("End|Reset|Stop"):
                if data:
                    self.session.put(self.index, data)
                self.session.put(self.index, message)
                return
            data += message if isinstance(message, bytes) else encode_frame(message)
        self.session.put(self.index, data)

    def seen(self, structs: str, /, **fields: Any) -> list[Message]:
        """Returns the matching frames that have arrived so far."""
        return [frame for frame in self.frames if frame.matches(structs, **fields)]

    def forget(self) -> None:
        """Acts as if the frames so far were lost."""
        self.frames.clear()
        self._taken.clear()

    def none(self, structs: str, /, **fields: Any) -> None:
        """Fails if such a frame has arrived. First wait for a frame that would follow it."""
        for frame in self.seen(structs, **fields):
            raise CheckError(f"the server must not send this frame: {frame}")

    async def next(
        self, structs: str, test: Callable[[Message], object] = bool, /, *, wait_s: float = 0, **fields: Any
    ) -> Message:
        """Waits for the first matching frame that no earlier call has returned."""

        def take() -> Message | None:
            for at, frame in enumerate(self.frames):
                if at not in self._taken and frame.matches(structs, **fields) and test(frame):
                    self._taken.add(at)
                    return frame
            # A reset, a stop or the end of the control stream may come just before a close.
            if self.index != 0 and "Stop" not in structs and self.seen("End|Reset"):
                end = self.seen("Closed|End|Reset")[0]
                raise CheckError(f"expected {_describe(structs, fields)}, but the stream ended with {end}")
            return None

        return await self.session.until(take, _describe(structs, fields), wait_s)

    async def closed(self, code: str) -> Message:
        """Waits for `Closed`, which must have this code."""
        frame = await self.next("Closed")
        equal("the code of Closed", frame.code, code)
        return frame


class Session:
    def __init__(self, link: Link, who: str, trace: Trace, patience: float) -> None:
        self.link, self.who, self.trace, self.patience = link, who, trace, patience
        self.datagrams = Stream(self, None)
        self.streams: list[Stream] = []
        # `Close` or `Lost`, from the server.
        self.end: Message | None = None
        # The first violation that the monitor has found.
        self.failure: CheckError | None = None
        # Without fields until it arrives.
        self.welcome = Message("Welcome")
        self._framer, self._monitor, self._changed = Framer(), Monitor(), asyncio.Event()
        self._bytes = self._frames = self._requests = self._heartbeats = 0
        link.attach(self._arrive)

    @property
    def control(self) -> Stream:
        return self.streams[0]

    def stream(self, kind: str | int | None, *messages: Message | bytes) -> Stream:
        """Opens the next stream with its type, such as "Inbox", and its first frames."""
        self.streams.append(Stream(self, len(self.streams)))
        if kind is not None:
            self.streams[-1].send(Message("Stream", type=kind), *messages)
        return self.streams[-1]

    def _note(self, up: bool, index: int | None, message: Message) -> None:
        name = f"{self._framer.stream(index)} {'' if index is None else index}"
        self.trace.add(self.who, up, "connection" if message.matches("Close|Lost") else name, message)

    def put(self, index: int | None, item: Item) -> None:
        for message in self._framer.feed(True, index, item) if isinstance(item, bytes) else [item]:
            self._monitor.sent(index, message)
            if message.struct != "Stream" or isinstance(message.type, int):
                self._note(True, index, message)
        if isinstance(item, bytes) and (rest := self._framer.pending(True, index)):
            self._note(True, index, Message("Raw", data=rest))
        self.link.put(index, item)

    def _arrive(self, index: int | None, item: Item) -> None:
        try:
            self._receive(index, item)
        except CheckError as error:
            self.failure = self.failure or error
            self.link.put(None, Message("Close", code="FrameUnexpected"))
        self._changed.set()

    def _receive(self, index: int | None, item: Item) -> None:
        if index is not None and index >= len(self.streams):
            raise CheckError(f"the server sends on stream {index}, which the client has not opened")
        stream = self.datagrams if index is None else self.streams[index]
        if isinstance(item, Message):
            self._note(False, index, item)
            if index is None:
                self.end = item
            elif item.struct == "End" and self._framer.pending(False, index):
                raise CheckError("a stream ends inside a frame (ROVE-2.3-2)")
            else:
                stream.frames.append(item)
            return
        frames = self._framer.feed(False, index, item)
        self._bytes, self._frames = self._bytes + len(item), self._frames + len(frames)
        if self._bytes > MOST_BYTES or self._frames > MOST_FRAMES:
            raise CheckError(f"the server floods the session: {self._frames} frames, {self._bytes} bytes")
        for frame in frames:
            self._note(False, index, frame)
            self._monitor.received(index, self._framer.stream(index), frame)
            stream.frames.append(frame)
            if frame.struct == "Welcome":
                self.welcome = frame
        if index is None:
            self._monitor.datagram(frames)

    async def until(self, found: Callable[[], T | None], what: str, wait_s: float = 0) -> T:
        """Waits until `found` returns a value. It is asked again after each frame."""
        limit = self.patience + wait_s
        deadline = time.monotonic() + limit
        while True:
            if self.failure:
                raise self.failure
            if (value := found()) is not None:
                return value
            if self.end:
                raise CheckError(f"expected {what}, but the connection of {self.who} ended with {self.end}")
            self._changed.clear()
            try:
                await asyncio.wait_for(self._changed.wait(), deadline - time.monotonic())
            except asyncio.TimeoutError:
                resets = [f"; stream {it.index} has got {end}" for it in self.streams for end in it.seen("Reset")]
                raise CheckError(f"{self.who} did not get {what} within {limit:g} s{''.join(resets[-1:])}") from None

    async def ended(self, what: str, wait_s: float = 0) -> Message:
        """Waits for `Close` or `Lost`."""
        return await self.until(lambda: self.end, what, wait_s)

    async def closed(self, *codes: str, wait_s: float = 0) -> None:
        """Waits for the close of the connection, which must have one of these codes."""
        end = await self.ended(f"a close with {' or '.join(codes)}", wait_s)
        if not end.matches("Close", code=lambda code: code in codes):
            raise CheckError(f"expected a close with {' or '.join(codes)}, found {end}")

    def request(self, method: str | int, body: Message | bytes | None = None, /, **fields: Any) -> Message:
        """Returns a `Request` with the next id, without sending it."""
        self._requests += 1
        if body is None:
            body = Message(METHODS[method]["body"], **fields) if isinstance(method, str) else b""
        return Message("Request", id=self._requests, method=method, body=body)

    async def ask(self, method: str | int, body: Message | bytes | None = None, /, **fields: Any) -> Message:
        """Returns the `Response`. After a temporary code, it repeats the request for some time."""
        deadline = time.monotonic() + self.patience
        while True:
            request = self.request(method, body, **fields)
            self.control.send(request)
            response = await self.control.next("Response", id=request.id)
            if not await should_retry(response.code, response.retry_after_ms, deadline):
                return response

    async def call(self, method: str, /, **fields: Any) -> Any:
        """Returns the result of a request that must succeed."""
        response = await self.ask(method, **fields)
        equal(f"the code of {method} by {self.who}", response.code, "None")
        return response.body

    async def refused(self, code: str, method: str, /, **fields: Any) -> None:
        equal(f"the code of {method} by {self.who}", (await self.ask(method, **fields)).code, code)

    async def alive(self) -> None:
        """Fails unless the session still answers requests."""
        await self.ask("GetAccounts", accounts=[])

    async def heartbeat(self, ext: dict[Any, Any] | None = None, **fields: Any) -> Message:
        """Returns the answer to a heartbeat. A datagram may be lost, so it sends several."""
        self._heartbeats += 1
        beat = Message("Heartbeat", ext, number=1000 + self._heartbeats, **fields)
        return await repeating(
            lambda: self.datagrams.send(beat), self.datagrams.next("HeartbeatAck", number=beat.number)
        )

    def close(self, code: str | int = "None") -> None:
        self.link.put(None, Message("Close", code=code))


async def repeating(send: Callable[[], None], answer: Any) -> Message:
    """Awaits `answer`, and meanwhile calls `send` twice a second."""
    task: asyncio.Task[Message] = asyncio.ensure_future(answer)
    try:
        while not task.done():
            send()
            await asyncio.wait([task], timeout=0.5)
        return task.result()
    finally:
        task.cancel()


async def should_retry(code: object, retry_after_ms: object, deadline: float) -> bool:
    """Waits and returns true if the code is temporary, and the deadline allows a repeat."""
    delay = max(0.1, retry_after_ms / 1000 if isinstance(retry_after_ms, int) else 0)
    if code not in TEMPORARY or time.monotonic() + delay > deadline:
        return False
    await asyncio.sleep(delay)
    return True
