"""Section 8.1: settings and rights."""

import os
from typing import Any

from ...codec import decode, varint
from ...errors import equal, require
from ...faults import accept_post, accept_request, on, recode
from ...message import Message
from ...relay import Passage
from ...schema import LIMITS, NUMBERS
from ..chat import deletion, edit, text
from ..person import Person, changes, field
from ..views import entry, settings
from ..world import World, check

# Far above the assigned ids of settings.
UNKNOWN = 10_000


async def refused(person: Person, code: str, conversation: bytes, **values: Any) -> None:
    response = await person.session.ask("ChangeSettings", conversation=conversation, changes=changes(**values))
    equal(f"the code for {values!r:.80} by {person.name}", response.code, code)


def pins(*seqs: int, name: str = "Pin") -> list[dict[str, Any]]:
    return [field("Setting", name, seq) for seq in seqs]


def listed(event: Message) -> list[tuple[int, bytes]]:
    """Returns the changes of an event, in which an id may repeat."""
    return sorted((it.id, it.value) for it in vars(event.ext["Settings"])["fields"]) if "Settings" in event.ext else []


def pairs(fields: list[dict[str, Any]]) -> list[tuple[int, bytes]]:
    return sorted((it["id"], it["value"].encode() if isinstance(it["value"], str) else it["value"]) for it in fields)


def half_applied(message: Message, via: Passage) -> list[Message] | None:
    """Makes only the first change of the first request, and reports an error for it."""
    if message.matches("Request", method="ChangeSettings") and not via.earlier("Request", method="ChangeSettings"):
        return [message.but(body=message.body.but(changes=message.body.changes[:1]))]
    if message.matches("Response", method="ChangeSettings") and not via.earlier("Response", method="ChangeSettings"):
        return [message.but(code="InvalidArgument")]
    return None


@check("8.1-1", half_applied, minor=2)
async def a_request_makes_all_its_changes_or_none(w: World) -> None:
    a, chat = await w.alone()
    group = chat.conversation
    await refused(a, "InvalidArgument", group, Topic="half", Pin=99)
    line = await entry(w, a, group)
    equal("the head and the topic after a refused request", (line.head, settings(line).get("Topic")), (1, None))
    await a.settle(group, Topic="food", MayPost="Admin")
    await a.settle(group, Topic="food", MayPost="Admin", Title="check")
    await a.settle(group, Topic="food", MayEdit="Member")
    equal("the head after two requests with an effect", (await chat.confirm()).head, 3)
    equal("the first changes", listed(await chat.event(2)), pairs(changes(Topic="food", MayPost="Admin")))
    equal("the changes that had an effect", listed(await chat.event(3)), pairs(changes(MayEdit="Member")))


@check("8.1-2", accept_post("Forbidden"), minor=2)
async def the_right_at_the_position_of_a_post_decides(w: World) -> None:
    a, b, owner, member = await w.pair()
    group, seq = owner.conversation, await member.say()
    # The posts race with the change, and the log tells which side of it each one is on.
    member.stream.send(*(text("race", post_no=number) for number in range(2, 12)))
    await a.settle(group, MayPost="Admin", MayEdit="Member")
    change = await owner.stream.next("Event", kind="SettingsChanged")
    for number in range(2, 12):
        outcome = await member.stream.next("Posted|Refused", post_no=number)
        require(
            outcome.struct == "Refused" or outcome.seq < change.seq, f"{outcome} follows the change at {change.seq}"
        )
    # A new stream learns which numbers are used up, also after a temporary code.
    member = await b.open(group, writer=member.writer)
    await member.refused("Forbidden", text("after the change"))
    await member.refused("Forbidden", edit(seq, "after the change"))
    await b.settle(group, Topic="at once")
    await a.settle(group, MayPost=b"", MayEdit=b"")
    await refused(b, "Forbidden", group, Topic="too late")
    await member.say("allowed again")


@check(
    "8.1-3", on("InboxLine").extend(Settings={"fields": [{"id": NUMBERS["Setting"]["Pin"], "value": b"\2\3"}]}), minor=2
)
async def a_deleted_message_loses_its_pin(w: World) -> None:
    a, chat = await w.alone()
    first, second = await chat.say(), await chat.say()
    await a.call("ChangeSettings", conversation=chat.conversation, changes=pins(first, second))
    await chat.say(deletion(first))
    equal("the pins", settings(await entry(w, a, chat.conversation)).get("Pin"), varint(second))


@check("8.1-4", on("InboxLine", role="Admin").extend(Settings={"fields": pins(2)}), minor=3)
async def pins_of_unseen_messages_are_hidden_but_count(w: World) -> None:
    a, b = await w.people(2)
    group = await w.group(a)
    chat = await a.open(group)
    old = [await chat.say() for _ in range(LIMITS["PINS"] - 1)]
    for at in range(0, len(old), LIMITS["SETTINGS"]):
        await a.call("ChangeSettings", conversation=group, changes=pins(*old[at : at + LIMITS["SETTINGS"]]))
    await w.add(a, group, b, "Admin")
    new, newer = await chat.say(), await chat.say()
    await refused(b, "InvalidArgument", group, Pin=old[0])
    await b.settle(group, Pin=new)
    equal("the pins of the new member", settings(await entry(w, b, group)).get("Pin"), varint(new))
    await refused(b, "LimitExceeded", group, Pin=newer)


