"""Runs the app of a system. All apps use the same lines of JSON.

Commands on standard input; its end closes the app:

    {"do": "post", "conversation": 0, "text": "…"}    with "file": PATH, it also uploads a file
    {"do": "changed"}                                 the system reports another network

Events on standard output, each with the time of the monotonic clock in "at":

    {"event": "connected", "carrier": "QUIC", "node": "198.18.0.1:7000"}
    {"event": "received", "conversation": 0, "position": 7, "text": "…"}
    {"event": "acknowledged", "text": "…"}
    {"event": "note", "text": "…"}                    only for the log

Only the web chat has these:

    {"do": "visit"}                                   opens the page again, in a new tab
    {"event": "posted", "text": "…"}                  the page has got the key that sends
    {"event": "listed", "navigated": 12.5}            the list is drawn; when its navigation began
"""

import asyncio
import json
import os
import subprocess
import time
from collections.abc import Callable, Mapping, Sequence
from contextlib import nullcontext, suppress
from pathlib import Path
from typing import Any

from namespaces import Namespace

Event = dict[str, Any]

# Time for an app to close its store. Afterwards it is killed.
CLOSE_SECONDS = 15
# Limit of a line. The trace of a long outage has the longest ones.
MAX_LINE = 1 << 20


class BenchError(Exception):
    """A measurement cannot continue. The text is for the user."""


class Process:
    """A program with pipes. It ends at the latest with the benchmark, see `namespaces.isolated`."""

    def __init__(
        self, command: Sequence[object], log: Path, env: Mapping[str, str] = {}, inside: Namespace | None = None
    ) -> None:
        self.log = log
        # The proxies of the machine do not exist in the namespaces, and its settings for Rove would
        # change the results.
        inherited = {
            name: value
            for name, value in os.environ.items()
            if not name.lower().endswith("_proxy") and not name.startswith("ROVE_")
        }
        with log.open("ab") as errors, inside.entered() if inside else nullcontext():
            self.child = subprocess.Popen(
                [str(word) for word in command],
                stdin=subprocess.PIPE,
                stdout=subprocess.PIPE,
                stderr=errors,
                env={**inherited, **env},
                bufsize=0,
            )
        self.output = asyncio.StreamReader(MAX_LINE)

    async def connect(self) -> None:
        loop = asyncio.get_running_loop()
        await loop.connect_read_pipe(lambda: asyncio.StreamReaderProtocol(self.output), self.child.stdout)
        self.input, _ = await loop.connect_write_pipe(asyncio.Protocol, self.child.stdin)

    async def wait(self) -> int:
        while (code := self.child.poll()) is None:  # noqa: ASYNC110 (`Popen` has no event)
            await asyncio.sleep(0.02)
        return code

    async def kill(self) -> None:
        self.child.kill()
        await self.wait()
        self.input.close()

    def failure(self, what: str) -> BenchError:
        last = self.log.read_text(errors="replace").strip().splitlines()[-5:]
        return BenchError("\n    ".join([f"{self.log.stem} {what}; see {self.log}", *last]))


async def start(
    command: Sequence[object], log: Path, env: Mapping[str, str] = {}, inside: Namespace | None = None
) -> Process:
    process = Process(command, log, env, inside)
    await process.connect()
    return process


async def output_of(command: Sequence[object], log: Path) -> str:
    """Runs a command to its end, and returns its output."""
    process = await start(command, log)
    process.input.close()
    output = await process.output.read()
    if await process.wait() != 0:
        raise process.failure("has failed")
    return output.decode()


class Device:
    """A running app. `handle` gets each of its events, and `None` when it has ended."""

    def __init__(self, process: Process, handle: Callable[[Event | None], None]) -> None:
        self.process = process
        self.started = time.monotonic()
        self.is_closing = False
        # The last event "connected".
        self.session: Event | None = None
        self.reader = asyncio.create_task(self._read(handle))

    def send(self, **command: object) -> None:
        self.process.input.write(json.dumps(command).encode() + b"\n")

    def check(self) -> None:
        if self.reader.done() and not self.is_closing:
            self.reader.result()
            raise self.process.failure("has ended")

    async def close(self) -> None:
        self.is_closing = True
        self.process.input.close()
        with suppress(asyncio.TimeoutError):
            await asyncio.wait_for(self.process.wait(), CLOSE_SECONDS)
        await self.process.kill()
        self.reader.cancel()

    async def _read(self, handle: Callable[[Event | None], None]) -> None:
        try:
            while line := await self.process.output.readline():
                event = json.loads(line)
                if event["event"] == "connected":
                    self.session = event
                handle(event)
        finally:
            handle(None)
