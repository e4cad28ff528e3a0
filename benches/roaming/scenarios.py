"""The scenarios: what happens to a device, and what is measured. README.md describes them."""

import asyncio
import math
import statistics
from abc import ABC, abstractmethod
from collections.abc import Sequence
from dataclasses import dataclass, replace
from typing import Any

from device import BenchError
from lane import Lane, Message, now
from link import Shape
from systems import Rove, System

# Messages per second in a lively conversation, of both sides together.
RATE = 4.0
# Messages count for a change until this long after a path exists again.
AFTERMATH = 2.0
# The time after the last message in which a client may still check its path more often.
LIVELY = 120.0
ROUND_TRIPS = [(ms, Shape(round_trip=ms / 1000)) for ms in (50, 150, 300)]


@dataclass(frozen=True, kw_only=True)
class Scenario(ABC):
    name: str
    title: str
    shape: Shape = Shape()  # noqa: RUF009 (it is frozen)
    conversations: int = 1
    nodes: int = 1
    # The range of the default number of repeats.
    least: int = 8
    most: int = 20
    # Whether it has so few messages that its lanes cost no processor time.
    is_quiet: bool = False
    # The repeats in a lane, if they do not depend on their duration.
    per_lane: int | None = None

    def suits(self, system: System) -> bool:
        return not system.env

    @abstractmethod
    def seconds(self, system: System) -> float:
        """Returns about how long a repeat takes."""

    @abstractmethod
    async def run(self, lane: Lane, phases: Sequence[float]) -> None:
        """Runs a repeat for each phase. The phases of all lanes are spread evenly from 0 to 1."""

    def shape_for(self, system: System) -> Shape:
        return replace(self.shape, blocks_udp=system.blocks_udp)


async def usual_delay(lane: Lane) -> float:
    """Returns the time from the partner to the device when nothing happens."""
    messages = []
    for _ in range(15):
        await asyncio.sleep(0.2)
        messages.append(lane.post(is_up=False))
    if not await lane.delivered(messages):
        raise BenchError("messages do not arrive on an undisturbed link")
    return statistics.median(message.delay for message in messages)


async def post_history(lane: Lane, count: int) -> list[Message]:
    history: list[Message] = []
    # In small batches, so that the server stays quick for the other lanes.
    while len(history) < count:
        history.extend(lane.post(is_up=False) for _ in range(20))
        await asyncio.sleep(0.1)
        if not await lane.until(lambda: history[-1].acknowledged < math.inf):
            raise BenchError("the server does not acknowledge the history")
    return history


async def fill_store(lane: Lane, count: int) -> None:
    """Gives the device `count` messages in the first conversation, and one in each other."""
    for conversation in range(1, len(lane.conversations)):
        lane.partner.send(do="post", conversation=conversation, text="unread", file=None)
    history = await post_history(lane, count)
    if lane.system.is_browser:
        # A timeline does not follow a burst by itself.
        for _ in range(0, count, 50):
            lane.device.send(do="scroll")
            await asyncio.sleep(0.5)
    await lane.delivered(history)
    # The start of the app, and these messages, are not part of the measurement.
    await asyncio.sleep(3)


def record_recovery(lane: Lane, probe: Message, since: float, usual: float) -> None:
    recovery = min(probe.delivered, now()) - since
    lane.note(f"recovered after {recovery * 1000:.0f} ms")
    lane.row.add_times("recovery", [recovery])
    lane.row.add_times("extra", [recovery - usual])


