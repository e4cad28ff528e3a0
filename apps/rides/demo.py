"""Connects the back end to a running `rove-server dev --app`, and plays story.mjs against both.

Real apps call their back end over its own API. Here each call is a line of JSON in a pipe.
"""

import json
import os
import ssl
import subprocess
import sys
import threading
import time
from collections.abc import Callable
from pathlib import Path
from typing import Any

import httpx
from backend import Archive, Rides, check
from receiver import Receiver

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


def admin(*arguments: str) -> str:
    return subprocess.check_output(["rove-server", "admin", "bot", *arguments], text=True).strip()


def play(url: str, functions: list[Callable[..., object]]) -> int:
    """Runs the story, and answers its calls of these functions. Returns its exit code."""
    by_name = {function.__name__: function for function in functions}
    command = ["node", str(Path(__file__).with_name("story.mjs")), url]
    with subprocess.Popen(command, stdin=subprocess.PIPE, stdout=subprocess.PIPE, encoding="utf-8") as story:
        for line in story.stdout or []:
            name, *arguments = json.loads(line)
            print(json.dumps(by_name[name](*arguments)), file=story.stdin, flush=True)
    return story.returncode


def main(url: str, data: Path) -> int:
    rides = Rides(url, admin("key", "create", "rides", "--scopes", "users,tokens,conversations,post,read"))
    support = Rides(url, admin("key", "create", "rides", "--scopes", "read"))
    archive = UnreliableArchive(data.parent / "archive.sqlite")

    receiver = Receiver(data / "cert.pem", data / "key.pem")
    receiver.hooks["/events"] = admin("events", "rides", f"{receiver.url}/events"), archive.store
    receiver.hooks["/check"] = admin("check", "rides", f"{receiver.url}/check"), check
    threading.Thread(target=receiver.serve_forever, daemon=True).start()

    def forge_webhook() -> int:
        headers = {"Rove-Signature": f"t={int(time.time())},v1={'0' * 64}"}
        with httpx.Client(verify=ssl.create_default_context(cafile=data / "cert.pem")) as client:
            return client.post(f"{receiver.url}/events", headers=headers, json={"events": [], "gap": None}).status_code

    return play(
        url,
        [
            *(rides.log_in, rides.start_ride, rides.announce_car, rides.unread, rides.end_ride),
            *(support.transcript, rides.delete_ride, rides.delete_user),
            *(archive.go_away, archive.come_back, archive.events_until, forge_webhook),
        ],
    )


if __name__ == "__main__":
    sys.exit(main(sys.argv[1], Path(os.environ["ROVE_DATA_DIR"])))