@check("8.1-5", accept_request("ChangeSettings", "Forbidden"), minor=2)
async def each_setting_needs_its_right(w: World) -> None:
    a, b, chat, _ = await w.pair()
    group, seq = chat.conversation, await chat.say()
    edited: dict[str, Any] = {"Title": "new", "Topic": "new", "Pin": seq, "Unpin": seq, "Keep": 3600}
    rights = {"MayPost": "Admin", "MayAdd": "Member", "MayEdit": "Admin", "MayMentionAll": "Admin"}
    guarded: dict[str, Any] = rights | {"Link": Message("JoinLink", secret=os.urandom(16))}
    for name, value in (("History", b"\1"), ("Data", "{}"))[: a.session.welcome.minor - 2]:
        guarded[name] = value
    unknown = [{"id": UNKNOWN, "value": b"x"}]
    for name, value in edited.items():
        await refused(b, "Forbidden", group, **{name: value})
    await b.refused("Forbidden", "ChangeSettings", conversation=group, changes=unknown)
    await a.settle(group, MayEdit="Member")
    await b.call("ChangeSettings", conversation=group, changes=changes(**edited) + unknown)
    for name, value in guarded.items():
        await refused(b, "Forbidden", group, **{name: value})

    await a.change(group, (b, "Admin"))
    await b.settle(group, **guarded)
    await refused(b, "Forbidden", group, MayAdd="Owner")
    await a.settle(group, MayAdd="Owner")
    for name, value in (("MayAdd", "Admin"), ("MayAdd", b""), ("Link", b"")):
        await refused(b, "Forbidden", group, **{name: value})

    direct = await w.direct(a, b)
    await b.settle(direct, Pin=await (await a.open(direct)).say(), Keep=3600)
    for name, value in (("Title", "new"), ("Topic", "new"), ("MayPost", "Admin")):
        await refused(a, "Forbidden", direct, **{name: value})


@check("8.1-5", recode("LimitExceeded", "InvalidArgument"), minor=2)
async def invalid_and_excessive_settings_have_their_codes(w: World) -> None:
    a, chat = await w.alone()
    group = chat.conversation
    for name, value in (
        ("Title", "x" * (LIMITS["TITLE"] + 1)),
        ("Title", b"\xff"),
        ("Topic", "x" * (LIMITS["TOPIC"] + 1)),
        ("Pin", 1),
        ("Keep", 0),
        ("MayPost", "ReadOnly"),
        ("MayAdd", 60),
        ("Link", Message("JoinLink")),
        ("Link", b"short"),
    ):
        await refused(a, "InvalidArgument", group, **{name: value})
    await a.settle(group, Title="x" * LIMITS["TITLE"], Topic="x" * LIMITS["TOPIC"])
    long = "1" * (LIMITS["OTHER_SETTINGS_BYTES"] + 1)
    many = [{"id": UNKNOWN + number, "value": b"x"} for number in range(LIMITS["OTHER_SETTINGS"] + 1)]
    for excess in (many, [{"id": UNKNOWN, "value": long}], changes(Data=f'"{long[2:]}"')):
        await a.refused("LimitExceeded", "ChangeSettings", conversation=group, changes=excess)
    await a.call("ChangeSettings", conversation=group, changes=many[1:])


@check("8.1-6", on("Event", kind="SettingsChanged").extend(Settings=None), minor=2)
async def events_have_the_changes_and_entries_the_values(w: World) -> None:
    a, chat = await w.alone()
    group, first, second, third = chat.conversation, await chat.say(), await chat.say(), await chat.say()

    async def announces(fields: list[dict[str, Any]], title: str) -> Message:
        await a.call("ChangeSettings", conversation=group, changes=fields)
        event = await chat.stream.next("Event", kind="SettingsChanged")
        equal("the title in the event", decode("SettingsChanged", event.body).title, title)
        return event

    event = await announces(changes(Title="one"), "one")
    require("Settings" not in event.ext, "the event of a new title has the extension Settings")
    unknown = [{"id": UNKNOWN, "value": b"x"}]
    for fields in (
        changes(Title="two", Topic="food", MayPost="Admin") + unknown + pins(third, first, second),
        changes(MayPost=b"", Unpin=first),
    ):
        equal("the changes in the event", listed(await announces(fields, "two")), pairs(fields))
    line = await entry(w, a, group)
    expected = {"Topic": b"food", "Pin": varint(third) + varint(second), UNKNOWN: b"x"}
    equal("the title and the settings of the entry", (line.title, settings(line)), ("two", expected))
