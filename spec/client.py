#!/usr/bin/env python3
"""A minimal client of rove/1, which reads and writes one conversation over QUIC.

"A minimal client" in README.md walks through it. It needs Python 3.10, aioquic, and schema.json in
its folder. Its commands are lines of JSON: see docs/implementing/adapters.md.
"""

import asyncio
import base64
import contextlib
import hashlib
import http.client
import json
import math
import os
import random
import signal
import socket
import ssl
import sys
import time
from collections.abc import Callable
from pathlib import Path
from typing import Any
from urllib.parse import parse_qs, urlsplit

from aioquic.asyncio.protocol import QuicConnectionProtocol
from aioquic.quic import events
from aioquic.quic.configuration import QuicConfiguration
from aioquic.quic.connection import QuicConnection
from cryptography import x509
from cryptography.hazmat.primitives.serialization import Encoding, PublicFormat

SCHEMA = json.loads(Path(__file__).with_name("schema.json").read_text(encoding="utf-8"))
LIMITS, TYPES, FRAMES = SCHEMA["limits"], SCHEMA["types"], SCHEMA["frames"]
NAMES = {name: {it["value"]: it["name"] for it in all_["values"]} for name, all_ in SCHEMA["registries"].items()}
CODES = {name: number for number, name in NAMES["ErrorCode"].items()}
# This client has no use for these frames, and must skip them on a wrong stream (ROVE-2.4-3).
UNUSED = ("Signal", "WatchStreamed", "StopStreamed", "StreamedList", "StreamedText")
Struct = dict[str, Any]


class RoveError(Exception):
    """Its text is the name of an error code."""


def require(condition: object, code: str = "FrameUnexpected") -> None:
    if not condition:
        raise RoveError(code)


def sized(*values: int | bytes) -> bytes:
    """Joins values after their length, as in a frame or in `Bytes`. A number becomes a varint."""

    def varint(number: int) -> bytes:
        return bytes([number]) if number < 0x80 else bytes([number & 0x7F | 0x80]) + varint(number >> 7)

    data = b"".join(varint(it) if isinstance(it, int) else it for it in values)
    return varint(len(data)) + data


class Reader:
    """Step 1: decodes the types of the schema, and rejects other bytes as framing.md says."""

    def __init__(self, data: bytes = b"") -> None:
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
                break
        require(byte < 0x80 and value < 1 << bits, "Malformed")
        return value

    def value(self, kind: str) -> Any:
        if kind in NAMES:  # `None` for an unknown number
            return NAMES[kind].get(self.value(TYPES[kind]))
        if kind in SCHEMA["structs"]:
            return {it["name"]: self.value(it["type"]) for it in SCHEMA["structs"][kind]["fields"]}
        kind = TYPES.get(kind, kind)
        if kind in ("u16", "u32", "u64"):
            return self.varint(int(kind[1:]))
        if kind == "bool":
            require(self.rest[:1] in (b"\0", b"\1"), "Malformed")
            return self.take(1) == b"\1"
        if kind in ("Bytes", "String"):
            data = self.take(self.varint())
            require(kind == "Bytes" or data.decode(errors="ignore").encode() == data, "Malformed")
            return data
        if kind.startswith("List<"):
            require((count := self.varint()) <= LIMITS["LIST_ITEMS"], "Malformed")
            return [Reader(self.value("Bytes")).body(kind[5:-1]) for _ in range(count)]
        return self.take(16) if kind == "[u8; 16]" else None  # `Extensions` have no bytes here

    def body(self, name: str) -> Struct:
        """Reads a struct, and the ids of the extensions after it."""
        fields, ids = self.value(name), []
        while self.rest:
            ids.append(self.varint(32))
            self.value("Bytes")
            require(len(ids) <= LIMITS["EXTENSIONS"] and ids == sorted(set(ids)), "Malformed")
        is_critical = any(number % 2 for number in ids)
        require(not is_critical or name == "Event", "CriticalExtension")
        return {**fields, "is": name, "extensions": ids, "is_understood": not is_critical}

    def frame(self, stream: str, limit: int) -> Struct | None:
        """Returns the next frame that the client knows. An incomplete one stays in `rest`."""
        while len(self.rest) >= 10 or any(byte < 0x80 for byte in self.rest):
            ahead = Reader(self.rest)
            require((length := ahead.varint()) <= limit, "FrameTooLarge")
            if length > len(ahead.rest):
                break
            frame, self.rest = Reader(ahead.take(length)), ahead.rest
            name = NAMES["FrameType"].get(number := frame.varint(32))
            require(name or number % 2 == 0, "UnknownFrame")
            if name and name not in UNUSED:
                require(name in SCHEMA["streams"][stream]["down"])
                return frame.body(name)
        return None


