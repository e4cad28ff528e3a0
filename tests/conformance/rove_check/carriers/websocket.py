"""A WebSocket whose binary messages are the records of QMux (transports.md, 9.3)."""

import asyncio
import base64
import contextlib
import os
from collections.abc import Callable

from wsproto import events
from wsproto.connection import Connection, ConnectionType
from wsproto.utilities import LocalProtocolError, generate_accept_token

from .. import http
from ..address import Node
from ..errors import equal, require
from ..message import Message

SUBPROTOCOL = "qmux-02.rove-1"
# The relay passes on records that are too long, up to this size.
LONGEST_MESSAGE = 1 << 20


class WebSocket:
    def __init__(self, connection: http.Connection, is_client: bool) -> None:
        self.connection, self.is_client = connection, is_client
        self._state = Connection(ConnectionType.CLIENT if is_client else ConnectionType.SERVER)
        self._state.receive_data(connection.state.trailing_data[0])
        self._task: asyncio.Task[None] | None = None
        # If true, all messages are lost, in both directions.
        self.is_silent = False

    def start(self, on_record: Callable[[bytes], None], on_end: Callable[[str], None]) -> None:
        async def read() -> None:
            try:
                on_end(await self._read(on_record))
            except OSError as error:
                on_end(f"the WebSocket broke: {error}")
            self.close()

        self._task = asyncio.create_task(read())

    async def _read(self, on_record: Callable[[bytes], None]) -> str:
        """Returns why the WebSocket has ended."""
        record = b""
        while True:
            for event in self._state.events():
                if isinstance(event, events.BytesMessage) and len(record) < LONGEST_MESSAGE:
                    record += event.data
                    if event.message_finished:
                        if not self.is_silent:
                            on_record(record)
                        record = b""
                elif isinstance(event, events.Ping):
                    self._write(event.response())
                elif isinstance(event, events.CloseConnection):
                    return f"the WebSocket was closed with {int(event.code)}"
                elif not isinstance(event, events.Pong):
                    return "the WebSocket has a text message, or a huge one"
            self._state.receive_data(await self.connection.reader.read(1 << 16) or None)
            # `read` does not wait while a flood fills its buffer.
            await asyncio.sleep(0)

    def _write(self, event: events.Event) -> None:
        if not self.connection.writer.is_closing() and not self.is_silent:
            with contextlib.suppress(LocalProtocolError):
                self.connection.writer.write(self._state.send(event))

    def send(self, record: bytes) -> None:
        self._write(events.BytesMessage(record))

    def close(self) -> None:
        self._write(events.CloseConnection(1000))
        self.connection.writer.close()


def upgrade_request(subprotocol: str | None = SUBPROTOCOL) -> Message:
    headers = {"connection": "Upgrade", "upgrade": "websocket", "sec-websocket-version": "13"}
    headers["sec-websocket-key"] = base64.b64encode(os.urandom(16)).decode()
    if subprotocol:
        headers["sec-websocket-protocol"] = subprotocol
    return http.request("GET", "/v1/session", headers=headers)


async def connect(node: Node) -> WebSocket:
    connection, asked = await http.connect(node), upgrade_request()
    try:
        connection.send(asked, node.authority)
        answer = await connection.head(asked)
        require(answer.status == 101, f"the request for a WebSocket got the status {answer.status}")
        accept = generate_accept_token(asked.headers["sec-websocket-key"].encode()).decode()
        equal("Sec-WebSocket-Accept", answer.headers.get("sec-websocket-accept"), accept)
        equal("the subprotocol (ROVE-9.3-1)", answer.headers.get("sec-websocket-protocol"), SUBPROTOCOL)
    except BaseException:
        connection.close()
        raise
    return WebSocket(connection, is_client=True)
