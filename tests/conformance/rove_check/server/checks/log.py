"""Sections 6.1, 6.2 and 6.6: ids, roles, cursors, what an account sees, and pages."""

import hashlib
import os

from ...errors import equal, require
from ...faults import accept_post, on, recode
from ...message import Message
from ..chat import Chat, text
from ..person import Page, Person, roles
from ..violations import violate_first
from ..world import World, check


def _derived(label: str, *parts: int | bytes) -> bytes:
    data = b"".join(it.to_bytes(8, "big") if isinstance(it, int) else it for it in parts)
    return hashlib.sha256(f"rove/1 {label}".encode() + data).digest()[:16]


@check("6.1-1", on("Request", method="CreateGroup").result(nonce=bytes(range(16))))
async def the_ids_of_conversations_are_derived(w: World) -> None:
    (a, b), nonce = await w.people(2), os.urandom(16)
    direct = _derived("direct", *sorted((a.account, b.account)))
    equal("the direct conversation", (await a.call("CreateDirect", peer=b.account)).conversation, direct)
    equal("the same from the other side", (await b.call("CreateDirect", peer=a.account)).conversation, direct)
    equal("the group", (await a.call("CreateGroup", nonce=nonce)).conversation, _derived("group", a.account, nonce))


@check("6.1-2", on("Event", seq=5).change(message_id=lambda it: it.message_id - (1 << 40)))
async def message_ids_rise_and_name_the_shard(w: World) -> None:
    _, chat = await w.alone()
    chat.stream.send(*(text("x", post_no=it) for it in range(1, 11)))
    await chat.event(11)
    events = chat.stream.seen("Event")
    shard = int.from_bytes(chat.conversation[:2], "big") >> 4
    equal("the shards of the message ids", {it.message_id & 0xFFF for it in events}, {shard})
    equal("the times", [it.time_ms for it in events], sorted(it.time_ms for it in events))


@check("6.1-3", on("Event").at("fetch").change(device=0))
async def every_reader_gets_the_same_bytes(w: World) -> None:
    a, b, mine, theirs = await w.pair()
    event = await mine.echo("the same", mentions=[b.account], ext={"Tag": os.urandom(16)})
    equal("the frame for another member", (await theirs.event(event.seq)).raw, event.raw)
    equal("the frame in a page", (await a.log(mine.conversation, event.seq)).events[event.seq].raw, event.raw)


@check("6.1-4", accept_post("Forbidden"))
async def roles_decide_who_posts_and_changes_members(w: World) -> None:
    owner, admin, member = await w.people(3)
    group = await w.group(owner, admin, member)

    async def forbidden(person: Person, *changes: tuple[Person, str]) -> None:
        await person.refused("Forbidden", "ChangeMembers", conversation=group, changes=roles(*changes))

    await forbidden(member, (admin, "None"))
    await forbidden(member, (member, "Admin"))
    await forbidden(owner, (owner, "None"))
    head = (await owner.change(group, (admin, "Admin"))).head
    await forbidden(admin, (member, "Admin"))
    await forbidden(admin, (member, "ReadOnly"), (owner, "Member"))
    equal("the head after one allowed change", (await admin.change(group, (member, "ReadOnly"))).head, head + 1)
    await (await member.open(group)).refused("Forbidden", text("read only"))
    await admin.change(group, (admin, "Member"))
    await member.change(group, (member, "None"))


@check("6.2-1", on("Event", seq=12).at("conversation").drop(), on_each=True)
async def old_and_new_events_follow_the_cursor_without_a_gap(w: World) -> None:
    _, b, chat, _ = await w.pair()
    after = await chat.say()
    # The reader opens while the posts are on their way.
    chat.stream.send(*(text("x" * 2000, post_no=it) for it in range(2, 42)))
    reader = b.begin(chat.conversation, after=after)
    await reader.event(after + 40)
    equal("the first seq", reader.stream.seen("Event")[0].seq, after + 1)


async def _two_stays(w: World) -> tuple[Person, Chat, list[int], list[int]]:
    """Returns a member that has joined twice, the owner's stream, and visible and hidden seqs."""
    a, b = await w.people(2)
    chat = await a.open(await w.group(a))
    hidden = [1, await chat.say("before")]
    seen = [await w.add(a, chat.conversation, b), await chat.say("first stay")]
    seen.append((await a.change(chat.conversation, (b, "None"))).head)
    hidden.append(await chat.say("between"))
    seen += [await w.add(a, chat.conversation, b), await chat.say("second stay")]
    return b, chat, seen, hidden


@check("4.3-1", on("Unavailable", from_=1).change(from_=0))
@check("6.2-2", on("Unavailable", from_=1).change(from_=2))
@check("6.2-13", on("Unavailable").change(reason="Retention"))
async def a_member_gets_the_events_of_its_stays_and_ranges_for_the_rest(w: World) -> None:
    b, chat, seen, hidden = await _two_stays(w)
    reader = await b.open(chat.conversation)
    await reader.event(seen[-1])
    streamed = Page(reader.stream.seen("Event|Unavailable"), reader.opened)
    for where, page in (("stream", streamed), ("page", await b.log(chat.conversation, seen[-1]))):
        equal(f"the events of the {where}", list(page.events), seen)
        equal(f"the reasons of the {where}", {page.reason(seq) for seq in hidden}, {"NotMember"})


