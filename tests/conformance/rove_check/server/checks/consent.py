"""Section 6.11: requests, invitations, blocks and privacy."""

import os

from ...errors import equal, require
from ...faults import accept_post, on
from ...message import Message
from ...schema import LIMITS
from ..chat import Chat, deletion, reaction, text
from ..person import Person, roles
from ..session import repeating
from ..views import catch_up, entry, inbox, replay, require_never_got, standing, unread, whole_log
from ..world import World, check


async def presence(watcher: Person, watched: Person) -> None:
    """Watches an account, and waits for its presence. A heartbeat brings back a lost datagram."""
    await watcher.call("Watch", accounts=[watched.account])
    datagrams = watcher.session.datagrams
    await repeating(
        lambda: datagrams.send(Message("Heartbeat", number=1)),
        datagrams.next("Presence", lambda it: any(item.account == watched.account for item in it.items)),
    )


def require_offline(watcher: Person) -> None:
    for frame in watcher.session.datagrams.seen("Presence"):
        for item in frame.items:
            require(item.matches("PresenceItem", status="Offline", last_seen_ms=0), f"{watcher.name} has got {item}")


async def be_active(person: Person, chat: Chat) -> None:
    """Does all that causes receipts and typing."""
    head = (await chat.confirm()).head
    chat.mark(head)
    person.session.datagrams.send(Message("Typing", conversation=chat.conversation, typing=True))
    if person.session.welcome.minor >= 3:
        await person.call("MarkDelivered", conversations=[{"conversation": chat.conversation, "delivered": head}])


async def require_unnoticed(w: World, conversation: bytes, *pairs: tuple[Person, Person]) -> None:
    """Fails if, in new sessions, the first person of a pair notices the second one."""
    chats = {}
    for person in dict.fromkeys(person for pair in pairs for person in pair):
        await person.connect()
        chats[person] = await person.open(conversation)
    for watcher, watched in pairs:
        await presence(watcher, watched)
        await be_active(watched, chats[watched])
    await w.quiet()
    for watcher, watched in pairs:
        require_offline(watcher)
        chats[watcher].stream.none("Receipt", account=watched.account)
        watcher.session.datagrams.none("Typing", account=watched.account)


async def has_standing(w: World, person: Person, conversation: bytes, expected: str | None) -> Message:
    return await entry(w, person, conversation, lambda it: standing(it) == expected, f"has the standing {expected}")


async def inviting(w: World, owner: Person, guest: Person) -> bytes:
    """Returns a group to which the guest is only invited, also on a server without requests."""
    await guest.call("SetPrivacy", presence="Nobody", activity=True)

    async def create() -> bytes:
        info = await owner.call("CreateGroup", nonce=os.urandom(16), title="check", members=roles((guest, "Member")))
        require(info.member_count == 1, "an account that shows its presence to nobody was added without an invitation")
        return bytes(info.conversation)

    return await w.eventually(create)


async def members(person: Person, group: bytes) -> set[int]:
    await person.sync(group)
    return {it.account for it in (await person.call("GetConversation", conversation=group)).members}


async def invitations(person: Person, group: bytes) -> list[int]:
    await person.sync(group)
    return [it.account for it in (await person.call("GetInvitations", conversation=group)).accounts]


@check(
    "6.11-1",
    on("Presence", items=bool).change(items=lambda it: [item.but(status="Online") for item in it.items]),
    minor=2,
    waits_s=1,
)
async def a_request_shows_no_presence_receipts_or_typing(w: World) -> None:
    a, b = await w.people(2)
    direct = await w.request(a, b)
    await (await a.open(direct)).say()
    await require_unnoticed(w, direct, (a, b), (b, a))


@check("6.11-2", accept_post("Forbidden"), minor=2)
@check("6.11-3", on("InboxLine", kind="Direct").extend(Standing={"standing": "Invited"}))
async def a_request_has_ten_events_until_the_other_account_posts(w: World) -> None:
    a, b = await w.people(2)
    direct = await w.request(a, b)
    chat = await a.open(direct)
    seqs = [await chat.say() for _ in range(LIMITS["REQUEST_EVENTS"] - 1)]
    await chat.say(reaction(seqs[0]))
    await chat.refused("Forbidden", text("one too many"))
    await chat.refused("Forbidden", reaction(seqs[1]))
    for seq in (*seqs, seqs[0]):
        await chat.say(deletion(seq))
    await chat.refused("Forbidden", deletion(seqs[0]))
    await chat.refused("Forbidden", text("a deletion makes no room"))
    await (await b.open(direct)).say("yes")
    await chat.say("accepted")
    equal("the standing after the post", standing(await entry(w, b, direct)), None)


