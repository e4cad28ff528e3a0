"""The rules of form and order that every frame of a server must keep, in every check."""

import collections
from dataclasses import dataclass, field

from ..errors import CheckError
from ..message import Message
from ..schema import LIMITS, METHODS, STREAMS


def _rule(requirement: str, holds: object, otherwise: str) -> None:
    if not holds:
        raise CheckError(f"{otherwise} (ROVE-{requirement})")


@dataclass
class _Stream:
    cursor: int = 0
    is_open: bool = False
    is_closed: bool = False
    has_watched: bool = False
    mode: object = None
    confirms: int = 0
    posts: collections.Counter[int] = field(default_factory=collections.Counter)
    fetches: collections.deque[Message] = field(default_factory=collections.deque)
    # The events and unavailable ranges of the present page.
    page: list[Message] = field(default_factory=list)
    last_event: Message | None = None


class Monitor:
    """Follows one session. Its methods raise `CheckError` for a violation."""

    def __init__(self) -> None:
        self._streams: dict[int | None, _Stream] = collections.defaultdict(_Stream)
        self._requests: collections.Counter[int] = collections.Counter()
        self._welcome: Message | None = None

    def sent(self, index: int | None, frame: Message) -> None:
        stream = self._streams[index]
        if frame.struct == "Request":
            self._requests[frame.id] += 1
        elif frame.struct == "Open" and not stream.is_open:
            stream.cursor = frame.after
        elif frame.struct == "Post":
            stream.posts[frame.post_no] += 1
        elif frame.struct == "Confirm":
            stream.confirms += 1
        elif frame.matches("WatchStreamed", watch=True):
            stream.has_watched = True
        elif frame.matches("Fetch|FetchRelated"):
            stream.fetches.append(frame)

    def received(self, index: int | None, kind: str, frame: Message) -> None:
        stream, limit = self._streams[index], self._welcome.limits.frame if self._welcome else LIMITS["FRAME"]
        if frame.struct == "Raw":
            raise CheckError(f"a frame is invalid, with {frame.code}: {frame.why} (framing.md)")
        # The length itself has up to three bytes.
        _rule("2.3-1", len(frame.raw) <= limit + 3, f"a frame has {len(frame.raw)} bytes")
        _rule("3.1-6", not stream.is_closed, f"{frame.struct} follows Closed")
        if frame.struct == "Unknown":
            _rule("2.4-2", frame.type % 2 == 0, f"a frame has the unknown odd type {frame.type}")
            return
        _rule("2.4-3", frame.struct in STREAMS.get(kind, {}).get("down", ()), f"{frame.struct} came on {kind}")
        if frame.struct == "Unavailable":
            _rule("4.3-1", 1 <= frame.from_ <= frame.to, "Unavailable names no seqs")
        if frame.struct == "Closed":
            stream.is_closed = True
        elif kind == "control":
            self._control(frame)
        elif kind == "conversation":
            _conversation(stream, frame)
        elif kind == "fetch":
            _fetch(stream, frame)
        elif frame.struct == "InboxLine":
            _rule("4.2-1", len(frame.event or b"") <= LIMITS["INLINE_EVENT"], "the event of an entry is too long")
        elif frame.struct == "Presence":
            _rule("4.5-1", len(frame.items) <= LIMITS["WATCHED_ACCOUNTS"], "Presence has too many items")

    def datagram(self, frames: list[Message]) -> None:
        presence = [frame for frame in frames if frame.struct == "Presence"]
        _rule("3.6-6", not presence or not presence[0].items, "a datagram of presence begins with items")

    def _control(self, frame: Message) -> None:
        if frame.struct == "Welcome":
            _rule("3.2-6", self._welcome is None, "Welcome came twice")
            self._welcome = frame
        elif frame.struct != "GoAway":
            _rule("3.2-6", self._welcome, f"{frame.struct} came before Welcome")
        if frame.struct == "Response":
            _rule("3.2-7", self._requests[frame.id], f"the response {frame.id} belongs to no request")
            self._requests[frame.id] -= 1
            if frame.code == "None" and (result := METHODS.get(frame.method, {}).get("result")):
                _rule("4.6-8", isinstance(frame.body, Message), f"the result of {frame.method} is no {result}")


def _conversation(stream: _Stream, frame: Message) -> None:
    _rule("3.4-6", stream.is_open != (frame.struct == "Opened"), "Opened is not the first frame, or came twice")
    if frame.struct == "Opened":
        _rule("6.2-3", frame.head >= stream.cursor, "Opened.head is below Open.after")
        stream.is_open, stream.mode = True, frame.mode
    elif frame.struct == "Event":
        _rule("6.2-15", stream.mode != "Pull", "an event came in the mode Pull")
        _rule("6.2-1", frame.seq == stream.cursor + 1, f"the event {frame.seq} follows the cursor {stream.cursor}")
        if last := stream.last_event:
            _rule("6.1-2", frame.message_id > last.message_id, f"the message id of seq {frame.seq} does not rise")
        stream.cursor, stream.last_event = frame.seq, frame
    elif frame.struct == "Unavailable":
        _rule("6.2-2", frame.from_ == stream.cursor + 1, f"the range {frame.from_} follows the cursor {stream.cursor}")
        stream.cursor = frame.to
    elif frame.matches("Posted|Refused"):
        _rule("3.4-5", stream.posts[frame.post_no], f"{frame.struct} {frame.post_no} answers no post")
        stream.posts[frame.post_no] -= 1
    elif frame.struct == "Confirmed":
        _rule("3.4-10", stream.confirms, "Confirmed answers no Confirm")
        stream.confirms -= 1
    elif frame.matches("StreamedList|StreamedText"):
        _rule("15.11-1", stream.has_watched, f"{frame.struct} came on a stream that does not watch")


def span(frame: Message) -> tuple[int, int]:
    """Returns the first and the last seq of an `Event` or an `Unavailable`."""
    return (frame.seq, frame.seq) if frame.struct == "Event" else (frame.from_, frame.to)


def _fetch(stream: _Stream, frame: Message) -> None:
    _rule("3.5-2", stream.fetches, f"{frame.struct} answers no fetch")
    fetch, last = stream.fetches[0], span(stream.page[-1])[1] if stream.page else None
    if frame.struct == "Page":
        _rule("3.5-2", frame.conversation == fetch.conversation, "a page is not that of the oldest fetch")
        if fetch.struct == "Fetch":
            seqs = (span(stream.page[0])[0], last) if stream.page else (0, 0)
            _rule("6.6-2", (frame.first, frame.last) == seqs, f"Page does not name the seqs {seqs} that came")
        stream.fetches.popleft()
        stream.page = []
        return
    if fetch.struct == "Fetch":
        _rule("6.6-1", last is None or span(frame)[0] == last + 1, f"a page has a gap after seq {last}")
    else:
        _rule("8.5-1", frame.matches("Event", seq=lambda seq: seq > (last or fetch.after)), "related events descend")
    stream.page.append(frame)
    _rule("6.6-3", sum(it.struct == "Event" for it in stream.page) <= fetch.limit, "a page has too many events")
