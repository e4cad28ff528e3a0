"""Starts one ride on a running `rove-server dev --app`, and serves its page until Ctrl-C.

Usage: serve.py URL SITE, where SITE is the folder with the built page.
"""

import os
import sys
import threading
from contextlib import suppress
from functools import partial
from http.server import SimpleHTTPRequestHandler, ThreadingHTTPServer
from pathlib import Path
from urllib.parse import parse_qs, urlsplit

from backend import Rides
from demo import admin
from receiver import Receiver

NAMES = {"rider-7": "Ria", "driver-3": "Dan"}


def main(url: str, site: Path, data: Path) -> None:
    rides = Rides(url, admin("key", "create", "rides", "--scopes", "users,tokens,conversations,post,read"))
    receiver = Receiver(data / "cert.pem", data / "key.pem")
    receiver.hooks["/check"] = admin("check", "rides", f"{receiver.url}/check"), rides.check
    threading.Thread(target=receiver.serve_forever, daemon=True).start()
    for user, name in NAMES.items():
        rides.log_in(user, name)
    rides.start_ride(81, "rider-7", "driver-3", "Main Station")
    rides.announce_car(81, "B-RV 53")

    class Handler(SimpleHTTPRequestHandler):
        def do_POST(self) -> None:
            # A real backend takes the user from its own session, never from the URL.
            user = parse_qs(urlsplit(self.path).query).get("user", [""])[0]
            body = rides.log_in(user, NAMES[user]) if user in NAMES else "Unknown user"
            self.send_response(200 if user in NAMES else 403)
            self.end_headers()
            self.wfile.write(body.encode())

        def log_message(self, format: str, *args: object) -> None:
            """Keeps the addresses of the page on the screen."""

    with ThreadingHTTPServer(("127.0.0.1", 0), partial(Handler, directory=str(site))) as server:
        for user, name in NAMES.items():
            print(f"{name}: http://localhost:{server.server_port}/?user={user}", flush=True)
        with suppress(KeyboardInterrupt):
            server.serve_forever()


if __name__ == "__main__":
    main(sys.argv[1], Path(sys.argv[2]), Path(os.environ["ROVE_DATA_DIR"]))
