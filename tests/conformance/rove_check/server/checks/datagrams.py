"""Section 3.6, and the leases of 3.2: heartbeats, presence and typing."""

from ...errors import equal, require
from ...faults import on
from ...message import Message
from ...schema import LIMITS
from ..person import Person
from ..session import repeating
from ..world import World, check


async def _sees(watcher: Person, other: Person, status: str) -> None:
    """Waits until the newest presence of `other` has this status."""
    datagrams = watcher.session.datagrams

    def newest() -> Message | None:
        items = [it for frame in datagrams.seen("Presence") for it in frame.items if it.account == other.account]
        item = max(items, key=lambda it: (it.incarnation, it.version), default=None)
        return item if item and item.status == status else None

    # Each heartbeat asks for all presence again, so a lost datagram does no harm.
    waiting = watcher.session.until(newest, f"the presence {status} of {other.name}")
    await repeating(lambda: datagrams.send(Message("Heartbeat", number=1)), waiting)


async def _watching(w: World) -> tuple[Person, Person]:
    a, b = await w.people(2)
    await w.direct(a, b)
    await a.call("Watch", accounts=[b.account])
    await _sees(a, b, "Online")
    return a, b


@check("3.2-13", on("Suspend", state="Leaving").change(state="Foreground"))
async def an_account_is_online_while_a_device_has_a_lease(w: World) -> None:
    a, b = await _watching(w)
    b.session.control.send(Message("Suspend", state="Leaving"))
    await _sees(a, b, "Offline")
    await b.connect()
    await _sees(a, b, "Online")
    b.session.close()
    await _sees(a, b, "Offline")


@check("3.6-1", on("HeartbeatAck").change(presence_version=0), on_each=True)
async def a_heartbeat_is_answered_and_brings_lost_presence(w: World) -> None:
    a, b = await _watching(w)
    sent = max(it.version for it in a.session.datagrams.seen("Presence"))
    a.session.datagrams.forget()
    await _sees(a, b, "Online")
    answer = await a.session.heartbeat(presence_version=sent)
    require(answer.presence_version >= sent, f"HeartbeatAck names a version of presence below {sent}")


@check("3.6-3", on("Heartbeat").bounce(Message("HeartbeatAck", number=1)), on_each=True)
async def a_datagram_before_hello_has_no_effect(w: World) -> None:
    session = await w.dial()
    session.datagrams.send(Message("Heartbeat", number=1))
    session.stream("Control")
    await w.quiet()
    session.datagrams.none("HeartbeatAck")
    await (await w.person()).session.heartbeat()


@check("3.6-4", on("Typing").down().change(account=1))
async def typing_names_its_sender_and_needs_the_right_to_post(w: World) -> None:
    a, b, c = await w.people(3)
    group = await w.group(a, b)
    await a.open(group)
    await b.open(group)

    async def types(sender: Person, reader: Person) -> Message:
        typing = Message("Typing", conversation=group, account=c.account, typing=True)
        return await repeating(lambda: sender.session.datagrams.send(typing), reader.session.datagrams.next("Typing"))

    c.session.datagrams.send(Message("Typing", conversation=group, typing=True))
    await c.session.heartbeat()
    equal("the account of Typing", (await types(a, b)).account, a.account)
    await a.change(group, (b, "ReadOnly"))
    await b.sync(group)
    b.session.datagrams.send(Message("Typing", conversation=group, typing=True))
    await w.quiet()
    a.session.datagrams.none("Typing", account=lambda it: it != a.account)
    b.session.datagrams.none("Typing", account=c.account)
    c.session.datagrams.none("Typing")


@check("3.6-6", on("Presence", items=bool).change(version=1))
async def each_datagram_of_presence_has_a_new_version(w: World) -> None:
    a, b = await _watching(w)
    b.session.close()
    await _sees(a, b, "Offline")
    versions, continued = [], 0
    for frame in a.session.datagrams.seen("Presence"):
        if frame.items:
            require(frame.version > continued, f"the version {frame.version} continues {continued}")
            versions.append(frame.version)
        else:
            continued = frame.version
    require(len(set(versions)) == len(versions), f"two datagrams have one version: {versions}")


@check("3.6-8", on("Heartbeat").having("Quiet").drop(), on_each=True)
async def a_quiet_heartbeat_is_answered_if_the_server_has_news(w: World) -> None:
    a, _ = await _watching(w)
    await a.session.heartbeat({"Quiet": b""}, presence_version=0)


@check("3.6-9", on("Request", method="Watch").result(accounts=[]))
async def watch_brings_the_presence_of_each_account_and_its_changes(w: World) -> None:
    a, b = await _watching(w)
    b.session.close()
    await _sees(a, b, "Offline")
    await a.connect()
    await a.call("Watch", accounts=[b.account])
    await _sees(a, b, "Offline")


@check("4.5-1", on("Presence", items=bool).change(items=[{}] * 257), carriers=("websocket",))
async def a_full_set_of_accounts_arrives_in_frames_within_the_limit(w: World) -> None:
    a, b = await w.people(2)
    await w.direct(a, b)
    await a.call("Watch", accounts=[(1 << 62) + it for it in range(LIMITS["WATCHED_ACCOUNTS"] - 1)] + [b.account])
    await _sees(a, b, "Online")
