"""The faults of the node that leads. Each is the same for all systems, and lasts until its repair."""

import asyncio
import os
import signal
from abc import ABC, abstractmethod
from contextlib import suppress
from pathlib import Path
from typing import ClassVar

from cluster import Cluster, until
from device import start
from hosts import NODES

# How long a fault is watched that need not stop the service at once: longer than an election of
# JetStream, which begins after up to 9 s.
WATCH_SECONDS = 10.0
SYNCS = "fsync,fdatasync,sync_file_range"


class Fault(ABC):
    title: ClassVar[str]
    # A round lasts at least this long.
    seconds: ClassVar[float] = 0.0
    needs_verbose_log: ClassVar[bool] = False
    # The result of a system that never runs into the fault.
    if_unfelt: ClassVar[str] = ""

    def __init__(self, cluster: Cluster, leader: int) -> None:
        self.cluster = cluster
        self.leader = leader
        self.process = cluster.processes[leader]
        self.healthy = (leader + 2) % len(NODES)
        # The node of the second client.
        self.sick = leader

    @abstractmethod
    async def begin(self) -> None: ...

    @abstractmethod
    async def repair(self) -> bool:
        """Ends the fault. Returns whether the server has run into it."""


class Kill(Fault):
    title = "killed"

    async def begin(self) -> None:
        self.process.child.kill()

    async def repair(self) -> bool:
        await self.process.kill()
        await self.cluster.start_node(self.leader)
        return True


class Freeze(Fault):
    title = "frozen"

    async def begin(self) -> None:
        self.process.child.send_signal(signal.SIGSTOP)

    async def repair(self) -> bool:
        self.process.child.send_signal(signal.SIGCONT)
        return True


class Cut(Fault):
    title = "cut off from both peers"

    def links(self) -> list[tuple[int, int]]:
        return [(self.leader, other) for other in NODES if other != self.leader]

    async def begin(self) -> None:
        await asyncio.to_thread(self.cluster.hosts.cut, self.links())

    async def repair(self) -> bool:
        await asyncio.to_thread(self.cluster.hosts.cut, [])
        self.cluster.hosts.reset_connections(self.links())
        return True


class BrokenLink(Cut):
    title = "one broken link"
    seconds = WATCH_SECONDS

    def __init__(self, cluster: Cluster, leader: int) -> None:
        super().__init__(cluster, leader)
        # The leader keeps its majority. It is the other end that cannot serve these writes.
        self.sick = (leader + 1) % len(NODES)

    def links(self) -> list[tuple[int, int]]:
        return [(self.leader, self.sick)]


class HangingSyncs(Fault):
    """strace holds each sync at its start. A preloaded library would not reach a Go program."""

    title = "syncs hang"
    seconds = WATCH_SECONDS
    if_unfelt = "does not sync"

    async def begin(self) -> None:
        self.log = self.cluster.directory / "strace.log"
        self.log.write_text("")
        filters = ["-e", f"trace={SYNCS}", "-e", f"inject={SYNCS}:delay_enter=3600s", "-e", "signal=none"]
        self.strace = await start(["strace", "-f", *filters, "-p", self.process.child.pid], self.log)
        await until("strace", self._is_attached)

    async def repair(self) -> bool:
        # The kernel lets the held threads continue.
        await self.strace.kill()
        return any(f"{call}(" in self.log.read_text() for call in SYNCS.split(","))

    async def _is_attached(self) -> bool | None:
        if self.strace.child.poll() is not None:
            raise self.strace.failure("has ended")
        return " attached" in self.log.read_text() or None


class BlockedLog(Fault):
    """A quiet server would not notice the full pipe. So a new client makes it log a line."""

    title = "log pipe blocked"
    seconds = WATCH_SECONDS
    needs_verbose_log = True
    if_unfelt = "never waited for its log"

    async def begin(self) -> None:
        self.cluster.pipes[self.leader].block()
        self.visit = asyncio.create_task(self._visit())

    async def repair(self) -> bool:
        was_felt = self._waits_for_pipe()
        self.cluster.pipes[self.leader].resume()
        # The visitor may have failed, or gone to another node.
        await asyncio.gather(self.visit, return_exceptions=True)
        return was_felt

    async def _visit(self) -> None:
        client = await self.cluster.connect(self.leader, self.leader, 1)
        client.write(0)
        await asyncio.sleep(1)
        await client.close()

    def _waits_for_pipe(self) -> bool:
        """Returns whether a thread is in a system call whose first argument is the pipe."""
        process = Path(f"/proc/{self.process.child.pid}")
        for file in process.glob("task/*/syscall"):
            with suppress(OSError, IndexError):
                descriptor = int(file.read_text().split()[1], 16)
                if os.path.samefile(process / "fd" / str(descriptor), self.cluster.pipes[self.leader].path):
                    return True
        return False


FAULTS: dict[str, type[Fault]] = {
    "kill": Kill,
    "freeze": Freeze,
    "cut": Cut,
    "link": BrokenLink,
    "syncs": HangingSyncs,
    "log": BlockedLog,
}
