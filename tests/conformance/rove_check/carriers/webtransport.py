"""HTTP/3, and WebTransport on it (transports.md, 9.2)."""

import asyncio
from collections.abc import Callable

from aioquic.h3 import events as h3
from aioquic.h3.connection import H3Connection
from aioquic.quic import events

from .. import http
from ..address import Node
from ..codec import Reader, TruncatedError
from ..errors import CheckError, require
from ..message import Message
from .integers import integer, integers
from .link import code_name, lost
from .quic import Endpoint, QuicLink, dial

PATH = "/v1/session"
STREAM_PREFIX, CLOSE_CAPSULE, FIRST_CODE = 0x41, 0x2843, 0x52E4A40FA8DB
H3_NO_ERROR, H3_REQUEST_REJECTED = 0x100, 0x10B


class Http3:
    """One end of an HTTP/3 connection, until it has a session."""

    def __init__(self, endpoint: Endpoint) -> None:
        self.endpoint, self.h3 = endpoint, H3Connection(endpoint.quic, enable_webtransport=True)
        self.session: WebTransportLink | None = None
        # On a server: gets the stream's id, and each complete request.
        self.on_request: Callable[[int, Message], None] = lambda _id, _request: None
        self._parts: dict[int, tuple[dict[str, str], bytearray]] = {}
        self._asked: dict[int, tuple[Message, asyncio.Future[Message | None]]] = {}
        endpoint.on_event = self._on_event

    def _on_event(self, event: events.QuicEvent) -> None:
        if self.session and self.session.takes(event):
            self.session.on_event(event)
            return
        if isinstance(event, events.ConnectionTerminated | events.StreamReset):
            for stream, (_, answer) in self._asked.items():
                if not answer.done() and getattr(event, "stream_id", stream) == stream:
                    answer.set_result(None)
        for part in self.h3.handle_event(event):
            if isinstance(part, h3.HeadersReceived | h3.DataReceived):
                self._on_part(part)

    def _on_part(self, part: h3.HeadersReceived | h3.DataReceived) -> None:
        stream = part.stream_id
        if self.session and stream == self.session.id:
            self.session.on_capsules(part.data if isinstance(part, h3.DataReceived) else b"", part.stream_ended)
            return
        headers, body = self._parts.setdefault(stream, ({}, bytearray()))
        if isinstance(part, h3.HeadersReceived):
            headers |= http.fields(part.headers)
        elif len(body) < http.LONGEST_BODY:
            body += part.data
        asked, answer = self._asked.get(stream, (None, None))
        method = asked.method if asked else headers.get(":method")
        if not (part.stream_ended or (method == "CONNECT" and headers.get(":status", "200") == "200")):
            return
        del self._parts[stream]
        plain = {name: value for name, value in headers.items() if not name.startswith(":")}
        if not (asked and answer):
            self.on_request(stream, http.request(str(method), headers.get(":path", ""), bytes(body) or None, plain))
        elif not answer.done():
            status = int(headers[":status"]) if headers.get(":status", "").isdecimal() else 0
            if method == "CONNECT" and status == 200:
                self.session = WebTransportLink(self, stream)
            answer.set_result(http.response(status, plain, bytes(body), asked))

    def _send(self, stream: int, headers: dict[str, str], body: bytes, is_end: bool) -> None:
        self.h3.send_headers(stream, http.pairs(headers), end_stream=is_end and not body)
        if body:
            self.h3.send_data(stream, body, end_stream=is_end)
        self.endpoint.flush()

    async def fetch(self, node: Node, asked: Message) -> Message:
        """Sends a request. If the server accepts a CONNECT, `session` is set."""
        stream, is_session = self.endpoint.quic.get_next_available_stream_id(), asked.method == "CONNECT"
        head = {":method": asked.method, ":scheme": "https", ":authority": node.authority, ":path": asked.path}
        if is_session:
            head |= {":protocol": "webtransport", "sec-webtransport-http3-draft02": "1"}
        self._asked[stream] = asked, asyncio.get_running_loop().create_future()
        self._send(stream, head | asked.headers, asked.body, is_end=not is_session)
        answer = await self._asked[stream][1]
        if answer is None:
            raise CheckError(f"{asked} over HTTP/3 ended without a response")
        return answer

    def answer(self, stream: int, response: Message) -> None:
        """Sends a response. If it accepts a CONNECT, `session` is set."""
        is_session = response.request.method == "CONNECT" and response.status == 200
        if is_session:
            self.session = WebTransportLink(self, stream)
        self._send(stream, {":status": str(response.status)} | response.headers, response.body, not is_session)

    def close(self) -> None:
        self.endpoint.end(H3_NO_ERROR)


