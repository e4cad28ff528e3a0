#!/usr/bin/env python3
"""A minimal client of rove/1, which reads and writes one conversation over QUIC.

"A minimal client" in README.md walks through this file and client_codec.py. It needs Python 3.10
and aioquic. It reads commands as lines of JSON, which tests/conformance/ADAPTERS.md defines.
"""

from __future__ import annotations

import asyncio
import base64
import contextlib
import hashlib
import http.client
import itertools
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
from dataclasses import asdict, dataclass, field
from functools import partial
from pathlib import Path
from typing import Any, cast
from urllib.parse import parse_qs, urlsplit

from aioquic.asyncio.protocol import QuicConnectionProtocol
from aioquic.quic import events
from aioquic.quic.configuration import QuicConfiguration
from aioquic.quic.connection import QuicConnection
from client_codec import CODES, CONTROL, CONVERSATION, DATAGRAMS, INFO, Frame, Reader, RoveError, encode, require, sized
from cryptography import x509
from cryptography.hazmat.primitives.serialization import Encoding, PublicFormat

# The numbers of registry.toml. A server's limits are never lower than these.
FRAME, BODY, UNANSWERED_POSTS = 32768, 16384, 64
HELLO, REQUEST, SUSPEND, OPEN, POST, MARK, CONFIRM, HEARTBEAT = 0x01, 0x03, 0x06, 0x20, 0x24, 0x27, 0x2A, 0x40
CREATE_DIRECT, FIND_ACCOUNTS, FOREGROUND, LEAVING, KNOWN_EVENT = 0x01, 0x05, 1, 3, 0x02
MESSAGE, EDIT, DELETION, TEXT = 1, 2, 3, 1
TEMPORARY = {"Busy", "RateLimited", "Unavailable", "GoingAway", "Internal"}


@dataclass
class Store:
    """All that survives a restart. Keep its file out of backups: it has a secret and the writer."""

    path: str
    device: int = 0
    secret: str = ""
    conversation: str = ""
    writer: str = ""
    last_post_no: int = 0
    cursor: int = 0
    read: int = 0
    known_event: list[int] = field(default_factory=list)
    posts: list[dict[str, Any]] = field(default_factory=list)  # id, text, and number or 0
    messages: dict[str, str] = field(default_factory=dict)  # by seq

    def save(self) -> None:
        """Replaces the file in one step, and returns when the change is on the disk."""
        with open(self.path + ".new", "w", opener=lambda path, flags: os.open(path, flags, 0o600)) as file:
            json.dump(asdict(self), file)
            file.flush()
            os.fsync(file.fileno())
        os.replace(file.name, self.path)
        directory = os.open(Path(self.path).parent, os.O_RDONLY)
        os.fsync(directory)
        os.close(directory)


def say(kind: str, **members: object) -> None:
    print(json.dumps({"type": kind, **members}), flush=True)


def host_and_port(node: str) -> tuple[str, int]:
    url = urlsplit("//" + node)
    return url.hostname or "", url.port or 7683


def backoff(attempts: int) -> float:
    return random.uniform(0, min(30, 0.25 * 2 ** min(attempts, 7)))


