#!/usr/bin/env python3
"""A minimal client of rove/1, which reads and writes one conversation over QUIC.

"A minimal client" in README.md walks through this file, client_codec.py and client_device.py. It
needs Python 3.10 and aioquic. Its commands are lines of JSON: see tests/conformance/ADAPTERS.md.
"""

from __future__ import annotations

import asyncio
import base64
import contextlib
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
from functools import partial
from typing import Any, cast

from aioquic.asyncio.protocol import QuicConnectionProtocol
from aioquic.quic import events
from aioquic.quic.configuration import QuicConfiguration
from aioquic.quic.connection import QuicConnection
from client_codec import (
    CODES,
    CONTROL,
    CONVERSATION,
    DATAGRAMS,
    INFO,
    PAGES,
    Frame,
    Reader,
    RoveError,
    encode,
    require,
    sized,
)
from client_device import Server, Store, host_and_port

# The numbers of registry.toml. A server's limits are never lower than these.
FRAME, BODY, HANDLE, UNANSWERED_POSTS, PAGE_EVENTS = 32768, 16384, 64, 64, 512
HELLO, REQUEST, SUSPEND, HEARTBEAT = 0x01, 0x03, 0x06, 0x40
OPEN, POST, MARK, CONFIRM, FETCH = 0x20, 0x24, 0x27, 0x2A, 0x30
CREATE_DIRECT, FIND_ACCOUNTS, KNOWN_EVENT, ACCOUNT_ERASED = 0x01, 0x05, 0x02, 0x10
MESSAGE, EDIT, DELETION, MEMBERS_CHANGED = 1, 2, 3, 6
TEXT, FOREGROUND, LEAVING, PULL, ANCHOR_SEQ = 1, 1, 3, 2, 1
TEMPORARY = {"Busy", "RateLimited", "Unavailable", "GoingAway", "Internal"}


def say(kind: str, **members: object) -> None:
    print(json.dumps({"type": kind, **members}), flush=True)


def backoff(attempts: int) -> float:
    return random.uniform(0, min(30, 0.25 * 2 ** min(attempts, 7)))


