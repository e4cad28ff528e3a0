"""Moves packets between TUN devices as `link.py` decides.

The emulator is a process of its own with real-time priority, so that the rest of the benchmark does
not delay packets. It records how late it delivers them.
"""

import asyncio
import gc
import heapq
import itertools
import os
import pickle
import select
import socket
import time
import traceback
from collections import Counter
from collections.abc import Iterator, Sequence
from contextlib import suppress
from pathlib import Path
from typing import Any, TextIO

from link import ACCESSES, Link, Shape, Traffic, describe, is_carried
from namespaces import Namespace

# Packets that the loop reads from one device before it looks at the timers again.
BATCH = 32
# Limit of a packet, and of a message between the two processes.
MAX_BYTES = 65_536
# Lateness is counted in steps of 0.1 ms, up to 1 s.
STEPS_PER_SECOND = 10_000


def packets_of(tun: int) -> Iterator[bytes]:
    with suppress(BlockingIOError):
        for _ in range(BATCH):
            yield os.read(tun, MAX_BYTES)


class Forwarder:
    """The emulator's process. The benchmark calls its public methods through a socket."""

    def __init__(self, control: socket.socket, servers: int) -> None:
        self.control = control
        self.servers = servers
        self.links: dict[int, tuple[Link, list[int]]] = {}
        self.by_tun: dict[int, tuple[int, int]] = {}
        self.by_public: dict[bytes, int] = {}
        # Due time, order, link, access, whether it goes to the server, and the packet. The queues
        # and rates of the links limit its length.
        self.in_flight: list[tuple[float, int, int, int, bool, bytes]] = []
        # The log of a link, and the time at which it begins.
        self.traces: dict[int, tuple[TextIO, float]] = {}
        self.order = itertools.count()
        self.lateness: Counter[int] = Counter()
        self.poll = select.epoll()
        self.poll.register(control, select.EPOLLIN)
        self.poll.register(servers, select.EPOLLIN)

    def add(self, number: int, shape: Shape, seed: str, *tuns: int) -> None:
        link = Link(number, shape, seed)
        self.links[number] = (link, list(tuns))
        for access, tun in enumerate(tuns):
            self.by_tun[tun] = (number, access)
            self.by_public[link.public[access]] = number
            self.poll.register(tun, select.EPOLLIN)

    def remove(self, number: int) -> None:
        link, tuns = self.links.pop(number)
        if number in self.traces:
            self.traces.pop(number)[0].close()
        for access, tun in enumerate(tuns):
            del self.by_tun[tun], self.by_public[link.public[access]]
            self.poll.unregister(tun)
            os.close(tun)

    def trace(self, number: int, log: Path, began: float) -> None:
        self.traces[number] = (log.open("a", buffering=1), began)

    def reshape(self, number: int, shape: Shape) -> None:
        self.links[number][0].shape = shape

    def switch(self, number: int) -> None:
        self.links[number][0].switch()

    def forget(self, number: int) -> None:
        self.links[number][0].forget()

    def cut(self, number: int) -> None:
        self.links[number][0].cut()

    def set_down(self, number: int, is_down: bool) -> None:
        self.links[number][0].is_down = is_down

    def take_traffic(self, number: int) -> Traffic:
        link = self.links[number][0]
        traffic, link.traffic = link.traffic, Traffic()
        return traffic

    def lateness_ms(self) -> dict[str, float]:
        result, total, seen = {"p50": 0.0, "p99": 0.0, "worst": 0.0}, self.lateness.total(), 0
        for step, count in sorted(self.lateness.items()):
            for name, share in (("p50", 0.5), ("p99", 0.99), ("worst", 1.0)):
                if seen < share * total:
                    result[name] = step * 1000 / STEPS_PER_SECOND
            seen += count
        return result

    def run(self) -> None:
        while True:
            wait = max(0.0, self.in_flight[0][0] - time.monotonic()) if self.in_flight else None
            # The time-out of epoll has only milliseconds.
            select.select([self.poll], [], [], wait)
            ready = [descriptor for descriptor, _ in self.poll.poll(0)]
            for descriptor in ready:
                if descriptor == self.servers:
                    self._read_servers()
                elif descriptor in self.by_tun:
                    self._read_device(descriptor)
            self._deliver()
            if self.control.fileno() in ready:
                message, descriptors, _, _ = socket.recv_fds(self.control, MAX_BYTES, len(ACCESSES))
                if not message:
                    return
                method, arguments = pickle.loads(message)
                self.control.send(pickle.dumps(getattr(self, method)(*arguments, *descriptors)))

    def _read_servers(self) -> None:
        for packet in packets_of(self.servers):
            number = self.by_public.get(packet[16:20])
            if number is None:
                continue
            link = self.links[number][0]
            if sent := link.leave_server(packet, time.monotonic()):
                heapq.heappush(self.in_flight, (sent[0], next(self.order), number, link.access, False, sent[1]))
            self._note(number, "server", packet, is_dropped=not sent)

    def _read_device(self, tun: int) -> None:
        number, access = self.by_tun[tun]
        for packet in packets_of(tun):
            if due := self.links[number][0].leave_device(packet, access, time.monotonic()):
                heapq.heappush(self.in_flight, (due, next(self.order), number, access, True, packet))
            self._note(number, "device", packet, is_dropped=not due)

    def _note(self, number: int, sender: str, packet: bytes, *, is_dropped: bool) -> None:
        if number in self.traces and is_carried(packet):
            log, began = self.traces[number]
            log.write(
                f"{time.monotonic() - began:9.3f}     {sender} sends {describe(packet)}{', dropped' * is_dropped}\n"
            )

    def _deliver(self) -> None:
        while self.in_flight and self.in_flight[0][0] <= (now := time.monotonic()):
            due, _, number, access, is_up, packet = heapq.heappop(self.in_flight)
            if number not in self.links:
                continue
            link, tuns = self.links[number]
            if arrived := link.reach_server(packet, access, now) if is_up else link.reach_device(packet, access):
                os.write(self.servers if is_up else tuns[access], arrived)
                self.lateness[min(round((now - due) * STEPS_PER_SECOND), STEPS_PER_SECOND)] += 1


