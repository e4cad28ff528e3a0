"""One run of an adapter: its process, and its lines of JSON (docs/implementing/adapters.md)."""

import asyncio
import contextlib
import json
import os
import signal
from collections.abc import Callable
from typing import Any

from ..errors import SetupError
from ..message import Message

# A line has at most a page of messages, and no check needs a hundredth of these sums.
LONGEST_LINE = 1 << 20
MOST_LINES, MOST_BYTES = 20_000, 1 << 25
# A failure shows this much of standard error.
SHOWN_BYTES = 400
# The members that each type of line must have, and those that it may have.
REQUIRED: dict[str, dict[str, type]] = {
    "outcome": {"id": int},
    "unsupported": {"id": int},
    "event": {"conversation": str, "seq": int, "text": str},
}
OPTIONAL: dict[str, type] = {"seq": int, "code": str, "messages": list, "online": bool, "status": str, "serial": bool}


def parse(line: bytes) -> Message | None:
    """Returns a line with its type as the name of the struct, or `None` if it is invalid."""
    try:
        members = json.loads(line)
        required = REQUIRED[members["type"]]
    except (ValueError, LookupError, TypeError, RecursionError):
        return None
    forms = {name: form for name, form in OPTIONAL.items() if members.get(name) is not None} | required
    if not all(isinstance(members.get(name), form) for name, form in forms.items()):
        return None
    return Message(members["type"], **{name: members[name] for name in forms})


class Adapter(asyncio.SubprocessProtocol):
    """It has its own process group, so that `kill` also ends the programs that it has started."""

    def __init__(self, on_line: Callable[[Message], None], on_failure: Callable[[str], None]) -> None:
        self._on_line, self._on_failure = on_line, on_failure
        self._transport: Any = None
        self._unread = self._errors = b""
        self._lines = self._bytes = 0
        self._is_killed = self._is_stopping = False
        # Set when the adapter and its programs have closed their output.
        self.gone = asyncio.Event()

    async def launch(self, command: list[str]) -> None:
        try:
            await asyncio.get_running_loop().subprocess_exec(lambda: self, *command, start_new_session=True)
        except OSError as error:
            raise SetupError(f"cannot run the adapter {command[0]}: {error.strerror}") from None

    def connection_made(self, transport: asyncio.BaseTransport) -> None:
        self._transport = transport

    def connection_lost(self, exc: Exception | None) -> None:
        self.gone.set()

    def pipe_data_received(self, fd: int, data: bytes) -> None:
        if fd == 2:
            self._errors = (self._errors + data)[-SHOWN_BYTES:]
            return
        *lines, self._unread = (self._unread + data).split(b"\n")
        self._lines, self._bytes = self._lines + len(lines), self._bytes + len(data)
        if len(self._unread) > LONGEST_LINE or self._lines > MOST_LINES or self._bytes > MOST_BYTES:
            self._fail(f"the adapter floods its output: {self._lines} lines, {self._bytes} bytes")
        for line in lines:
            if self._is_killed or not line.strip():
                continue
            if message := parse(line):
                self._on_line(message)
            else:
                self._fail(f"the adapter wrote a line that is no outcome, event or `unsupported`: {line!r:.200}")

    def process_exited(self) -> None:
        if not self._is_stopping:
            # Its last words may still be in the pipe.
            why = f"the adapter has ended by itself, with the status {self._transport.get_returncode()}"
            asyncio.get_running_loop().call_later(0.1, self._fail, why)

    def _fail(self, why: str) -> None:
        if not self._is_killed:
            self.kill()
            self._on_failure(why)

    def errors(self) -> str:
        """Returns the end of standard error."""
        return self._errors.decode(errors="replace").strip()

    def send(self, command: dict[str, Any]) -> None:
        if not self._is_killed:
            self._transport.get_pipe_transport(0).write(json.dumps(command).encode() + b"\n")

    def end_input(self) -> None:
        self._is_stopping = True
        self._transport.get_pipe_transport(0).close()

    def kill(self) -> None:
        if self._transport and not self._is_killed:
            self._is_killed = True
            with contextlib.suppress(ProcessLookupError, PermissionError):
                os.killpg(self._transport.get_pid(), signal.SIGKILL)

    async def close(self) -> None:
        """Kills the adapter, and waits until its store is free."""
        self.kill()
        if self._transport:
            try:
                # A program that has left the process group may keep the pipes open.
                with contextlib.suppress(asyncio.TimeoutError):
                    await asyncio.wait_for(self.gone.wait(), 3)
            finally:
                self._transport.close()