@dataclass(frozen=True, kw_only=True)
class Change(Scenario):
    """The network changes during a conversation."""

    is_reported: bool
    talks: bool = True

    @abstractmethod
    async def happen(self, lane: Lane) -> None:
        """Returns at the moment when a path exists again."""

    async def before(self, lane: Lane) -> None:
        """Prepares a repeat, while nobody posts."""

    def is_noticed(self, system: System) -> bool:
        """Returns whether the client learns of the change without its timers."""
        return self.is_reported

    def span(self, system: System) -> float:
        """Returns the range of the pauses before the change."""
        return 2.0 if self.is_noticed(system) else system.heartbeat

    def seconds(self, system: System) -> float:
        return 0.5 + self.span(system) / 2 + (AFTERMATH if self.is_noticed(system) else system.notices_after)

    def rates(self) -> tuple[float, float]:
        return (RATE / 2, RATE / 2) if self.talks else (RATE, 0)

    async def run(self, lane: Lane, phases: Sequence[float]) -> None:
        usual = await usual_delay(lane)
        for phase in phases:
            await self.before(lane)
            first = len(lane.messages)
            async with lane.chatting(*self.rates()):
                await asyncio.sleep(0.5 + phase * self.span(lane.system))
                began = now()
                await self.happen(lane)
                since = now()
                if self.is_reported:
                    lane.device.send(do="changed")
                probe = lane.post(is_up=False)
                lane.note(f"a path exists again; m{len(lane.messages) - 1} measures the recovery", since)
                await asyncio.sleep(AFTERMATH)
                affected = [each for each in lane.messages[first:] if each.delivered > began]
                has_recovered = await lane.delivered(affected)
            record_recovery(lane, probe, since, usual)
            lane.record(affected, since)
            if not has_recovered or not await lane.delivered(lane.messages[first:]):
                return


@dataclass(frozen=True, kw_only=True)
class Switch(Change):
    def suits(self, system: System) -> bool:
        return not (system.env and self.is_reported)

    def is_noticed(self, system: System) -> bool:
        return self.is_reported or system.watches

    async def happen(self, lane: Lane) -> None:
        lane.network.switch()


@dataclass(frozen=True, kw_only=True)
class SwitchesInARow(Change):
    """Each switch follows soon after the recovery from the last one."""

    # Whether the device's address changes. Chromium and the native client watch it.
    is_seen: bool

    def span(self, system: System) -> float:
        return 2.0

    async def happen(self, lane: Lane) -> None:
        if self.is_seen:
            lane.network.switch()
        else:
            lane.network.cut()


@dataclass(frozen=True, kw_only=True)
class Rebinding(Change):
    def seconds(self, system: System) -> float:
        # The next post of a device that talks reveals the rebinding.
        return 0.5 + self.span(system) / 2 + AFTERMATH if self.talks else super().seconds(system)

    async def happen(self, lane: Lane) -> None:
        lane.network.forget()


@dataclass(frozen=True, kw_only=True)
class Tunnel(Change):
    lasts: float

    def seconds(self, system: System) -> float:
        return self.lasts + min(super().seconds(system), self.span(system) / 2 + self.lasts + 1)

    async def happen(self, lane: Lane) -> None:
        lane.note("the tunnel begins")
        lane.network.set_down(True)
        # Up to a tenth more, so that the end does not always meet the same step of a backoff.
        await asyncio.sleep(self.lasts * lane.random.uniform(1, 1.1))
        lane.network.set_down(False)

    def rates(self) -> tuple[float, float]:
        down, up = super().rates()
        # A long tunnel collects as many messages as one of 30 s.
        share = min(1, 30 / self.lasts)
        return down * share, up * share


@dataclass(frozen=True, kw_only=True)
class Kill(Switch):
    """The device's node is killed at the moment of a switch."""

    def suits(self, system: System) -> bool:
        return system.server == "rove" and super().suits(system)

    def seconds(self, system: System) -> float:
        return super().seconds(system) + 8

    async def before(self, lane: Lane) -> None:
        cluster = self._cluster(lane)
        for node, process in list(cluster.processes.items()):
            if process.child.poll() is not None:
                await cluster.start_node(node)
                # Lets the leaders return to the node.
                await asyncio.sleep(3)
        # Only the device must lose its node.
        victim = cluster.node_at((await lane.connected(lane.device))["node"])
        if cluster.node_at((await lane.connected(lane.partner))["node"]) == victim:
            await lane.partner.close()
            await lane.start_partner((victim + 1) % self.nodes)

    async def happen(self, lane: Lane) -> None:
        cluster = self._cluster(lane)
        victim = cluster.node_at((await lane.connected(lane.device))["node"])
        lane.note(f"node {victim + 1} is killed")
        lane.network.switch()
        cluster.processes[victim].child.kill()

    def _cluster(self, lane: Lane) -> Rove:
        assert isinstance(lane.service, Rove)
        return lane.service