class WebTransportLink(QuicLink):
    carrier = "webtransport"

    def __init__(self, connection: Http3, session: int) -> None:
        on_event = connection.endpoint.on_event
        super().__init__(connection.endpoint, first_stream=session + 4)
        connection.endpoint.on_event = on_event
        self.connection, self.id = connection, session
        self.prefix = integers(STREAM_PREFIX, session)
        # On a client, the streams whose prefix is sent. A check may add one, and send another.
        self.begun: set[int] = set()
        self._prefixes: dict[int, bytes] = {}
        self._capsules = b""

    def takes(self, event: events.QuicEvent) -> bool:
        stream = getattr(event, "stream_id", -1)
        is_own = stream > self.id and stream % 4 == 0
        return is_own or isinstance(event, events.DatagramFrameReceived | events.ConnectionTerminated)

    def on_event(self, event: events.QuicEvent) -> None:
        if isinstance(event, events.ConnectionTerminated):
            self.deliver(None, lost(f"HTTP/3 was closed with {event.error_code:#x}, without the capsule of a close"))
            self.endpoint.end(H3_NO_ERROR, steps=0)
        elif isinstance(event, events.DatagramFrameReceived):
            if event.data.startswith(prefix := integers(self.id // 4)):
                self.deliver(None, event.data[len(prefix) :])
        elif isinstance(event, events.StreamDataReceived) and not self.is_client and event.stream_id not in self.begun:
            data = self._prefixes.pop(event.stream_id, b"") + event.data
            if data.startswith(self.prefix):
                self.begun.add(event.stream_id)
                self.on_event(events.StreamDataReceived(data[len(self.prefix) :], event.end_stream, event.stream_id))
            elif self.prefix.startswith(data):
                self._prefixes[event.stream_id] = data
            else:
                super().stop((event.stream_id - self.first_stream) // 4, H3_REQUEST_REJECTED)
        else:
            super().on_event(event)

    def on_capsules(self, data: bytes, is_end: bool) -> None:
        reader = Reader(self._capsules + data)
        try:
            while reader.left():
                self._capsules = reader.data[reader.at :]
                kind, value = integer(reader), reader.take(integer(reader))
                if kind == CLOSE_CAPSULE:
                    self.deliver(None, Message("Close", code=code_name(int.from_bytes(value[:4], "big"))))
            self._capsules = b""
        except TruncatedError:
            is_end = is_end or len(self._capsules) > http.LONGEST_HEAD
        if is_end:
            self.deliver(None, Message("Close", code="None"))
        if self.has_ended:
            self.connection.close()

    def read_code(self, code: int) -> str | int:
        shifted = code - FIRST_CODE
        return code_name(shifted - shifted // 31) if shifted >= 0 else "None"

    def send(self, index: int, data: bytes, is_end: bool) -> None:
        if self.is_client and self.stream_id(index) not in self.begun:
            self.begun.add(self.stream_id(index))
            data = self.prefix + data
        super().send(index, data, is_end)

    def reset(self, index: int, code: int) -> None:
        super().reset(index, FIRST_CODE + code + code // 30)

    def stop(self, index: int, code: int) -> None:
        super().stop(index, FIRST_CODE + code + code // 30)

    def send_datagram(self, data: bytes) -> None:
        super().send_datagram(integers(self.id // 4) + data)

    def close(self, code: int | None) -> None:
        if code is not None:
            self.connection.h3.send_data(self.id, integers(CLOSE_CAPSULE, 4) + code.to_bytes(4, "big"), True)
            self.endpoint.flush()
        self.connection.close()


async def connect_http(node: Node) -> Http3:
    connection = Http3(await dial(node, "h3"))
    await connection.endpoint.established(node)
    return connection


async def connect(node: Node) -> WebTransportLink:
    connection = await connect_http(node)
    try:
        answer = await connection.fetch(node, http.request("CONNECT", PATH))
        require(connection.session, f"the request for a session of WebTransport got {answer}")
    except BaseException:
        connection.close()
        raise
    assert connection.session is not None
    return connection.session
