"""The rules of form, order and size that every frame of a client must keep, in every check."""

import collections
from dataclasses import dataclass, field

from ..errors import CheckError
from ..message import Message
from ..schema import GREASE, LIMITS, STREAMS
from .tap import Step

# errors.md, 5.1. `Timeout` is left out, because a client may use it for a silent server.
VIOLATIONS = (
    "Malformed",
    "NotCanonical",
    "FrameTooLarge",
    "FrameUnexpected",
    "UnknownFrame",
    "CriticalExtension",
    "LimitExceeded",
)
# The first frame of each stream, and the requirements that it comes first and only once.
FIRST = {
    "control": ("Hello", "3.2-1", "3.2-2"),
    "inbox": ("InboxOpen", "3.3-1", "3.3-1"),
    "conversation": ("Open", "3.4-1", "3.4-2"),
}


def _rule(requirement: str, holds: object, otherwise: str) -> None:
    if not holds:
        raise CheckError(f"{otherwise} (ROVE-{requirement})")


@dataclass
class _Stream:
    first: Message | None = None
    # The unanswered frames.
    posts: int = 0
    confirms: int = 0
    fetches: int = 0


@dataclass
class _Session:
    limits: Message | None = None
    requests: set[int] = field(default_factory=set)
    streams: dict[int | None, _Stream] = field(default_factory=lambda: collections.defaultdict(_Stream))

    def keep(self, requirement: str, count: int, name: str, registered: str) -> None:
        """Compares with a limit of `Welcome`, or with that of the registry before it."""
        limit = getattr(self.limits, name) if self.limits else LIMITS[registered]
        _rule(requirement if self.limits else "3.7-2", count <= limit, f"{count} is above the limit `{name}`")


class Monitor:
    """Follows the sessions of one client. It sees each answer before the client does."""

    def __init__(self) -> None:
        # Set by a check whose script violates the protocol.
        self.expects_violation = False
        self._sessions: dict[object, _Session] = collections.defaultdict(_Session)
        self._posts: dict[tuple[bytes, bytes, int], bytes] = {}

    def see(self, step: Step) -> None:
        """Raises `CheckError` for a violation."""
        if step.pipe and step.up:
            self._sent(self._sessions[step.pipe], step, step.message)
        elif step.pipe:
            _received(self._sessions[step.pipe], step.index, step.message)

    def _sent(self, session: _Session, step: Step, frame: Message) -> None:
        if frame.struct == "Close":
            is_due = self.expects_violation or frame.code not in VIOLATIONS
            _rule("5.1-2", is_due, f"the client closes with {frame.code}, although it got only valid frames")
        elif frame.struct == "Stream":
            is_grease = isinstance(frame.type, int) and frame.type >= GREASE and frame.type % 64 == GREASE % 64
            _rule("3.1-1", isinstance(frame.type, str) or is_grease, f"a stream begins with {frame.type}")
            _rule("3.1-2", step.index or frame.type == "Control", f"the first stream has the type {frame.type}")
            _rule("3.1-3", not step.index or frame.type != "Control", "the client opens a second control stream")
        elif step.stream in STREAMS and not frame.matches("End|Reset|Stop"):
            _form(session, step.stream, frame)
            if frame.struct not in ("Unknown", "Signal"):
                self._order(session, session.streams[step.index], step.stream, frame)
                _limits(frame)

    def _order(self, session: _Session, stream: _Stream, kind: str, frame: Message) -> None:
        if kind in FIRST:
            name, comes_first, comes_once = FIRST[kind]
            _rule(comes_first, stream.first or frame.struct == name, f"{frame.struct} comes before {name}")
            _rule(comes_once, not stream.first or frame.struct != name, f"{name} comes twice")
        stream.first = stream.first or frame
        if frame.struct == "Request":
            _rule("3.2-4", frame.id not in session.requests, f"two unanswered requests have the id {frame.id}")
            session.requests.add(frame.id)
            session.keep("3.2-5", len(session.requests), "requests", "REQUESTS_IN_FLIGHT")
        elif frame.struct == "Post":
            stream.posts += 1
            session.keep("3.4-4", stream.posts, "unanswered_posts", "UNANSWERED_POSTS")
            if frame.kind != "Void":
                key = (stream.first.conversation, stream.first.writer, frame.post_no)
                is_same = self._posts.setdefault(key, frame.raw) == frame.raw
                _rule("6.3-2", is_same, f"the post {frame.post_no} comes again with other bytes")
        elif frame.struct == "Confirm":
            stream.confirms += 1
            _rule("3.4-9", stream.confirms <= 1, "Confirm comes while another one is unanswered")
        elif frame.matches("Fetch|FetchRelated"):
            stream.fetches += 1
            _rule("3.5-1", stream.fetches <= LIMITS["FETCHES_IN_FLIGHT"], f"{stream.fetches} fetches are unanswered")


def _received(session: _Session, index: int | None, frame: Message) -> None:
    stream = session.streams[index]
    if frame.struct == "Welcome":
        session.limits = session.limits or frame.limits
    elif frame.struct == "Response":
        session.requests.discard(frame.id)
    stream.posts -= frame.matches("Posted|Refused")
    stream.confirms -= frame.matches("Confirmed")
    stream.fetches -= frame.matches("Page")


def _form(session: _Session, kind: str, frame: Message) -> None:
    if frame.struct == "Raw":
        raise CheckError(f"a frame of the client is invalid, with {frame.code}: {frame.why} (framing.md)")
    # The length itself has up to three bytes.
    session.keep("2.3-1", len(frame.raw) - 3, "frame", "FRAME")
    if frame.struct == "Unknown":
        _rule("2.4-2", frame.type % 2 == 0, f"a frame has the unknown odd type {frame.type}")
    elif frame.struct != "Signal":
        requirement = "3.3-1" if kind == "inbox" else "2.4-3"
        _rule(requirement, frame.struct in STREAMS[kind]["up"], f"the client sends {frame.struct} on {kind}")


def _limits(frame: Message) -> None:
    if frame.struct == "Hello":
        _rule("4.1-1", len(frame.secret) == LIMITS["SECRET"], f"the secret has {len(frame.secret)} bytes")
        _rule("4.1-2", len(frame.client.encode()) <= LIMITS["CLIENT_NAME"], "the name of the client is too long")
    elif frame.struct == "Post":
        _rule("4.3-2", frame.post_no, "a post has the number 0")
        _rule("4.3-3", len(frame.mentions) <= LIMITS["MENTIONS"], f"a post has {len(frame.mentions)} mentions")
        _rule("4.9-1", len(frame.ext.get("Tag", bytes(16))) == 16, "a tag does not have 16 bytes")
    elif frame.struct == "Mark":
        _rule("6.7-2", frame.read <= frame.delivered, "`read` of a Mark is above `delivered`")
    elif frame.matches("Fetch|FetchRelated"):
        _rule("4.4-1", 1 <= frame.limit <= LIMITS["PAGE_EVENTS"], f"a fetch has the limit {frame.limit}")
    elif frame.struct == "Request" and isinstance(frame.body, Message):
        body = frame.body.as_dict()
        named = [*body.get("handles", ()), *body.get("accounts", ())]
        _rule("4.6-1", len(body.get("title", "").encode()) <= LIMITS["TITLE"], "a title is too long")
        _rule("4.6-3", len(named) <= LIMITS["ACCOUNTS_PER_REQUEST"], f"a request names {len(named)} accounts")
        for item in body.get("handles", ()):
            _rule("4.6-5", len(item.handle.encode()) <= LIMITS["HANDLE"], "a handle is too long")