@dataclass(frozen=True, kw_only=True)
class ForgetfulNat(Scenario):
    """A listener gets one message after a long pause."""

    pause: float

    def seconds(self, system: System) -> float:
        return self.pause + system.heartbeat

    async def run(self, lane: Lane, phases: Sequence[float]) -> None:
        usual = await usual_delay(lane)
        for phase in phases:
            lane.network.take_traffic()
            pause = self.pause + phase * lane.system.heartbeat
            await asyncio.sleep(pause)
            count_traffic(lane, "idle", pause)
            probe = lane.post(is_up=False)
            await lane.delivered([probe])
            record_recovery(lane, probe, probe.posted, usual)
            lane.record([probe], probe.posted)


@dataclass(frozen=True, kw_only=True)
class HiddenTab(Scenario):
    """The connections of a hidden tab fall silent in a quiet chat, and then a message is posted."""

    pause: float

    def suits(self, system: System) -> bool:
        return system.is_browser

    def seconds(self, system: System) -> float:
        return self.pause + 1.5 * system.heartbeat

    async def run(self, lane: Lane, phases: Sequence[float]) -> None:
        lane.device.send(do="hide")
        await lane.page_event("hidden")
        for phase in phases:
            await asyncio.sleep(self.pause + phase * lane.system.heartbeat)
            lane.note("the connections fall silent")
            lane.network.cut()
            probe = lane.post(is_up=False)
            await lane.delivered([probe])
            lane.record([probe], probe.posted)


@dataclass(frozen=True, kw_only=True)
class Steady(Scenario):
    """Both sides talk, and the link stays as it is."""

    lasts: float = 15.0
    history: int = 0

    def seconds(self, system: System) -> float:
        return self.lasts

    async def run(self, lane: Lane, phases: Sequence[float]) -> None:
        await fill_store(lane, self.history)
        for _ in phases:
            first, began = len(lane.messages), now()
            async with lane.chatting(RATE / 2, RATE / 2):
                await asyncio.sleep(self.lasts)
                # The talk continues, because later packets help a sender to notice a loss.
                messages = lane.messages[first:]
                await lane.delivered(messages)
            lane.record(messages, began)


@dataclass(frozen=True, kw_only=True)
class CatchUp(Scenario):
    """The device starts and fetches the history of one conversation, while the others are lively."""

    history: int = 2000
    lasts: float = 15.0

    def suits(self, system: System) -> bool:
        return super().suits(system) and not system.is_browser

    def seconds(self, system: System) -> float:
        return 30 + 400 * self.shape.loss

    async def run(self, lane: Lane, phases: Sequence[float]) -> None:
        lossy = self.shape_for(lane.system)
        for _ in phases:
            # Without loss, the server learns at once that the device has gone.
            lane.network.reshape(replace(lossy, loss=0))
            if not await lane.delivered(lane.messages):
                return
            await asyncio.sleep(1)
            await lane.device.close()
            history = await post_history(lane, self.history)
            lane.network.reshape(lossy)
            await lane.start_device()
            began = (await lane.connected(lane.device))["at"]
            first = len(lane.messages)
            async with lane.chatting(8, 2, range(1, self.conversations)):
                await asyncio.sleep(self.lasts)
                live = lane.messages[first:]
                await lane.delivered([*history, *live])
            lane.record(live, began)
            lane.row.add_times("catch_up", [min(max(each.delivered for each in history), now()) - began])
        lane.network.reshape(replace(lossy, loss=0))


