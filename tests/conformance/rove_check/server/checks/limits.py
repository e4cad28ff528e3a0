"""Section 4: the limits of fields, and the results of methods."""

import os
from typing import Any

from ...codec import decode
from ...errors import equal, require
from ...faults import on, recode
from ...message import Message
from ...schema import LIMITS
from ..chat import text
from ..person import Person, roles
from ..violations import violate, violate_first
from ..world import World, check

# The server takes a field beyond its limit for a valid one.
LENIENT = on("Response", code="Malformed").change(code="NotFound")


async def _limit(person: Person, method: str, longest: dict[str, Any], **beyond: Any) -> None:
    """The request may fail with `longest`, but only `beyond` makes it malformed."""
    answer = await person.session.ask(method, **longest)
    require(answer.code != "Malformed", f"{method} at its limit is rejected with Malformed")
    await person.refused("Malformed", method, **(longest | beyond))


@check("4.1-1", recode("Malformed", "Unauthenticated"))
async def a_secret_has_32_bytes(w: World) -> None:
    a = await w.person(connect=False)
    await violate_first(a, "Malformed", a.hello(secret=a.secret[:-1]))
    await violate_first(a, "Malformed", a.hello(secret=a.secret + b"\0"))


@check("4.1-2", recode("Malformed"))
async def the_name_of_a_client_has_at_most_64_bytes(w: World) -> None:
    a = await w.person(connect=False)
    await a.connect(client="x" * LIMITS["CLIENT_NAME"])
    await violate_first(a, "Malformed", a.hello(client="x" * LIMITS["CLIENT_NAME"] + "x"))


@check("4.2-1", on("InboxLine", head=2).change(event=bytes(LIMITS["INLINE_EVENT"] + 1)))
async def an_entry_does_not_contain_a_long_event(w: World) -> None:
    a, chat = await w.alone()
    seq = await chat.say("x" * LIMITS["INLINE_EVENT"])
    await chat.end()
    equal("the event of the entry", (await a.entry(chat.conversation, head=seq)).event, None)


@check("4.3-2", recode("Malformed"))
async def post_numbers_begin_at_1(w: World) -> None:
    a = await w.person()
    await violate(a, "Malformed", "conversation", text("zero", post_no=0), group=await w.group(a))


@check("4.3-3", recode("Malformed", "LimitExceeded"))
async def a_post_has_at_most_64_mentions(w: World) -> None:
    a, chat = await w.alone()
    mentions = [a.account] * LIMITS["MENTIONS"]
    await chat.post(text("all", mentions=mentions))
    post = text("more", post_no=1, mentions=[*mentions, a.account])
    await violate(a, "Malformed", "conversation", post, group=chat.conversation)


@check("4.3-5", recode("Malformed", "InvalidArgument"))
@check("6.7-2", recode("Malformed", "FrameUnexpected"))
async def a_mark_that_has_read_more_than_it_got_is_malformed(w: World) -> None:
    a = await w.person()
    await violate(a, "Malformed", "conversation", Message("Mark", delivered=0, read=1), group=await w.group(a))


@check("4.4-1", recode("Malformed", "LimitExceeded"))
async def a_fetch_asks_for_1_to_512_seqs(w: World) -> None:
    a = await w.person()
    group = await w.group(a)
    await a.fetch(group, limit=LIMITS["PAGE_EVENTS"])
    for limit in (0, LIMITS["PAGE_EVENTS"] + 1):
        await violate(a, "Malformed", "fetch", Message("Fetch", conversation=group, anchor="Seq", limit=limit))


