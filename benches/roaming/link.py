"""The model of a device's link: delay, loss, rate, outage and NAT. It does no I/O."""

import random
import socket
import struct
from dataclasses import dataclass

TCP, UDP = 6, 17
SOURCE, DESTINATION = 0, 1

# All addresses exist only in the namespaces of the benchmark.
SERVER = "198.18.0.1"
PACKED_SERVER = socket.inet_aton(SERVER)
# The interfaces of a device, with its address on each.
ACCESSES = (("wifi", "192.168.1.2"), ("lte", "10.64.0.2"))
PACKED_ACCESSES = [socket.inet_aton(address) for _, address in ACCESSES]
FIRST_PUBLIC_ADDRESS = int.from_bytes(socket.inet_aton("100.64.0.0"), "big")
PUBLIC_PORTS = range(1024, 65536)


@dataclass(frozen=True)
class Shape:
    """The properties of a link. Times are in seconds, and rates in bits per second."""

    round_trip: float = 0.05
    # The share of packets that is lost in each direction.
    loss: float = 0.0
    rate_up: float = 10e6
    rate_down: float = 20e6
    # The longest wait in the queue before the bottleneck. Later packets are dropped.
    queue: float = 0.25
    # The shortest lives of a mapping that RFC 4787 and RFC 5382 allow.
    udp_mapping: float = 120.0
    tcp_mapping: float = 7440.0
    blocks_udp: bool = False


@dataclass
class Traffic:
    """The IP packets that a device has sent and received."""

    packets: int = 0
    bytes: int = 0
    # When the device sent the first of them.
    first_sent: float | None = None


@dataclass
class Mapping:
    # The protocol, the device's port and the server's port.
    flow: tuple[int, int, int]
    used: float


def adjusted(checksum: int, old: bytes, new: bytes) -> int:
    """Returns an Internet checksum after `old` is replaced by `new`."""
    # The checksum is the negative sum of all words modulo 0xFFFF. Zero would mean "none" in UDP.
    return (checksum + int.from_bytes(old, "big") - int.from_bytes(new, "big")) % 0xFFFF or 0xFFFF


def rewritten(packet: bytes, side: int, address: bytes, port: int) -> bytes:
    """Returns the packet with another source or destination."""
    result = bytearray(packet)
    at_address, at_port = 12 + 4 * side, 20 + 2 * side
    old = packet[at_address : at_address + 4] + packet[at_port : at_port + 2]
    new = address + port.to_bytes(2, "big")
    result[at_address : at_address + 4], result[at_port : at_port + 2] = new[:4], new[4:]
    for at, length in ((10, 4), (36 if packet[9] == TCP else 26, 6)):
        (checksum,) = struct.unpack_from("!H", packet, at)
        struct.pack_into("!H", result, at, adjusted(checksum, old[:length], new[:length]))
    return bytes(result)


def is_carried(packet: bytes) -> bool:
    """Returns whether this is TCP or UDP in IPv4, without options, and not a fragment."""
    return packet[0] == 0x45 and packet[9] in (TCP, UDP) and packet[6] & 0x3F == 0 and packet[7] == 0


def describe(packet: bytes) -> str:
    """Returns the protocol, the ports and the size of a packet, for a trace."""
    ports = "{} > {}".format(*struct.unpack_from("!HH", packet, 20))
    if packet[9] == UDP:
        return f"UDP {ports}, {len(packet) - 28} bytes"
    flags = "".join(f" {name}" for bit, name in ((1, "FIN"), (2, "SYN"), (4, "RST")) if packet[33] & bit)
    return f"TCP {ports}, {len(packet) - 20 - (packet[32] >> 4) * 4} bytes{flags}"


