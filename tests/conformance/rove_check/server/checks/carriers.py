"""Section 9: WebTransport, WebSocket, and a move on QUIC."""

import asyncio

from ... import http
from ...carriers import qmux, quic, websocket, webtransport
from ...carriers.integers import integers
from ...codec import encode_frame
from ...errors import equal, require
from ...faults import on, on_http
from ...message import Message
from ...relay import Passage
from ..chat import text
from ..person import succeeded
from ..session import Session
from ..world import World, check

QUIC, WEBTRANSPORT, WEBSOCKET = ("quic", "webtransport"), ("webtransport",), ("websocket",)
# The server's close after a violation becomes an ordinary one.
HIDDEN_VIOLATION = on("Record", data=lambda it: it[:1] == b"\x1c").down().change(data=integers(qmux.CLOSE, 0, 0))


@check("9.1-1", on("Event", kind="Message").change(body=lambda it: it.body.replace(b"\r", b"")), on_each=True)
async def bytes_and_codes_pass_unchanged(w: World) -> None:
    a, chat = await w.alone()
    body = bytes(range(256)) * 64
    for _ in range(3):
        equal("the body of the event", (await chat.echo(text(body, content_type=0x7000))).body, body)
    await a.session.heartbeat()
    equal("the code of a reset", (await a.session.stream(0x7001).next("Reset")).code, "UnknownStreamType")
    a.session.control.send(Message("Unknown", type=0x7001, body=b""))
    await a.session.closed("UnknownFrame")


@check("9.2-1", on("HttpRequest", path="/other").change(path=webtransport.PATH), carriers=WEBTRANSPORT)
async def http_3_answers_requests_until_it_has_a_session(w: World) -> None:
    node = w.nodes[0]
    connection: webtransport.Http3 = await w.within(webtransport.connect_http(node), "the handshake of HTTP/3")
    w.closers.append(connection.close)

    async def status(method: str, path: str) -> int:
        answer = await w.within(connection.fetch(node, http.request(method, path)), f"{method} {path}")
        w.trace.add("anybody", False, "http", answer)
        return int(answer.status)

    equal("the status of the discovery", await status("GET", "/v1/discovery"), 200)
    require(await status("CONNECT", "/other") != 200, "the server accepts a session at another path")
    equal("the status of a session", await status("CONNECT", webtransport.PATH), 200)


@check("9.2-3", on("Open").drop(), carriers=WEBTRANSPORT)
async def an_incomplete_prefix_delays_no_other_stream(w: World) -> None:
    a = await w.person()
    link, group = a.session.link, await w.group(a)
    assert isinstance(link, webtransport.WebTransportLink)
    streams = [a.session.stream(None) for _ in range(2)]
    for stream, prefix in zip(
        streams, (link.prefix[:1], integers(webtransport.STREAM_PREFIX, link.id + 4)), strict=True
    ):
        link.begun.add(link.stream_id(stream.index or 0))
        link.put(stream.index, prefix)
    await (await a.open(group)).say()
    await streams[1].next("Stop")


@check("9.2-4", on("Reset").down().change(code="None"), carriers=WEBTRANSPORT)
async def a_session_of_webtransport_has_its_settings_and_codes(w: World) -> None:
    a = await w.person()
    link = a.session.link
    assert isinstance(link, webtransport.WebTransportLink)
    settings = link.connection.h3.received_settings or {}
    equal("the SETTINGS 0x08, 0x33 and 0x2b603742", [settings.get(it) for it in (0x08, 0x33, 0x2B603742)], [1, 1, 1])
    equal("the code of a reset", (await a.session.stream(0x7001).next("Reset")).code, "UnknownStreamType")
    await a.session.heartbeat()
    older = a.session
    await a.connect()
    await older.closed("Replaced")


@check("3.1-8", on("Post", post_no=2).bounce(Message("Lost", why="moved")), carriers=QUIC, on_each=True)
async def a_session_continues_at_a_new_address(w: World) -> None:
    a, _, mine, theirs = await w.pair()
    link = a.session.link
    assert isinstance(link, quic.QuicLink)
    await mine.say("at the first port")
    await link.endpoint.move()
    # This event may go to the old port first.
    seq = await theirs.say("meanwhile")
    await mine.say("at the second port")
    await mine.event(seq)


