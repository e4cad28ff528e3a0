"""Plays one fault on one cluster, again and again, and measures the time until service returns."""

import asyncio
import random
import time
from collections.abc import Mapping
from dataclasses import dataclass, field

from cluster import PATIENCE, Client, Cluster
from device import BenchError
from faults import Fault
from gaps import GIVE_UP_AFTER, INTERVAL, Gaps, Series
from hosts import NODES

HEALTHY, SICK = "healthy", "sick"
# Acknowledgements of each stream before the fault: a second of writes.
WARM_UP = 20
# Tries of a round whose set-up fails. Each further try begins with a restart of all nodes.
TRIES = 3


@dataclass
class Row:
    """The results of one fault on one system."""

    # By the node of the client: `HEALTHY` or `SICK`.
    series: dict[str, Series]
    # For each round, whether the server has run into the fault.
    felt: list[bool] = field(default_factory=list)
    # The longest delay of a write by the load itself, during a fault. It can lengthen a gap.
    load_delay: float = 0.0
    # The time that all rounds took.
    seconds: int = 0
    notes: list[str] = field(default_factory=list)
    error: str | None = None

    def is_unfelt(self) -> bool:
        return len(self.felt) >= GIVE_UP_AFTER and not any(self.felt)


class Round:
    def __init__(self, cluster: Cluster, row: Row) -> None:
        self.cluster = cluster
        self.row = row
        self.clients: dict[str, Client] = {}
        self.writing: asyncio.Task[None] | None = None
        self.load_delay = 0.0

    async def set_up(self, kind: type[Fault], wanted: int) -> Fault:
        """Waits for a healthy cluster that acknowledges the writes of new clients."""
        deadline = time.monotonic() + PATIENCE
        while time.monotonic() < deadline:
            fault = kind(self.cluster, await self.cluster.settle(wanted))
            for name, series in self.row.series.items():
                if not series.is_given_up():
                    # One stream shows when the second client has moved.
                    node, streams = (fault.healthy, None) if name == HEALTHY else (fault.sick, 1)
                    self.clients[name] = await self.cluster.connect(node, fault.leader, streams)
            self.writing = asyncio.create_task(self._write())
            while any(len(times) < WARM_UP for client in self.clients.values() for times in client.acknowledged):
                if time.monotonic() > deadline:
                    raise BenchError("a healthy cluster acknowledges no writes")
                await self._wait()
            if await self.cluster.leader() == fault.leader and await self._are_in_place(fault):
                return fault
            await self.close()
        raise BenchError("the leader or the clients keep moving without a fault")

    async def measure(self, fault: Fault, cap: float) -> None:
        # The fault falls on any phase of the heartbeats and the writes.
        await asyncio.sleep(random.uniform(0, 0.2))
        self.load_delay = 0.0
        begun = time.monotonic()
        gaps = {name: [Gaps(begun) for _ in client.acknowledged] for name, client in self.clients.items()}
        await fault.begin()
        while True:
            await self._wait()
            now = time.monotonic()
            self._take_acknowledgements(gaps)
            is_decided = all(one.is_steady(now) or one.is_late(now, cap) for each in gaps.values() for one in each)
            if is_decided and now - begun >= fault.seconds:
                break
        for name, each in gaps.items():
            is_late = any(one.is_late(now, cap) for one in each)
            self.row.series[name].gaps.append(None if is_late else round(max(one.longest for one in each), 4))
        self.row.load_delay = max(self.row.load_delay, round(self.load_delay, 4))
        self.row.felt.append(await fault.repair())

    async def close(self) -> None:
        if self.writing:
            self.writing.cancel()
        await asyncio.gather(*(client.close() for client in self.clients.values()))
        self.clients.clear()

    async def _are_in_place(self, fault: Fault) -> bool:
        nodes = {HEALTHY: fault.healthy, SICK: fault.sick}
        return all([await client.node() == nodes[name] for name, client in self.clients.items()])

    def _take_acknowledgements(self, gaps: Mapping[str, list[Gaps]]) -> None:
        for name, client in self.clients.items():
            for one, times in zip(gaps[name], client.acknowledged, strict=True):
                for at in times:
                    one.acknowledged(at)
                times.clear()

    async def _wait(self) -> None:
        await asyncio.sleep(2 * INTERVAL)
        if self.writing and self.writing.done():
            self.writing.result()

    async def _write(self) -> None:
        due = time.monotonic()
        while True:
            for client in self.clients.values():
                for stream in range(len(client.acknowledged)):
                    client.write(stream)
            due = max(due + INTERVAL, time.monotonic())
            await asyncio.sleep(due - time.monotonic())
            self.load_delay = max(self.load_delay, time.monotonic() - due)


async def play(cluster: Cluster, kind: type[Fault], row: Row, rounds: int, cap: float, deadline: float) -> None:
    """Adds rounds to the row. None begins after the deadline."""
    await cluster.start()
    for number in range(rounds):
        if row.is_unfelt() or all(series.is_given_up() for series in row.series.values()):
            return
        if time.monotonic() > deadline:
            row.notes.append("the time limit has ended the row")
            return
        current = Round(cluster, row)
        for attempt in range(1, TRIES + 1):
            try:
                fault = await current.set_up(kind, number % len(NODES))
                break
            except (BenchError, OSError, asyncio.TimeoutError) as error:
                if attempt == TRIES or time.monotonic() > deadline:
                    raise
                row.notes.append(f"all nodes were restarted before round {number + 1}: {error}")
                await current.close()
                await cluster.restart()
        await current.measure(fault, cap)
        await current.close()