@check("6.11-12", on("InboxLine").extend(Standing=None), minor=2)
async def an_entry_has_the_standing_of_a_request(w: World) -> None:
    a, b = await w.people(2)
    direct = await w.request(a, b)
    seq = await (await a.open(direct)).say("may I?")
    found = (await entry(w, b, direct)).ext.get("Standing")
    equal("the standing of the asked account", found, Message("LineStanding", standing="Invited", by=a.account))
    equal("the message of the request", (await b.log(direct, seq)).events[seq].body, b"may I?")
    for answer, expected in (("Decline", "Declined"), ("Accept", None)):
        await b.call("AnswerRequest", conversation=direct, answer=answer)
        await has_standing(w, b, direct, expected)
        equal("the standing of the asking account", standing(await entry(w, a, direct)), None)
    await b.call("Block", account=a.account, blocked=True)
    equal("the blocked account", (await has_standing(w, b, direct, "Blocked")).ext["Standing"].by, a.account)


@check("6.11-13", on("Request", method="AnswerRequest").result(answer="Decline"), minor=2)
async def an_invited_account_joins_while_its_invitation_lasts(w: World) -> None:
    a, b, c = await w.people(3)
    group = await inviting(w, a, c)
    line = await has_standing(w, c, group, "Invited")
    equal("the title and the author of the invitation", (line.title, line.ext["Standing"].by), ("check", a.account))
    await c.call("AnswerRequest", conversation=group, answer="Accept")
    equal("the members after the acceptance", await members(a, group), {a.account, c.account})

    group = await inviting(w, a, c)
    await w.add(a, group, b, "Owner")
    await a.change(group, (a, "Member"))
    await c.refused("Forbidden", "AnswerRequest", conversation=group, answer="Accept")


@check("6.11-13", on("Response", method="ChangeMembers").result(member_count=2), minor=2)
async def strangers_and_accounts_that_have_left_are_only_invited(w: World) -> None:
    a, b = await w.people(2)
    direct, group = await w.request(a, b), await w.group(a)
    equal("the members after adding a stranger", (await a.change(group, (b, "Member"))).member_count, 1)
    for conversation in (direct, group):
        await b.call("AnswerRequest", conversation=conversation, answer="Accept")
    await b.change(group, (b, "None"))
    await a.sync(direct)
    equal("the members after adding an account that has left", (await a.change(group, (b, "Member"))).member_count, 1)
    await has_standing(w, b, group, "Invited")


@check(
    "6.11-4",
    on("Response", method="GetInvitations")
    .after("Response", method="GetInvitations")
    .then(lambda it, via: [it.but(body=via.earlier("Response", method="GetInvitations")[0].body)]),
    minor=4,
)
async def an_invitation_shows_no_events_and_is_hidden_from_members(w: World) -> None:
    a, b, c = await w.people(3)
    group = await inviting(w, a, c)
    await a.change(group, (c, "None"))
    head = await w.add(a, group, b)
    await a.change(group, (c, "Member"))
    equal("the invitations that the owner sees", await invitations(a, group), [c.account])
    equal("the invitations that a member sees", await invitations(b, group), [])
    equal("the members that a member sees", await members(b, group), {a.account, b.account})
    equal("the head after an invitation", await b.sync(group), head)
    await (await a.open(group)).say("secret")
    equal("the head of the invited account", (await has_standing(w, c, group, "Invited")).head, 0)
    equal("its page", (await c.fetch(group)).frames, [])
    for stream in c.session.streams:
        stream.none("Event")
    require_never_got(c, b"secret", "a message")


@check(
    "6.11-11",
    on("Response", method="GetInvitations").after("Request", method="AnswerRequest").result(accounts=[]),
    minor=4,
)
async def a_declined_invitation_is_listed_like_an_open_one(w: World) -> None:
    a, b = await w.people(2)
    group = await inviting(w, a, b)
    await b.call("AnswerRequest", conversation=group, answer="Decline")
    for case in ("declined", "by a blocked account"):
        equal(f"the list with an invitation that is {case}", await invitations(a, group), [b.account])
        await a.change(group, (b, "None"))
        equal(f"the list after withdrawing one that is {case}", await invitations(a, group), [])
        await a.change(group, (b, "Member"))
        equal(f"the list after repeating one that is {case}", await invitations(a, group), [b.account])
        await b.call("Block", account=a.account, blocked=True)
        await a.sync((await a.call("CreateDirect", peer=b.account)).conversation)