def say(kind: str, **members: object) -> None:
    print(json.dumps({"type": kind, **members}), flush=True)


class Device:
    """The server's address, and all that survives a restart. Keep its file out of backups."""

    def __init__(self, address: str, folder: str) -> None:
        url, self.path = urlsplit(address), Path(folder, "store.json")
        self.nodes, self.pin = url.netloc.split(","), parse_qs(url.query).get("pin", [""])[0]
        self.id, self.secret, self.conversation, self.writer = 0, "", "", ""
        self.cursor = self.read = self.last_post_no = 0
        self.known_event: list[int] = []  # the seq and the message id of the newest event
        self.posts: list[Struct] = []  # id, text, and number or 0
        self.messages: dict[str, Struct] = {}  # by seq: author, text
        self.path.parent.mkdir(parents=True, exist_ok=True)
        vars(self).update(json.loads(self.path.read_text()) if self.path.exists() else {})
        self.is_confirmed = False

    def save(self) -> None:
        """Replaces the file in one step, and returns when the change is on the disk."""
        with open(f"{self.path}.new", "w", opener=lambda path, flags: os.open(path, flags, 0o600)) as file:
            json.dump({k: v for k, v in vars(self).items() if k not in ("path", "nodes", "pin")}, file)
            file.flush()
            os.fsync(file.fileno())
        os.replace(file.name, self.path)
        os.fsync(folder := os.open(self.path.parent, os.O_RDONLY))
        os.close(folder)

    def trusts(self, certificate: Any) -> bool:
        """Without a pin, TLS has checked the name and the issuer instead."""
        key = certificate.public_key().public_bytes(Encoding.DER, PublicFormat.SubjectPublicKeyInfo)
        return self.pin in ("", base64.urlsafe_b64encode(hashlib.sha256(key).digest()).decode().rstrip("="))

    def log_in(self, handle: str, password: str) -> None:
        """Step 2: gets the id and the secret of a new device."""
        tls, node = ssl.create_default_context(), urlsplit("//" + self.nodes[0])
        if self.pin:
            tls.check_hostname, tls.verify_mode = False, ssl.CERT_NONE
        https = http.client.HTTPSConnection(node.hostname or "", node.port or 7683, timeout=30, context=tls)
        # Any other answer may be that of a portal (ROVE-7.2-3).
        with (
            contextlib.closing(https),
            contextlib.suppress(OSError, http.client.HTTPException, ValueError, LookupError),
        ):
            https.connect()
            require(self.trusts(x509.load_der_x509_certificate(https.sock.getpeercert(True) or b"")), "Offline")
            body = json.dumps({"handle": handle, "password": password})
            https.request("POST", "/v1/log-in", body, {"Content-Type": "application/json"})
            answer = json.load(response := https.getresponse())
            if response.status >= 400 and {"code", "number", "message", "retry_after_ms"} <= set(answer["error"]):
                raise RoveError(answer["error"]["code"])
            require(response.status == 200, "Offline")
            self.id, self.secret = answer["device"], answer["device_secret"]
        require(self.id, "Offline")
        self.new_writer()

    def new_writer(self) -> None:
        self.writer, self.last_post_no, self.is_confirmed = os.urandom(16).hex(), 0, True
        self.posts = [post | {"number": 0} for post in self.posts]
        self.save()

    def finish_post(self, number: int, **outcome: object) -> None:
        finished = [post for post in self.posts if post["number"] == number]
        self.posts = [post for post in self.posts if post["number"] != number]
        self.save()
        for post in finished:
            say("outcome", id=post["id"], **outcome)

    def receive_event(self, event: Struct) -> None:
        """Step 6: stores an event together with the new cursor."""
        first, last = (event["seq"],) * 2 if event["is"] == "Event" else (event["from"], event["to"])
        require(1 <= first <= last, "Malformed")
        require(first == self.cursor + 1)
        self.cursor = last
        if event["is"] == "Unavailable":
            return self.save()
        self.known_event, kind = [last, event["message_id"]], event["is_understood"] and event["kind"]
        message = {"author": event["author"], "text": event["body"].decode(errors="replace")}
        has_text, target = event["content_type"] == "Text", str(event["refers_to"])
        if has_text and (kind == "Message" or (kind == "Edit" and target in self.messages)):
            self.messages[str(last) if kind == "Message" else target] = message
        elif kind == "Deletion":
            self.messages.pop(target, None)
        elif kind == "MembersChanged" and 0x10 in event["extensions"]:  # AccountErased
            self.messages = {seq: it for seq, it in self.messages.items() if it["author"] != event["author"]}
        self.finish_post(event["post_no"] if event["writer"].hex() == self.writer else -1, seq=last)
        if has_text and kind == "Message":
            say("event", conversation=self.conversation, seq=last, text=message["text"])


