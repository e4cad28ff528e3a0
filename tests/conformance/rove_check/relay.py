"""A relay in front of a real server. It decodes all that passes, and a rule may change it.

It ends TLS with a key of its own, and reaches the server on the carrier of each client.
"""

import asyncio
import collections
import contextlib
import json
import socket
from collections.abc import Callable, Coroutine, Iterable
from dataclasses import dataclass, field
from typing import Any

import h11
from aioquic.asyncio.server import QuicServer
from aioquic.quic import events
from aioquic.tls import SessionTicket

from . import http
from .address import Node
from .carriers import quic, webtransport
from .carriers.link import Item, Link, lost
from .carriers.qmux import QmuxLink
from .carriers.websocket import WebSocket
from .certificate import own_certificate
from .codec import encode_frame
from .errors import CheckError, SetupError
from .framer import Framer
from .message import Message

# The relay passes on an incomplete frame or request after this silence, to keep its deadlines.
PARTIAL_S = 0.5
# The messages that rules can look back on.
REMEMBERED = 20_000
CONTROLS = ("End", "Reset", "Stop", "Close", "Lost")
# Fields of one hop, which the relay writes itself.
HOP = ("connection", "transfer-encoding", "keep-alive", "host", "alt-svc", "expect")


@dataclass
class Passage:
    """Where a message passes."""

    relay: "Relay"
    message: Message
    # From the client to the server.
    up: bool
    # control, inbox, conversation, fetch, unknown, datagram, connection, http or websocket
    stream: str
    index: int | None = None
    pipe: "Pipe | None" = None
    # On an `HttpRequest`: the response that the client gets instead of the server's.
    answer: Message | None = None

    @property
    def memory(self) -> dict[Any, Any]:
        """The notes of the rule, for all connections of the relay."""
        return self.relay.memory

    def reply(self, *messages: Message) -> None:
        """Sends messages back to the sender, on the same stream."""
        if self.pipe:
            self.pipe.send(not self.up, self.index, messages)
        else:
            (self.answer,) = messages

    def earlier(self, structs: str, /, **fields: Any) -> list[Message]:
        """Returns the matching messages that have entered the relay before this one."""
        return [it.message for it in self.relay.log if it is not self and it.message.matches(structs, **fields)]

    def on_stream(self, structs: str, /, **fields: Any) -> list[Message]:
        """Like `earlier`, for both directions of this stream."""
        same = (it for it in self.relay.log if it is not self and (it.pipe, it.index) == (self.pipe, self.index))
        return [it.message for it in same if it.message.matches(structs, **fields)]


# Returns what passes instead of the message, or `None` to let it pass unchanged.
Rule = Callable[[Message, Passage], Iterable[Message] | None]


