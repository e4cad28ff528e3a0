"""Sections 6.8, 6.9 and 8.3: unread messages, and mentions."""

from ...errors import equal, require
from ...faults import on
from ...relay import Rule
from ...schema import LIMITS
from ..chat import deletion, edit, reaction
from ..views import entry, unread
from ..world import World, check


def counting_one_more() -> Rule:
    return on("InboxLine").having("Unread").edit(lambda it: setattr(it.ext["Unread"], "messages", unread(it)[0] + 1))


@check("6.9-3", counting_one_more(), minor=2)
async def an_entry_counts_the_unread_messages_of_others(w: World) -> None:
    a, b, writer, reader = await w.pair()
    group = writer.conversation
    first, second = await writer.say(mentions=[b.account]), await writer.say(mentions=[a.account])
    await reader.say("its own", mentions=[b.account])
    third = await writer.say(mentions=[b.account, b.account])
    await writer.say(reaction(first, mentions=[b.account]))
    await writer.say(edit(second, "new"))
    await a.settle(group, Title="new")
    line = await entry(w, b, group)
    equal("the unread messages and mentions", unread(line), (3, [first, third]))
    equal("the authors of the mentions", {it.author for it in line.ext["Unread"].mentions}, {a.account})
    reader.mark(second)
    line = await entry(w, b, group, lambda it: it.read == second, "has the new read position")
    equal("the unread messages and mentions after Mark", unread(line), (1, [third]))

    seqs = [await writer.say(mentions=[b.account]) for _ in range(LIMITS["UNREAD_MENTIONS"] + 1)]
    equal("the number and the newest mentions", unread(await entry(w, b, group)), (len(seqs) + 1, seqs[1:]))


@check("6.9-1", counting_one_more(), minor=3)
async def deleted_messages_and_blocked_authors_are_not_unread(w: World) -> None:
    a, b, writer, _ = await w.pair()
    group = writer.conversation
    first, second = [await writer.say(mentions=[b.account]) for _ in range(2)]
    await writer.say(deletion(second))
    equal("the unread messages and mentions after a deletion", unread(await entry(w, b, group)), (1, [first]))
    await b.call("Block", account=a.account, blocked=True)
    await entry(w, b, group, lambda it: unread(it) == (0, []), "leaves out the messages of a blocked account")
    await b.call("Block", account=a.account, blocked=False)
    await entry(w, b, group, lambda it: unread(it) == (1, [first]), "counts the message again after the block")


@check("6.9-2", on("InboxLine", role="None").extend(Unread={"messages": 1}), minor=2)
async def nothing_from_before_a_removal_is_unread(w: World) -> None:
    a, b, writer, _ = await w.pair()
    group = writer.conversation
    root = await writer.say(mentions=[b.account], ext={"Everyone": b""})
    await writer.say(refers_to=root, mentions=[b.account], ext={"Thread": root})
    await a.change(group, (b, "None"))
    await writer.say(mentions=[b.account])
    equal("what is unread for a former member", unread(await entry(w, b, group)), (0, []))
    await w.add(a, group, b)
    seq = await writer.say(mentions=[b.account])
    equal("what is unread after the return", unread(await entry(w, b, group)), (1, [seq]))


@check("6.8-9", on("Post", kind="Edit").extend(Mentions=None), minor=3)
async def an_edit_with_mentions_replaces_those_of_its_message(w: World) -> None:
    _, b, writer, reader = await w.pair()
    group, replacing = writer.conversation, {"Mentions": b""}
    old, seq = await writer.say(), await writer.say()
    for mentions, ext, expected in (
        ([b.account], {}, [seq]),
        ([b.account], {"Everyone": b""}, [seq]),
        ([], {}, []),
        ([], {"Everyone": b""}, [seq]),
        ([], {}, []),
    ):
        await writer.say(edit(seq, "new", mentions=mentions, ext=replacing | ext))
        equal(f"what is unread after an edit with {mentions} {ext}", unread(await entry(w, b, group)), (2, expected))
    reader.mark(old)
    await entry(w, b, group, lambda it: it.read == old, "has the new read position")
    await writer.say(edit(old, "new", mentions=[b.account], ext=replacing))
    equal("what is unread after an edit of a read message", unread(await entry(w, b, group)), (1, []))


@check("6.8-10", on("Event", kind="Edit").after("Event", kind="Edit").change(mentions=[]), minor=3)
async def an_edit_without_mentions_keeps_them(w: World) -> None:
    _, b, writer, _ = await w.pair()
    first, second, third = await writer.say(mentions=[b.account]), await writer.say(), await writer.say()
    await writer.say(edit(first, "new"))
    await writer.say(edit(second, "new", mentions=[b.account]))
    await writer.say(edit(third, "new", mentions=[b.account], ext={"Mentions": b"", "Everyone": b""}))
    last = await writer.echo(edit(third, "newer"))
    equal("the mentions of the later edit", [it.account for it in last.mentions], [b.account])
    require(last.ext.keys() >= {"Mentions", "Everyone"}, f"the extensions of the earlier edit are not in {last}")
    equal("what is unread", unread(await entry(w, b, writer.conversation)), (3, [first, third]))


@check("8.3-1", on("Event", kind="Message").extend(Everyone=b""), minor=3)
async def mentioning_everyone_needs_the_right_and_a_timeline(w: World) -> None:
    a, b, owner, member = await w.pair()
    group, everyone = owner.conversation, {"Everyone": b""}
    allowed = await member.echo(ext=everyone)
    require("Everyone" in allowed.ext, "a member of a small group cannot mention everyone")
    reply = await member.echo(refers_to=allowed.seq, ext=everyone | {"Thread": allowed.seq})
    stripped = [reply, await member.echo(edit(reply.seq, "new", ext=everyone | {"Mentions": b""}))]
    await a.settle(group, MayMentionAll="Admin")
    stripped.append(await member.echo(ext=everyone))
    stripped.append(await member.echo(edit(stripped[-1].seq, "new", ext=everyone | {"Mentions": b""})))
    stripped.append(await (await a.open(await w.direct(a, b))).echo(ext=everyone))
    for event in stripped:
        require("Everyone" not in event.ext, f"Everyone is not removed from {event}")
    equal("what is unread for the owner", unread(await entry(w, a, group)), (2, [allowed.seq]))
    require("Everyone" in (await owner.echo(ext=everyone)).ext, "the owner cannot mention everyone")
