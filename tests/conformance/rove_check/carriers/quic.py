"""QUIC with the ALPN name rove/1 (streams.md, 3.1), on aioquic."""

import asyncio
import contextlib
import socket
import ssl
from collections.abc import Callable
from typing import Any

from aioquic.asyncio.protocol import QuicConnectionProtocol
from aioquic.quic import events
from aioquic.quic.configuration import QuicConfiguration
from aioquic.quic.connection import QuicConnection
from aioquic.tls import SessionTicket

from ..address import Node
from ..errors import CheckError
from ..message import Message
from .link import Link, code_name, lost

ALPN = "rove/1"
# How long a close waits for the acknowledgement of earlier bytes, in steps of 10 ms.
CLOSE_STEPS = 200


def configuration(is_client: bool, protocols: list[str]) -> QuicConfiguration:
    # The size leaves room for a datagram of rove/1 with the prefix of WebTransport.
    return QuicConfiguration(
        is_client=is_client, alpn_protocols=protocols, max_datagram_frame_size=65_535, max_datagram_size=1250
    )


def _why(end: Any) -> str:
    return f"error {end.error_code:#x} of QUIC" + (f", {end.reason_phrase}" if end.reason_phrase else "")


class Endpoint(QuicConnectionProtocol):
    """A QUIC connection whose events go to `on_event`."""

    def __init__(self, quic: QuicConnection, stream_handler: Any = None) -> None:
        super().__init__(quic)
        self.quic = quic
        self.on_event: Callable[[events.QuicEvent], None] = lambda _: None
        # The event that ends the handshake, with or without success.
        self.handshake: asyncio.Future[events.QuicEvent] = self._loop.create_future()
        self.tickets: list[SessionTicket] = []
        # If true, all packets are lost, in both directions.
        self.is_silent = False

    def quic_event_received(self, event: events.QuicEvent) -> None:
        if isinstance(event, events.HandshakeCompleted | events.ConnectionTerminated) and not self.handshake.done():
            self.handshake.set_result(event)
        self.on_event(event)

    def datagram_received(self, data: bytes | str, addr: Any) -> None:
        if self.is_silent:
            return
        super().datagram_received(data, addr)
        # aioquic reports a close only after three probe time-outs.
        if self.quic._close_event:
            self.quic_event_received(self.quic._close_event)

    def transmit(self) -> None:
        if self._transport and not self._transport.is_closing() and not self.is_silent:
            super().transmit()

    def flush(self) -> None:
        self._transmit_soon()

    def end(self, code: int | None, steps: int = CLOSE_STEPS) -> None:
        """Closes the connection when the peer has all bytes. `None` is an error of QUIC."""
        unsent = any(not it.sender.buffer_is_empty or it.sender._buffer for it in self.quic._streams.values())
        if unsent and steps and not self.quic._close_event:
            self._loop.call_later(0.01, self.end, code, steps - 1)
            return
        self.quic.close(1 if code is None else code, frame_type=0 if code is None else None)
        self.transmit()
        if self.quic.configuration.is_client and self._transport:
            self._transport.close()

    async def move(self) -> None:
        """Continues from a new UDP port. The old one receives nothing more."""
        old = self._transport
        assert old is not None
        await self._loop.create_datagram_endpoint(lambda: self, family=old.get_extra_info("socket").family)
        old.close()
        self.quic.change_connection_id()

    async def established(self, node: Node) -> events.HandshakeCompleted:
        """Waits for the end of the handshake, and checks the server's key."""
        try:
            event = await asyncio.shield(self.handshake)
            if not isinstance(event, events.HandshakeCompleted):
                raise CheckError(f"the QUIC handshake with {node.authority} failed: {_why(event):.200}")
            if self.quic.tls._peer_certificate:
                node.verify(self.quic.tls._peer_certificate)
        except BaseException:
            self.end(0, steps=0)
            raise
        return event


