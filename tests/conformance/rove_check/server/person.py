"""A device of an account that a check has created, and what it usually does."""

import asyncio
import os
import time
from collections.abc import Awaitable, Callable
from dataclasses import dataclass
from typing import Any

from .. import http
from ..address import Node, from_base64url
from ..carriers import dial
from ..carriers.link import Link
from ..codec import encode
from ..errors import CheckError, SetupError, equal, require
from ..message import Message, show
from ..schema import MINOR, NUMBERS, TEMPORARY
from ..trace import Trace
from .chat import Chat
from .monitor import span
from .session import Session, Stream, should_retry

# The attempts to begin a session, if the server closes it with a temporary code.
HELLOS = 3


class Wire:
    """Reaches the nodes of a server, notes what passes, and closes everything in the end."""

    def __init__(self, nodes: list[Node], carrier: str, patience: float) -> None:
        self.nodes, self.carrier, self.patience = nodes, carrier, patience
        self.trace = Trace()
        self.sessions: list[Session] = []
        # Functions that close what a check has opened.
        self.closers: list[Callable[[], object]] = []
        # Sends one HTTP request. A check may set another version of HTTP.
        self.transport: Callable[[Node, Message], Awaitable[Message]] = http.fetch

    async def within(self, work: Any, what: str) -> Any:
        try:
            return await asyncio.wait_for(work, self.patience)
        except asyncio.TimeoutError:
            raise CheckError(f"no answer to {what} within {self.patience:g} s") from None

    async def send(self, asked: Message, node: Node | None = None, who: str = "") -> Message:
        """Returns the response to an HTTP request. A temporary code causes a repeat."""
        deadline, node = time.monotonic() + self.patience, node or self.nodes[0]
        while True:
            self.trace.add(who or "anybody", True, "http", asked)
            answer: Message = await self.within(
                self.transport(node, asked), f"{asked.method} {asked.path:.60} at {node.authority}"
            )
            self.trace.add(who or "anybody", False, "http", answer)
            error = (answer.json or {}).get("error")
            if not (
                isinstance(error, dict) and await should_retry(error.get("code"), error.get("retry_after_ms"), deadline)
            ):
                if answer.status == 429 and asked.path == "/v1/sign-up":
                    raise SetupError(f"{node.authority} limits sign-ups: the checks need a server without rate limits")
                return answer

    async def http(self, method: str, path: str, body: Any = None, headers: dict[str, str] | None = None) -> Message:
        """Sends a request without a token. See `http.request`."""
        return await self.send(http.request(method, path, body, headers))

    def session(self, link: Link, who: str) -> Session:
        self.sessions.append(Session(link, who, self.trace, self.patience))
        return self.sessions[-1]

    async def dial(self, node: Node | None = None, who: str = "anybody") -> Session:
        """Returns a connection on which nothing is sent yet."""
        node = node or self.nodes[0]
        link = await self.within(
            dial.connect(node, self.carrier), f"the handshake of {self.carrier} at {node.authority}"
        )
        return self.session(link, who)

    def close(self) -> None:
        for session in self.sessions:
            session.close()
        for close in self.closers:
            close()


def succeeded(answer: Message, status: int = 200) -> Any:
    """Returns the JSON of a response that must have this status."""
    asked = answer.request
    require(answer.status == status, f"{asked.method} {asked.path:.60}: expected the status {status}, found {answer}")
    return answer.json


def failed(answer: Message, status: int, code: str) -> dict[str, Any]:
    """Returns the error of a response that must have this status and code."""
    succeeded(answer, status)
    error = (answer.json or {}).get("error")
    require(isinstance(error, dict), f"the response has no error body: {answer}")
    equal(f"the code of {answer.request.method} {answer.request.path:.60}", error.get("code"), code)  # type: ignore[union-attr]
    return dict(error)  # type: ignore[arg-type]


def field(registry: str, name: str, value: Any, kind: str = "u64") -> dict[str, Any]:
    """Returns a `Field`. Bytes and texts stay as they are, and a role's name is its number."""
    if isinstance(value, Message):
        value = encode(value.struct, value)
    elif name.startswith("May") and isinstance(value, str):
        value = encode("Role", value)
    elif isinstance(value, int):
        value = encode(kind, value)
    return {"id": NUMBERS[registry][name], "value": value}


def values(registry: str, fields: list[Message]) -> dict[str | int, bytes]:
    """Returns a list of `Field`s by their names."""
    names = {number: name for name, number in NUMBERS[registry].items()}
    return {names.get(it.id, it.id): it.value for it in fields}


@dataclass
class Page:
    # `Event` and `Unavailable`.
    frames: list[Message]
    end: Message

    @property
    def events(self) -> dict[int, Message]:
        return {frame.seq: frame for frame in self.frames if frame.struct == "Event"}

    def reason(self, seq: int) -> object:
        """Returns why a seq is unavailable, or `None`."""
        ranges = (it for it in self.frames if it.struct == "Unavailable" and span(it)[0] <= seq <= span(it)[1])
        return next((it.reason for it in ranges), None)