class Session(QuicConnectionProtocol):
    """One connection. To retry anything, the client ends it and begins the next one."""

    def __init__(self, device: Device) -> None:
        settings = QuicConfiguration(alpn_protocols=["rove/1"], max_datagram_frame_size=1500)
        settings.server_name = urlsplit("//" + device.nodes[0]).hostname
        settings.verify_mode = ssl.CERT_NONE if device.pin else ssl.CERT_REQUIRED
        super().__init__(QuicConnection(configuration=settings))
        self.device, self.code, self.retry_s, self.missed = device, "", 0.0, 0
        self.streams: list[tuple[str, Reader]] = []  # control, conversation, fetch
        self.welcome: Struct = {}
        self.unanswered: dict[int, int] = {}  # post number: the oldest queued number at its sending
        self.alternatives: list[str] = []
        self.is_open = self.is_confirming = self.is_fetching = self.needs_writer = False
        self.marked, self.fetched = (0, 0), 0

    def send(self, index: int, name: str, *fields: int | bytes) -> None:
        """Sends a frame. The first one opens its stream, which begins with its type."""
        data = sized(FRAMES[name], *fields)
        if index == len(self.streams):
            self.streams.append((("control", "conversation", "fetch")[index], Reader()))
            data = bytes([SCHEMA["streams"][self.streams[index][0]]["type"]]) + data
        with contextlib.suppress(RuntimeError, AssertionError):  # the server has stopped the stream
            self._quic.send_stream_data(4 * index, data)
        self.transmit()

    def end(self, code: str, reason: str | None = "") -> None:
        """Closes the connection with a code. `reason` is what the server has reported."""
        self.code = self.code or reason or code
        self.close(CODES[code])
        if self._transport:
            self._transport.close()

    def quic_event_received(self, event: events.QuicEvent) -> None:
        try:
            if isinstance(event, events.ConnectionTerminated):
                is_from_server = self.streams and event.frame_type is None  # ROVE-5.1-3
                self.end("None", NAMES["ErrorCode"].get(event.error_code) if is_from_server else "")
            elif isinstance(event, events.HandshakeCompleted):
                # Step 4: authenticates the server, and then the device, with the minor version 1.
                require(self.device.trusts(self._quic.tls._peer_certificate), "Unavailable")
                secret = base64.urlsafe_b64decode(self.device.secret + "=")
                self.send(0, "Hello", self.device.id, sized(secret), 1, 1, sized(b"spec/client.py"))
            elif isinstance(event, events.DatagramFrameReceived):
                self.receive("datagram", Reader(event.data), has_ended=True)
            elif isinstance(event, events.StreamDataReceived):
                require(event.stream_id in range(0, 4 * len(self.streams), 4))
                stream, reader = self.streams[event.stream_id // 4]
                reader.rest += event.data
                self.receive(stream, reader, event.end_stream)
            require(not (isinstance(event, events.StreamReset) or getattr(event, "end_stream", False)), "None")
        except RoveError as error:
            self.end(str(error))

    def receive(self, stream: str, reader: Reader, has_ended: bool) -> None:
        self.missed, limit = 0, self.welcome["limits"]["frame"] if self.welcome else LIMITS["FRAME"]
        while not self.code and (frame := reader.frame(stream, limit)):
            if frame["is"] == "Closed":
                require(not reader.frame(stream, limit))
                if frame["code"] == "LogReplaced":
                    vars(self.device).update(cursor=0, read=0, known_event=[], messages={})
                    self.device.save()
                self.end("None", frame["code"])
            elif stream != "datagram":
                getattr(self, f"receive_{stream}")(frame)
        require(self.code or not (has_ended and reader.rest), "Malformed")
        self.flush()

    def receive_control(self, frame: Struct) -> None:
        if frame["is"] == "GoAway":
            self.alternatives = [node["address"].decode() for node in frame["alternatives"]]
        else:  # This client sends no requests, so it expects no responses.
            require(frame["is"] == ("ProfilesChanged" if self.welcome else "Welcome"))
            self.welcome = self.welcome or frame

    def receive_conversation(self, frame: Struct) -> None:
        device, name = self.device, frame["is"]
        require(self.is_open != (name == "Opened"))
        if name == "Opened":
            require(frame["head"] >= device.cursor)
            self.is_open, self.is_confirming = True, not device.is_confirmed
            if self.is_confirming:
                self.send(1, "Confirm")
            if frame["mode"] == "Pull":
                self.fetch()
        elif name == "Confirmed":
            # Step 11: finds out whether the store is an older copy.
            require(self.is_confirming)
            self.is_confirming, device.is_confirmed = False, frame["last_post_no"] <= device.last_post_no
            self.needs_writer |= not device.is_confirmed
        elif name in ("Event", "Unavailable"):
            device.receive_event(frame)
        elif name in ("Posted", "Refused"):
            self.receive_answer(frame)

    def receive_answer(self, answer: Struct) -> None:
        """Step 7: follows the two tables of conversations.md, 6.4."""
        require(answer["post_no"] in self.unanswered)
        oldest, code = self.unanswered.pop(answer["post_no"]), answer.get("code") or "Internal"
        if answer["is"] == "Posted":
            self.device.finish_post(answer["post_no"], seq=answer["seq"])
        elif answer["consumed"]:
            self.device.finish_post(answer["post_no"], code=code)
        elif code in ("PostNoReused", "WriterTaken") or (code == "Gap" and answer["expected"] < oldest):
            self.needs_writer = True
        elif code != "Gap" or not self.needs_writer:
            self.retry_s = answer["retry_after_ms"] / 1000
            self.end("None", code)

    def fetch(self) -> None:
        """Step 6, in the mode `Pull`: asks for the next 64 seqs after the cursor."""
        device, self.is_fetching, self.fetched = self.device, True, 0
        self.send(2, "Fetch", bytes.fromhex(device.conversation), 1, device.cursor + 1, 0, 64, device.cursor)

    def receive_fetch(self, frame: Struct) -> None:
        require(self.is_fetching)
        if frame["is"] != "Page":
            self.fetched += frame["is"] == "Event"
            require(self.fetched <= 64, "LimitExceeded")
            return self.device.receive_event(frame)
        require(frame["conversation"].hex() == self.device.conversation and frame["last"] in (0, self.device.cursor))
        # Without the inbox, which would report a new head, the client asks every 2 s.
        self.is_fetching = False
        self._loop.call_later(0 if self.device.cursor < frame["head"] else 2, self.fetch)

    def flush(self) -> None:
        """Sends what is due."""
        device = self.device
        if self.code or not self.welcome or not device.conversation:
            return
        if len(self.streams) == 1:  # Step 5. The extension 2 is KnownEvent.
            known = b"\2" + sized(*device.known_event) if device.known_event else b""
            conversation, writer = bytes.fromhex(device.conversation), bytes.fromhex(device.writer)
            self.send(1, "Open", conversation, device.cursor, device.cursor, 0, writer, known)
        for post in device.posts[: 0 if self.needs_writer else LIMITS["UNANSWERED_POSTS"]]:  # Step 7
            if not post["number"] and device.is_confirmed:
                post["number"] = device.last_post_no = device.last_post_no + 1
                device.save()
            is_new = post["number"] and post["number"] not in self.unanswered
            if is_new and len(self.unanswered) < LIMITS["UNANSWERED_POSTS"]:
                self.unanswered[post["number"]] = device.posts[0]["number"]
                self.send(1, "Post", post["number"], 1, 0, 1, 0, 0, sized(post["text"].encode()))  # a text
        if self.is_open and self.marked != (device.cursor, device.read):  # Step 8
            self.marked = (device.cursor, device.read)
            self.send(1, "Mark", *self.marked)
        if self.needs_writer and not self.unanswered:
            device.new_writer()
            self.end("None")

    async def keep_alive(self) -> None:
        """Step 9: sends a heartbeat in each interval, and every 2 s while an answer is missing."""
        last = time.monotonic()
        for number in range(1, 1 << 62):
            await asyncio.sleep(2)
            if self.code or self.missed == LIMITS["UNANSWERED_HEARTBEATS"]:
                return self.end("Timeout")
            if self.missed or self.unanswered or time.monotonic() + 2 > last + self.welcome["heartbeat_ms"] / 1000:
                last, self.missed = time.monotonic(), self.missed + 1
                self._quic.send_datagram_frame(sized(FRAMES["Heartbeat"], number, 0, 0))
                self.transmit()


async def connect(device: Device, nodes: list[str]) -> Session:
    """Step 3: returns a session at the first node that welcomes the device, or the last attempt."""
    loop = asyncio.get_running_loop()
    for node in nodes:
        session, url = Session(device), urlsplit("//" + node)
        with contextlib.suppress(OSError, ValueError):
            family, *_, address = (await loop.getaddrinfo(url.hostname, url.port or 7683, type=socket.SOCK_DGRAM))[0]
            await loop.create_datagram_endpoint(lambda: session, family=family)  # noqa: B023
            session.connect(address)
            await until(lambda: session.welcome or session.code, 5)  # noqa: B023
        if session.welcome:
            break
        session.end("None")
    return session


async def until(condition: Callable[[], object], seconds: float = math.inf) -> None:
    deadline = time.monotonic() + seconds
    while not condition() and time.monotonic() < deadline:  # noqa: ASYNC110
        await asyncio.sleep(0.02)


async def stay_connected(device: Device, sessions: list[Session]) -> None:
    """Step 10: replaces each session that ends, or whose node goes away."""
    attempts, sessions[:] = 0, [await connect(device, device.nodes)]
    while True:
        session, began = sessions[0], time.monotonic()
        heartbeats = asyncio.create_task(session.keep_alive())
        while not session.code:
            await until(lambda: sessions[0].code or sessions[0].alternatives)
            nodes, session.alternatives = session.alternatives, []
            if nodes and (successor := await connect(device, nodes)).welcome:
                session.end("None")
                sessions[0] = successor
        heartbeats.cancel()
        if session.code in ("Unauthenticated", "Revoked", "Forbidden", "NotFound"):
            return print(f"the device or the conversation has ended: {session.code}", file=sys.stderr)
        if sessions[0] is session:
            attempts = 0 if time.monotonic() > began + 10 else min(attempts + 1, 7)
            pause = session.retry_s + (5 if session.code == "Replaced" else 0)
            await asyncio.sleep(pause + random.uniform(0, min(30, 0.25 * 2**attempts)))
            sessions[0] = await connect(device, device.nodes)


def obey(device: Device, command: Struct) -> None:
    kind = command["type"]
    if kind not in ("open", "post", "read") or device.conversation not in ("", command["conversation"]):
        return say("unsupported", id=command["id"])
    require(device.conversation or kind == "open", "InvalidArgument")
    if kind == "open":
        require(len(bytes.fromhex(command["conversation"])) == 16, "InvalidArgument")
        device.conversation = command["conversation"]
        for seq, message in device.messages.items():
            say("event", conversation=device.conversation, seq=int(seq), text=message["text"])
    elif kind == "read":
        device.read = max(device.read, min(command["seq"], device.cursor))
    else:
        require(len(command["text"].encode()) <= LIMITS["BODY"], "BodyTooLarge")
        device.posts.append({"id": command["id"], "text": command["text"], "number": 0})
    device.save()
    if kind != "post":
        say("outcome", id=command["id"])


async def main() -> None:
    device, connecting, sessions = None, None, list[Session]()
    while line := await asyncio.to_thread(sys.stdin.readline):
        command: Struct = {"id": 0}
        try:
            command |= json.loads(line)
            if device:
                obey(device, command)
            else:
                new = Device(command["address"], command["store"])
                if not new.id:
                    new.log_in(command["handle"], command["password"])
                device, connecting = new, asyncio.create_task(stay_connected(new, sessions))
                say("outcome", id=command["id"])
        except (RoveError, OSError, ValueError, KeyError, TypeError) as error:
            say("outcome", id=command["id"], code=str(error) if isinstance(error, RoveError) else "InvalidArgument")
        for session in sessions:
            session.flush()
    if device and connecting:  # Step 12. Posts that are left stay in the store.
        await until(lambda: not device.posts or connecting.done(), 3)
        connecting.cancel()
        for session in sessions:
            session.end("None")


if __name__ == "__main__":
    signal.signal(signal.SIGINT, signal.SIG_DFL)  # the store is safe at every moment
    asyncio.run(main())