@dataclass(frozen=True, kw_only=True)
class ColdStart(Scenario):
    """A new process opens the existing store, and posts at once."""

    def seconds(self, system: System) -> float:
        return 20 if system.is_browser else 4

    async def run(self, lane: Lane, phases: Sequence[float]) -> None:
        for _ in phases:
            await asyncio.sleep(1)
            await lane.device.close()
            # The last packets of the old connection are not part of the start.
            await asyncio.sleep(0.5 + 3 * self.shape.round_trip)
            lane.network.take_traffic()
            await self._start(lane)

    async def _start(self, lane: Lane) -> None:
        began = now()
        await lane.start_device()
        message = lane.post(is_up=True)
        if not await lane.until(lambda: message.acknowledged < math.inf):
            raise BenchError("the first message after a start is not acknowledged")
        first_sent = lane.network.take_traffic().first_sent or began
        lane.row.add_times("start", [message.acknowledged - began])
        lane.row.add_times("start_on_network", [message.acknowledged - first_sent])
        lane.row.counts["repeats"] += 1
        await lane.delivered([message])


@dataclass(frozen=True, kw_only=True)
class Visit(Scenario):
    """The user opens the web chat again, and posts at once."""

    # Whether the browser is a new process, without connections and without caches in memory.
    restarts: bool = False
    history: int = 0

    def suits(self, system: System) -> bool:
        return system.is_browser

    def seconds(self, system: System) -> float:
        return 6 if self.restarts else 4

    async def run(self, lane: Lane, phases: Sequence[float]) -> None:
        await fill_store(lane, self.history)
        for _ in phases:
            await asyncio.sleep(1)
            lane.page.clear()
            lane.device.started, lane.has_session = now(), False
            lane.device.send(do="visit", restarts=self.restarts)
            await self._measure(lane, lane.post(is_up=True))

    async def _measure(self, lane: Lane, message: Message) -> None:
        listed = await lane.page_event("listed")
        lane.note("the navigation begins", listed["navigated"])
        if not await lane.until(lambda: message.acknowledged < math.inf):
            raise BenchError("the first message of a visit is not acknowledged")
        lane.row.add_times("list", [listed["at"] - listed["navigated"]])
        lane.row.add_times("start", [message.acknowledged - listed["navigated"]])
        lane.row.counts["repeats"] += 1
        await lane.delivered([message])


@dataclass(frozen=True, kw_only=True)
class Upload(Scenario):
    """The device posts texts while it uploads a file."""

    size: int = 3_000_000

    def suits(self, system: System) -> bool:
        return super().suits(system) and system.server == "rove" and not system.is_browser

    def seconds(self, system: System) -> float:
        return 1.3 * self.size * 8 / self.shape.rate_up

    async def run(self, lane: Lane, phases: Sequence[float]) -> None:
        file = lane.directory / "upload.bin"
        for _ in phases:
            await asyncio.sleep(1)
            file.write_bytes(lane.random.randbytes(self.size))
            upload = lane.post(is_up=True, file=file)
            first = len(lane.messages)
            async with lane.chatting(0, RATE):
                await lane.delivered([upload])
            await lane.delivered(lane.messages[first:])
            lane.record(lane.messages[first:], upload.posted)
            lane.row.samples["upload_kbit_s"].append(round(self.size * 8 / upload.delay / 1000))


@dataclass(frozen=True, kw_only=True)
class Idle(Scenario):
    """Nobody posts, and the app stays in the foreground."""

    lasts: float

    def seconds(self, system: System) -> float:
        return LIVELY + self.lasts

    async def run(self, lane: Lane, phases: Sequence[float]) -> None:
        for _ in phases:
            await usual_delay(lane)
            # Acknowledgements and receipts belong to the last message.
            await asyncio.sleep(1)
            lane.network.take_traffic()
            for name, seconds in (("lively", LIVELY), ("idle", self.lasts)):
                await asyncio.sleep(seconds)
                count_traffic(lane, name, seconds)
            # A client that has lost its connection would have the fewest packets.
            last = lane.post(is_up=False)
            await lane.delivered([last])
            lane.record([last], last.posted)


def count_traffic(lane: Lane, name: str, seconds: float) -> None:
    traffic = lane.network.take_traffic()
    lane.row.counts[f"{name}_packets"] += traffic.packets
    lane.row.counts[f"{name}_bytes"] += traffic.bytes
    lane.row.counts[f"{name}_seconds"] += round(seconds)


