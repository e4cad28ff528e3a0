"""Cuts the bytes of both directions of a connection into frames."""

from .codec import DecodeError, Reader, TruncatedError, decode_frame, decode_or_keep
from .message import Message
from .schema import METHODS, NAMES

# Far above every limit of a frame. A longer length is nonsense, and is not awaited.
LONGEST_FRAME = 1 << 22


class Framer:
    """A stream has its index: 0 for the first one. Datagrams have the index `None`."""

    def __init__(self) -> None:
        self._buffers: dict[tuple[bool, int | None], bytes] = {}
        self._types: dict[int | None, str] = {None: "datagram"}
        self._requests: dict[int, Message] = {}

    def stream(self, index: int | None) -> str:
        """Returns the name of the stream's type in lower case."""
        return self._types.get(index, "unknown")

    def pending(self, up: bool, index: int | None) -> bytes:
        """Returns the beginning of a frame that is not complete yet."""
        return self._buffers.get((up, index), b"")

    def feed(self, up: bool, index: int | None, data: bytes) -> list[Message]:
        """Returns the frames that are complete now.

        A `Response` gets the note `method`, and its `body` is decoded, as that of a `Request` is.
        """
        reader, frames = Reader(self._buffers.pop((up, index), b"") + data), []
        while reader.left():
            start = reader.at
            try:
                frames.append(self._next(reader, up, index))
            except DecodeError as error:
                rest = reader.data[start:]
                if isinstance(error, TruncatedError) and index is not None:
                    self._buffers[up, index] = rest
                else:
                    frames.append(Message("Raw", data=rest, code=error.code, why=str(error), raw=rest))
                break
        return frames

    def _next(self, reader: Reader, up: bool, index: int | None) -> Message:
        start = reader.at
        number = reader.varint()
        if up and index not in self._types:
            name = NAMES["StreamType"].get(number)
            self._types[index] = name.lower() if name else "unknown"
            return Message("Stream", type=name or number, raw=reader.data[start : reader.at])
        if number > LONGEST_FRAME:
            raise DecodeError("FrameTooLarge", f"a frame has {number} bytes")
        reader.take(number)
        frame = decode_frame(reader.data[start : reader.at])
        if frame.struct == "Request":
            self._requests[frame.id] = frame
        elif frame.struct == "Response":
            request = self._requests.pop(frame.id, None)
            frame.method = request.method if request else None
            if frame.code == "None" and frame.method in METHODS:
                frame.body = decode_or_keep(METHODS[frame.method]["result"], frame.body)
        return frame
