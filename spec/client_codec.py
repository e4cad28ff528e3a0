"""The values and frames of framing.md, as far as client.py needs them."""

from __future__ import annotations

import contextlib
from collections.abc import Iterator
from types import SimpleNamespace
from typing import Any

Frame = SimpleNamespace  # a decoded struct: its `name`, and its fields

SESSION_CODES = """None Internal Malformed NotCanonical FrameTooLarge FrameUnexpected UnknownFrame CriticalExtension
    UnknownStreamType LimitExceeded Timeout Unauthenticated Revoked Replaced GoingAway"""
OTHER_CODES = """Unsupported InvalidArgument NotFound Forbidden NameTaken Busy Unavailable Behind Gap PostNoReused
    BodyTooLarge TooManyMembers LogReplaced Cancelled RateLimited WriterTaken FileMissing WrongEpoch NoKeys"""
CODES = dict(enumerate(SESSION_CODES.split())) | dict(enumerate(OTHER_CODES.split(), 0x20))

# The frames of messages.md that each stream brings. A field without a type is a u64, and a type in
# capitals is a list of that item.
CLOSED = "Closed code:code last_seq"
CONTROL = {
    0x02: "Welcome session account node minor:u16 server_time_ms heartbeat_ms:u32 frame:u32 body:u32"
    " conversation_streams:u16 fetch_streams:u16 unanswered_posts:u16 requests:u16 alternatives:NODE",
    0x04: "Response id code:code retry_after_ms:u32 body:bytes",
    0x05: "GoAway code:code deadline_ms:u32 alternatives:NODE",
    0x08: "ProfilesChanged accounts:ACCOUNT",
    0x29: CLOSED,
}
CONVERSATION = {
    0x21: "Opened head last_post_no mode:u32 epoch role:u32 read member_count:u32",
    0x22: "Event seq message_id time_ms kind:u32 author device writer:id post_no refers_to content_type:u32"
    " crypto_epoch mentions:ACCOUNT body:bytes",
    0x23: "Unavailable first last reason:u32",
    0x25: "Posted post_no seq message_id time_ms",
    0x26: "Refused post_no code:code consumed:bool expected retry_after_ms:u32",
    0x28: "Receipt account delivered read",
    0x29: CLOSED,
    0x2C: "Confirmed head last_post_no",
    0x2E: "Fence number raises:bool",
}
PAGES = {kind: CONVERSATION[kind] for kind in (0x22, 0x23, 0x29)} | {0x31: "Page conversation:id first last head"}
DATAGRAMS = {
    0x41: "HeartbeatAck number inbox_version presence_version",
    0x42: "Presence items:PRESENCE version",
    0x43: "Typing conversation:id account typing:bool",
}
INFO = "ConversationInfo conversation:id kind:u32 title:text head member_count:u32 members:MEMBER"
ITEMS = {
    "MEMBER": "MemberInfo account role:u32",
    "NODE": "Alternative address:text region:text",
    "ACCOUNT": "AccountRef account",
    "PROFILE": "AccountInfo account handle:text display_name:text",
    "PRESENCE": "PresenceItem account status:u32 incarnation version last_seen_ms",
}
# `Signal` is missing on purpose: a receiver skips it on all streams (ROVE-2.4-3).
REGISTERED = {*range(0x01, 0x07), 0x08, 0x10, 0x11, 0x12, *range(0x20, 0x2B), 0x2C, 0x2E, 0x30, 0x31, 0x32, 0x40}
REGISTERED |= DATAGRAMS.keys()


class RoveError(Exception):
    """An error with the name of an error code, or "Offline", as its text."""


def require(condition: object, code: str = "FrameUnexpected") -> None:
    if not condition:
        raise RoveError(code)


def encode(*values: int | bytes) -> bytes:
    """Joins values. Numbers become varints, and bytes stay as they are."""
    result = bytearray()
    for value in values:
        while isinstance(value, int) and value > 0x7F:
            result.append(value & 0x7F | 0x80)
            value >>= 7
        result += bytes([value]) if isinstance(value, int) else value
    return bytes(result)


def sized(*values: int | bytes) -> bytes:
    """Joins values after their length: a frame, a list item, `Bytes` or a `String`."""
    data = encode(*values)
    return encode(len(data), data)


class Reader:
    """Step 1: decodes values, and rejects all other bytes with the codes of framing.md."""

    def __init__(self, data: bytes) -> None:
        self.rest = data

    def take(self, count: int) -> bytes:
        require(count <= len(self.rest), "Malformed")
        taken, self.rest = self.rest[:count], self.rest[count:]
        return taken

    def varint(self, bits: int = 64) -> int:
        value = 0
        for shift in range(0, 70, 7):
            (byte,) = self.take(1)
            value |= (byte & 0x7F) << shift
            if byte < 0x80:
                require(byte or not shift, "NotCanonical")
                require(value < 1 << bits, "Malformed")
                return value
        raise RoveError("Malformed")

    def value(self, kind: str) -> Any:
        match kind:
            case "" | "u32" | "u16":
                return self.varint(int(kind[1:] or 64))
            case "code":
                return CODES.get(self.varint(32), "Internal")
            case "bool":
                require(self.rest[:1] in (b"\0", b"\1"), "Malformed")
                return self.take(1) == b"\1"
            case "id":
                return self.take(16).hex()
            case "bytes":
                return self.take(self.varint())
            case "text":
                with contextlib.suppress(UnicodeDecodeError):
                    return self.value("bytes").decode()
                raise RoveError("Malformed")
        count = self.varint()
        require(count <= (256 if kind == "PRESENCE" else 1024), "Malformed")
        return [Reader(self.value("bytes")).struct(ITEMS[kind]) for _ in range(count)]

    def struct(self, layout: str) -> Frame:
        """Reads the fields, and skips the extensions after them."""
        name, *fields = layout.split()
        result = Frame(name=name, **{key: self.value(kind) for key, _, kind in (f.partition(":") for f in fields)})
        ids: list[int] = []
        while self.rest:
            ids.append(self.varint(32))
            self.value("bytes")
            require(len(ids) <= 16 and ids == sorted(set(ids)), "Malformed")
        result.extensions, result.understood = ids, not any(number % 2 for number in ids)
        require(result.understood or name == "Event", "CriticalExtension")
        return result

    def frames(self, layouts: dict[int, str], limit: int, ended: bool) -> Iterator[Frame]:
        """Yields the complete frames, without unknown ones. An incomplete one stays in `rest`."""
        while len(self.rest) >= 10 or any(byte < 0x80 for byte in self.rest):
            ahead = Reader(self.rest)
            length = ahead.varint()
            require(length <= limit, "FrameTooLarge")
            if length > len(ahead.rest):
                break
            frame, self.rest = Reader(ahead.take(length)), ahead.rest
            if (kind := frame.varint(32)) in layouts:
                yield frame.struct(layouts[kind])
            else:
                require(kind not in REGISTERED)
                require(kind % 2 == 0, "UnknownFrame")
        require(not (ended and self.rest), "Malformed")
