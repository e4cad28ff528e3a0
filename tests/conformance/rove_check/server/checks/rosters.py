"""Section 14.3: encrypted conversations and their rosters."""

import os

from ...errors import equal, require
from ...faults import accept_request, on
from ...message import Message
from ..api import need_policy
from ..chat import text
from ..keys import devices, encrypted_group, fetch_commit, leaves, new_commit, register, roster, send_commit, stale
from ..person import Person, changes, roles, succeeded, values
from ..world import World, check


def _is_encrypted(entry: Message) -> bool:
    settings = entry.ext.get("Settings")
    return bool(settings) and values("Setting", vars(settings)["fields"]).get("Encrypted") == b"\1"


@check("14.3-1", accept_request("ChangeSettings", "InvalidArgument"), minor=3)
async def an_encrypted_conversation_stays_encrypted(w: World) -> None:
    group, (a, b) = await encrypted_group(w, 2)
    direct, plain = await w.direct(a, b), await w.group(a)
    await a.settle(direct, Encrypted=1)
    requests = [(it, changes(Encrypted=value)) for it in (group, direct) for value in (b"", b"\0")]
    for conversation, change in (*requests, (plain, changes(Encrypted=1)), (group, changes(History=1))):
        await a.refused("InvalidArgument", "ChangeSettings", conversation=conversation, changes=change)
    await a.refused("InvalidArgument", "CreateGroupWith", nonce=os.urandom(16), shares_history=True, is_encrypted=True)
    for conversation in (group, direct):
        await b.entry(conversation, _is_encrypted, "with the setting Encrypted")
        chat = await b.open(conversation)
        equal("Opened.mode", chat.opened.mode, "Encrypted")
        await chat.refused("WrongEpoch", text("plain"))
    await a.change(group, (b, "None"))
    require(_is_encrypted(await b.entry(group, role="None")), "the entry of a former member lacks Encrypted")


@check("14.3-2", accept_request("ChangeSettings", "NoKeys"), minor=3)
async def an_account_needs_a_leaf_to_enter_a_roster(w: World) -> None:
    a, b = await w.people(2)
    need_policy(a, "encryption")
    await a.refused("NoKeys", "CreateGroupWith", nonce=os.urandom(16), is_encrypted=True)
    await register(a)
    # The accounts are no strangers now, so an addition is no invitation.
    direct, group, secret = await w.direct(a, b), await w.group(a, is_encrypted=True), os.urandom(16)
    members = roles((b, "Member"))
    await a.refused("NoKeys", "ChangeSettings", conversation=direct, changes=changes(Encrypted=1))
    await a.refused("NoKeys", "CreateGroupWith", nonce=os.urandom(16), members=members, is_encrypted=True)
    await a.refused("NoKeys", "ChangeMembers", conversation=group, changes=members)
    await a.settle(group, Link=Message("JoinLink", secret=secret))
    await b.refused("NoKeys", "Join", conversation=group, secret=secret)
    await register(b)
    await b.call("Join", conversation=group, secret=secret)
    await a.settle(direct, Encrypted=1)
    for conversation in (group, direct):
        equal("the devices in the roster", await devices(a, conversation), {a.device, b.device})


@check("14.3-3", on("Response", method="GetRoster").result(roster=7), minor=3)
async def the_roster_number_changes_with_the_leaves(w: World) -> None:
    own, leaf = await leaves(w, 2)
    a, b = own.person, leaf.person
    group, numbers = await w.group(a, is_encrypted=True), [0]

    async def has_changed(why: str, *people: Person) -> None:
        found = await roster(a, group)
        require(found.roster not in numbers, f"after {why}, the roster number is 0 or an earlier one")
        equal(f"the devices after {why}", {it.device for it in found.leaves}, {it.device for it in people})
        numbers.append(found.roster)

    await has_changed("the creation", a)
    await w.add(a, group, b)
    await has_changed("an addition", a, b)
    await leaf.put(2)
    equal("the roster number after a new batch", (await roster(a, group)).roster, numbers[-1])
    other = (await leaf.link()).person
    await has_changed("a new leaf", a, b, other)
    succeeded(await other.http("POST", "/v1/log-out"), 204)
    await has_changed("a log-out", a, b)
    await a.change(group, (b, "None"))
    await has_changed("a removal", a)


@check("14.3-4", stale("FindWelcome"), minor=3)
async def reads_of_keys_and_commits_see_all_earlier_writes(w: World) -> None:
    a, b = await w.people(2)
    need_policy(a, "encryption")
    await register(b)
    leaf = await register(a)
    equal("the new identity key", (await b.call("GetKeys", account=a.account)).identity, leaf.identity)
    group = await w.group(a, b, is_encrypted=True)
    head = await a.sync(group)
    # Each read comes first after a commit of its own, at another node if the address has one.
    for method in ("FindWelcome", "GetRoster", "FetchCommit") * 2:
        await send_commit(a, await new_commit(a, group, b))
        head += 1
        if method == "FetchCommit":
            equal("the seq in FoundCommit", (await fetch_commit(b, group, head))[0].seq, head)
        else:
            equal(f"the head in the result of {method}", (await b.call(method, conversation=group)).head, head)
