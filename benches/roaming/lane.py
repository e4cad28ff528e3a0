"""A device behind its own link, a partner beside the server, and the messages between them."""

import asyncio
import base64
import itertools
import math
import random
import re
import time
from collections.abc import AsyncIterator, Callable, Iterable, Sequence
from contextlib import asynccontextmanager, suppress
from dataclasses import dataclass
from pathlib import Path

from device import BenchError, Device, Event, start
from emulator import Network
from results import Row
from systems import App, Service, System

MESSAGE_BYTES = 200
# Time limit for a delivery: twice the 90 s in which MQTT notices a dead connection.
PATIENCE = 180.0

now = time.monotonic


@dataclass
class Message:
    # Whether the device has posted it, and not the partner.
    is_up: bool
    posted: float
    delivered: float = math.inf
    acknowledged: float = math.inf

    @property
    def delay(self) -> float:
        return self.delivered - self.posted


def longest_silence(messages: Iterable[Message], since: float) -> float:
    """Returns the longest time after `since` in which a side received nothing although a message waited."""
    arrived = sorted((each for each in messages if each.delivered < math.inf), key=lambda each: -each.delivered)
    longest = 0.0
    for is_up in (False, True):
        side = [each for each in arrived if each.is_up == is_up]
        waiting_since = itertools.accumulate((each.posted for each in side), min)
        previous = [*(each.delivered for each in side[1:]), since]
        for message, waiting, before in zip(side, waiting_since, previous, strict=False):
            longest = max(longest, message.delivered - max(waiting, before, since))
    return longest