async def dial(node: Node, protocol: str, ticket: SessionTicket | None = None) -> Endpoint:
    """Begins a handshake. With a ticket, what is sent before the next `await` is 0-RTT data."""
    loop, settings = asyncio.get_running_loop(), configuration(True, [protocol])
    settings.server_name, settings.session_ticket = node.name, ticket
    settings.verify_mode = ssl.CERT_NONE if node.pins else ssl.CERT_REQUIRED
    tickets: list[SessionTicket] = []
    quic = QuicConnection(configuration=settings, session_ticket_handler=tickets.append)
    try:
        found = await loop.getaddrinfo(node.host, node.port, type=socket.SOCK_DGRAM)
        # A server on `localhost` often listens for IPv4 only.
        family, *_, address = min(found, key=lambda it: it[0] != socket.AF_INET)
        _, endpoint = await loop.create_datagram_endpoint(lambda: Endpoint(quic), family=family)
    except (OSError, UnicodeError) as error:
        raise CheckError(f"no UDP socket for {node.authority}: {error}") from None
    endpoint.tickets = tickets
    quic.connect(address, now=loop.time())
    endpoint.flush()
    return endpoint


class QuicLink(Link):
    carrier = "quic"

    def __init__(self, endpoint: Endpoint, first_stream: int = 0) -> None:
        super().__init__(endpoint.quic.configuration.is_client)
        self.endpoint, self.quic, self.first_stream = endpoint, endpoint.quic, first_stream
        endpoint.on_event = self.on_event

    def stream_id(self, index: int) -> int:
        return self.first_stream + 4 * index

    def read_code(self, code: int) -> str | int:
        return code_name(code)

    def on_event(self, event: events.QuicEvent) -> None:
        if isinstance(event, events.DatagramFrameReceived):
            self.deliver(None, event.data)
        elif isinstance(event, events.ConnectionTerminated):
            if event.frame_type is None:
                self.deliver(None, Message("Close", code=code_name(event.error_code)))
            else:
                self.deliver(None, lost(_why(event)))
            self.endpoint.end(0, steps=0)
        elif isinstance(event, events.StreamDataReceived | events.StreamReset | events.StopSendingReceived):
            if event.stream_id % 4:
                self.deliver(None, lost(f"stream {event.stream_id} is no bidirectional stream of the client"))
                self.endpoint.end(None, steps=0)
                return
            index = (event.stream_id - self.first_stream) // 4
            if isinstance(event, events.StreamDataReceived):
                self.deliver(index, event.data)
                if event.end_stream:
                    self.deliver(index, Message("End"))
            else:
                name = "Reset" if isinstance(event, events.StreamReset) else "Stop"
                self.deliver(index, Message(name, code=self.read_code(event.error_code)))

    def send(self, index: int, data: bytes, is_end: bool) -> None:
        # aioquic refuses a stream that the peer has stopped, or has not used yet.
        with contextlib.suppress(AssertionError, RuntimeError, ValueError):
            # It would take a skipped stream for a finished one.
            while self.is_client and (skipped := self.quic.get_next_available_stream_id()) < self.stream_id(index):
                self.quic.send_stream_data(skipped, b"")
            self.quic.send_stream_data(self.stream_id(index), data, is_end)
        self.endpoint.flush()

    def reset(self, index: int, code: int) -> None:
        self.endpoint.transmit()
        with contextlib.suppress(ValueError):
            self.quic.reset_stream(self.stream_id(index), code)
        self.endpoint.flush()

    def stop(self, index: int, code: int) -> None:
        with contextlib.suppress(ValueError):
            self.quic.stop_stream(self.stream_id(index), code)
        self.endpoint.flush()

    def send_datagram(self, data: bytes) -> None:
        # aioquic would keep a datagram that fits no packet at the head of its queue.
        if len(data) <= 1200:
            self.quic.send_datagram_frame(data)
            self.endpoint.flush()

    def ping(self) -> None:
        self.quic.send_ping(0)
        self.endpoint.flush()

    def close(self, code: int | None) -> None:
        self.endpoint.end(code)


async def connect(node: Node) -> QuicLink:
    link = QuicLink(await dial(node, ALPN))
    await link.endpoint.established(node)
    return link
