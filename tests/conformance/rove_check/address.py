"""Addresses of servers (http.md, 7.6), and the trust in their keys."""

import base64
import functools
import hashlib
import re
import ssl
from dataclasses import dataclass
from urllib.parse import parse_qsl

from cryptography import x509
from cryptography.hazmat.primitives.serialization import Encoding, PublicFormat

from .errors import CheckError, SetupError


def base64url(data: bytes) -> str:
    return base64.urlsafe_b64encode(data).decode().rstrip("=")


def from_base64url(text: str) -> bytes:
    return base64.urlsafe_b64decode(text + "==")


def pin_of(certificate: x509.Certificate) -> str:
    key = certificate.public_key().public_bytes(Encoding.DER, PublicFormat.SubjectPublicKeyInfo)
    return base64url(hashlib.sha256(key).digest())


@dataclass(frozen=True)
class Node:
    host: str
    port: int
    # The name in TLS: the first host of the address.
    name: str
    pins: tuple[str, ...]

    @property
    def authority(self) -> str:
        return f"[{self.host}]:{self.port}" if ":" in self.host else f"{self.host}:{self.port}"

    @property
    def url(self) -> str:
        return f"rove://{self.authority}" + "?" * bool(self.pins) + "&".join(f"pin={pin}" for pin in self.pins)

    def verify(self, certificate: x509.Certificate) -> None:
        if self.pins and pin_of(certificate) not in self.pins:
            raise CheckError(f"the key of {self.authority} has the pin {pin_of(certificate)}, not that of the address")


@functools.cache
def tls_context(is_pinned: bool) -> ssl.SSLContext:
    context = ssl.SSLContext(ssl.PROTOCOL_TLS_CLIENT)
    context.set_alpn_protocols(["http/1.1"])
    if is_pinned:
        context.check_hostname, context.verify_mode = False, ssl.CERT_NONE
    else:
        context.load_default_certs()
    return context


def host_and_port(text: str, default_port: int) -> tuple[str, int]:
    parts = re.fullmatch(r"(?:\[([0-9a-f:.]+)\]|([\w.-]+))(?::([0-9]{1,5}))?", text.lower())
    if not parts or int(parts[3] or 0) > 65535:
        raise SetupError(f"{text!r} is not HOST:PORT")
    return parts[1] or parts[2], int(parts[3] or default_port)


def parse(text: str) -> list[Node]:
    """Returns the nodes of `rove://host:port,host2:port2?pin=…`. The scheme may be missing."""
    rest, _, query = text.strip().partition("?")
    scheme, _, hosts = rest.rpartition("://")
    if scheme.lower() not in ("", "rove", "https"):
        raise SetupError(f"{text!r} is not an address such as rove://HOST:PORT?pin=PIN")
    pins = tuple(value.rstrip("=") for name, value in parse_qsl(query) if name.lower() == "pin")
    if "://" in query or not all(re.fullmatch(r"[\w-]{43}", pin, re.ASCII) for pin in pins):
        raise SetupError(f"{text!r} has a malformed pin: a pin has 43 characters, and follows the last node")
    places = [
        host_and_port(it.strip(), 443 if scheme.lower() == "https" else 7683) for it in hosts.rstrip("/").split(",")
    ]
    return [Node(host, port, places[0][0], pins) for host, port in places]