@dataclass(eq=False)
class Pipe:
    """A connection of a client, and the relay's connection to the server for it."""

    relay: "Relay"
    number: int
    client: Link
    server: Link
    # From `Welcome`.
    account: int = 0
    framer: Framer = field(default_factory=Framer)
    # The bytes of an incomplete frame that were passed on already.
    _passed: dict[tuple[bool, int | None], int] = field(default_factory=dict)
    _arrivals: int = 0

    def send(self, up: bool, index: int | None, messages: Iterable[Message]) -> None:
        """Sends messages to the server or to the client, without asking the rule."""
        link, data = self.server if up else self.client, b""
        for message in [*messages, None]:
            if message is not None and message.struct not in CONTROLS:
                data += message.raw or encode_frame(message)
                continue
            if data:
                link.put(index, data)
                data = b""
            if message is not None:
                link.put(None if message.struct in ("Close", "Lost") else index, message)

    def cut(self) -> None:
        """Breaks both connections, without a code."""
        self.client.put(None, lost("cut"))
        self.server.put(None, lost("cut"))

    def arrive(self, up: bool, index: int | None, item: Item) -> None:
        if isinstance(item, Message):
            if item.struct == "End":
                self._pass_partial(up, index)
            stream = "connection" if index is None else self.framer.stream(index)
            self.send(up, index, self.relay.decide(Passage(self.relay, item, up, stream, index, self)))
            return
        passing: list[Message] = []
        for frame in self.framer.feed(up, index, item):
            if frame.struct == "Welcome":
                self.account = frame.account
            if frame.matches("Welcome|GoAway", alternatives=bool):
                frame = frame.but(alternatives=[])
            if passed := self._passed.pop((up, index), 0):
                passing.append(Message("Raw", data=frame.raw[passed:]))
            else:
                passing += self.relay.decide(Passage(self.relay, frame, up, self.framer.stream(index), index, self))
            # The frames of a datagram stay together.
            if index is not None:
                self.send(up, index, passing)
                passing = []
        self.send(up, index, passing)
        if up and index is not None:
            self._arrivals += 1
            if self.framer.pending(up, index):
                self._await_rest(index)

    def _await_rest(self, index: int, arrivals: int = 0) -> None:
        """Passes on the client's incomplete frame when none of its streams brings more bytes."""
        if arrivals == self._arrivals:
            self._pass_partial(True, index)
        elif self.framer.pending(True, index) and not self.client.has_ended:
            asyncio.get_running_loop().call_later(PARTIAL_S, self._await_rest, index, self._arrivals)

    def _pass_partial(self, up: bool, index: int | None) -> None:
        if pending := self.framer.pending(up, index):
            self.send(up, index, [Message("Raw", data=pending[self._passed.get((up, index), 0) :])])
            self._passed[up, index] = len(pending)