class Emulator:
    """Starts the emulator's process, and calls it."""

    def __init__(self, servers: int) -> None:
        self.numbers = itertools.count(1)
        self.control, other = socket.socketpair(socket.AF_UNIX, socket.SOCK_SEQPACKET)
        if os.fork() == 0:
            try:
                self.control.close()
                gc.disable()
                # Some containers forbid this. The lateness then shows the effect.
                with suppress(PermissionError):
                    os.sched_setscheduler(0, os.SCHED_FIFO, os.sched_param(10))
                Forwarder(other, servers).run()
            except BaseException:
                traceback.print_exc()
            finally:
                os._exit(0)
        other.close()

    def call(self, method: str, *arguments: object, descriptors: Sequence[int] = ()) -> Any:
        socket.send_fds(self.control, [pickle.dumps((method, arguments))], descriptors)
        return pickle.loads(self.control.recv(MAX_BYTES))


class Network:
    """The namespace of one device, and its link to the servers."""

    def __init__(self, emulator: Emulator, shape: Shape, seed: str, tcp: str) -> None:
        self.emulator = emulator
        self.number = next(emulator.numbers)
        self.namespace = Namespace(tcp)
        self.access = 0
        self.tuns = [self.namespace.add_tun(name) for name, _ in ACCESSES]
        emulator.call("add", self.number, shape, seed, descriptors=self.tuns)
        self._attach()

    def trace(self, log: Path, began: float) -> None:
        """Appends a line for each packet to the log."""
        self.emulator.call("trace", self.number, log, began)

    def reshape(self, shape: Shape) -> None:
        self.emulator.call("reshape", self.number, shape)

    def switch(self) -> None:
        """Moves the device to its other access, and takes its old address away."""
        old, self.access = ACCESSES[self.access], (self.access + 1) % len(ACCESSES)
        self.emulator.call("switch", self.number)
        self._attach()
        self.namespace.remove_address(*old)

    def forget(self) -> None:
        """Makes the NAT forget all mappings."""
        self.emulator.call("forget", self.number)

    def cut(self) -> None:
        """Silences all present connections. The device keeps its address."""
        self.emulator.call("cut", self.number)

    def set_down(self, is_down: bool) -> None:
        self.emulator.call("set_down", self.number, is_down)

    def take_traffic(self) -> Traffic:
        """Returns the traffic since the last call."""
        traffic: Traffic = self.emulator.call("take_traffic", self.number)
        return traffic

    async def close(self) -> None:
        self.emulator.call("remove", self.number)
        # The last `close` of a TUN device blocks for tens of milliseconds.
        for tun in self.tuns:
            await asyncio.to_thread(os.close, tun)
        self.namespace.close()

    def _attach(self) -> None:
        name, address = ACCESSES[self.access]
        self.namespace.add_address(name, address)
        self.namespace.route_through(name)