class Person:
    session: Session

    def __init__(self, wire: Wire, node: Node, name: str, handle: str, password: str, secrets: Any) -> None:
        self.wire, self.node, self.name, self.handle, self.password = wire, node, name, handle, password
        forms = {"account": int, "device": int, "device_secret": str, "access_token": str, "refresh_token": str}
        wrong = [name for name, form in forms.items() if not isinstance((secrets or {}).get(name), form)]
        require(
            not wrong, f"the response to a sign-up or log-in lacks {', '.join(wrong)}, or has a wrong type (ROVE-7.3-6)"
        )
        self.account: int = secrets["account"]
        self.device: int = secrets["device"]
        self.secret = from_base64url(secrets["device_secret"])
        self.token: str = secrets["access_token"]
        self.refresh_token: str = secrets["refresh_token"]
        self._inbox: Stream | None = None

    async def http(self, method: str, path: str, body: Any = None, headers: dict[str, str] | None = None) -> Message:
        """Sends a request with the access token, unless `headers` has another."""
        asked = http.request(method, path, body, {"authorization": f"Bearer {self.token}"} | (headers or {}))
        return await self.wire.send(asked, self.node, self.name)

    async def log_in(self, connect: bool = True) -> "Person":
        """Returns another device of this account, at the same node."""
        answer = await self.http("POST", "/v1/log-in", {"handle": self.handle, "password": self.password})
        other = Person(self.wire, self.node, self.name + "2", self.handle, self.password, succeeded(answer))
        if connect:
            await other.connect()
        return other

    def hello(self, **fields: Any) -> Message:
        own = {"device": self.device, "secret": self.secret, "minor": MINOR, "state": "Foreground"}
        return Message("Hello", **{**own, "client": "rove-check", **fields})

    async def dial(self) -> Session:
        """Returns a connection to the device's node, on which nothing is sent yet."""
        return await self.wire.dial(self.node, self.name)

    async def connect(self, **fields: Any) -> Session:
        """Opens a new session, which the other methods then use."""
        for attempts_left in reversed(range(HELLOS)):
            self.session, self._inbox = await self.dial(), None
            self.session.stream("Control", self.hello(**fields))
            try:
                await self.session.control.next("Welcome")
                break
            except CheckError:
                # On a loaded machine, this program may be too slow for the deadline of `Hello`.
                end = self.session.end
                if not (attempts_left and end and end.matches("Close", code=lambda it: it in (*TEMPORARY, "Timeout"))):
                    raise
            await asyncio.sleep(0.5)
        return self.session

    async def call(self, method: str, /, **fields: Any) -> Any:
        return await self.session.call(method, **fields)

    async def refused(self, code: str, method: str, /, **fields: Any) -> None:
        await self.session.refused(code, method, **fields)

    def begin(self, conversation: bytes, *frames: Message, writer: bytes = b"", **fields: Any) -> Chat:
        """Sends `Open` and further frames, without waiting. By default, the writer is new."""
        writer = writer or os.urandom(16)
        opening = Message("Open", conversation=conversation, writer=writer, **fields)
        return Chat(self.session.stream("Conversation", opening, *frames), conversation, writer)

    async def open(self, conversation: bytes, **fields: Any) -> Chat:
        """Opens a conversation as a member, and waits until the node has caught up in it."""
        confirms = [Message("Confirm")] if self.session.welcome.minor else []
        chat = self.begin(conversation, *confirms, **fields)
        chat.opened = await chat.stream.next("Opened")
        chat.next_no = (await chat.stream.next("Confirmed") if confirms else chat.opened).last_post_no + 1
        return chat

    async def sync(self, conversation: bytes) -> int:
        """Waits until the member's node has all that was acknowledged. Returns the head."""
        chat = await self.open(conversation)
        await chat.end()
        return int(chat.stream.seen("Opened|Confirmed")[-1].head)

    async def page(self, fetch: Message) -> Page:
        stream = self.session.stream("Fetch", fetch, Message("End"))
        end = await stream.next("Page")
        await stream.next("End")
        return Page(stream.seen("Event|Unavailable"), end)

    async def fetch(self, conversation: bytes, seen: int = 0, **fields: Any) -> Page:
        """Returns a page, by default from seq 1 on. The node first catches up to `seen`."""
        fields = {"anchor": "Seq", "at": 1, "limit": 100, **fields}
        return await self.page(Message("Fetch", conversation=conversation, seen=seen, **fields))

    async def log(self, conversation: bytes, until: int) -> Page:
        """Returns the seqs from 1 to at least `until`, from as many pages as the server needs."""
        page = await self.fetch(conversation, until)
        while 0 < page.end.last < until:
            more = await self.fetch(conversation, until, at=page.end.last + 1)
            require(more.frames, f"the page after seq {page.end.last} is empty")
            page = Page(page.frames + more.frames, more.end)
        return page

    def inbox(self) -> Stream:
        """Returns the inbox stream of the session. The first call opens it."""
        self._inbox = self._inbox or self.session.stream("Inbox", Message("InboxOpen"))
        return self._inbox

    async def entry(
        self, conversation: bytes, test: Callable[[Message], object] = bool, /, what: str = "", **fields: Any
    ) -> Message:
        """Waits until the newest inbox entry of a conversation matches. `what` describes `test`."""

        def newest() -> Message | None:
            entries = self.inbox().seen("InboxLine", conversation=conversation)[-1:]
            return next((it for it in entries if it.matches("InboxLine", **fields) and test(it)), None)

        return await self.session.until(
            newest, " ".join(filter(None, ("an inbox entry", what, show(fields) if fields else "")))
        )

    async def change(self, conversation: bytes, *changes: tuple["Person", str]) -> Message:
        """Calls `ChangeMembers`, and returns `ConversationInfo`. It may only invite."""
        info: Message = await self.call("ChangeMembers", conversation=conversation, changes=roles(*changes))
        return info

    async def settle(self, conversation: bytes, **settings: Any) -> None:
        """Changes settings, as in `settle(group, Title="x", MayPost="Admin", Keep=5)`."""
        await self.call("ChangeSettings", conversation=conversation, changes=changes(**settings))


def roles(*changes: tuple[Person, str]) -> list[dict[str, Any]]:
    return [{"account": person.account, "role": role} for person, role in changes]


def changes(**settings: Any) -> list[dict[str, Any]]:
    return [field("Setting", name, value) for name, value in settings.items()]
