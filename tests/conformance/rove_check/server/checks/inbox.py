"""Sections 3.3, 6.5 and 6.7: the inbox, marks and receipts."""

from ...codec import decode
from ...errors import equal, require
from ...faults import on, recode
from ...message import Message
from ..chat import Chat, reaction, text
from ..person import Person, field, values
from ..violations import violate
from ..world import World, check

OPEN = Message("InboxOpen")


@check("3.3-1", recode("FrameUnexpected", "LimitExceeded"))
async def inbox_open_comes_once(w: World) -> None:
    await violate(await w.person(connect=False), "FrameUnexpected", "inbox", OPEN, OPEN)


@check("3.3-2", on("InboxLine", head=2).drop(), on_each=True)
async def the_inbox_has_all_that_changed_after_its_cursors(w: World) -> None:
    a = await w.person()
    groups = [await w.group(a) for _ in range(3)]
    await a.inbox().next("InboxSynced")
    entries = a.inbox().seen("InboxLine")
    equal("the conversations before InboxSynced", {it.conversation for it in entries}, set(groups))
    cursors = {it.partition: it.last_message_id for it in sorted(entries, key=lambda it: it.last_message_id)}
    await a.connect()
    await (await a.open(groups[1])).say()
    listed = [{"partition": partition, "message_id": newest} for partition, newest in cursors.items()]
    inbox = a.session.stream("Inbox", Message("InboxOpen", cursors=listed))
    await inbox.next("InboxSynced")
    require(inbox.seen("InboxLine", conversation=groups[1], head=2), "a change after the cursors has no entry")
    await inbox.next("InboxLine", conversation=await w.group(a))
    await inbox.next("InboxSynced")


@check("3.3-3", on("InboxLine", head=lambda head: head > 20).change(head=20))
async def the_last_change_of_a_burst_has_an_entry(w: World) -> None:
    a, b = await w.people(2)
    chat = await a.open(await w.group(a, b))
    await b.inbox().next("InboxSynced")
    chat.stream.send(*(text("burst", post_no=it) for it in range(1, 31)))
    await b.entry(chat.conversation, head=(await chat.stream.next("Posted", post_no=30)).seq)


@check("3.3-5", on("InboxOpen").change(cursors=[]), minor=3)
async def an_entry_that_a_cursor_ahead_of_the_node_covers_is_not_sent(w: World) -> None:
    a = await w.person()
    entry = await a.entry(await w.group(a))
    # To the node, a cursor from the next hour looks as if it lagged.
    cursor = {"partition": entry.partition, "message_id": entry.last_message_id + (3_600_000 << 22)}
    inbox = (await a.connect()).stream("Inbox", Message("InboxOpen", cursors=[cursor]))
    await inbox.next("InboxSynced|Closed")
    inbox.none("InboxLine")


@check("6.5-4", on("InboxLine").after("Mark").drop(), minor=4)
async def a_quiet_stream_sends_its_delayed_entry_on_request(w: World) -> None:
    a, b = await w.people(2)
    chat = await a.open(await w.group(a, b))
    await b.inbox().next("InboxSynced")
    for is_ended in (False, True):
        quiet, seq = await b.open(chat.conversation, ext={"Quiet": b""}), await chat.say()
        await quiet.event(seq)
        mark = Message("Mark", delivered=seq, read=seq)
        quiet.stream.send(mark, Message("End") if is_ended else mark)
        await b.entry(chat.conversation, head=seq, read=seq)


