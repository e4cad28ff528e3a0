"""The HTTPS server that Rove calls. In your backend, these are two routes of its web framework."""

import json
import ssl
from collections.abc import Callable
from contextlib import suppress
from http.server import BaseHTTPRequestHandler, ThreadingHTTPServer
from pathlib import Path
from typing import Any

from standardwebhooks import Webhook, WebhookVerificationError

Hook = Callable[[dict[str, Any]], object]
# Well above the largest batch of events.
LARGEST_BODY = 8 << 20


class Receiver(ThreadingHTTPServer):
    def __init__(self, certificate: Path, key: Path) -> None:
        super().__init__(("127.0.0.1", 0), Handler)
        tls = ssl.SSLContext(ssl.PROTOCOL_TLS_SERVER)
        tls.load_cert_chain(certificate, key)
        self.socket = tls.wrap_socket(self.socket, server_side=True, do_handshake_on_connect=False)
        self.url = f"https://127.0.0.1:{self.server_port}"
        # The secret and the function for each path.
        self.hooks: dict[str, tuple[str, Hook]] = {}


class Handler(BaseHTTPRequestHandler):
    server: Receiver
    # Each post waits for the check. So connections stay open, and answers go out at once.
    protocol_version = "HTTP/1.1"
    disable_nagle_algorithm = True

    def do_POST(self) -> None:
        length = int(self.headers.get("Content-Length", 0))
        if self.path not in self.server.hooks or not 0 < length <= LARGEST_BODY:
            return self.send_error(400)
        secret, hook = self.server.hooks[self.path]
        try:
            # The signature covers the raw body and the time, which limits the replay of a call.
            request = Webhook(secret).verify(self.rfile.read(length), dict(self.headers))
        except WebhookVerificationError:
            return self.send_error(401)
        answer = json.dumps(hook(request)).encode()
        self.send_response(200)
        self.send_header("Content-Length", str(len(answer)))
        self.end_headers()
        self.wfile.write(answer)

    def handle(self) -> None:
        # Rove repeats a call whose connection breaks.
        with suppress(ConnectionError):
            super().handle()

    def log_message(self, format: str, *args: object) -> None:
        """Keeps the requests out of the story."""
