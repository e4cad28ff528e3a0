"""Connects the backend to a running `rove-server dev --app`, and plays story.mjs against both.

Real apps call their backend over its own API. Here each call is a line of JSON in a pipe.
"""

import itertools
import json
import os
import ssl
import subprocess
import sys
import threading
import time
from collections.abc import Callable, Iterator
from datetime import UTC, datetime
from pathlib import Path
from typing import Any

import httpx
from backend import Archive, Rides
from receiver import Receiver
from standardwebhooks import Webhook
from support import Desk

# Only a failure takes this long.
PATIENCE_S = 60


class UnreliableArchive(Archive):
    """An archive that goes away on request. When it is back, its first answer gets lost."""

    def __init__(self, file: Path) -> None:
        super().__init__(file)
        self.state = "up"
        self.changed = threading.Condition()

    def store(self, request: dict[str, Any]) -> None:
        with self.changed:
            self.changed.notify_all()
            if self.state in ("away", "missed a call"):
                self.state = "missed a call"
                raise ConnectionError
            super().store(request)
            if self.state == "back":
                self.state = "up"
                raise ConnectionError

    def go_away(self) -> None:
        with self.changed:
            self.state = "away"

    def come_back(self) -> None:
        with self.changed:
            assert self.changed.wait_for(lambda: self.state == "missed a call", PATIENCE_S), "no webhook came"
            self.state = "back"

    def events_until(self, ride: int, field: str, value: object) -> list[dict[str, Any]]:
        """Waits for an event with this value, and returns all events of the ride."""
        with self.changed:
            found = self.changed.wait_for(lambda: any(it[field] == value for it in self.events(ride)), PATIENCE_S)
            assert found, f"no webhook had an event whose {field} is {value}"
            return self.events(ride)


def model(question: str | None) -> Iterator[str]:
    """Stands in for a language model that never comes to an end."""
    for token in itertools.chain([f"“{question}”", " Let", " me", " see"], itertools.repeat(" …")):
        time.sleep(0.05)
        yield token


def admin(*arguments: str) -> str:
    return subprocess.check_output(["rove-server", "admin", "bot", *arguments], text=True).strip()


def play(url: str, store: Path, functions: list[Callable[..., object]]) -> int:
    """Runs the story, and answers its calls of these functions. Returns its exit code."""
    by_name = {function.__name__: function for function in functions}
    command = ["node", str(Path(__file__).with_name("story.mjs")), url, str(store)]
    with subprocess.Popen(command, stdin=subprocess.PIPE, stdout=subprocess.PIPE, encoding="utf-8") as story:
        for line in story.stdout or []:
            name, *arguments = json.loads(line)
            print(json.dumps(by_name[name](*arguments)), file=story.stdin, flush=True)
    return story.returncode


def main(url: str, data: Path) -> int:
    rides = Rides(url, admin("key", "create", "rides", "--scopes", "users,tokens,conversations,post,read"))
    desk = Desk(url, admin("key", "create", "rides", "--scopes", "users,conversations,post,act,read"))
    reader = Rides(url, admin("key", "create", "rides", "--scopes", "read"))
    archive = UnreliableArchive(data.parent / "archive.sqlite")

    receiver = Receiver(data / "cert.pem", data / "key.pem")
    secret = admin("events", "rides", f"{receiver.url}/events", "--types", "all,report")
    receiver.hooks["/events"] = secret, archive.store
    receiver.hooks["/check"] = admin("check", "rides", f"{receiver.url}/check"), rides.check
    threading.Thread(target=receiver.serve_forever, daemon=True).start()

    def call_webhook(signed: str, sent: str) -> int:
        """Signs one body, and sends the other. Returns the status."""
        now = datetime.now(UTC)
        signature = Webhook(secret).sign("msg_1", now, signed)
        seconds = str(int(now.timestamp()))
        headers = {"webhook-id": "msg_1", "webhook-timestamp": seconds, "webhook-signature": signature}
        with httpx.Client(verify=ssl.create_default_context(cafile=data / "cert.pem")) as client:
            return client.post(f"{receiver.url}/events", headers=headers, content=sent).status_code

    def assist(ticket: str) -> None:
        desk.answer(ticket, "answer-1", model(desk.question(ticket)))

    def export(user: str) -> list[dict[str, Any]]:
        return list(desk.export(user))

    return play(
        url,
        data.parent / "devices",
        [
            *(rides.log_in, rides.start_ride, rides.announce_car, rides.unread, rides.end_ride),
            *(reader.transcript, rides.delete_ride, rides.delete_user),
            *(desk.open_ticket, assist, desk.queue, desk.hand_over, desk.close_ticket, desk.import_ride, export),
            *(archive.go_away, archive.come_back, archive.events_until, call_webhook),
        ],
    )


if __name__ == "__main__":
    sys.exit(main(sys.argv[1], Path(os.environ["ROVE_DATA_DIR"])))