@check("6.5-5", on("InboxLine").having("LastMessage").extend(LastMessage=None), minor=3)
async def an_entry_has_all_that_a_list_shows(w: World) -> None:
    a, b = await w.people(2)
    direct, chat = await w.direct(a, b), await a.open(await w.group(a, b))
    group, message = chat.conversation, await chat.echo("newest")
    entry = await b.entry(group, head=message.seq)
    equal("the entry", (entry.kind, entry.role, entry.title, entry.peer), ("Group", "Member", "check", 0))
    equal(
        "its event",
        (entry.last_message_id, entry.event and decode("Event", entry.event)),
        (message.message_id, message),
    )
    equal("its Members", entry.ext.get("Members"), 2)
    entry = await b.entry(group, head=await chat.say(reaction(message.seq)))
    require(
        "LastMessage" in entry.ext and entry.ext["LastMessage"].seq == message.seq,
        "LastMessage does not name the message",
    )
    await b.call("SetPreferences", conversation=group, preferences=[field("Preference", "Favourite", 1)])
    entry = await b.entry(group, lambda it: "Preferences" in it.ext, what="with Preferences")
    equal("its preferences", values("Preference", entry.ext["Preferences"].preferences), {"Favourite": b"\1"})
    require(entry.ext.get("Changed", 0) > entry.last_message_id, "Changed does not name the change of the preference")
    head = (await a.change(group, (b, "None"))).head
    await a.settle(group, Title="later")
    await b.connect()
    entry = await b.entry(group, role="None")
    equal("the entry of a former member", (entry.title, entry.head, entry.read), ("check", head, head))
    equal("its extensions", {"Members", "Settings", "LastMessage"} & set(entry.ext), set())
    await b.entry(direct, kind="Direct", peer=a.account, title="")


async def _read(person: Person, chat: Chat, seq: int) -> None:
    await person.entry(chat.conversation, read=seq)


@check("6.7-1", on("Receipt", read=lambda read: read > 4).change(read=999, delivered=999))
async def a_mark_never_lowers_a_position_nor_passes_the_head(w: World) -> None:
    _, b, mine, theirs = await w.pair()
    seqs = [await mine.say() for _ in range(4)]
    await theirs.event(seqs[-1])
    theirs.mark(seqs[1])
    await _read(b, theirs, seqs[1])
    theirs.mark(seqs[0])
    # The entry for this post follows the lower mark.
    entry = await b.entry(mine.conversation, head=await theirs.say(reaction(seqs[0])))
    equal("the read position after a lower mark", entry.read, seqs[1])
    theirs.mark(999)
    receipt = await mine.stream.next("Receipt", account=b.account, read=lambda read: read > seqs[1])
    equal("the positions after a mark above the head", (receipt.delivered, receipt.read), (entry.head, entry.head))


@check(
    "6.7-4",
    on("Response", method="MarkDelivered").after("Response", method="MarkDelivered").change(code="Forbidden"),
    minor=3,
)
async def a_delivery_is_answered_alike_whether_it_is_shown_or_not(w: World) -> None:
    a, b = await w.people(2)
    chat = await a.open(await w.group(a, b))
    seqs = [await chat.say() for _ in range(2)]
    await b.sync(chat.conversation)
    await b.call("MarkDelivered", conversations=[{"conversation": chat.conversation, "delivered": seqs[0]}])
    await chat.stream.next("Receipt", account=b.account, delivered=seqs[0])
    await b.call("SetPrivacy", presence="Conversations", activity=False)
    for conversation in (chat.conversation, bytes(range(16))):
        await b.call("MarkDelivered", conversations=[{"conversation": conversation, "delivered": seqs[1]}])
    await w.quiet()
    chat.stream.none("Receipt", account=b.account, delivered=seqs[1])


@check("6.7-5", on("Opened").after("Mark").change(read=1), minor=2)
async def the_devices_of_an_account_share_one_read_position(w: World) -> None:
    a, b = await w.people(2)
    mine = await a.open(await w.group(a))
    equal("the creator's first position", mine.opened.read, 1)
    await mine.say()
    joined = await w.add(a, mine.conversation, b)
    theirs, other = await b.open(mine.conversation), await b.log_in()
    equal("a new member's first position", theirs.opened.read, joined - 1)
    seq = (await theirs.event(await mine.say())).seq
    theirs.mark(seq)
    await _read(other, theirs, seq)
    equal("Opened.read of the other device", (await other.open(mine.conversation)).opened.read, seq)
    await _read(other, theirs, await theirs.say("this moves the position"))


@check("6.7-6", on("Receipt").after("Mark").change(delivered=lambda it: it.read))
async def receipts_come_when_they_rise_and_after_opened(w: World) -> None:
    a, b, mine, theirs = await w.pair()
    first, second = await mine.say(), await mine.say()
    await theirs.event(second)
    theirs.mark(first, delivered=second)
    await mine.stream.next("Receipt", account=b.account, read=first, delivered=second)
    await (await a.open(mine.conversation)).stream.next("Receipt", account=b.account, read=first)