class Relay:
    """Use it with `async with`. `rule` and `observers` may change at any time."""

    def __init__(self, server: Node, rule: Rule | None = None, listen: tuple[str, int] = ("127.0.0.1", 0)) -> None:
        self.server, self.rule, self._listen = server, rule, listen
        # Each gets every message as it enters the relay.
        self.observers: list[Callable[[Passage], None]] = []
        self.log: collections.deque[Passage] = collections.deque(maxlen=REMEMBERED)
        self.memory: dict[Any, Any] = {}
        self.pipes: list[Pipe] = []
        # How often the rule has acted, and its first exception.
        self.changes = 0
        self.error: Exception | None = None
        # If true, a WebSocket passes as `Record`s, and the relay does not speak QMux.
        self.passes_records = False
        self.reuses_tickets = False
        self.certificate = own_certificate()
        self._tickets: dict[bytes, SessionTicket] = {}
        self._tasks: set[asyncio.Task[None]] = set()
        self._connections = 0

    async def __aenter__(self) -> "Relay":
        loop, own = asyncio.get_running_loop(), self.certificate
        tcp, udp = _bind(*self._listen)
        host, port = tcp.getsockname()[:2]
        self.node = Node(host, port, host, (own.pin,))
        settings = quic.configuration(False, [quic.ALPN, "h3"])
        settings.certificate, settings.private_key = own.certificate, own.key
        self._udp = QuicServer(
            configuration=settings,
            create_protocol=self._accept_quic,
            session_ticket_fetcher=self._ticket,
            session_ticket_handler=lambda ticket: self._tickets.update({ticket.ticket: ticket}),
        )
        await loop.create_datagram_endpoint(lambda: self._udp, sock=udp)
        self._tcp = await asyncio.start_server(
            lambda reader, writer: self._spawn(self._serve(http.Connection(reader, writer, is_client=False))),
            sock=tcp,
            ssl=own.context,
        )
        return self

    async def __aexit__(self, *_: object) -> None:
        self._tcp.close()
        for pipe in self.pipes:
            pipe.cut()
        for task in self._tasks:
            task.cancel()
        await asyncio.gather(*self._tasks, return_exceptions=True)
        self._udp.close()

    def decide(self, passage: Passage) -> list[Message]:
        """Shows a message to the observers and the rule. Returns what passes."""
        self.log.append(passage)
        for observer in self.observers:
            observer(passage)
        try:
            result = self.rule(passage.message, passage) if self.rule else None
            if result is not None:
                self.changes += 1
                return list(result)
        except Exception as error:
            self.error = self.error or error
        return [passage.message]

    def _spawn(self, work: Coroutine[Any, Any, None]) -> None:
        task = asyncio.create_task(work)
        self._tasks.add(task)
        task.add_done_callback(self._tasks.discard)

    def _ticket(self, label: bytes) -> SessionTicket | None:
        return self._tickets.get(label) if self.reuses_tickets else self._tickets.pop(label, None)

    def _join(self, client: Link, server: Link) -> None:
        self._connections += 1
        pipe = Pipe(self, self._connections, client, server)
        self.pipes = [it for it in self.pipes if not (it.client.has_ended and it.server.has_ended)] + [pipe]
        client.attach(lambda index, item: pipe.arrive(True, index, item))
        server.attach(lambda index, item: pipe.arrive(False, index, item))

    def _accept_quic(self, connection: Any, stream_handler: Any = None) -> quic.Endpoint:
        endpoint = quic.Endpoint(connection)

        def begin(event: events.QuicEvent) -> None:
            if isinstance(event, events.ProtocolNegotiated) and event.alpn_protocol == quic.ALPN:
                self._spawn(self._connect_quic(quic.QuicLink(endpoint)))
            elif isinstance(event, events.ProtocolNegotiated):
                client = webtransport.Http3(endpoint)
                client.on_request = lambda stream, asked: self._spawn(self._serve_http3(client, stream, asked))

        endpoint.on_event = begin
        return endpoint

    async def _connect_quic(self, client: Link) -> None:
        try:
            self._join(client, await quic.connect(self.server))
        except CheckError as error:
            client.put(None, self._failure(error))

    def _failure(self, error: Exception) -> Message:
        """Tells the observers that the server cannot be reached."""
        failure = lost(str(error))
        for observer in self.observers:
            observer(Passage(self, failure, False, "connection"))
        return failure

    def _ask(self, asked: Message) -> tuple[Message | None, Message | None]:
        """Returns the request for the server, or else the rule's own response."""
        passage = Passage(self, asked, True, "http")
        passing = self.decide(passage)
        if passage.answer is not None or not passing:
            return None, passage.answer and _finish(passage.answer.but(request=asked))
        return passing[0], None

    def _answer(self, answer: Message) -> Message | None:
        if answer.request.path.startswith("/v1/discovery") and answer.json and answer.json.get("nodes"):
            nodes = [answer.json["nodes"][0] | {"address": self.node.authority}]
            answer.json |= {"nodes": nodes, "pins": list(self.node.pins)}
            answer.json["certificate_sha256"] = self.certificate.sha256
        passing = self.decide(Passage(self, answer, False, "http"))
        return _finish(passing[0]) if passing else None

    async def _serve_http3(self, client: webtransport.Http3, stream: int, request: Message) -> None:
        asked, answer = self._ask(request)
        try:
            if asked:
                server = await webtransport.connect_http(self.server)
                try:
                    answer = self._answer(await server.fetch(self.server, asked))
                finally:
                    if not server.session:
                        server.close()
        except CheckError as error:
            self._failure(error)
        if answer is None:
            client.close()
            return
        client.answer(stream, answer)
        if asked and server.session and client.session:
            self._join(client.session, server.session)

    async def _serve(self, client: http.Connection) -> None:
        """Serves one request of HTTP/1.1, which may open a WebSocket."""
        is_upgraded = False
        try:
            head = await client.event()
            if isinstance(head, h11.Request):
                is_upgraded = await self._forward(client, head)
        except (CheckError, h11.ProtocolError) as error:
            self._failure(error)
        finally:
            if not is_upgraded:
                client.writer.close()

    async def _forward(self, client: http.Connection, head: h11.Request) -> bool:
        headers = {name: value for name, value in http.fields(head.headers).items() if name not in HOP}
        body, is_whole = b"", False
        with contextlib.suppress(asyncio.TimeoutError):
            while chunk := await asyncio.wait_for(client.chunk(), PARTIAL_S if "content-length" in headers else None):
                body += chunk
            is_whole = True
        if "upgrade" in headers:
            headers["connection"] = "Upgrade"
        asked, answer = self._ask(http.request(head.method.decode(), head.target.decode(), body or None, headers))
        if asked is None:
            if answer:
                _respond(client, answer)
            return False
        if is_whole and "content-length" in asked.headers:
            asked.headers["content-length"] = str(len(asked.body))
        server = await http.connect(self.server)
        rest = asyncio.create_task(_pump(client, server, is_whole))
        is_upgraded = False
        try:
            server.send(asked, self.server.authority)
            answer = await server.head(asked)
            is_events = answer.headers.get("content-type", "").startswith("text/event-stream")
            answer = self._answer(answer if is_events or answer.status == 101 else await server.complete(answer))
            if answer and answer.status == 101:
                client.write(h11.InformationalResponse(status_code=101, headers=http.pairs(answer.headers)))
                self._upgrade(WebSocket(client, is_client=False), WebSocket(server, is_client=True))
                is_upgraded = True
            elif answer:
                _respond(client, answer, is_open=is_events)
                while is_events and not client.reader.at_eof() and (chunk := await server.chunk()):
                    for part in self.decide(Passage(self, Message("HttpChunk", data=chunk), False, "http")):
                        client.write(h11.Data(data=part.data))
                if is_events:
                    client.write(h11.EndOfMessage())
        finally:
            rest.cancel()
            if not is_upgraded:
                server.close()
        return is_upgraded

    def _upgrade(self, client: WebSocket, server: WebSocket) -> None:
        if not self.passes_records:
            self._join(QmuxLink(client), QmuxLink(server))
            return

        def pass_on(up: bool, record: bytes) -> None:
            for message in self.decide(Passage(self, Message("Record", data=record), up, "websocket")):
                (server if up else client).send(message.data)

        client.start(lambda record: pass_on(True, record), lambda _: server.close())
        server.start(lambda record: pass_on(False, record), lambda _: client.close())


