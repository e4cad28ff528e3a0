"""Measures a post across three regions, and compares it with its floor."""

import asyncio
import os
import random
import statistics
import time
from dataclasses import dataclass
from pathlib import Path

from cluster import PATIENCE, Client, until
from device import BenchError
from hosts import NODES, RoundTrips
from rove import Rove

# The links, in the order in which a layout names their round trips.
LINKS = [frozenset((0, 1)), frozenset((0, 2)), frozenset((1, 2))]
# Posts of each client to each leader that are not measured.
WARM_UP = 2
# Measurements that are tried while leaders or clients still move.
TRIES = 3
SYNCS = 50
PAGE = 4096


@dataclass
class Place:
    """The posts of a client at one node, to a conversation that one node leads. Times are in seconds."""

    node: int
    leader: int
    floor: float
    times: list[float]


def floor(round_trips: RoundTrips, node: int, leader: int, sync: float) -> float:
    """Returns one sync and one round trip: to the leader, or from the leader to its nearest follower."""
    nearest = min(round_trip for link, round_trip in round_trips.items() if leader in link)
    return (nearest if node == leader else round_trips[frozenset((node, leader))]) + sync


def sync_time(file: Path) -> float:
    times = []
    with file.open("ab", buffering=0) as opened:
        for _ in range(SYNCS):
            begun = time.monotonic()
            opened.write(bytes(PAGE))
            os.fdatasync(opened)
            times.append(time.monotonic() - begun)
    return statistics.median(times)


async def post(client: Client, stream: int) -> float:
    times = client.acknowledged[stream]
    begun = time.monotonic()
    client.write(stream)
    while not times:
        if time.monotonic() - begun > PATIENCE:
            raise BenchError(f"a post was not acknowledged within {PATIENCE} s")
        # The device reports the exact time. The next post falls on any phase of the heartbeats.
        await asyncio.sleep(random.uniform(0.005, 0.02))
    return times.pop() - begun


async def measure(rove: Rove, round_trips: RoundTrips, posts: int) -> list[Place]:
    """Posts at each node to each node that leads. Rove chooses the leaders."""
    rove.hosts.delay(round_trips)
    sync = sync_time(rove.directory / "syncs")
    await rove.start()
    for _ in range(TRIES):
        leaders = await until("the leaders", rove.leaders)
        partitions = {leaders[partition]: partition for partition in rove.groups}
        groups = [rove.groups[partition] for partition in partitions.values()]
        clients = await asyncio.gather(*(rove.open(node, groups) for node in NODES))
        places = [
            (stream, Place(node, leader, floor(round_trips, node, leader, sync), []))
            for node in NODES
            for stream, leader in enumerate(partitions)
        ]
        # One post at a time, so that no other traffic carries the news of its commit.
        for number in range(WARM_UP + posts):
            for stream, place in places:
                took = await post(clients[place.node], stream)
                if number >= WARM_UP:
                    place.times.append(round(took, 5))
        leaders = await until("the leaders", rove.leaders)
        nodes = [await client.node() for client in clients]
        if nodes == list(NODES) and all(leaders[partition] == leader for leader, partition in partitions.items()):
            return [place for _, place in places]
        await asyncio.gather(*(client.close() for client in clients))
    raise BenchError(f"leaders or clients have moved during each of {TRIES} measurements")
