#!/usr/bin/env python3
"""Lets rove-check examine the terminal client. See docs/implementing/adapters.md.

    terminal.py [PATH_OF_ROVE]

Only one `rove` can use a profile. So `rove tail` runs between the commands, and gives way to each
of them. Every command is a new start of the client, with its own session.
"""

import json
import shutil
import signal
import subprocess
import sys
import threading
from pathlib import Path
from typing import Any

Line = dict[str, Any]

ROVE = sys.argv[1] if len(sys.argv) > 1 else "rove"
# The arguments of the commands. A name in braces is a member of the command.
COMMANDS = {
    "post": "send --json --timeout 600 {conversation} -- {text}",
    "edit": "edit --json --timeout 600 {conversation} {seq} -- {text}",
    "delete": "delete --json --timeout 600 {conversation} {seq}",
    "react": "react --json --timeout 600 {conversation} {seq} -- {text}",
    "forward": "forward --json --timeout 600 {conversation} {seq} {to}",
    "read": "read {conversation}",
    "history": "history --json {conversation}",
    "create_group": "new-group --json -- {title}",
    "direct": "settings --json @{handle}",
}
EXIT_CODES = {2: "InvalidArgument", 3: "Unauthenticated", 4: "Offline", 5: "Refused"}
output = threading.Lock()


def say(kind: str, **members: object) -> None:
    with output:
        print(json.dumps({"type": kind, **members}), flush=True)


def report(line: Line) -> None:
    if line.get("kind") == "Message" and line.get("text") is not None:
        say("event", conversation=line["conversation"], seq=line["seq"], text=line["text"])


class Terminal:
    def __init__(self, profile: str) -> None:
        # A failed log-in leaves a database too.
        self.logged_in = Path(profile, "logged-in")
        self.rove = [ROVE, "--profile", profile, "--proxy", ""]
        self.conversation: str | None = None
        self.tail: subprocess.Popen[str] | None = None

    def follow(self) -> None:
        """Starts the command that keeps the client connected."""
        arguments = ["tail", "--after", "0", self.conversation] if self.conversation else ["trace"]
        tail = self.tail = subprocess.Popen(
            [*self.rove, *arguments, "--json"], stdin=subprocess.DEVNULL, stdout=subprocess.PIPE, text=True
        )

        def read() -> None:
            for line in tail.stdout or []:
                if line.endswith("\n"):
                    report(json.loads(line))

        threading.Thread(target=read, daemon=True).start()

    def stop_following(self) -> None:
        if self.tail:
            self.tail.send_signal(signal.SIGINT)
            self.tail.wait()
            self.tail = None

    def run(self, arguments: list[str], stdin: str = "") -> Line:
        """Runs a command to its end, and returns the members of its outcome."""
        self.stop_following()
        result = subprocess.run([*self.rove, *arguments], input=stdin, stdout=subprocess.PIPE, text=True)
        if result.returncode:
            return {"code": EXIT_CODES.get(result.returncode, "Internal")}
        lines = [json.loads(line) for line in result.stdout.split("\n") if line.startswith("{")]
        for line in lines:
            report(line)
        return {key: line[key] for line in lines[-1:] for key in ("seq", "conversation") if key in line}

    def obey(self, command: Line) -> Line | None:
        """Returns the members of the outcome, or None if `rove` has no such command."""
        if command["type"] == "start":
            log_in = ["log-in", "--password-stdin", "--server", command["address"], command["handle"]]
            if not self.logged_in.exists() and (failure := self.run(log_in, command["password"] + "\n")):
                return failure
            self.logged_in.touch()
            return {"serial": True}
        if command["type"] == "open" and self.conversation in (None, command["conversation"]):
            self.stop_following()
            self.conversation = command["conversation"]
            return {}
        if command["type"] in COMMANDS:
            words = COMMANDS[command["type"]].split()
            if command["type"] == "react" and not command["text"]:
                words[-2:] = ["--undo"]
            return self.run([word.format(**command) for word in words])
        return None


def main() -> None:
    if not shutil.which(ROVE):
        sys.exit(f"{ROVE} is not found: put it on the PATH, or give its path as the argument")
    # In a background job, `rove` would inherit that Ctrl-C is ignored.
    signal.signal(signal.SIGINT, signal.default_int_handler)
    terminal = None
    for line in sys.stdin:
        command = json.loads(line)
        terminal = terminal or Terminal(command["store"])
        outcome = terminal.obey(command)
        say("unsupported" if outcome is None else "outcome", id=command["id"], **(outcome or {}))
        if not terminal.tail and terminal.logged_in.exists():
            terminal.follow()
    if terminal:
        terminal.stop_following()


if __name__ == "__main__":
    main()