@check("6.2-3", on("Opened").after("Posted").change(head=1))
async def opened_is_never_below_the_cursor(w: World) -> None:
    _, b, chat, _ = await w.pair()
    seq = await chat.say()
    first = await b.begin(chat.conversation, after=seq).stream.next("Opened|Closed")
    require(first.struct == "Opened" or first.code == "Behind", f"a cursor at the head got {first}")


@check("6.2-4", recode("LogReplaced", "Behind"), minor=2)
async def a_log_without_the_events_of_the_client_is_replaced(w: World) -> None:
    a, chat = await w.alone()
    event, group = await chat.echo(), chat.conversation
    known = {"seq": event.seq, "message_id": event.message_id}
    await a.open(group, after=event.seq, ext={"KnownEvent": known})
    other = known | {"message_id": event.message_id + 4096}
    for fields in ({"after": event.seq, "ext": {"KnownEvent": other}}, {"after": 99}, {"seen": 99}):
        await a.begin(group, **fields).stream.closed("LogReplaced")
    await a.session.stream("Fetch", Message("Fetch", conversation=group, anchor="Head", limit=1, seen=99)).closed(
        "LogReplaced"
    )


@check("6.2-12", recode("Unavailable", "Unauthenticated"), minor=4)
async def a_server_from_before_a_known_restore_turns_the_client_away(w: World) -> None:
    a = await w.person()
    # A restore after the server's own, and before its present time.
    now = a.session.welcome.server_time_ms
    times = {"Times": {"clock_ms": now, "restored_ms": now - 1}}
    await violate_first(a, "Unavailable", a.hello(ext=times))
    await violate_first(a, "Unavailable", a.hello(ext=times, device=1 << 62))


@check("6.2-14", on("Page").change(head=lambda it: it.head + 1))
async def the_log_of_a_former_member_ends_with_its_removal(w: World) -> None:
    a, b, chat, theirs = await w.pair()
    group, stranger = chat.conversation, await w.person()
    head = (await a.change(group, (b, "None"))).head
    await chat.say("after the removal")
    equal("Closed.last_seq", (await theirs.stream.closed("Forbidden")).last_seq, head)
    again = b.begin(group, seen=head)
    opened = await again.stream.next("Opened")
    equal("the role, head and members of Opened", (opened.role, opened.head, opened.member_count), ("None", head, 0))
    equal("Closed.last_seq of a new stream", (await again.stream.closed("Forbidden")).last_seq, head)
    page = await b.log(group, head)
    equal("the end of a page", (page.end.last, page.end.head), (head, head))
    info = await b.call("GetConversation", conversation=group)
    equal("its ConversationInfo", (info.head, info.member_count, [it.role for it in info.members]), (head, 0, ["None"]))
    await stranger.begin(group).stream.closed("NotFound")
    await stranger.refused("NotFound", "GetConversation", conversation=group)


async def _ten(w: World) -> tuple[Person, Chat]:
    """Returns a log of ten events."""
    a, chat = await w.alone()
    for _ in range(9):
        await chat.say()
    await chat.event(10)
    return a, chat


@check("6.6-1", on("Event", seq=3).at("fetch").drop())
@check("6.6-2", on("Page", first=0).change(first=10, last=10))
@check("6.6-3", on("Fetch", limit=4).change(limit=5))
async def a_page_has_consecutive_seqs_up_to_its_limit(w: World) -> None:
    # The monitor examines the pages.
    a, chat = await _ten(w)
    for backward, at, limit in ((False, 2, 4), (True, 9, 4), (False, 1, 512), (False, 11, 4), (True, 1, 4)):
        page = await a.fetch(chat.conversation, at=at, backward=backward, limit=limit)
        equal("Page.head", page.end.head, 10)


@check("6.6-4", on("Fetch", backward=True, anchor="Seq").change(at=lambda it: it.at + 1))
async def a_page_begins_at_its_anchor_or_ends_before_it(w: World) -> None:
    a, chat = await _ten(w)
    events = chat.stream.seen("Event")
    at_time = next(it.seq for it in events if it.time_ms == events[5].time_ms)
    # 11 is the end of the log.
    anchors = [("Seq", 5, 5), ("Seq", 0, 1), ("Seq", 99, 11), ("Head", 0, 11), ("Time", events[5].time_ms, at_time)]
    anchors += [
        ("MessageId", events[4].message_id, 5),
        ("MessageId", events[4].message_id + 1, 6),
        ("Time", 1 << 60, 11),
    ]
    for anchor, at, seq in anchors:
        forward = await a.fetch(chat.conversation, anchor=anchor, at=at, limit=3)
        equal(f"the first seq at {anchor} {at}", forward.end.first, seq if seq <= 10 else 0)
        backward = await a.fetch(chat.conversation, anchor=anchor, at=at, limit=3, backward=True)
        equal(f"the last seq before {anchor} {at}", backward.end.last, seq - 1)
    unknown = Message("Fetch", conversation=chat.conversation, anchor=0x7001, limit=1)
    await a.session.stream("Fetch", unknown).closed("InvalidArgument")
