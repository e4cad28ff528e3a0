"""The relay as a client meets it: an address whose network and key a check can change."""

import asyncio
import dataclasses
import functools
import ssl
from collections.abc import Callable
from typing import Any

from aioquic.tls import SessionTicket

from ..address import Node
from ..carriers import quic
from ..carriers.qmux import QmuxLink
from ..certificate import own_certificate
from ..message import Message
from ..relay import Passage, Pipe, Relay

stranger_certificate = functools.cache(own_certificate.__wrapped__)


class Nat(asyncio.DatagramProtocol):
    """Stands between the UDP socket and QUIC, which sees a client's address with its mapping."""

    def __init__(self, transport: Any, inner: Any) -> None:
        self._transport, self._inner = transport, inner
        self.mapping, self.is_blocked = 0, False

    def __getattr__(self, name: str) -> Any:
        return getattr(self._transport, name)

    def datagram_received(self, data: bytes, addr: Any) -> None:
        if not self.is_blocked:
            self._inner.datagram_received(data, (*addr, self.mapping))

    def sendto(self, data: bytes, addr: Any) -> None:
        if addr[-1] == self.mapping:
            self._transport.sendto(data, addr[:-1])


class Front(Relay):
    """`tap` decides about each message. A new connection is a `Handshake` for it."""

    def __init__(self, server: Node, tap: Callable[[Passage], list[Message]]) -> None:
        super().__init__(server)
        self._tap = tap
        # Whether the relay shows the key of its address.
        self.is_genuine = True
        # Whether it closes QUIC during the handshake, with the number of this code.
        self.early_code: int | None = None
        # How often a client has tried to resume a TLS session of QUIC.
        self.resumptions = 0
        context = ssl.SSLContext(ssl.PROTOCOL_TLS_SERVER)
        context.set_alpn_protocols(["http/1.1"])
        # A resumed session would skip the certificate.
        context.options, context.num_tickets = context.options | ssl.OP_NO_TICKET, 0
        context.sni_callback = lambda socket, _name, _context: setattr(socket, "context", self._shown().context)
        self.certificate = dataclasses.replace(self.certificate, context=context)

    async def __aenter__(self) -> "Front":
        await super().__aenter__()
        server: Any = self._udp
        self.nat = Nat(server._transport, server)
        server._transport.set_protocol(self.nat)
        server._transport = self.nat
        return self

    def decide(self, passage: Passage) -> list[Message]:
        return self._tap(passage)

    def _shown(self) -> Any:
        handshake = Message("Handshake", is_genuine=self.is_genuine, early_code=self.early_code)
        (handshake,) = self._tap(Passage(self, handshake, False, "tls"))
        return own_certificate() if handshake.is_genuine else stranger_certificate()

    def _accept_quic(self, connection: Any, stream_handler: Any = None) -> quic.Endpoint:
        shown = self._shown()
        settings = dataclasses.replace(connection.configuration, certificate=shown.certificate, private_key=shown.key)
        connection._configuration = settings
        endpoint = super()._accept_quic(connection)
        if (code := self.early_code) is not None:
            endpoint.on_event = lambda _: connection.close(code, frame_type=0)
        return endpoint

    def _ticket(self, label: bytes) -> SessionTicket | None:
        self.resumptions += 1
        return super()._ticket(label)

    def forget_tickets(self) -> None:
        self._tickets.clear()

    def clear(self) -> None:
        """Ends all connections, also those that are not complete."""
        for task in self._tasks:
            task.cancel()
        for pipe in self.pipes:
            pipe.cut()


def silence(pipe: Pipe) -> None:
    """Loses all packets of a connection, also the acknowledgements of QUIC."""
    link: Any = pipe.client
    (link.socket if isinstance(link, QmuxLink) else link.endpoint).is_silent = True


def has_datagrams(pipe: Pipe) -> bool:
    link: Any = pipe.client
    if isinstance(link, QmuxLink):
        return bool((link.parameters or {}).get(0x20))
    return bool(link.endpoint.quic._remote_max_datagram_frame_size)
