"""The encoding of values, structs and frames (framing.md), driven by the schema."""

import keyword
from typing import Any

from .message import Message
from .schema import EXTENSIONS, FRAMES, LIMITS, METHODS, NAMES, NUMBERS, STRUCTS, TYPES

_BITS = {"u16": 16, "u32": 32, "u64": 64}
_FIELDS = {
    name: [
        (field["name"] + "_" * keyword.iskeyword(field["name"]), field["type"])
        for field in struct["fields"]
        if field["type"] != "Extensions"
    ]
    for name, struct in STRUCTS.items()
}


class DecodeError(Exception):
    """Bytes that a receiver must reject with `code`."""

    def __init__(self, code: str, why: str) -> None:
        super().__init__(why)
        self.code = code


class TruncatedError(DecodeError):
    def __init__(self) -> None:
        super().__init__("Malformed", "the bytes end inside a value")


def varint(number: int) -> bytes:
    out = bytearray()
    while number >= 0x80:
        out.append(number & 0x7F | 0x80)
        number >>= 7
    return bytes(out) + bytes([number])


def sized(data: bytes) -> bytes:
    """Returns the bytes with their length before them."""
    return varint(len(data)) + data


class Reader:
    def __init__(self, data: bytes) -> None:
        self.data, self.at = data, 0

    def left(self) -> int:
        return len(self.data) - self.at

    def take(self, count: int) -> bytes:
        if count > self.left():
            raise TruncatedError
        self.at += count
        return self.data[self.at - count : self.at]

    def varint(self, bits: int = 64) -> int:
        number = 0
        for shift in range(0, 70, 7):
            byte = self.take(1)[0]
            number |= (byte & 0x7F) << shift
            if byte < 0x80:
                if byte == 0 and shift:
                    raise DecodeError("NotCanonical", "a varint is longer than needed")
                if number < 1 << bits:
                    return number
                break
        raise DecodeError("Malformed", f"a number has more than {bits} bits")

    def sized(self) -> bytes:
        return self.take(self.varint())

    def flag(self) -> bool:
        byte = self.take(1)[0]
        if byte > 1:
            raise DecodeError("Malformed", f"a boolean or an option is the byte {byte}")
        return byte == 1

    def value(self, kind: str) -> Any:
        if kind in _BITS:
            return self.varint(_BITS[kind])
        if kind in TYPES:
            value = self.value(TYPES[kind])
            return NAMES[kind].get(value, value) if kind in NAMES else value
        if kind in STRUCTS:
            return Message(kind, **{name: self.value(inner) for name, inner in _FIELDS[kind]})
        if kind.startswith("[u8; "):
            return self.take(int(kind[5:-1]))
        if kind.startswith("Option<"):
            return self.value(kind[7:-1]) if self.flag() else None
        if kind.startswith("List<"):
            count = self.varint()
            if count > LIMITS["LIST_ITEMS"]:
                raise DecodeError("Malformed", f"a list has {count} items")
            return [decode(kind[5:-1], self.sized()) for _ in range(count)]
        if kind == "bool":
            return self.flag()
        if kind == "empty":
            return b""
        data = self.take(self.left()) if kind == "text" else self.sized()
        try:
            return data if kind == "Bytes" else data.decode()
        except UnicodeDecodeError:
            raise DecodeError("Malformed", "a string is not UTF-8") from None


def decode(kind: str, data: bytes) -> Any:
    """Decodes a whole body, list item or value of an extension. A struct may have extensions."""
    reader = Reader(data)
    value = reader.value(kind)
    if kind not in STRUCTS:
        if reader.left():
            raise DecodeError("Malformed", f"bytes follow the {kind}")
        return value
    last = -1
    while reader.left():
        number, body = reader.varint(32), reader.sized()
        if number <= last or len(value.ext) == LIMITS["EXTENSIONS"]:
            raise DecodeError("Malformed", f"the extensions of {kind} do not ascend, or are too many")
        last = number
        name, inner = EXTENSIONS.get(kind, {}).get(number, (number, ""))
        if not inner and number % 2 and kind not in ("Post", "Event"):
            raise DecodeError("CriticalExtension", f"{kind} has the unknown extension {number}")
        value.ext[name] = decode_or_keep(inner, body)
    return value


def decode_or_keep(kind: str | None, data: bytes) -> Any:
    """Returns the bytes themselves if the type is unknown, or if they do not have it."""
    try:
        return decode(kind, data) if kind else data
    except DecodeError:
        return data


def _struct(kind: str, value: Any) -> Message:
    """Reads a dictionary as the fields of a struct, and a plain value as its first field."""
    if isinstance(value, Message):
        return value
    if isinstance(value, dict):
        return Message(kind, **value)
    return Message(kind, **({} if value is None else {_FIELDS[kind][0][0]: value}))


def _value(kind: str, value: Any) -> bytes:
    if kind in _BITS or kind == "bool":
        return varint(int(value or 0))
    if kind in TYPES:
        return _value(TYPES[kind], NUMBERS[kind][value] if isinstance(value, str) else value)
    if kind in STRUCTS:
        fields = _struct(kind, value).__dict__
        return b"".join(_value(inner, fields.get(name)) for name, inner in _FIELDS[kind])
    if kind.startswith("[u8; "):
        return bytes(value or int(kind[5:-1]))
    if kind.startswith("Option<"):
        return b"\0" if value is None else b"\1" + _value(kind[7:-1], value)
    if kind.startswith("List<"):
        return varint(len(value or ())) + b"".join(sized(encode(kind[5:-1], item)) for item in value or ())
    if isinstance(value, Message):
        value = encode(value.struct, value)
    data = value.encode() if isinstance(value, str) else value or b""
    return data if kind in ("text", "empty") else sized(data)


def encode(kind: str, value: Any) -> bytes:
    """Encodes a whole body, list item or value of an extension."""
    if kind not in STRUCTS:
        return _value(kind, value)
    message = _struct(kind, value)
    known = {name: (number, inner) for number, (name, inner) in EXTENSIONS.get(kind, {}).items()}
    extensions = {}
    for name, body in message.ext.items():
        number, inner = known[name] if isinstance(name, str) else (name, "")
        extensions[number] = body if isinstance(body, bytes) else encode(inner, body)
    return _value(kind, message) + b"".join(varint(id_) + sized(body) for id_, body in sorted(extensions.items()))


def encode_frame(message: Message) -> bytes:
    if message.struct == "Raw":
        return bytes(message.data)
    if message.struct == "Stream":
        return varint(NUMBERS["StreamType"].get(message.type, message.type))
    if message.struct == "Unknown":
        return sized(varint(message.type) + message.body)
    return sized(varint(FRAMES[message.struct]) + encode(message.struct, message))


def decode_frame(raw: bytes) -> Message:
    """Decodes one frame with its length. Invalid bytes become `Raw`."""
    try:
        reader = Reader(Reader(raw).sized())
        number = reader.varint(32)
        name, body = NAMES["FrameType"].get(number), reader.take(reader.left())
        message: Message = decode(name, body) if name else Message("Unknown", type=number, body=body)
    except DecodeError as error:
        message = Message("Raw", data=raw, code=error.code, why=str(error))
    if message.struct == "Request" and message.method in METHODS:
        message.body = decode_or_keep(METHODS[message.method]["body"], message.body)
    message.raw = raw
    return message
