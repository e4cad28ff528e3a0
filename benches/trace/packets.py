"""Names the contents of a QUIC packet before its encryption.

Streams are not reassembled: a frame that began in an earlier packet gets a wrong name or `?`.
"""

import re
from collections.abc import Iterator
from pathlib import Path

ROOT = Path(__file__).resolve().parents[2]


def numbers(file: str, registry: str) -> dict[int, str]:
    """Reads a registry from the source of the programs."""
    table = (ROOT / file).read_text().split(f"{registry}(u32) {{")[1].split("\n    }")[0]
    rows = re.findall(r'^ +(\w+) = (\w+),(?: "(\w+)";)?$', table, re.MULTILINE)
    return {int(number, 0): label or name for name, number, label in rows}


CLIENT_FRAMES = numbers("protocol/src/registry.rs", "FrameType")
NODE_FRAMES = numbers("server/node/src/interconnect/registry.rs", "FrameType")
PRESENCE = dict(enumerate(["News", "Digest", "Want", "Page", "Typing", "Attention", "Delivered", "Signal"]))
RAFT = {3: "Append", 4: "AppendResponse", 8: "RaftHeartbeat", 9: "RaftHeartbeatResponse"}
# The frames of QUIC that consist of integers, and the number of these.
PLAIN = {
    0x01: ("PING", 0),
    0x04: ("RESET_STREAM", 3),
    0x05: ("STOP_SENDING", 2),
    0x10: ("MAX_DATA", 1),
    0x11: ("MAX_STREAM_DATA", 2),
    0x12: ("MAX_STREAMS", 1),
    0x13: ("MAX_STREAMS", 1),
    0x1F: ("IMMEDIATE_ACK", 0),
    0xAF: ("ACK_FREQUENCY", 4),
}


class Reader:
    """Raises IndexError if an integer is cut off."""

    def __init__(self, data: bytes) -> None:
        self.rest = data

    def take(self, length: int) -> bytes:
        taken, self.rest = self.rest[:length], self.rest[length:]
        return taken

    def quic(self) -> int:
        length = 1 << (self.rest[0] >> 6)
        return int.from_bytes(self.take(length), "big") & ((1 << (8 * length - 2)) - 1)

    def skip(self, integers: int) -> None:
        for _ in range(integers):
            self.quic()

    def varint(self) -> int:
        byte = self.take(1)[0]
        return byte if byte < 0x80 else byte - 0x80 + (self.varint() << 7)

    def part(self) -> "Reader":
        return Reader(self.take(self.varint()))


def raft_messages(body: Reader) -> Iterator[str]:
    while body.rest:
        body.varint()
        message, fields = body.part(), {}
        while message.rest:
            field, wire_type = divmod(message.varint(), 8)
            fields[field] = len(message.part().rest) if wire_type == 2 else message.varint()
        name = RAFT.get(fields.get(1, 0), "Raft")
        yield "commit index" if name == "Append" and 7 not in fields else name


def rove_frames(data: Reader, between_nodes: bool) -> Iterator[str]:
    while data.rest:
        body = data.part()
        name = (NODE_FRAMES if between_nodes else CLIENT_FRAMES).get(body.varint(), "?")
        if name == "Raft":
            yield from raft_messages(body)
        elif name == "Presence" and between_nodes:
            yield PRESENCE.get(body.part().varint(), name)
        elif name in ("Mark", "Receipt"):
            *_, delivered, read = (body.varint() for _ in range(2 if name == "Mark" else 3))
            yield f"{name} ({'read' if read == delivered else 'delivered'})"
        elif name == "Typing":
            body.take(16)
            body.varint()
            yield name if body.varint() else "Typing (stopped)"
        else:
            yield name


def quic_frames(packet: Reader, between_nodes: bool) -> Iterator[str]:
    while packet.rest:
        kind = packet.quic()
        if kind in (0x02, 0x03):
            packet.skip(2)
            packet.skip(1 + 2 * packet.quic() + 3 * (kind & 1))
            yield "ACK"
        elif 0x08 <= kind <= 0x0F:
            stream, offset = packet.quic(), packet.quic() if kind & 4 else 0
            data = Reader(packet.take(packet.quic() if kind & 2 else len(packet.rest)))
            if between_nodes and not stream & 2:
                # After the handshake, nodes use bidirectional streams only for calls.
                yield "Call"
            elif offset == 0:
                yield "new stream"
            else:
                yield from rove_frames(data, between_nodes)
        elif kind in (0x30, 0x31):
            yield from rove_frames(Reader(packet.take(packet.quic() if kind & 1 else len(packet.rest))), between_nodes)
        elif kind in PLAIN:
            packet.skip(PLAIN[kind][1])
            yield PLAIN[kind][0]
        elif kind:
            yield f"QUIC frame {kind:#x}"
            return


def contents(payload: bytes, between_nodes: bool) -> list[str]:
    """Returns each name once. The names of QUIC's own frames are in capitals."""
    names: dict[str, None] = {}
    try:
        for name in quic_frames(Reader(payload), between_nodes):
            names[name] = None
    except IndexError:
        names["?"] = None
    return list(names)