class Lane:
    """Repeats of one scenario run in a lane one after the other. Many lanes run at the same time."""

    def __init__(
        self, system: System, service: Service, network: Network, directory: Path, row: Row, seed: str
    ) -> None:
        self.system, self.service, self.network, self.directory, self.row = system, service, network, directory, row
        self.random = random.Random(seed)
        self.accounts = {True: f"device{network.number}", False: f"partner{network.number}"}
        # The running apps and their cursors. `True` is the device.
        self.apps: dict[bool, Device] = {}
        self.cursors: dict[bool, dict[str, int]] = {}
        self.conversations: list[str] = []
        self.messages: list[Message] = []
        self.undelivered: set[int] = set()
        self.news = asyncio.Event()
        self.has_session = False
        # The sessions of the preparation do not count.
        self.is_measuring = False
        # The web chat's last event "listed".
        self.page: dict[str, Event] = {}
        self.log = (directory / "events.log").open("a", buffering=1)
        self.began = now()

    @property
    def device(self) -> Device:
        return self.apps[True]

    @property
    def partner(self) -> Device:
        return self.apps[False]

    async def open(self, conversations: int) -> None:
        """Starts both apps, and waits until messages arrive in both directions."""
        accounts = [self.accounts[False], self.accounts[True]]
        self.conversations = await self.service.prepare(accounts, conversations, self.directory / "prepare.log")
        self.cursors = {is_device: dict.fromkeys(self.conversations, 0) for is_device in (False, True)}
        (self.directory / "store").mkdir()
        await self.start_partner()
        await self.start_device()
        await self.connected(self.device)
        for conversation in range(conversations):
            self.post(is_up=True, conversation=conversation)
            self.post(is_up=False, conversation=conversation)
        if not await self.until(lambda: not self.undelivered):
            raise BenchError("the first messages do not arrive")
        self.row.carriers[(await self.connected(self.device))["carrier"]] += 1
        self.is_measuring = True

    async def close(self) -> None:
        await asyncio.gather(*(app.close() for app in self.apps.values()))
        self.log.close()

    async def start_partner(self, node: int = 0) -> None:
        command = self.service.command(App(self.accounts[False], self.cursors[False], node=node))
        process = await start(command, self.directory / "partner.log")
        self.apps[False] = Device(process, lambda event: self._handle(False, event))
        await self.connected(self.partner)

    async def start_device(self) -> None:
        app = App(self.accounts[True], self.cursors[True], self.directory / "store", self.system.is_browser)
        self.note("the device starts")
        self.has_session = False
        process = await start(
            self.service.command(app), self.directory / "device.log", self.system.env, self.network.namespace
        )
        self.apps[True] = Device(process, lambda event: self._handle(True, event))

    async def connected(self, app: Device) -> Event:
        """Waits for the app's first session. Returns its latest one."""
        await self.until(lambda: app.session is not None)
        if app.session is None:
            raise app.process.failure(f"has no session after {PATIENCE:.0f} s")
        return app.session

    async def page_event(self, name: str) -> Event:
        """Waits for an event of the web chat, and takes it."""
        if not await self.until(lambda: name in self.page):
            raise self.device.process.failure(f"does not report {name!r}")
        return self.page.pop(name)

    def post(self, *, is_up: bool, conversation: int = 0, file: Path | None = None) -> Message:
        number = len(self.messages)
        # Random letters and digits: nothing to compress, and nothing that the web chat formats.
        text = f"m{number} {base64.b32encode(self.random.randbytes(MESSAGE_BYTES)).decode()}"[:MESSAGE_BYTES]
        self.messages.append(Message(is_up, now()))
        self.undelivered.add(number)
        self.apps[is_up].send(do="post", conversation=conversation, text=text, file=file and str(file))
        return self.messages[number]

    @asynccontextmanager
    async def chatting(self, down: float, up: float, conversations: Sequence[int] = (0,)) -> AsyncIterator[None]:
        """Posts at random times during the block, at these rates per second."""

        async def chat(is_up: bool, rate: float, chance: random.Random) -> None:
            while rate:
                await asyncio.sleep(chance.uniform(0.5, 1.5) / rate)
                self.post(is_up=is_up, conversation=chance.choice(conversations))

        sides = ((False, down), (True, up))
        tasks = [asyncio.create_task(chat(*side, random.Random(self.random.random()))) for side in sides]
        try:
            yield
        finally:
            for task in tasks:
                task.cancel()

    async def until(self, condition: Callable[[], bool], patience: float = PATIENCE) -> bool:
        """Waits until the apps' events make the condition true. Returns false after `patience`."""
        deadline = now() + patience
        while not condition() and now() < deadline:
            for app in self.apps.values():
                app.check()
            self.news.clear()
            with suppress(asyncio.TimeoutError):
                await asyncio.wait_for(self.news.wait(), deadline - now())
        return condition()

    async def delivered(self, messages: Sequence[Message]) -> bool:
        """Waits for the messages. Counts a time-out if one does not arrive."""
        waiting = list(messages)

        def have_arrived() -> bool:
            while waiting and waiting[-1].delivered < math.inf:
                waiting.pop()
            return not waiting

        if not await self.until(have_arrived):
            self.note("time-out")
            self.row.counts["timeouts"] += 1
        return not waiting

    def record(self, messages: Sequence[Message], since: float) -> None:
        """Records one repeat. A message that has not arrived counts with its wait so far."""
        ended = [Message(each.is_up, each.posted, min(each.delivered, now())) for each in messages]
        self.row.add_times("delivery", (each.delay for each in ended))
        for name, is_up in (("down", False), ("up", True)):
            self.row.add_times(name, (each.delay for each in ended if each.is_up == is_up))
        self.row.add_times("silence", [longest_silence(ended, since)])
        self.row.counts["repeats"] += 1

    async def count_lost(self) -> None:
        await self.until(lambda: not self.undelivered)
        self.row.counts.update(messages=len(self.messages), lost=len(self.undelivered))
        for number in sorted(self.undelivered):
            self.note(f"m{number} is lost")

    def note(self, text: str, at: float | None = None) -> None:
        self.log.write(f"{(at or now()) - self.began:9.3f} {text}\n")

    def _handle(self, is_device: bool, event: Event | None) -> None:
        self.news.set()
        if event is None:
            return
        who = "device" if is_device else "partner"
        if event["event"] == "note":
            self.note(f"{who}: {event['text']}", event["at"])
        elif event["event"] == "listed":
            self.note(f"{who}: {event['event']}", event["at"])
            self.page[event["event"]] = event
        elif event["event"] == "connected":
            self.note(f"{who}: session over {event['carrier']}", event["at"])
            if is_device and self.is_measuring:
                self.row.carriers[event["carrier"]] += 1
                self.row.counts["reconnects"] += self.has_session
            self.has_session |= is_device
        else:
            if event["event"] == "received":
                self.cursors[is_device][self.conversations[event["conversation"]]] = event["position"]
            # Rove also reports events that are not messages, such as the creation of a group.
            if found := re.match(r"m(\d+) ", event["text"]):
                self._handle_message(is_device, int(found[1]), event)

    def _handle_message(self, is_device: bool, number: int, event: Event) -> None:
        message = self.messages[number]
        if event["event"] == "acknowledged":
            message.acknowledged = event["at"]
        elif event["event"] == "posted":
            message.posted = event["at"]
        elif message.is_up == is_device:
            return
        elif number in self.undelivered:
            self.undelivered.remove(number)
            message.delivered = event["at"]
            self.note(f"m{number} {'up' if message.is_up else 'down'} in {message.delay * 1000:.0f} ms", event["at"])
        # A page that is loaded again shows the earlier messages again.
        elif not (self.system.is_browser and is_device and message.delivered < self.device.started):
            self.row.counts["doubled"] += 1
            self.note(f"m{number} is doubled", event["at"])