class Conversation:
    """One conversation stream. To retry anything, the client ends it and opens another one."""

    def __init__(self, session: Session) -> None:
        """Step 5: opens the stream at the cursor."""
        self.session, self.client, self.store = session, session.client, session.client.store
        self.opened = self.closed = self.abandoned = self.confirming = self.needs_writer = False
        self.unanswered: dict[int, int] = {}  # post number: the oldest queued number at its sending
        self.marked, store = (0, 0), self.store
        known = encode(KNOWN_EVENT, sized(*store.known_event)) if store.known_event else b""
        conversation, writer = bytes.fromhex(store.conversation), bytes.fromhex(store.writer)
        self.stream = session.open_stream(0x03, sized(OPEN, conversation, store.cursor, store.cursor, 0, writer, known))

    def receive(self, frame: Frame) -> None:
        require(not self.closed and (frame.name == "Closed" or self.opened != (frame.name == "Opened")))
        if self.abandoned:
            self.opened = True
        elif frame.name == "Opened":
            require(frame.head >= self.store.cursor)
            self.opened, self.confirming = True, not self.client.confirmed
            if self.confirming and self.session.minor == 0:
                self.confirm(frame)
            elif self.confirming:
                self.session.send(self.stream, sized(CONFIRM))
        elif frame.name == "Confirmed":
            self.confirm(frame)
        elif frame.name == "Event":
            self.receive_event(frame)
        elif frame.name == "Unavailable":
            require(1 <= frame.first <= frame.last, "Malformed")
            require(frame.first == self.store.cursor + 1)
            self.store.cursor = frame.last
            self.store.save()
        elif frame.name in ("Posted", "Refused"):
            self.receive_answer(frame)
        elif frame.name == "Closed":
            self.closed = True
            self.abandon(frame.code)

    def receive_event(self, event: Frame) -> None:
        """Step 6: stores an event together with the new cursor."""
        store = self.store
        require(event.seq == store.cursor + 1)
        store.cursor, store.known_event = event.seq, [event.seq, event.message_id]
        kind = event.kind if event.understood else None
        text = event.body.decode(errors="replace") if event.content_type == TEXT else None
        if kind == MESSAGE and text is not None:
            store.messages[str(event.seq)] = text
        elif kind == EDIT and text is not None and str(event.refers_to) in store.messages:
            store.messages[str(event.refers_to)] = text
        elif kind == DELETION:
            store.messages.pop(str(event.refers_to), None)
        if event.writer == store.writer:
            self.finish_post(event.post_no, seq=event.seq)
        store.save()
        if kind == MESSAGE and text is not None:
            say("event", conversation=store.conversation, seq=event.seq, text=text)

    def send_posts(self) -> None:
        """Step 7: sends the queued posts in order. A new post gets its number first."""
        for post in self.store.posts:
            if self.needs_writer or len(self.unanswered) == UNANSWERED_POSTS:
                break
            if not post["number"] and self.client.confirmed:
                post["number"] = self.store.last_post_no = self.store.last_post_no + 1
                self.store.save()
            if post["number"] and post["number"] not in self.unanswered:
                self.unanswered[post["number"]] = self.store.posts[0]["number"]
                body = sized(post["text"].encode())
                self.session.send(self.stream, sized(POST, post["number"], MESSAGE, 0, TEXT, 0, 0, body))
        if self.needs_writer and not self.unanswered:
            self.client.new_writer()
            self.abandon()

    def receive_answer(self, answer: Frame) -> None:
        """Step 7: follows the two tables of conversations.md, 6.4."""
        require(answer.post_no in self.unanswered)
        oldest = self.unanswered.pop(answer.post_no)
        if answer.name == "Posted":
            self.finish_post(answer.post_no, seq=answer.seq)
        elif answer.consumed:
            self.finish_post(answer.post_no, code=answer.code)
        elif answer.code in ("PostNoReused", "WriterTaken") or (answer.code == "Gap" and answer.expected < oldest):
            self.needs_writer = True
        elif answer.code != "Gap" or not self.needs_writer:
            self.abandon(answer.code, answer.retry_after_ms)

    def finish_post(self, number: int, **outcome: object) -> None:
        for post in [post for post in self.store.posts if post["number"] == number]:
            self.store.posts.remove(post)
            self.store.save()
            self.client.retries = 0
            say("outcome", id=post["id"], **outcome)

    def mark(self) -> None:
        """Step 8: reports how far the store has the events, and how far the user has read."""
        if self.opened and self.marked != (self.store.cursor, self.store.read):
            self.marked = (self.store.cursor, self.store.read)
            self.session.send(self.stream, sized(MARK, *self.marked))

    def confirm(self, frame: Frame) -> None:
        """Step 11: finds out whether the store is an older copy."""
        require(self.confirming)
        self.confirming, self.client.confirmed = False, frame.last_post_no <= self.store.last_post_no
        self.needs_writer |= not self.client.confirmed

    def abandon(self, code: str = "None", retry_after_ms: int = 0) -> None:
        """Ends the stream, and opens another one unless the conversation is gone."""
        self.abandoned, store = True, self.store
        self.session.send(self.stream, b"", end=True)
        if code == "LogReplaced":
            store.cursor, store.read, store.known_event, store.messages = 0, 0, [], {}
            store.save()
        if code in ("Forbidden", "NotFound", "Revoked"):
            print(f"the conversation has ended: {code}", file=sys.stderr)
        else:
            delay = retry_after_ms / 1000 + backoff(self.client.retries)
            asyncio.get_running_loop().call_later(delay, self.session.open_conversation)
            self.client.retries += 1