class Link:
    """The path between one device and the servers. The NAT is at the servers' end of the delay."""

    def __init__(self, number: int, shape: Shape, seed: str) -> None:
        self.shape = shape
        self.access = 0
        self.is_down = False
        self.traffic = Traffic()
        first = FIRST_PUBLIC_ADDRESS + number * len(ACCESSES)
        self.public = [(first + access).to_bytes(4, "big") for access in range(len(ACCESSES))]
        self.chances = [random.Random(f"{seed} {direction}") for direction in ("up", "down")]
        self.busy_until = [0.0, 0.0]
        self.ports: dict[tuple[int, int, int], int] = {}
        self.mappings: dict[int, Mapping] = {}
        self.mapped = 0
        # The flows that never get a mapping again.
        self.cut_flows: set[tuple[int, int, int]] = set()

    def forget(self) -> None:
        self.ports.clear()
        self.mappings.clear()

    def cut(self) -> None:
        """Silences all present connections for ever. New ones work, from the same address."""
        self.cut_flows.update(self.ports)
        self.forget()

    def switch(self) -> None:
        """Moves the device to its other access. Packets on the old one are lost."""
        self.access = (self.access + 1) % len(ACCESSES)
        self.busy_until = [0.0, 0.0]
        self.forget()

    def leave_device(self, packet: bytes, access: int, now: float) -> float | None:
        """Returns when the packet reaches the NAT, or `None` if it is lost."""
        if not is_carried(packet) or packet[16:20] != PACKED_SERVER:
            return None
        self._count(packet)
        self.traffic.first_sent = self.traffic.first_sent or now
        # A network does not forward packets with an address of another network.
        if access != self.access or packet[12:16] != PACKED_ACCESSES[access]:
            return None
        return self._travel(packet, 0, self.shape.rate_up, now)

    def reach_server(self, packet: bytes, access: int, now: float) -> bytes | None:
        """Returns the packet as the server sees it. Every packet of the device can make a mapping."""
        if self.is_down or access != self.access:
            return None
        own_port, server_port = struct.unpack_from("!HH", packet, 20)
        flow = (packet[9], own_port, server_port)
        if flow in self.cut_flows:
            return None
        port = self.ports.get(flow)
        if port is None or not self._use(port, now):
            port = self.ports[flow] = PUBLIC_PORTS[self.mapped % len(PUBLIC_PORTS)]
            self.mapped += 1
            self.mappings[port] = Mapping(flow, now)
        return rewritten(packet, SOURCE, self.public[access], port)

    def leave_server(self, packet: bytes, now: float) -> tuple[float, bytes] | None:
        """Returns when the packet reaches the device, and in which form."""
        port = int.from_bytes(packet[22:24], "big")
        if not is_carried(packet) or packet[16:20] != self.public[self.access] or not self._use(port, now):
            return None
        due = self._travel(packet, 1, self.shape.rate_down, now)
        if due is None:
            return None
        return due, rewritten(packet, DESTINATION, PACKED_ACCESSES[self.access], self.mappings[port].flow[1])

    def reach_device(self, packet: bytes, access: int) -> bytes | None:
        if self.is_down or access != self.access:
            return None
        self._count(packet)
        return packet

    def _use(self, port: int, now: float) -> bool:
        """Refreshes a mapping. Returns false if there is none, or if it has timed out."""
        mapping = self.mappings.get(port)
        if mapping is None:
            return False
        if now - mapping.used > (self.shape.tcp_mapping if mapping.flow[0] == TCP else self.shape.udp_mapping):
            del self.mappings[port], self.ports[mapping.flow]
            return False
        mapping.used = now
        return True

    def _travel(self, packet: bytes, direction: int, rate: float, now: float) -> float | None:
        start = max(now, self.busy_until[direction])
        if self.is_down or (self.shape.blocks_udp and packet[9] == UDP) or start - now > self.shape.queue:
            return None
        self.busy_until[direction] = start + len(packet) * 8 / rate
        if self.chances[direction].random() < self.shape.loss:
            return None
        return self.busy_until[direction] + self.shape.round_trip / 2

    def _count(self, packet: bytes) -> None:
        self.traffic.packets += 1
        self.traffic.bytes += len(packet)
