"""The device of client.py: its store, the server that it trusts, and its log-in."""

from __future__ import annotations

import base64
import contextlib
import hashlib
import http.client
import json
import os
import ssl
from dataclasses import asdict, dataclass, field
from pathlib import Path
from typing import Any
from urllib.parse import parse_qs, urlsplit

from client_codec import CODES, RoveError, require
from cryptography import x509
from cryptography.hazmat.primitives.serialization import Encoding, PublicFormat


@dataclass
class Store:
    """All that survives a restart. Keep its file out of backups: it has a secret and the writer."""

    path: str
    device: int = 0
    secret: str = ""
    conversation: str = ""
    writer: str = ""
    last_post_no: int = 0
    cursor: int = 0
    read: int = 0
    known_event: list[int] = field(default_factory=list)
    posts: list[dict[str, Any]] = field(default_factory=list)  # id, text, and number or 0
    messages: dict[str, dict[str, Any]] = field(default_factory=dict)  # by seq: author, text

    @staticmethod
    def load(directory: str) -> Store:
        path = Path(directory, "store.json")
        path.parent.mkdir(parents=True, exist_ok=True)
        return Store(**{**(json.loads(path.read_text()) if path.exists() else {}), "path": str(path)})

    def save(self) -> None:
        """Replaces the file in one step, and returns when the change is on the disk."""
        with open(self.path + ".new", "w", opener=lambda path, flags: os.open(path, flags, 0o600)) as file:
            json.dump(asdict(self), file)
            file.flush()
            os.fsync(file.fileno())
        os.replace(file.name, self.path)
        directory = os.open(Path(self.path).parent, os.O_RDONLY)
        os.fsync(directory)
        os.close(directory)


def host_and_port(node: str) -> tuple[str, int]:
    url = urlsplit("//" + node)
    return url.hostname or "", url.port or 7683


class Server:
    """An address such as `rove://host:port,host2:port2?pin=…` (http.md, 7.6)."""

    def __init__(self, address: str) -> None:
        url = urlsplit(address)
        self.nodes, self.pin = url.netloc.split(","), parse_qs(url.query).get("pin", [""])[0]
        self.host, self.port = host_and_port(self.nodes[0])

    def fits_pin(self, certificate: Any) -> bool:
        """Without a pin, TLS has checked the name and the issuer instead."""
        key = certificate.public_key().public_bytes(Encoding.DER, PublicFormat.SubjectPublicKeyInfo)
        return self.pin in ("", base64.urlsafe_b64encode(hashlib.sha256(key).digest()).decode().rstrip("="))

    def log_in(self, handle: str, password: str) -> tuple[int, str]:
        """Step 2: returns the id and the secret of a new device."""
        tls = ssl.create_default_context()
        if self.pin:
            tls.check_hostname, tls.verify_mode = False, ssl.CERT_NONE
        body = json.dumps({"handle": handle, "password": password})
        https = http.client.HTTPSConnection(self.host, self.port, timeout=30, context=tls)
        try:
            with contextlib.closing(https):
                https.connect()
                require(self.fits_pin(x509.load_der_x509_certificate(https.sock.getpeercert(True) or b"")), "Offline")
                https.request("POST", "/v1/log-in", body, {"Content-Type": "application/json"})
                response = https.getresponse()
                answer = json.load(response)
            if response.status >= 400 and answer["error"].keys() >= {"code", "number", "message", "retry_after_ms"}:
                raise RoveError(CODES.get(answer["error"]["number"], "Internal"))
            require(response.status == 200, "Offline")
            return answer["device"], answer["device_secret"]
        except (OSError, http.client.HTTPException, ValueError, LookupError, TypeError, AttributeError):
            raise RoveError("Offline") from None  # perhaps the answer of a portal (ROVE-7.2-3)
