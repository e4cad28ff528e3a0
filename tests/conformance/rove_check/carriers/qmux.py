"""QMux: the streams and datagrams of QUIC in the records of a WebSocket (transports.md, 9.3)."""

from dataclasses import dataclass, field

from ..codec import DecodeError, Reader
from ..message import Message
from .integers import integer, integers
from .link import Link, code_name, lost
from .websocket import WebSocket

LONGEST_RECORD = 16_382
PARAMETERS, PING, PONG = 0x3F5153300D0A0D0A, 0x348C67529EF8C7BD, 0x348C67529EF8C7BE
RESET_STREAM, STOP_SENDING, STREAM, MAX_DATA, MAX_STREAM_DATA, MAX_STREAMS = 0x04, 0x05, 0x0E, 0x10, 0x11, 0x12
VIOLATION, CLOSE, DATAGRAM = 0x1C, 0x1D, 0x31
# The frames that a receiver ignores, with the number of their integers.
IGNORED = {0x00: 0, 0x13: 1, 0x14: 1, 0x15: 2, 0x16: 1, 0x17: 1, PONG: 1}
# This end reads everything at once, so it gives credit that never runs out.
OWN_PARAMETERS = {0x01: 60_000, 0x04: 1 << 40, 0x05: 1 << 30, 0x06: 1 << 30, 0x20: 1203}
OWN_STREAMS = 1 << 16


@dataclass
class _Stream:
    unsent: bytearray = field(default_factory=bytearray)
    is_ending: bool = False
    is_done: bool = False
    sent: int = 0
    received: int = 0
    limit: int = 0


class QmuxLink(Link):
    carrier = "websocket"

    def __init__(self, socket: WebSocket) -> None:
        super().__init__(socket.is_client)
        self.socket = socket
        # Those of the peer.
        self.parameters: dict[int, int] | None = None
        self._streams: dict[int, _Stream] = {}
        self._sent = self._max_data = self._max_streams = self._pings = 0
        own = OWN_PARAMETERS | ({} if self.is_client else {0x08: OWN_STREAMS})
        values = b"".join(integers(name, len(integers(value)), value) for name, value in own.items())
        socket.send(integers(PARAMETERS, len(values)) + values)
        socket.start(self._on_record, lambda why: self.deliver(None, lost(why)))

    def _stream(self, index: int) -> _Stream:
        return self._streams.setdefault(index, _Stream())

    def _on_record(self, record: bytes) -> None:
        reader = Reader(record)
        try:
            if len(record) > LONGEST_RECORD:
                raise DecodeError("", f"a record has {len(record)} bytes (ROVE-9.3-3)")
            while reader.left() and not self.has_ended:
                self._on_frame(integer(reader), reader)
        except DecodeError as error:
            self.socket.send(integers(VIOLATION, 0x0A, 0, 0))
            self.deliver(None, lost(f"the peer does not speak QMux (ROVE-9.3-2): {error}"))
        if self.has_ended:
            self.socket.close()
        else:
            self._flush()

    def _index(self, reader: Reader) -> int:
        stream = integer(reader)
        if (
            stream % 4
            or stream // 4 >= OWN_STREAMS
            or (self.is_client and stream // 4 > max(self._streams, default=-1))
        ):
            raise DecodeError("", f"{stream} is no stream of the client")
        return stream // 4

    def _on_frame(self, kind: int, reader: Reader) -> None:
        if (kind == PARAMETERS) != (self.parameters is None):
            raise DecodeError("", "the transport parameters are not the first frame, or come twice")
        if kind == PARAMETERS:
            self._on_parameters(Reader(reader.take(integer(reader))))
        elif 0x08 <= kind <= 0x0F:
            index, offset = self._index(reader), integer(reader) if kind & 4 else 0
            data, stream = reader.take(integer(reader) if kind & 2 else reader.left()), self._stream(index)
            if offset != stream.received:
                raise DecodeError("", f"stream {4 * index} continues at {offset}, not at {stream.received}")
            stream.received += len(data)
            self.deliver(index, data)
            if kind & 1:
                self.deliver(index, Message("End"))
        elif kind == RESET_STREAM:
            index, code, _ = self._index(reader), integer(reader), integer(reader)
            self.deliver(index, Message("Reset", code=code_name(code)))
        elif kind == STOP_SENDING:
            index, code = self._index(reader), integer(reader)
            self.reset(index, code)
            self.deliver(index, Message("Stop", code=code_name(code)))
        elif kind == MAX_DATA:
            self._max_data = max(self._max_data, integer(reader))
        elif kind == MAX_STREAM_DATA:
            stream = self._stream(self._index(reader))
            stream.limit = max(stream.limit, integer(reader))
        elif kind == MAX_STREAMS:
            self._max_streams = max(self._max_streams, integer(reader))
        elif kind in (DATAGRAM, DATAGRAM - 1):
            self.deliver(None, reader.take(integer(reader) if kind == DATAGRAM else reader.left()))
        elif kind == CLOSE:
            self.deliver(None, Message("Close", code=code_name(integer(reader))))
        elif kind == VIOLATION:
            self.deliver(None, lost(f"error {integer(reader):#x} of QMux", is_violation=True))
        elif kind == PING:
            self.socket.send(integers(PONG, integer(reader)))
        elif kind in IGNORED:
            for _ in range(IGNORED[kind]):
                integer(reader)
        else:
            raise DecodeError("", f"the frame {kind:#x} is unknown")

    def _on_parameters(self, reader: Reader) -> None:
        self.parameters = {}
        while reader.left():
            name, value = integer(reader), reader.take(integer(reader))
            if name in OWN_PARAMETERS or name == 0x08:
                self.parameters[name] = integer(Reader(value))
        self._max_data = self.parameters.get(0x04, 0)
        self._max_streams = self.parameters.get(0x08, 0) if self.is_client else OWN_STREAMS

    def _flush(self) -> None:
        """Sends as much as the peer's limits allow."""
        if self.parameters is None:
            return
        first_limit = self.parameters.get(0x06 if self.is_client else 0x05, 0)
        for index, stream in self._streams.items():
            while index < self._max_streams and not stream.is_done:
                credit = min(max(stream.limit, first_limit) - stream.sent, self._max_data - self._sent)
                data = bytes(stream.unsent[: min(credit, LONGEST_RECORD - 32)])
                stream.is_done = stream.is_ending and len(data) == len(stream.unsent)
                if not data and not stream.is_done:
                    break
                self.socket.send(integers(STREAM + stream.is_done, 4 * index, stream.sent, len(data)) + data)
                del stream.unsent[: len(data)]
                stream.sent += len(data)
                self._sent += len(data)

    def send(self, index: int, data: bytes, is_end: bool) -> None:
        self._stream(index).unsent += data
        self._stream(index).is_ending = is_end
        self._flush()

    def reset(self, index: int, code: int) -> None:
        stream = self._stream(index)
        if not stream.is_done:
            stream.is_done = True
            self.socket.send(integers(RESET_STREAM, 4 * index, code, stream.sent))

    def stop(self, index: int, code: int) -> None:
        self.socket.send(integers(STOP_SENDING, 4 * index, code))

    def send_datagram(self, data: bytes) -> None:
        self.socket.send(integers(DATAGRAM, len(data)) + data)

    def ping(self) -> None:
        self._pings += 1
        self.socket.send(integers(PING, self._pings))

    def close(self, code: int | None) -> None:
        if code is not None:
            self.socket.send(integers(CLOSE, code, 0))
        self.socket.close()
