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
# The start of an app is not part of a measurement.
SETTLE = 3.0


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
    def span(self, system: System) -> float:
        # The next post of a device that talks reveals the rebinding, long before a heartbeat.
        return 2.0 if self.talks else super().span(system)

    def seconds(self, system: System) -> float:
        return 2 + self.span(system) / 2 + AFTERMATH if self.talks else super().seconds(system)

    async def before(self, lane: Lane) -> None:
        # Rove backs off if a connection breaks within its first 2 s.
        await asyncio.sleep(1.5)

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
            await asyncio.sleep(self.pause + phase * lane.system.heartbeat)
            probe = lane.post(is_up=False)
            await lane.delivered([probe])
            record_recovery(lane, probe, probe.posted, usual)
            lane.record([probe], probe.posted)


@dataclass(frozen=True, kw_only=True)
class Steady(Scenario):
    """Both sides talk, and the link stays as it is."""

    lasts: float = 15.0

    def seconds(self, system: System) -> float:
        return self.lasts

    async def run(self, lane: Lane, phases: Sequence[float]) -> None:
        await asyncio.sleep(SETTLE)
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
    """The user opens the web chat in a new tab, and posts at once."""

    def suits(self, system: System) -> bool:
        return system.is_browser

    def seconds(self, system: System) -> float:
        return 4

    async def run(self, lane: Lane, phases: Sequence[float]) -> None:
        await asyncio.sleep(SETTLE)
        for _ in phases:
            await asyncio.sleep(1)
            lane.page.clear()
            lane.device.started, lane.has_session = now(), False
            lane.device.send(do="visit")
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
            await asyncio.sleep(LIVELY)
            lane.network.take_traffic()
            await asyncio.sleep(self.lasts)
            traffic = lane.network.take_traffic()
            lane.row.counts.update(idle_packets=traffic.packets, idle_bytes=traffic.bytes)
            lane.row.counts["idle_seconds"] += round(self.lasts)
            # A client that has lost its connection would have the fewest packets.
            last = lane.post(is_up=False)
            await lane.delivered([last])
            lane.record([last], last.posted)


def changes() -> list[Change]:
    def change(kind: type[Change], name: str, title: str, ways: Sequence[str], **more: Any) -> list[Change]:
        return [
            kind(name=f"{name}/{way}", title=f"{title}, {way}", is_reported=way == "reported", **more) for way in ways
        ]

    reported = ["reported"]
    unreported = ["unreported"]
    both = reported + unreported
    far = [(ms, Shape(round_trip=ms / 1000)) for ms in (150, 300)]
    groups = [
        change(Switch, "switch-talk", "Wi-Fi to LTE, talking", reported),
        change(Switch, "switch-listen", "Wi-Fi to LTE, listening", both, talks=False, most=100),
        *(
            change(Switch, f"switch-{ms}ms", f"Wi-Fi to LTE, listening, {ms} ms", reported, talks=False, shape=shape)
            for ms, shape in far
        ),
        change(SwitchesInARow, "row-seen", "switches in a row, talking", reported, is_seen=True, most=24),
        change(SwitchesInARow, "row-unseen", "unseen switches in a row, talking", unreported, is_seen=False, most=24),
        # The time depends on the device's next post, so few repeats miss the slow ones.
        change(Rebinding, "rebind-talk", "NAT rebinding, talking", unreported, least=100, most=100),
        change(Rebinding, "rebind-listen", "NAT rebinding, listening", unreported, talks=False),
        change(Tunnel, "tunnel-2s", "tunnel of 2 s, talking", both, lasts=2, most=10),
        change(Tunnel, "tunnel-30s", "tunnel of 30 s, talking", unreported, lasts=30),
        change(Tunnel, "tunnel-10min", "tunnel of 10 min, talking", both, lasts=600, least=4, is_quiet=True),
        change(Kill, "kill", "Wi-Fi to LTE, node killed", reported, nodes=3, most=10),
    ]
    return [each for group in groups for each in group]


def scenarios(idle_seconds: float = 3600, pause_seconds: float = LIVELY) -> list[Scenario]:
    """Returns all scenarios in the order of the tables."""
    return [
        *changes(),
        ForgetfulNat(
            name="nat-10s",
            title="NAT forgets after 10 s",
            shape=Shape(udp_mapping=10, tcp_mapping=10),
            pause=pause_seconds,
            least=12,
            per_lane=4,
            is_quiet=True,
        ),
        Steady(name="steady", title="no loss", least=2, most=2),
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
        ColdStart(name="cold", title="a new process", most=10),
        Visit(name="visit", title="a new tab"),
        Upload(name="upload", title="upload at 1 Mbit/s", shape=Shape(rate_up=1e6, queue=1), least=4, most=4),
        Idle(name="idle", title="idle in the foreground", lasts=idle_seconds, least=1, most=1, is_quiet=True),
    ]
