"""The integers of QUIC (RFC 9000, section 16), which WebTransport and QMux use."""

from aioquic.buffer import encode_uint_var

from ..codec import Reader


def integers(*numbers: int) -> bytes:
    return b"".join(encode_uint_var(number) for number in numbers)


def integer(reader: Reader) -> int:
    first = reader.take(1)[0]
    return int.from_bytes(bytes([first & 0x3F]) + reader.take((1 << (first >> 6)) - 1), "big")