def changes(is_reported: bool) -> list[Change]:
    how = "reported" if is_reported else "unreported"

    def change(kind: type[Change], name: str, title: str, **more: Any) -> Change:
        return kind(name=f"{name}/{how}", title=f"{title}, {how}", is_reported=is_reported, **more)

    return [
        change(Switch, "switch-talk", "Wi-Fi to LTE, talking"),
        change(Switch, "switch-listen", "Wi-Fi to LTE, listening", talks=False, most=100),
        *(
            change(Switch, f"switch-{ms}ms", f"Wi-Fi to LTE, listening, {ms} ms", talks=False, shape=shape, least=4)
            for ms, shape in ROUND_TRIPS[1:]
        ),
        change(SwitchesInARow, "row-seen", "switches in a row, talking", is_seen=True, most=24),
        change(SwitchesInARow, "row-unseen", "unseen switches in a row, talking", is_seen=False, most=24),
        change(SwitchesInARow, "row-listen", "unseen switches in a row, listening", is_seen=False, talks=False),
        change(Rebinding, "rebind-talk", "NAT rebinding, talking", least=6, most=10),
        change(Rebinding, "rebind-listen", "NAT rebinding, listening", talks=False),
        change(Tunnel, "tunnel-2s", "tunnel of 2 s, talking", lasts=2, most=10),
        change(Tunnel, "tunnel-30s", "tunnel of 30 s, talking", lasts=30),
        change(Tunnel, "tunnel-150s", "tunnel of 150 s, talking", lasts=150, least=4, per_lane=1, is_quiet=True),
        change(Tunnel, "tunnel-10min", "tunnel of 10 min, talking", lasts=600, least=4, is_quiet=True),
        change(Kill, "kill", "Wi-Fi to LTE, node killed", nodes=3, most=10),
    ]


def scenarios(idle_seconds: float = 3600, pause_seconds: float = LIVELY) -> list[Scenario]:
    """Returns all scenarios in the order of the tables."""
    nats = [
        ("nat-10s", "NAT forgets after 10 s", Shape(udp_mapping=10, tcp_mapping=10)),
        ("nat-udp-10s", "NAT forgets only UDP after 10 s", Shape(udp_mapping=10)),
    ]
    return [
        *(each for pair in zip(changes(True), changes(False), strict=True) for each in pair),
        *(
            ForgetfulNat(name=name, title=title, shape=shape, pause=pause_seconds, least=12, per_lane=4, is_quiet=True)
            for name, title, shape in nats
        ),
        HiddenTab(name="hidden", title="unseen switch, quiet chat", pause=pause_seconds, per_lane=1, is_quiet=True),
        *(
            Steady(name=f"steady-{ms}ms", title=f"round trip of {ms} ms", shape=shape, least=2, most=2)
            for ms, shape in ROUND_TRIPS
        ),
        Steady(name="steady-long", title="50 ms, after 1,000 messages", history=1000, least=2, most=2),
        Steady(name="steady-lossy", title="5 % loss, one conversation", shape=Shape(loss=0.05), most=10),
        *(
            CatchUp(
                name=f"loss-{percent}",
                title=f"{percent} % loss, ten conversations",
                shape=Shape(loss=percent / 100),
                conversations=10,
                least=3,
                most=7 if percent == 5 else 3,
            )
            for percent in (1, 5, 20)
        ),
        *(
            ColdStart(name=f"cold-{ms}ms", title=f"round trip of {ms} ms", shape=shape, most=10)
            for ms, shape in ROUND_TRIPS
        ),
        Visit(name="visit-tab", title="a new tab"),
        Visit(name="visit-restart", title="a restarted browser", restarts=True),
        Visit(name="visit-large", title="a new tab, 200 chats, 1,000 messages", conversations=200, history=1000),
        Upload(name="upload", title="upload at 1 Mbit/s", shape=Shape(rate_up=1e6, queue=1), least=4, most=4),
        Idle(name="idle", title="idle in the foreground", lasts=idle_seconds, least=1, most=1, is_quiet=True),
    ]