@check(
    "6.11-5",
    on("Posted")
    .after("Request", method="Block")
    .then(
        lambda it, _: [Message("Refused", post_no=it.post_no, code="Forbidden", consumed=True, expected=it.post_no + 1)]
    ),
    minor=2,
)
async def a_blocked_account_gets_the_usual_answers(w: World) -> None:
    a, b = await w.people(2)
    direct = await w.direct(a, b)
    chat = await b.open(direct)
    before = await chat.say()
    await a.call("Block", account=b.account, blocked=True)
    event = await chat.echo("still there?")
    equal("the event of the blocked account", (event.seq, event.body), (before + 1, b"still there?"))
    await chat.say(reaction(before))
    await b.settle(direct, Pin=before)
    info, line = await b.call("CreateDirect", peer=a.account), await entry(w, b, direct)
    equal("the members", {it.account: it.role for it in info.members}, {a.account: "Member", b.account: "Member"})
    equal("the entry", (line.role, line.head, standing(line)), ("Member", before + 3, None))
    equal("the events", list((await whole_log(b, direct)).events), list(range(1, before + 4)))
    for method, fields in (("FindAccounts", {"handles": [a.handle]}), ("GetAccounts", {"accounts": [a.account]})):
        equal(f"the result of {method}", [it.handle for it in (await b.call(method, **fields)).accounts], [a.handle])


@check("6.11-6", on("Unavailable", reason="Hidden").change(reason="NotMember"), minor=2)
async def the_events_of_a_blocked_account_stay_hidden(w: World) -> None:
    a, b = await w.people(2)
    direct = await w.direct(a, b)
    live, chat = await a.open(direct), await b.open(direct)
    before = await chat.say("before")
    await a.call("Block", account=b.account, blocked=True)
    hidden = [await chat.say("secret"), await chat.say(reaction(before, "secret"))]
    await whole_log(a, direct)
    await has_standing(w, a, direct, "Blocked")
    await a.call("Block", account=b.account, blocked=False)
    after = await chat.say("after")
    await live.event(after)
    for page in (await whole_log(a, direct), await replay(a, direct)):
        equal("the reasons of the hidden seqs", [page.reason(seq) for seq in hidden], ["Hidden", "Hidden"])
        equal("the other messages", [page.events[seq].body for seq in (before, after)], [b"before", b"after"])
    equal("the unread messages", unread(await entry(w, a, direct))[0], 2)
    require_never_got(a, b"secret", "a text of the blocked account")


@check("6.11-14", accept_post("Forbidden"), minor=2, waits_s=1)
async def a_block_stops_posts_invitations_and_activity(w: World) -> None:
    a, b = await w.people(2)
    direct, group = await w.direct(a, b), await w.group(a, b)
    await a.call("Block", account=b.account, blocked=True)
    await (await a.open(direct)).refused("Forbidden", text("to a blocked account"))
    await b.sync(direct)
    seq = await (await b.open(group)).say("in a group")
    equal("the message in the group", (await a.log(group, seq)).events[seq].body, b"in a group")

    info = await b.call("CreateGroup", nonce=os.urandom(16), members=roles((a, "Member")))
    equal("the members of a group of the blocked account", info.member_count, 1)
    await catch_up(a, info.conversation)
    line = (await inbox(a)).get(info.conversation)
    require(line is None or standing(line) == "Declined", f"the blocker sees an invitation: {line}")
    await w.eventually(lambda: require_unnoticed(w, group, (a, b), (b, a)))


@check("6.11-7", on("Request", method="SetPrivacy").result(activity=True), minor=2, waits_s=1)
async def privacy_hides_presence_receipts_and_typing(w: World) -> None:
    a, b, c = await w.people(3)
    group = await w.group(a, b, c)
    await w.direct(a, b)
    # c shares only a group with a, so it is no contact.
    await a.call("SetPrivacy", presence="Contacts", activity=False)
    await b.call("SetPrivacy", presence="Nobody", activity=False)
    await (await c.open(group)).say()
    await w.eventually(lambda: require_unnoticed(w, group, (a, b), (c, a)))
