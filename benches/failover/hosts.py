"""Three hosts, each in a network namespace. The current namespace has the clients, and routes between the hosts."""

import heapq
import itertools
import os
import select
import subprocess
import threading
import time
from collections.abc import Iterable, Mapping, Sequence
from pathlib import Path

from device import BenchError
from namespaces import Namespace

NODES = range(3)
# All addresses exist only in the namespaces of the benchmark. The third byte is the node.
ADDRESSES = [f"198.18.{node}.2" for node in NODES]
SOURCE_NODE, DESTINATION_NODE = 14, 18
# The routing table that leads to the relay.
DELAYED = 100
# Packets in the relay: far more than three nodes send in a round trip. Further ones are lost.
IN_FLIGHT = 16_384
LARGEST_PACKET = 65_536

# Round trips in seconds, by the two nodes of a link.
RoundTrips = Mapping[frozenset[int], float]


def configure(command: Sequence[str], lines: Iterable[str]) -> None:
    done = subprocess.run(command, input="\n".join(lines) + "\n", capture_output=True, text=True, check=False)
    if done.returncode != 0:
        raise BenchError(f"`{' '.join(command)}` has failed: {done.stderr.strip()}")


def ip(*commands: str) -> None:
    configure(["ip", "-batch", "-"], commands)


class Hosts:
    """Create this only inside `namespaces.isolated`: it changes the current namespace."""

    def __init__(self) -> None:
        self.router = Namespace("cubic", is_new=False)
        self.namespaces = [Namespace("cubic") for _ in NODES]
        Path("/proc/sys/net/ipv4/ip_forward").write_text("1")
        # A delayed packet comes from the relay, and not from the link of its sender.
        for scope in ("all", "default"):
            Path(f"/proc/sys/net/ipv4/conf/{scope}/rp_filter").write_text("0")
        for node, namespace in enumerate(self.namespaces):
            gateway = f"198.18.{node}.1"
            ip(
                f"link add node{node} type veth peer name uplink netns /proc/{os.getpid()}/fd/{namespace.descriptor}",
                f"address add {gateway}/24 dev node{node}",
                f"link set node{node} up",
            )
            with namespace.entered():
                ip(
                    f"address add {ADDRESSES[node]}/24 dev uplink",
                    "link set uplink up",
                    f"route add default via {gateway}",
                )

    def cut(self, links: Iterable[tuple[int, int]]) -> None:
        """Drops all packets on these links, in both directions, and repairs the others. Clients reach all nodes."""
        ways = (way for link in links for way in itertools.permutations(link))
        rules = (f"ip saddr {ADDRESSES[source]} ip daddr {ADDRESSES[to]} drop" for source, to in ways)
        table = ["table ip cuts {", "chain forward {", "type filter hook forward priority 0", *rules, "}", "}"]
        configure(["nft", "--file", "-"], ["add table ip cuts", "delete table ip cuts", *table])

    def reset_connections(self, links: Iterable[tuple[int, int]]) -> None:
        """Ends the TCP connections on repaired links, if the kernel can. Their backoff would only cost time."""
        for node, other in (way for link in links for way in itertools.permutations(link)):
            with self.namespaces[node].entered():
                subprocess.run(["ss", "--tcp", "--kill", "dst", ADDRESSES[other]], capture_output=True, check=False)

    def delay(self, round_trips: RoundTrips) -> None:
        """Delays the packets between the nodes from now on. Not every kernel has netem, so a thread does it."""
        tun = self.router.add_tun("relay")
        ip(f"route add default dev relay table {DELAYED}", *(f"rule add iif node{n} lookup {DELAYED}" for n in NODES))
        threading.Thread(target=relay, args=(tun, round_trips), daemon=True).start()


def relay(tun: int, round_trips: RoundTrips) -> None:
    """Gives each packet back to the kernel after half of its link's round trip."""
    travelling: list[tuple[float, bytes]] = []
    while True:
        # `select` has a finer time-out than `epoll`.
        wait = max(0.0, travelling[0][0] - time.monotonic()) if travelling else None
        if select.select([tun], [], [], wait)[0]:
            packet = os.read(tun, LARGEST_PACKET)
            round_trip = round_trips.get(frozenset((packet[SOURCE_NODE], packet[DESTINATION_NODE])))
            if round_trip is not None and len(travelling) < IN_FLIGHT:
                heapq.heappush(travelling, (time.monotonic() + round_trip / 2, packet))
        while travelling and travelling[0][0] <= time.monotonic():
            os.write(tun, heapq.heappop(travelling)[1])