class Conversation:
    """One conversation stream. To retry anything, the client ends it and opens another one."""

    def __init__(self, session: Session) -> None:
        """Step 5: opens the stream at the cursor."""
        self.session, self.client, self.store = session, session.client, session.client.store
        self.opened = self.closed = self.abandoned = self.confirming = self.needs_writer = False
        self.unanswered: dict[int, int] = {}  # post number: the oldest queued number at its sending
        self.fetch_stream, self.fetching, self.fetched = -1, False, 0
        self.marked, store = (0, 0), self.store
        known = encode(KNOWN_EVENT, sized(*store.known_event)) if store.known_event else b""
        conversation, writer = bytes.fromhex(store.conversation), bytes.fromhex(store.writer)
        self.stream = session.open_stream(0x03, CONVERSATION)
        session.send(self.stream, sized(OPEN, conversation, store.cursor, store.cursor, 0, writer, known))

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
            if frame.mode == PULL:
                self.fetch_stream = self.session.open_stream(0x04, PAGES)
                self.fetch()
        elif frame.name == "Confirmed":
            self.confirm(frame)
        elif frame.name in ("Event", "Unavailable"):
            self.receive_event(frame)
        elif frame.name in ("Posted", "Refused"):
            self.receive_answer(frame)
        elif frame.name == "Closed":
            self.closed = True
            self.abandon(frame.code)

    def receive_event(self, event: Frame) -> None:
        """Step 6: stores an event together with the new cursor."""
        store = self.store
        if event.name == "Unavailable":
            require(1 <= event.first <= event.last, "Malformed")
            require(event.first == store.cursor + 1)
            store.cursor = event.last
            return store.save()
        require(event.seq == store.cursor + 1)
        store.cursor, store.known_event = event.seq, [event.seq, event.message_id]
        kind = event.kind if event.understood else None
        text = event.body.decode(errors="replace") if event.content_type == TEXT else None
        if kind == MESSAGE and text is not None:
            store.messages[str(event.seq)] = {"author": event.author, "text": text}
        elif kind == EDIT and text is not None and str(event.refers_to) in store.messages:
            store.messages[str(event.refers_to)]["text"] = text
        elif kind == DELETION:
            store.messages.pop(str(event.refers_to), None)
        elif kind == MEMBERS_CHANGED and ACCOUNT_ERASED in event.extensions:
            store.messages = {seq: kept for seq, kept in store.messages.items() if kept["author"] != event.author}
        if event.writer == store.writer:
            self.finish_post(event.post_no, seq=event.seq)
        store.save()
        if kind == MESSAGE and text is not None:
            say("event", conversation=store.conversation, seq=event.seq, text=text)

    def fetch(self) -> None:
        """Step 6: asks for the next events, in the mode `Pull`."""
        self.fetching, self.fetched = True, 0
        conversation, cursor = bytes.fromhex(self.store.conversation), self.store.cursor
        self.session.send(self.fetch_stream, sized(FETCH, conversation, ANCHOR_SEQ, cursor + 1, 0, PAGE_EVENTS, cursor))

    def receive_page(self, frame: Frame) -> None:
        """Without an inbox, which would report a new head, the client asks every 2 s."""
        if frame.name == "Closed":
            return self.abandon(frame.code)
        require(self.fetching)
        if frame.name != "Page":
            self.fetched += frame.name == "Event"
            require(self.fetched <= PAGE_EVENTS, "LimitExceeded")
            return self.receive_event(frame)
        require(frame.conversation == self.store.conversation and frame.last in (0, self.store.cursor))
        self.fetching = False
        asyncio.get_running_loop().call_later(0 if self.store.cursor < frame.head else 2, self.fetch)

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
        if self.abandoned:
            return
        self.abandoned, store = True, self.store
        for stream in {self.stream, self.fetch_stream} - {-1}:
            self.session.send(stream, b"", end=True)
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
        settings.server_name = client.server.host
        settings.verify_mode = ssl.CERT_NONE if client.server.pin else ssl.CERT_REQUIRED
        super().__init__(QuicConnection(configuration=settings))
        self.client, self.trusted, self.welcomed, self.code = client, False, False, ""
        self.minor, self.frame_limit, self.missed, self.control = 0, FRAME, 0, -1
        self.readers: dict[int, tuple[Reader, dict[int, str]]] = {}
        self.conversation: Conversation | None = None
        self.response: asyncio.Future[Frame | None] | None = None
        self.alternatives: list[str] = []
        self.news = asyncio.Event()  # Welcome, GoAway, the end of a stream or of the session

    def send(self, stream: int, data: bytes, end: bool = False) -> None:
        with contextlib.suppress(RuntimeError, ConnectionError, ValueError):  # it has ended
            self._quic.send_stream_data(stream, data, end)
        self.transmit()

    def open_stream(self, stream_type: int, layouts: dict[int, str]) -> int:
        stream = self._quic.get_next_available_stream_id()
        self.readers[stream] = (Reader(b""), layouts)
        self.send(stream, encode(stream_type))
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
        require(self.client.server.fits_pin(self._quic.tls._peer_certificate), "Unavailable")
        self.trusted, secret = True, base64.urlsafe_b64decode(self.client.store.secret + "=")
        self.control = self.open_stream(0x01, CONTROL)
        hello = sized(HELLO, self.client.store.device, sized(secret), 1, FOREGROUND, sized(b"spec/client.py"))
        self.send(self.control, hello)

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
                self.readers[event.stream_id][0].rest = b""
                self.receive(event.stream_id, b"", ended=True)
        except RoveError as violation:
            self.end(str(violation))

    def receive(self, stream: int, data: bytes, ended: bool) -> None:
        require(stream in self.readers)
        (reader, layouts), conversation, self.missed = self.readers[stream], self.conversation, 0
        reader.rest += data
        for frame in reader.frames(layouts, self.frame_limit, ended):
            if stream == self.control:
                self.receive_control(frame)
            elif conversation and stream == conversation.stream:
                conversation.receive(frame)
            elif conversation and stream == conversation.fetch_stream and not conversation.abandoned:
                conversation.receive_page(frame)
        if ended:
            del self.readers[stream]
            self.news.set()
            require(stream != self.control, "None")
            if conversation and stream in (conversation.stream, conversation.fetch_stream):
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
            timer = self._loop.call_later(min(60, deadline - time.monotonic()), self.news.set)
            await self.news.wait()
            timer.cancel()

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
        self.server, self.store = Server(address), Store.load(directory)
        self.session: Session | None = None
        self.is_open = self.confirmed = self.logged_out = False
        self.retries = 0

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
            self.session, successor = successor or await self.connect(self.server.nodes), None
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
            require(len(command["handle"].encode()) <= HANDLE, "InvalidArgument")
            found = await self.request(
                FIND_ACCOUNTS, encode(1, sized(sized(command["handle"].encode()))), "Accounts all:PROFILE"
            )
            require(found.all, "NotFound")
            info = await self.request(CREATE_DIRECT, encode(found.all[0].account), INFO)
            outcome["conversation"] = info.conversation
        elif kind not in ("open", "post", "read", "show") or store.conversation not in ("", command["conversation"]):
            return say("unsupported", id=command["id"])
        elif kind == "open" and not self.is_open:
            require(len(bytes.fromhex(command["conversation"])) == 16, "InvalidArgument")
            store.conversation, self.is_open = command["conversation"], True
            for seq, message in store.messages.items():
                say("event", conversation=store.conversation, seq=int(seq), text=message["text"])
            if self.session:
                self.session.open_conversation()
        elif kind == "post":
            require(len(command["text"].encode()) <= BODY, "BodyTooLarge")
            store.posts.append({"id": command["id"], "text": command["text"], "number": 0})
        elif kind == "read":
            store.read = max(store.read, min(command["seq"], store.cursor))
        elif kind == "show":
            outcome["messages"] = [{"seq": int(seq), "text": kept["text"]} for seq, kept in store.messages.items()]
        store.save()
        if self.session:
            self.session.flush()
        if kind != "post":
            say("outcome", id=command["id"], **outcome)


async def main() -> None:
    client, connecting = None, None
    while line := await asyncio.to_thread(sys.stdin.readline):
        command: dict[str, Any] = {"id": 0}
        try:
            command |= json.loads(line)
            if client:
                await client.obey(command)
                continue
            new = Client(command["address"], command["store"])
            if not new.store.device:
                new.store.device, new.store.secret = new.server.log_in(command["handle"], command["password"])
                new.new_writer()
            client = new
            connecting = asyncio.create_task(client.stay_connected())
            say("outcome", id=command["id"])
        except RoveError as error:
            say("outcome", id=command["id"], code=str(error))
        except (OSError, ValueError, KeyError, TypeError):
            say("outcome", id=command["id"], code="InvalidArgument")
    if client and connecting and client.session:
        connecting.cancel()
        await client.session.leave()


if __name__ == "__main__":
    signal.signal(signal.SIGINT, signal.SIG_DFL)  # the store is safe at every moment
    asyncio.run(main())