@check("9.3-1", on_http("GET", "/v1/session", 400).change(status=200), carriers=WEBSOCKET)
async def a_websocket_needs_its_subprotocol(w: World) -> None:
    for offer, status in ((f"other, {websocket.SUBPROTOCOL}", 101), ("other", 400), (None, 400)):
        connection: http.Connection = await w.within(http.connect(w.nodes[0]), "the handshake of TLS")
        w.closers.append(connection.close)
        asked = websocket.upgrade_request(offer)
        connection.send(asked, w.nodes[0].authority)
        answer = await w.within(connection.head(asked), "the request for a WebSocket")
        succeeded(answer, status)
        if status == 101:
            equal("the subprotocol", answer.headers.get("sec-websocket-protocol"), websocket.SUBPROTOCOL)


def _socket(session: Session) -> websocket.WebSocket:
    assert isinstance(session.link, qmux.QmuxLink)
    return session.link.socket


def _with_length(record: Message, _: Passage) -> list[Message]:
    return [record.but(data=integers(len(record.data)) + record.data)]


@check("9.3-2", on("Record").down().then(_with_length), carriers=WEBSOCKET, passes_records=True)
async def a_record_has_whole_frames_of_qmux(w: World) -> None:
    session, data = (await w.person()).session, encode_frame(Message("InboxOpen"))
    # Stream 4 has one byte so far. One record brings two frames, the last without a length.
    inbox = session.stream("Inbox")
    _socket(session).send(integers(0x0E, 4, 1, 1) + data[:1] + integers(0x0C, 4, 2) + data[1:])
    await inbox.next("InboxSynced")


@check(
    "9.3-3", on("Record", data=lambda it: len(it) > qmux.LONGEST_RECORD).drop(), carriers=WEBSOCKET, passes_records=True
)
async def a_message_has_at_most_16382_bytes(w: World) -> None:
    a = await w.person()
    _socket(a.session).send(bytes(qmux.LONGEST_RECORD))
    await a.session.alive()
    _socket(a.session).send(bytes(qmux.LONGEST_RECORD + 1))
    await a.session.ended("a close after a message that is too long")


@check("9.3-4", HIDDEN_VIOLATION, carriers=WEBSOCKET, passes_records=True)
async def a_violation_of_qmux_gets_the_frame_0x1c(w: World) -> None:
    records = {
        "an unknown frame": integers(0x3FFF),
        "a frame that is cut off": integers(qmux.STREAM, 0, 0, 9) + b"x",
        "a wrong offset": integers(qmux.STREAM, 0, 5, 1) + b"x",
        "a stream of the server": integers(qmux.STREAM, 1, 0, 1) + b"x",
        "a unidirectional stream": integers(qmux.STREAM, 2, 0, 1) + b"x",
        "a stream above the limit": integers(qmux.STREAM, 4 << 40, 0, 1) + b"x",
    }
    for what, record in records.items():
        session = await w.dial()
        w.trace.add(session.who, True, "websocket", Message("Record", data=record))
        _socket(session).send(record)
        end = await session.ended(f"a close after {what}")
        require(end.matches("Lost", is_violation=True), f"{what} must get the frame 0x1c, not {end}")


@check(
    "9.3-5",
    on("Record", data=lambda it: it[:1] == b"\0").up().change(data=integers(0x3FFF)),
    carriers=WEBSOCKET,
    passes_records=True,
)
async def the_server_speaks_first_and_ignores_reports_of_blocked_senders(w: World) -> None:
    socket: websocket.WebSocket = await w.within(websocket.connect(w.nodes[0]), "the request for a WebSocket")
    w.closers.append(socket.close)
    record: asyncio.Future[bytes] = asyncio.get_running_loop().create_future()

    def keep_first(data: bytes) -> None:
        if not record.done():
            record.set_result(data)

    socket.start(keep_first, lambda _: keep_first(b""))
    first = await w.within(record, "the upgrade with transport parameters")
    require(first.startswith(integers(qmux.PARAMETERS)), "the first frame does not have the transport parameters")
    a = await w.person()
    _socket(a.session).send(integers(0, 0x13, 1, 0x14, 1, 0x15, 0, 1, 0x16, 1, 0x17, 1, qmux.PING, 1 << 20))
    await a.session.alive()
