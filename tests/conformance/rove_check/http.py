"""HTTP/1.1 over TLS, for the checks and for both sides of the relay."""

import asyncio
import json
import ssl
from typing import Any

import h11
from cryptography import x509

from .address import Node, tls_context
from .errors import CheckError, require
from .message import Message

# The checks download small files only.
LONGEST_BODY = 1 << 26
# Above the 64 KiB at which a server may stop reading, so that the relay passes them on.
LONGEST_HEAD = 1 << 18


def request(method: str, path: str, body: Any = None, headers: dict[str, str] | None = None) -> Message:
    """Returns a request. A body that is not bytes is sent as JSON. Names are in lower case."""
    own = {}
    if body is not None and not isinstance(body, bytes):
        body, own = json.dumps(body).encode(), {"content-type": "application/json"}
    if body is not None or method in ("POST", "PUT", "PATCH"):
        own["content-length"] = str(len(body or b""))
    return Message("HttpRequest", method=method, path=path, headers=own | (headers or {}), body=body or b"")


def response(status: int, headers: dict[str, str], body: bytes, asked: Message) -> Message:
    """Returns a response. `json` is its body if that is a JSON object, and otherwise `None`."""
    try:
        parsed = json.loads(body) if headers.get("content-type", "").startswith("application/json") else None
    except (ValueError, RecursionError):
        parsed = None
    parsed = parsed if isinstance(parsed, dict) else None
    return Message("HttpResponse", status=status, headers=headers, body=body, json=parsed, request=asked)


def fields(pairs: Any) -> dict[str, str]:
    return {name.decode("latin-1"): value.decode("latin-1") for name, value in pairs}


def pairs(headers: dict[str, str]) -> list[tuple[bytes, bytes]]:
    return [(name.encode("latin-1"), value.encode("latin-1")) for name, value in headers.items()]


class Connection:
    """One request and its response."""

    def __init__(self, reader: asyncio.StreamReader, writer: asyncio.StreamWriter, is_client: bool) -> None:
        self.reader, self.writer = reader, writer
        self.state = h11.Connection(h11.CLIENT if is_client else h11.SERVER, LONGEST_HEAD)

    def write(self, event: Any) -> None:
        if not self.writer.is_closing():
            self.writer.write(self.state.send(event) or b"")

    async def event(self) -> Any:
        try:
            while (event := self.state.next_event()) is h11.NEED_DATA:
                self.state.receive_data(await self.reader.read(1 << 16))
        except h11.RemoteProtocolError as error:
            raise CheckError(f"the answer is not HTTP/1.1, or is cut off: {str(error)!r:.160}") from None
        except OSError as error:
            raise CheckError(f"the HTTP connection broke: {error}") from None
        return event

    def send(self, asked: Message, authority: str) -> None:
        """Sends a request. With a body below `content-length`, `write` can send the rest."""
        headers = pairs({"host": authority} | asked.headers)
        self.write(h11.Request(method=asked.method, target=asked.path, headers=headers))
        if asked.body:
            self.write(h11.Data(data=asked.body))
        if "transfer-encoding" not in asked.headers and len(asked.body) >= int(asked.headers.get("content-length", 0)):
            self.write(h11.EndOfMessage())

    async def head(self, asked: Message) -> Message:
        """Returns the response without its body."""
        event = await self.event()
        for _ in range(10):
            if isinstance(event, h11.InformationalResponse) and event.status_code != 101:
                event = await self.event()
        require(isinstance(event, h11.Response | h11.InformationalResponse), "the connection ended without a response")
        return response(event.status_code, fields(event.headers), b"", asked)

    async def chunk(self) -> bytes:
        """Returns the next part of the body, and no bytes at its end."""
        event = await self.event()
        return bytes(event.data) if isinstance(event, h11.Data) else b""

    async def complete(self, head: Message) -> Message:
        """Returns the response with its body."""
        body = bytearray()
        while chunk := await self.chunk():
            body += chunk
            require(len(body) <= LONGEST_BODY, f"a response has more than {LONGEST_BODY} bytes")
        return response(head.status, head.headers, bytes(body), head.request)

    def close(self) -> None:
        self.writer.transport.abort()


async def connect(node: Node) -> Connection:
    try:
        reader, writer = await asyncio.open_connection(
            node.host, node.port, ssl=tls_context(bool(node.pins)), server_hostname=node.name
        )
    except ssl.SSLCertVerificationError as error:
        advice = "for a self-signed one, add ?pin=… to the address"
        raise CheckError(
            f"the certificate of {node.authority} is not trusted ({error.verify_message}): {advice}"
        ) from None
    except (OSError, UnicodeError) as error:
        raise CheckError(f"no TLS connection to {node.authority}: {str(error) or 'it was closed'}") from None
    connection = Connection(reader, writer, is_client=True)
    try:
        node.verify(x509.load_der_x509_certificate(writer.get_extra_info("ssl_object").getpeercert(True)))
    except CheckError:
        connection.close()
        raise
    return connection


async def fetch(node: Node, asked: Message) -> Message:
    connection = await connect(node)
    try:
        connection.send(asked, node.authority)
        return await connection.complete(await connection.head(asked))
    finally:
        connection.close()