async def _pump(client: http.Connection, server: http.Connection, is_whole: bool) -> None:
    """Passes on the rest of a slow request."""
    if is_whole:
        return
    try:
        while chunk := await client.chunk():
            server.write(h11.Data(data=chunk))
    except (CheckError, h11.ProtocolError):
        server.close()


def _finish(answer: Message) -> Message:
    """Writes `json` into the body, and corrects the length."""
    if answer.json is not None:
        answer.body = json.dumps(answer.json).encode()
    if answer.status != 101:
        answer.headers = {name: value for name, value in answer.headers.items() if name not in HOP}
    has_no_body = answer.request.method == "HEAD" or answer.status in (101, 204, 304)
    has_no_body |= (answer.request.method, answer.status) == ("CONNECT", 200)
    if not has_no_body and not answer.headers.get("content-type", "").startswith("text/event-stream"):
        answer.headers["content-length"] = str(len(answer.body))
    return answer


def _respond(client: http.Connection, answer: Message, is_open: bool = False) -> None:
    client.write(h11.Response(status_code=answer.status, headers=http.pairs(answer.headers | {"connection": "close"})))
    if answer.body and answer.request.method != "HEAD":
        client.write(h11.Data(data=answer.body))
    if not is_open:
        client.write(h11.EndOfMessage())


def _bind(host: str, port: int) -> tuple[socket.socket, socket.socket]:
    """Returns a TCP and a UDP socket with one port number."""
    family, failure = socket.AF_INET6 if ":" in host else socket.AF_INET, None
    # The system picks a TCP port, whose UDP port may be taken.
    for _ in range(1 if port else 20):
        tcp, udp = socket.socket(family), socket.socket(family, socket.SOCK_DGRAM)
        try:
            tcp.setsockopt(socket.SOL_SOCKET, socket.SO_REUSEADDR, 1)
            tcp.bind((host, port))
            udp.bind(tcp.getsockname())
            return tcp, udp
        except OSError as error:
            tcp.close()
            udp.close()
            failure = error
    raise SetupError(f"the relay cannot listen at {host}:{port}: {failure}")
