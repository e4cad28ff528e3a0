"""What a measurement needs from each system: three servers, their leader, and clients that write."""

import asyncio
import os
import time
from abc import ABC, abstractmethod
from collections.abc import Awaitable, Callable, Sequence
from contextlib import suppress
from pathlib import Path
from typing import TypeVar

from device import BenchError, Process, start
from hosts import NODES, Hosts

T = TypeVar("T")

# Time limit for a start or a repair. After a long cut, TCP waits many seconds until it sends again.
PATIENCE = 60
# Time limit for a question to a server, which may get no answer during an election.
ASK_SECONDS = 5
POLL_SECONDS = 0.2
# Bytes of a write, as in the other measurements.
MESSAGE = 200
# Fills a log's pipe, and is left out of its file.
FILLER = b"\0"
PIPE_BYTES = 65_536


async def until(what: str, ask: Callable[[], Awaitable[T | None]]) -> T:
    """Asks until there is an answer."""
    deadline = time.monotonic() + PATIENCE
    while time.monotonic() < deadline:
        with suppress(OSError, asyncio.TimeoutError):
            if (answer := await asyncio.wait_for(ask(), ASK_SECONDS)) is not None:
                return answer
        await asyncio.sleep(POLL_SECONDS)
    raise BenchError(f"waited {PATIENCE} s for {what}")


class LogPipe:
    """The standard error of a server: a pipe that this process copies to a file."""

    def __init__(self, file: Path) -> None:
        self.file = file
        self.path = file.with_suffix(".pipe")
        os.mkfifo(self.path)
        file.touch()
        self.descriptor = os.open(self.path, os.O_RDWR | os.O_NONBLOCK)
        self.resume()

    def block(self) -> None:
        """Stops reading, and fills the pipe as earlier lines would."""
        asyncio.get_running_loop().remove_reader(self.descriptor)
        for size in (PIPE_BYTES, 1):
            with suppress(BlockingIOError):
                while True:
                    os.write(self.descriptor, FILLER * size)

    def resume(self) -> None:
        asyncio.get_running_loop().add_reader(self.descriptor, self._copy)

    def _copy(self) -> None:
        with self.file.open("ab") as file:
            file.write(os.read(self.descriptor, PIPE_BYTES).replace(FILLER, b""))


class Client(ABC):
    """Writes to one or more streams, without waiting for earlier writes."""

    def __init__(self, streams: int) -> None:
        # The times of the acknowledgements of each stream, until the measurement takes them.
        self.acknowledged: list[list[float]] = [[] for _ in range(streams)]

    @abstractmethod
    def write(self, stream: int) -> None:
        """Sends a write. Fails if the client has ended."""

    @abstractmethod
    async def node(self) -> int | None:
        """Returns the node of the client's newest connection."""

    @abstractmethod
    async def close(self) -> None: ...


class Cluster(ABC):
    """Three servers of a system. With `is_verbose`, they log at least one line for each new client."""

    def __init__(self, hosts: Hosts, programs: Path, directory: Path, *, is_verbose: bool = False) -> None:
        self.hosts = hosts
        self.programs = programs
        self.directory = directory
        self.is_verbose = is_verbose
        self.pipes = [LogPipe(directory / f"node-{node + 1}.log") for node in NODES]
        self.processes: dict[int, Process] = {}

    @abstractmethod
    def command(self, node: int) -> Sequence[object]: ...

    @abstractmethod
    async def leader(self) -> int | None:
        """Returns the leader, or `None` unless all three servers follow it and have caught up."""

    @abstractmethod
    async def connect(self, node: int, leader: int, streams: int | None = None) -> Client:
        """Returns a client at `node` for the streams that `leader` leads: all, or this number."""

    async def start(self) -> None:
        for node in NODES:
            await self.start_node(node)

    async def start_node(self, node: int) -> None:
        pipe = self.pipes[node]
        self.processes[node] = await start(self.command(node), pipe.path, inside=self.hosts.namespaces[node])
        # Errors quote the end of the log.
        self.processes[node].log = pipe.file

    async def restart(self) -> None:
        for node in NODES:
            await self.processes[node].kill()
            await self.start_node(node)

    async def settle(self, wanted: int) -> int:
        """Waits until the cluster is healthy, and returns its leader. A system may ignore `wanted`."""
        return await until("a healthy cluster", self.leader)

    def check(self) -> None:
        for process in self.processes.values():
            if process.child.poll() is not None:
                raise process.failure("has ended")