class Session(QuicConnectionProtocol):
    """One connection, with its control stream and its datagrams."""

    def __init__(self, client: Client) -> None:
        """Step 3: prepares a connection. With a pin, `hello` checks the key."""
        settings = QuicConfiguration(alpn_protocols=["rove/1"], max_datagram_frame_size=1500)
        settings.server_name, settings.verify_mode = client.host, ssl.CERT_NONE if client.pin else ssl.CERT_REQUIRED
        super().__init__(QuicConnection(configuration=settings))
        self.client, self.trusted, self.welcomed, self.code = client, False, False, ""
        self.minor, self.frame_limit, self.missed, self.control = 0, FRAME, 0, -1
        self.readers: dict[int, Reader] = {}
        self.conversation: Conversation | None = None
        self.response: asyncio.Future[Frame | None] | None = None
        self.alternatives: list[str] = []
        self.news = asyncio.Event()  # Welcome, GoAway, the end of a stream or of the session

    def send(self, stream: int, data: bytes, end: bool = False) -> None:
        with contextlib.suppress(RuntimeError, ConnectionError, ValueError):  # it has ended
            self._quic.send_stream_data(stream, data, end)
        self.transmit()

    def open_stream(self, stream_type: int, first_frame: bytes) -> int:
        stream = self._quic.get_next_available_stream_id()
        self.readers[stream] = Reader(b"")
        self.send(stream, encode(stream_type, first_frame))
        return stream

    def open_conversation(self) -> None:
        if self.client.is_open and not self.code:
            self.conversation = Conversation(self)
            self.flush()

    def flush(self) -> None:
        if self.conversation and not self.conversation.abandoned and not self.code:
            self.conversation.mark()
            self.conversation.send_posts()

    def hello(self) -> None:
        """Step 4: authenticates the server, and then the device."""
        require(self.client.trusts(self._quic.tls._peer_certificate), "Unavailable")
        self.trusted, secret = True, base64.urlsafe_b64decode(self.client.store.secret + "=")
        hello = sized(HELLO, self.client.store.device, sized(secret), 1, FOREGROUND, sized(b"spec/client.py"))
        self.control = self.open_stream(0x01, hello)

    def quic_event_received(self, event: events.QuicEvent) -> None:
        try:
            if isinstance(event, events.ConnectionTerminated):
                from_server = self.trusted and event.frame_type is None  # ROVE-5.1-3
                self.end(CODES.get(event.error_code, "Internal") if from_server else "Unavailable")
            elif self.code:
                return
            elif isinstance(event, events.HandshakeCompleted):
                self.hello()
            elif isinstance(event, events.DatagramFrameReceived):
                list(Reader(event.data).frames(DATAGRAMS, self.frame_limit, ended=True))
                self.missed = 0
            elif isinstance(event, events.StreamDataReceived):
                self.receive(event.stream_id, event.data, event.end_stream)
            elif isinstance(event, events.StreamReset) and event.stream_id in self.readers:
                self.readers[event.stream_id].rest = b""
                self.receive(event.stream_id, b"", ended=True)
        except RoveError as violation:
            self.end(str(violation))

    def receive(self, stream: int, data: bytes, ended: bool) -> None:
        require(stream in self.readers)
        reader, conversation, self.missed = self.readers[stream], self.conversation, 0
        reader.rest += data
        for frame in reader.frames(CONTROL if stream == self.control else CONVERSATION, self.frame_limit, ended):
            if stream == self.control:
                self.receive_control(frame)
            elif conversation and stream == conversation.stream:
                conversation.receive(frame)
        if ended:
            del self.readers[stream]
            self.news.set()
            require(stream != self.control, "None")
            if conversation and stream == conversation.stream and not conversation.abandoned:
                conversation.abandon()
        self.flush()

    def receive_control(self, frame: Frame) -> None:
        require(frame.name in ("GoAway", "Closed") or self.welcomed != (frame.name == "Welcome"))
        if frame.name == "Welcome":
            self.welcomed, self.minor, self.frame_limit = True, frame.minor, frame.frame
            self.heartbeats = asyncio.create_task(self.send_heartbeats(frame.heartbeat_ms / 1000))
        elif frame.name == "Response":
            require(self.response and not self.response.done() and frame.id == 1)
            cast("asyncio.Future[Frame]", self.response).set_result(frame)
        elif frame.name == "GoAway":
            self.alternatives = [node.address for node in frame.alternatives]
        elif frame.name == "Closed":
            self.end(frame.code)
        self.news.set()

    async def send_heartbeats(self, interval: float) -> None:
        """Step 9: sends a heartbeat in each interval, and every 2 s while an answer is missing."""
        number, last, waiting = 0, time.monotonic(), False
        while not self.code:
            await asyncio.sleep(2)
            waited, waiting = waiting, bool(self.conversation and self.conversation.unanswered)
            if self.missed == 3:
                self.end("Timeout")
            elif not self.code and (self.missed or waited or time.monotonic() + 2 > last + interval):
                number, last, self.missed = number + 1, time.monotonic(), self.missed + 1
                self._quic.send_datagram_frame(sized(HEARTBEAT, number, 0, 0))
                self.transmit()

    def end(self, code: str) -> None:
        """Closes the connection. The first code counts."""
        self.code = self.code or code
        self.close(next(number for number, name in CODES.items() if name == code))
        self.news.set()
        if self.response and not self.response.done():
            self.response.set_result(None)
        if self._transport:
            self._transport.close()

    async def until(self, condition: Callable[[], object], seconds: float = math.inf) -> None:
        """Waits for a condition, the end of the session, or the time."""
        deadline = time.monotonic() + seconds
        while not (condition() or self.code) and time.monotonic() < deadline:
            self.news.clear()
            with contextlib.suppress(asyncio.TimeoutError):
                await asyncio.wait_for(self.news.wait(), min(60, deadline - time.monotonic()))

    async def leave(self) -> None:
        """Step 12: lets the server answer the posts, and then ends the session."""
        if conversation := self.conversation:
            self.send(conversation.stream, b"", end=True)
            await self.until(lambda: conversation.stream not in self.readers, 2)
        self.send(self.control, sized(SUSPEND, LEAVING))
        self.end("None")


