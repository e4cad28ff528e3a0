"""Section 8.8: history for new members."""

from ...errors import equal
from ...faults import on
from ...message import Message
from ..chat import text
from ..person import Person
from ..views import entry, replay, search, unread, whole_log
from ..world import World, check
from .links import new_link

ON, OFF = b"\1", b""


async def messages(person: Person, group: bytes) -> list[int]:
    """Returns the seqs of the messages that the account sees."""
    return [seq for seq, event in (await whole_log(person, group)).events.items() if event.kind == "Message"]


@check(
    "8.8-1",
    on("Request", method="CreateGroup").change(
        method="CreateGroupWith", body=lambda it: it.body.but(struct="CreateGroupWith", shares_history=True)
    ),
    minor=3,
)
async def a_new_member_sees_the_shared_periods(w: World) -> None:
    a, b = await w.people(2)
    group = await w.group(a)
    chat = await a.open(group)
    seqs = [await chat.say()]
    for value in (ON, OFF, ON):
        await a.settle(group, History=value)
        seqs.append(await chat.say())
    shared = [seqs[1], seqs[3]]
    await w.add(a, group, b)
    equal("the messages in pages", await messages(b, group), shared)
    events = (await replay(b, group)).events
    equal("the messages on a stream", [seq for seq in seqs if seq in events], shared)
    equal("the changes of the setting", sum(it.kind == "SettingsChanged" for it in events.values()), 3)
    equal("the hits of a search", await search(b, "hello"), shared[::-1])


@check("8.8-1", on("Request", method="CreateGroupWith").result(shares_history=False), minor=3)
async def an_account_that_asks_gets_the_history_only_as_a_member(w: World) -> None:
    a, b = await w.people(2)
    group = await w.group(a, shares_history=True)
    seq = await (await a.open(group)).say()
    await b.call("Join", **await new_link(a, group, approval=True))
    equal("the head of the account that asks", (await entry(w, b, group)).head, 0)
    equal("its page", (await b.fetch(group)).frames, [])
    equal("its hits", await search(b, "hello", conversation=group), [])
    await w.add(a, group, b)
    equal("the first seqs of the new member", list((await whole_log(b, group)).events)[:2], [1, seq])


@check(
    "8.8-2",
    on("Event", kind="Message")
    .at("fetch")
    .after("Request", method="ChangeSettings", body=lambda it: not it.changes[0].value)
    .after("Page")
    .then(lambda it, _: [Message("Unavailable", from_=it.seq, to=it.seq, reason="NotMember")]),
    minor=3,
)
async def a_change_of_the_setting_leaves_what_members_see(w: World) -> None:
    a, b, c = await w.people(3)
    group = await w.group(a, shares_history=True)
    chat = await a.open(group)
    shared = await chat.say()
    await w.add(a, group, b)
    equal("the messages of a member who came with the setting", await messages(b, group), [shared])
    await a.settle(group, History=OFF)
    await w.add(a, group, c)
    equal("its messages after the end of the setting", await messages(b, group), [shared])
    await a.change(group, (b, "None"))
    await a.settle(group, History=ON)
    later = await chat.say()
    equal("the messages of a former member", await messages(b, group), [shared])
    equal("the messages of a member who came without the setting", await messages(c, group), [later])
    await a.change(group, (c, "None"))
    absent = await chat.say()
    await w.add(a, group, c)
    equal("its messages after a return (ROVE-8.8-1)", await messages(c, group), [later, absent])


@check("8.8-3", on("InboxLine", role="Member").extend(Unread={"messages": 2}), minor=3)
async def shared_history_is_not_unread(w: World) -> None:
    a, b = await w.people(2)
    group = await w.group(a, shares_history=True)
    chat = await a.open(group)
    root = await chat.say(mentions=[b.account], ext={"Everyone": b""})
    await chat.say(text("reply", refers_to=root, mentions=[b.account], ext={"Thread": root}))
    await w.add(a, group, b)
    equal("what is unread after the join", unread(await entry(w, b, group)), (0, []))
    await chat.say()
    equal("what is unread after a further message", unread(await entry(w, b, group)), (1, []))
