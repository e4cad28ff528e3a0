"""Sections 3.2, 3.6, 3.7 and 5: moves, silence, presence, 0-RTT and unknown codes."""

from typing import Any

from ...errors import CheckError, UnsupportedError, equal
from ...faults import close, on
from ...message import Message
from ...relay import Passage
from ..front import Front, has_datagrams, silence
from ..scripts import UNKNOWN_CODE, closed, eventually, intolerant, stream, unanswered_post
from ..stage import DisturbedError, Stage, check
from ..tap import Step

# The shortest interval that streams.md allows. A client may wait a quarter longer.
HEARTBEAT_S = 15
LONGEST_PAUSE_S = HEARTBEAT_S * 1.25


def go_away(*nodes: Front) -> Message:
    alternatives = [{"address": it.node.authority} for it in nodes]
    return Message("GoAway", code="GoingAway", deadline_ms=120_000, alternatives=alternatives)


async def keeps_session(s: Stage, where: Step, after: str) -> None:
    await s.hears()
    await s.quiet()
    if not s.is_alive(where):
        raise DisturbedError(f"the client gives up its session after {after}")


@check("3.2-8", on("GoAway").change(alternatives=[]))
async def the_client_moves_to_the_alternative_of_go_away(s: Stage) -> None:
    other = await s.node()
    await s.start()
    control = await s.undisturbed(lambda: stream(s, "control"))
    s.script(on("Welcome").when(lambda _, via: via.relay is s.front).add(go_away(other)))
    s.inject(control, go_away(other))
    await s.until(lambda: [it for it in s.got("Opened") if it.relay is other], "a session at the alternative")
    await s.hears()


@check("3.2-8", intolerant(on("GoAway"), "FrameUnexpected"))
async def go_away_may_come_before_welcome_and_twice(s: Stage) -> None:
    s.script(on("Welcome").then(lambda welcome, _: [go_away(), welcome, go_away()]))
    await s.begin()
    await s.posts("hello")


@check("3.2-12", on("GoAway").bounce(close("None")))
async def the_client_stays_if_no_alternative_accepts_it(s: Stage) -> None:
    other = await s.node()
    s.script(on("Hello").when(lambda _, via: via.relay is other).bounce(close("GoingAway")))
    await s.start()

    async def attempt() -> None:
        control = await stream(s, "control")
        s.inject(control, go_away())
        await keeps_session(s, control, "a GoAway without alternatives")
        s.inject(control, go_away(other))
        await keeps_session(s, control, "a GoAway whose alternative rejects it")

    await s.undisturbed(attempt)
    s.cut(close("GoingAway"))
    await s.hears("after the end of the session")


def hello_again(message: Message, via: Passage) -> list[Message]:
    hello = next(it for it in via.relay.log if it.pipe is via.pipe and it.message.struct == "Hello")
    assert isinstance(hello, Step) and isinstance(via, Step)
    via.back(hello, [hello.message])
    return [message]


@check("3.2-2", on("Event", body=b"moved").then(hello_again), carriers=("quic",))
async def a_new_source_port_causes_no_second_hello(s: Stage) -> None:
    opened = await s.begin()
    if not opened.pipe or opened.pipe.client.carrier != "quic":
        raise UnsupportedError("the client does not use QUIC")
    # The relay learns the new port from the client's next packet, which a post causes at once.
    s.front.nat.mapping += 1
    post = None if s.is_serial else s.post("from a new port")
    seq = await s.chat.say("moved")
    await s.until(lambda: s.reported(seq), "that messages arrive at the new port", wait_s=30)
    if post:
        await s.success(post)


@check("3.6-5", on("Hello").after("Event", body=b"last").drop(), waits_s=5 * LONGEST_PAUSE_S)
async def a_silent_connection_is_given_up(s: Stage) -> None:
    s.script(on("Welcome").change(heartbeat_ms=HEARTBEAT_S * 1000))
    opened = await s.begin()
    if not (opened.pipe and has_datagrams(opened.pipe)):
        raise UnsupportedError("the client has no datagrams, and so no heartbeats")
    await s.hears("last")
    since = s.now
    for pipe in s.front.pipes:
        silence(pipe)
    if not s.is_serial:
        # A client should then send its heartbeats early.
        s.post("into the silence")
    await s.until(lambda: s.sent("Hello", since), "a new session", wait_s=4 * LONGEST_PAUSE_S)
    await s.hears("after the silence")