class Client:
    """A device, which outlives its sessions."""

    def __init__(self, address: str, directory: str) -> None:
        url, path = urlsplit(address), Path(directory, "store.json")
        self.nodes, self.pin = url.netloc.split(","), parse_qs(url.query).get("pin", [""])[0]
        self.host, self.port = host_and_port(self.nodes[0])
        path.parent.mkdir(parents=True, exist_ok=True)
        self.store = Store(**{**(json.loads(path.read_text()) if path.exists() else {}), "path": str(path)})
        self.session: Session | None = None
        self.is_open = self.confirmed = self.logged_out = False
        self.retries = 0

    def trusts(self, certificate: Any) -> bool:
        key = certificate.public_key().public_bytes(Encoding.DER, PublicFormat.SubjectPublicKeyInfo)
        return self.pin in ("", base64.urlsafe_b64encode(hashlib.sha256(key).digest()).decode().rstrip("="))

    def log_in(self, handle: str, password: str) -> None:
        """Step 2: gets a device over HTTPS."""
        tls = ssl.create_default_context()
        if self.pin:
            tls.check_hostname, tls.verify_mode = False, ssl.CERT_NONE
        body = json.dumps({"handle": handle, "password": password})
        https = http.client.HTTPSConnection(self.host, self.port, timeout=30, context=tls)
        try:
            with contextlib.closing(https):
                https.connect()
                require(self.trusts(x509.load_der_x509_certificate(https.sock.getpeercert(True) or b"")), "Offline")
                https.request("POST", "/v1/log-in", body, {"Content-Type": "application/json"})
                response = https.getresponse()
                answer = json.load(response)
            if response.status >= 400 and answer["error"].keys() >= {"code", "number", "message", "retry_after_ms"}:
                raise RoveError(CODES.get(answer["error"]["number"], "Internal"))
            self.store.device, self.store.secret = answer["device"], answer["device_secret"]
        except (OSError, http.client.HTTPException, ValueError, LookupError, TypeError, AttributeError):
            raise RoveError("Offline") from None  # perhaps the answer of a portal (ROVE-7.2-3)
        self.new_writer()

    def new_writer(self) -> None:
        self.store.writer, self.store.last_post_no, self.confirmed = os.urandom(16).hex(), 0, True
        for post in self.store.posts:
            post["number"] = 0
        self.store.save()

    async def connect(self, nodes: list[str]) -> Session | None:
        """Steps 3 and 4: returns a session at the first node that welcomes the device."""
        loop = asyncio.get_running_loop()
        for node in nodes:
            with contextlib.suppress(OSError, ValueError):
                family, *_, address = (await loop.getaddrinfo(*host_and_port(node), type=socket.SOCK_DGRAM))[0]
                _, session = await loop.create_datagram_endpoint(lambda: Session(self), family=family)
                session.connect(address)
                await session.until(partial(getattr, session, "welcomed"), 5)
                if session.welcomed:
                    return session
                session.end("None")
                self.logged_out |= session.code in ("Unauthenticated", "Revoked")
        return None

    async def stay_connected(self) -> None:
        """Step 10: replaces each session that ends, or whose node goes away."""
        attempts, successor = 0, None
        while not self.logged_out:
            self.session, successor = successor or await self.connect(self.nodes), None
            if session := self.session:
                began = time.monotonic()
                session.open_conversation()
                while not (session.code or successor):
                    await session.until(partial(getattr, session, "alternatives"))
                    alternatives, session.alternatives = session.alternatives, []
                    successor = await self.connect(alternatives)
                session.end("None")
                self.logged_out |= session.code in ("Unauthenticated", "Revoked")
                attempts = 0 if time.monotonic() > began + 10 else attempts
            if not successor:
                await asyncio.sleep(backoff(attempts) + (5 if session and session.code == "Replaced" else 0))
                attempts += 1
        print("the device is logged out: log in again, with an empty store", file=sys.stderr)

    async def request(self, method: int, body: bytes, result: str) -> Frame:
        """Repeats a request until it has a lasting answer. Only one runs, so its id is always 1."""
        for attempts in itertools.count():
            require(not self.logged_out, "Unauthenticated")
            response = None
            if (session := self.session) and not session.code:
                session.response = asyncio.get_running_loop().create_future()
                session.send(session.control, sized(REQUEST, 1, method, sized(body)))
                if (response := await session.response) and response.code not in TEMPORARY:
                    break
            await asyncio.sleep(backoff(attempts) + (response.retry_after_ms / 1000 if response else 0))
        assert response
        require(response.code == "None", response.code)
        return Reader(response.body).struct(result)

    async def obey(self, command: dict[str, Any]) -> None:
        """Carries out a command of ADAPTERS.md, other than `start`."""
        store, kind, outcome = self.store, command["type"], dict[str, object]()
        if kind == "direct":
            found = await self.request(
                FIND_ACCOUNTS, encode(1, sized(sized(command["handle"].encode()))), "Accounts all:PROFILE"
            )
            require(found.all, "NotFound")
            info = await self.request(CREATE_DIRECT, encode(found.all[0].account), INFO)
            outcome["conversation"] = info.conversation
        elif kind not in ("open", "post", "read") or store.conversation not in ("", command["conversation"]):
            return say("unsupported", id=command["id"])
        elif kind == "open" and not self.is_open:
            require(len(bytes.fromhex(command["conversation"])) == 16, "InvalidArgument")
            store.conversation, self.is_open = command["conversation"], True
            for seq, text in store.messages.items():
                say("event", conversation=store.conversation, seq=int(seq), text=text)
            if self.session:
                self.session.open_conversation()
        elif kind == "post":
            require(len(command["text"].encode()) <= BODY, "BodyTooLarge")
            store.posts.append({"id": command["id"], "text": command["text"], "number": 0})
        elif kind == "read":
            store.read = max(store.read, min(command["seq"], store.cursor))
        store.save()
        if self.session:
            self.session.flush()
        if kind != "post":
            say("outcome", id=command["id"], **outcome)


async def main() -> None:
    client, tasks = None, []
    while line := await asyncio.to_thread(sys.stdin.readline):
        command: dict[str, Any] = {"id": 0}
        try:
            command |= json.loads(line)
            if client:
                await client.obey(command)
                continue
            starting = Client(command["address"], command["store"])
            if not starting.store.device:
                starting.log_in(command["handle"], command["password"])
            client = starting
            tasks.append(asyncio.create_task(client.stay_connected()))
            say("outcome", id=command["id"])
        except RoveError as error:
            say("outcome", id=command["id"], code=str(error))
        except (OSError, ValueError, KeyError, TypeError):
            say("outcome", id=command["id"], code="InvalidArgument")
    if client and client.session:
        await client.session.leave()


if __name__ == "__main__":
    signal.signal(signal.SIGINT, signal.SIG_DFL)  # the store is safe at every moment
    asyncio.run(main())