@check("4.6-1", LENIENT)
async def a_title_has_at_most_256_bytes(w: World) -> None:
    title = "é" * (LIMITS["TITLE"] // 2)
    await _limit(await w.person(), "CreateGroup", {"nonce": os.urandom(16), "title": title}, title=title + "x")


@check("4.6-2", LENIENT)
async def a_request_names_at_most_500_members(w: World) -> None:
    # The conversation does not exist, so no account is affected.
    changes = [{"account": (1 << 62) + it, "role": "None"} for it in range(LIMITS["MEMBERS_PER_REQUEST"] + 1)]
    longest = {"conversation": os.urandom(16), "changes": changes[1:]}
    await _limit(await w.person(), "ChangeMembers", longest, changes=changes)


@check("4.6-3", LENIENT)
async def a_request_names_at_most_256_accounts(w: World) -> None:
    a = await w.person()
    accounts = [(1 << 62) + it for it in range(LIMITS["ACCOUNTS_PER_REQUEST"] + 1)]
    await _limit(a, "GetAccounts", {"accounts": accounts[1:]}, accounts=accounts)
    await _limit(a, "Watch", {"accounts": accounts[1:]}, accounts=accounts)
    await _limit(a, "FindAccounts", {"handles": [f"h{it}" for it in accounts[1:]]}, handles=["h"] * len(accounts))


@check("4.6-4", on("Request", method="CreateGroup").after("Request", method="CreateGroup").result(nonce=b"n" * 16))
async def a_repeated_request_finds_the_first_result(w: World) -> None:
    a, b = await w.people(2)
    request = {"nonce": os.urandom(16), "title": "once"}
    first = await a.call("CreateGroup", **request)
    equal("the result of the repeat", await a.call("CreateGroup", **request), first)
    equal("the repeat of CreateDirect", *[await a.call("CreateDirect", peer=b.account) for _ in range(2)])
    await w.add(a, first.conversation, b)
    heads = [(await a.change(first.conversation, (b, "Admin"))).head for _ in range(2)]
    equal("the head after the repeat of a change", heads[1], heads[0])


@check("4.6-5", LENIENT)
async def a_handle_has_at_most_64_bytes(w: World) -> None:
    handle = "x" * LIMITS["HANDLE"]
    await _limit(await w.person(), "FindAccounts", {"handles": [handle]}, handles=[handle + "x"])


@check("4.6-6", LENIENT, minor=2)
async def a_request_sets_at_most_16_preferences_of_64_bytes(w: World) -> None:
    a = await w.person()
    fields = [{"id": 100 + it, "value": bytes(LIMITS["PREFERENCE"])} for it in range(LIMITS["PREFERENCES"] + 1)]
    longest = {"conversation": await w.group(a), "preferences": fields[1:]}
    await _limit(a, "SetPreferences", longest, preferences=fields)
    await _limit(a, "SetPreferences", longest, preferences=[{"id": 100, "value": bytes(LIMITS["PREFERENCE"] + 1)}])


@check("4.6-7", LENIENT, minor=2)
async def the_fields_of_a_push_registration_have_limits(w: World) -> None:
    a = await w.person()
    # Without a service, the server calls nobody.
    longest: dict[str, Any] = {
        "address": "x" * LIMITS["PUSH_ADDRESS"],
        "key": bytes(128),
        "auth": bytes(128),
        "app": "x" * 256,
    }
    for name, value in longest.items():
        await _limit(a, "RegisterPush", {name: value}, **{name: value + value[:1]})
    await _limit(a, "RegisterPush", {"quiet": {"from_": 1439}}, quiet={"from_": 1440})


@check("4.6-8", on("Response", method="GetAccounts").edit(lambda it: it.body.accounts.reverse()))
async def methods_have_their_results_and_codes(w: World) -> None:
    a, b = await w.people(2)
    nobody, nowhere = 1 << 62, os.urandom(16)
    direct, group = await w.direct(a, b), await w.group(a, b)
    found = await a.call("GetAccounts", accounts=[b.account, nobody, a.account])
    equal("the result of GetAccounts", [it.handle for it in found.accounts], [b.handle, a.handle])
    found = await a.call("FindAccounts", handles=[b.handle.upper(), a.handle + "-no", a.handle])
    equal("the result of FindAccounts", [it.account for it in found.accounts], [b.account, a.account])
    info, low = await a.call("GetConversation", conversation=group), min(a.account, b.account)
    members = sorted([(a.account, "Owner"), (b.account, "Member")])
    equal("the members", [(it.account, it.role) for it in info.members], members)
    equal("the group", (info.kind, info.title, info.member_count), ("Group", "check", 2))
    info = await a.call("GetConversation", conversation=group, after=low)
    equal("the next page of members", [it.account for it in info.members], [members[1][0]])
    await a.refused("InvalidArgument", "CreateDirect", peer=a.account)
    await a.refused("NotFound", "CreateDirect", peer=nobody)
    await a.refused("InvalidArgument", "CreateGroup", nonce=nowhere, members=roles((b, "Member"), (b, "Admin")))
    await a.refused("InvalidArgument", "CreateGroup", nonce=nowhere, members=roles((b, "None")))
    await a.refused("InvalidArgument", "ChangeMembers", conversation=direct, changes=roles((b, "Admin")))
    await a.refused("InvalidArgument", "ChangeMembers", conversation=group)
    await a.refused("NotFound", "ChangeMembers", conversation=nowhere, changes=roles((b, "Admin")))


@check("4.7-1", on("Event", kind="MembersChanged").change(body=Message("MembersChanged")))
async def the_log_tells_of_the_creation_and_of_each_change_of_members(w: World) -> None:
    a, b = await w.people(2)
    chat = await a.open(await w.group(a))
    seqs = [await w.add(a, chat.conversation, b)]
    seqs += [(await a.change(chat.conversation, (b, role))).head for role in ("Admin", "None")]
    created = await chat.event(1)
    equal("the first event", (created.kind, created.content_type, created.author), ("Created", "System", a.account))
    members = [Message("MemberChange", account=a.account, role="Owner")]
    equal("its body", decode("Created", created.body), Message("Created", kind="Group", title="check", members=members))
    for seq, role in zip(seqs, ("Member", "Admin", "None"), strict=True):
        event = await chat.event(seq)
        equal(f"the event {seq}", (event.kind, event.content_type), ("MembersChanged", "System"))
        equal(
            "its changes", [(it.account, it.role) for it in decode(event.kind, event.body).changes], [(b.account, role)]
        )