async def watching(s: Stage, *accounts: int) -> Step:
    """Returns the datagrams of a session that watches the accounts, and gets no real presence."""
    for account in accounts:
        await s.do("presence", account=str(account))
    where = await stream(s, "datagram")

    def is_watching() -> bool:
        sets = [it.message.body.accounts for it in s.sent("Request", method="Watch") if it.pipe is where.pipe]
        return bool(sets) and set(accounts) <= {it.account for it in sets[-1]}

    await s.until(lambda: is_watching() or not s.is_alive(where), "Watch from the client")
    return where


async def is_online(s: Stage, account: int) -> Any:
    return (await s.do("presence", account=str(account))).as_dict().get("online")


async def announce(s: Stage, where: Step, continues: int, *items: dict[str, Any]) -> None:
    """Sends a datagram of presence until the client shows its last item."""

    async def look() -> bool:
        if not s.is_alive(where):
            raise DisturbedError("the client leaves each session")
        s.inject(where, Message("Presence", version=continues), Message("Presence", items=items, version=continues + 1))
        return bool(await is_online(s, items[-1]["account"]) == (items[-1]["status"] == "Online"))

    await eventually(s, look, bool, f"that the client shows the account as {items[-1]['status']}")


def item(account: int, status: str, incarnation: int, version: int) -> dict[str, Any]:
    return {"account": account, "status": status, "incarnation": incarnation, "version": version}


def as_newest(presence: Message) -> None:
    presence.items = [{**it, "incarnation": 9} if it["status"] == "Offline" else it for it in presence.items]


@check("3.6-2", on("Presence", items=bool).edit(as_newest))
async def the_newest_item_of_presence_wins_within_a_session(s: Stage) -> None:
    s.script(on("Presence").drop(), on("HeartbeatAck").change(presence_version=0))
    peer, marker = s.peer.account, (await s.world.person(connect=False)).account
    await s.start()

    async def attempt() -> None:
        where = await watching(s, peer, marker)
        await announce(s, where, 0, item(marker, "Offline", 1, 1), item(peer, "Online", 5, 10))
        older = [item(peer, "Offline", 5, 9), item(peer, "Offline", 4, 99)]
        await announce(s, where, 1, *older, item(marker, "Online", 10, 2))
        if not await is_online(s, peer):
            raise (CheckError if s.is_alive(where) else DisturbedError)(
                "an older item of Presence has replaced a newer one"
            )
        s.cut()
        await announce(s, await watching(s, peer), 0, item(peer, "Offline", 1, 1))

    await s.undisturbed(attempt)


@check("3.6-7", on("Heartbeat", presence_version=1).change(presence_version=3), waits_s=LONGEST_PAUSE_S)
async def heartbeats_name_the_presence_before_a_loss(s: Stage) -> None:
    s.script(on("Presence").drop())
    s.script(on("Welcome").change(heartbeat_ms=HEARTBEAT_S * 1000), on("HeartbeatAck").change(presence_version=3))
    await s.start()

    async def attempt() -> None:
        where = await watching(s, s.peer.account)
        await announce(s, where, 0, item(s.peer.account, "Online", 1, 1))
        await announce(s, where, 2, item(s.peer.account, "Offline", 1, 3))
        # A heartbeat with the version 0 may still be on its way.
        since = s.now
        await s.hears()

        def beats() -> list[int]:
            return [it.message.presence_version for it in s.sent("Heartbeat", since) if it.pipe is where.pipe]

        await s.until(
            lambda: any(beats()) or not s.is_alive(where), "a heartbeat with a presence version", LONGEST_PAUSE_S
        )
        if not any(beats()):
            raise DisturbedError("the client leaves each session")
        equal("the presence version after the datagrams 1 and 3", max(beats()), 1)

    await s.undisturbed(attempt)


@check("3.7-7", on("Post").after("Lost", why="cut").drop(), carriers=("quic",))
async def posts_are_sent_again_after_rejected_early_data(s: Stage) -> None:
    await s.begin()
    post, _ = await unanswered_post(s, text="hello")
    s.front.forget_tickets()
    before, since = s.front.resumptions, s.cut()
    await s.sends("Hello", since)
    if s.front.resumptions == before:
        raise UnsupportedError("the client does not use 0-RTT")
    await s.success(post)
    await s.has_posted("hello")


@check("5.0-1", on("Close", code=UNKNOWN_CODE).down().change(code="Revoked"))
async def an_unknown_code_counts_as_temporary(s: Stage) -> None:
    s.end_stream(await s.begin(), closed(UNKNOWN_CODE))
    await s.settled()
    s.cut(Message("Close", code=UNKNOWN_CODE))
    await s.hears("after the unknown code")
