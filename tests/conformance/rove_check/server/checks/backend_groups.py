"""Sections 15.4 and 15.7 to 15.10: what clients see of a backend."""

import os

from ...codec import encode
from ...errors import UnsupportedError, equal, require
from ...faults import accept_post, accept_request, on
from ...message import Message
from ..backend import ONE, TWO, Backend, new_id
from ..chat import deletion, edit, reaction, text
from ..person import Person, changes, roles
from ..views import entry, require_never_got, search, settings, unread, whole_log
from ..world import World, check
from .app_data import has_bit

# The bit of the policy (15.5).
CROSS_BACKENDS = 8


async def _user_ids(person: Person, method: str, **fields: object) -> dict[int, object]:
    return {it.account: it.ext.get("UserId") for it in (await person.call(method, **fields)).profiles}


def _need_borders(person: Person) -> None:
    if has_bit(person, CROSS_BACKENDS):
        raise UnsupportedError("the policy has `cross_backends` on")


@check("15.7-1", on("Response", method="FindByKey", code="NotFound").change(code="Forbidden"), minor=5)
@check("15.7-2", on("Response", method="FindUsers").result(profiles=[{"account": 1}]))
async def an_account_without_a_backend_finds_no_external_ids(w: World) -> None:
    a = await w.person()
    await a.refused("NotFound", "FindByKey", key="ride-81")
    equal("the found users", await _user_ids(a, "FindUsers", users=["rider-7"]), {})


@check("15.7-1", on("Response", method="FindByKey", code="None").result(conversation=bytes(16)), **TWO)
async def a_key_names_the_present_group_of_the_own_backend(w: World) -> None:
    app, other = Backend(w), Backend(w, 1)
    a, outsider, foreign = await app.user(), await app.user(), await other.user()
    group = await app.group(a)
    equal("the conversation", (await a.call("FindByKey", key=group.key)).conversation, group.id)
    for person, key in ((outsider, group.key), (foreign, group.key), (a, group.key.upper()), (a, "")):
        await person.refused("NotFound", "FindByKey", key=key)
    namesake = await other.group(foreign, key=group.key)
    equal("the other backend's group", (await foreign.call("FindByKey", key=group.key)).conversation, namesake.id)
    await app.call("DELETE", group.path, status=204)
    successor = await app.group(a, key=group.key)
    equal("the group after a deletion", (await a.call("FindByKey", key=group.key)).conversation, successor.id)


@check("15.4-2", on("Response", method="GetProfiles").edit(lambda it: it.body.profiles[0].ext.update(UserId="x")))
@check("15.7-2", on("Response", method="FindUsers").result(profiles=[]), **TWO)
async def a_user_id_counts_only_within_its_backend(w: World) -> None:
    app, other = Backend(w), Backend(w, 1)
    a, b, foreign = await app.user(), await app.user(), await other.user()
    await other.user(b.user_id)
    await a.sync((await app.group(a, b)).id)
    wanted = [b.user_id, foreign.user_id, a.user_id.upper(), new_id()]
    equal("the found users", await _user_ids(a, "FindUsers", users=wanted), {b.account: b.user_id})
    stranger = await w.person()
    found = await _user_ids(stranger, "GetProfiles", accounts=[stranger.account, b.account])
    equal("the ids that an account without a backend gets", set(found.values()), {None})


@check("15.7-3", on("InboxLine").extend(Settings=None), **ONE)
async def an_entry_has_the_key_of_its_group(w: World) -> None:
    app = Backend(w)
    a = await app.user()
    group = await app.group(a)
    equal("the setting Key", settings(await entry(w, a, group.id)).get("Key"), group.key.encode())


@check("15.7-4", accept_request("ChangeSettings", "Forbidden"), minor=5)
async def not_even_an_owner_sets_a_key_or_preserves(w: World) -> None:
    a = await w.person()
    group = await w.group(a)
    for change in (changes(Key="ride-81"), changes(Preserve=b"\1"), changes(Handover=1)):
        await a.refused("Forbidden", "ChangeSettings", conversation=group, changes=change)


@check("15.8-1", on("Response", method="GetAccounts").result(accounts=[{"account": 1}]), **TWO)
async def the_users_of_another_backend_are_hidden(w: World) -> None:
    a, foreign = await Backend(w).user(), await Backend(w, 1).user()
    _need_borders(a)
    equal("the accounts by id", (await a.call("GetAccounts", accounts=[foreign.account])).accounts, [])
    equal("the accounts by handle", (await a.call("FindAccounts", handles=[foreign.handle])).accounts, [])
    equal("the profiles", await _user_ids(a, "GetProfiles", accounts=[foreign.account]), {})
    unknown = await a.session.ask("CreateDirect", peer=foreign.account + (1 << 40))
    await a.refused(unknown.code, "CreateDirect", peer=foreign.account)
    nobody = [{"account": foreign.account + (1 << 40), "role": "Member"}]
    unknown = await a.session.ask("CreateGroup", nonce=os.urandom(16), members=nobody)
    await a.refused(unknown.code, "CreateGroup", nonce=os.urandom(16), members=roles((foreign, "Member")))


@check("15.8-2", on("Response", method="Join").change(code="None", body=Message("Joined")), **TWO)
async def a_user_stays_in_the_conversations_of_its_backend(w: World) -> None:
    app = Backend(w)
    a, foreign, person = await app.user(), await Backend(w, 1).user(), await w.person()
    _need_borders(a)

    async def is_refused(by: Person, method: str, **fields: object) -> None:
        code = (await by.session.ask(method, None, **fields)).code
        require(code in ("Forbidden", "NotFound"), f"{method} of {by.name} across the border got {code}")

    await is_refused(a, "CreateDirect", peer=foreign.account)
    await is_refused(a, "CreateGroup", nonce=os.urandom(16), members=roles((foreign, "Member")))
    await is_refused(person, "CreateGroup", nonce=os.urandom(16), members=roles((a, "Member"), (foreign, "Member")))
    for owner, group in ((a, (await app.group(a, role="admin")).id), (person, await w.group(person))):
        await is_refused(owner, "ChangeMembers", conversation=group, changes=roles((foreign, "Member")))
        secret = os.urandom(16)
        await owner.settle(group, Link=Message("JoinLink", secret=secret))
        for method in ("PreviewLink", "Join"):
            await foreign.refused("NotFound", method, conversation=group, secret=secret)


@check("15.9-4", accept_post("Forbidden"), **ONE)
async def members_cannot_remove_a_preserved_message(w: World) -> None:
    app = Backend(w)
    a = await app.user()
    group = await app.group(a, role="admin", disappear_after_s=3600)
    await app.call("PATCH", f"conversations-by-id/{group.id.hex()}", {"preserve": True})
    chat = await a.open(group.id)
    event = await chat.echo("evidence")
    require("Expires" not in event.ext, "a preserved message has the timer of its group")
    for post in (edit(event.seq, "nothing"), deletion(event.seq), text("soon gone", ext={"Expires": 5})):
        await chat.refused("Forbidden", post)
    await a.refused("Forbidden", "ChangeSettings", conversation=group.id, changes=changes(Keep=5))
    await chat.say(deletion(await chat.say(reaction(event.seq))))
    found = settings(await entry(w, a, group.id))
    equal("the settings Preserve and Keep", (found.get("Preserve"), found.get("Keep")), (b"\1", None))
    await app.call("PUT", group.path, {"preserve": False})
    await chat.say(deletion(event.seq))


@check("15.10-1", on("InboxLine").extend(Unread=None), **ONE)
async def a_group_that_is_handed_over_is_unread(w: World) -> None:
    app = Backend(w)
    customer, agent = await app.user(), await app.user()
    group = await app.group(customer)
    chat = await customer.open(group.id)
    seqs = [await chat.say(words) for words in ("my parcel", "is late")]
    member = f"{group.path}/members/{agent.user_id}"
    await app.call("PUT", member, {"handover": True})
    events = (await whole_log(agent, group.id)).events
    equal("the earlier messages that the agent sees", [seq for seq in seqs if seq in events], seqs)
    line = await entry(w, agent, group.id)
    equal("the unread messages", unread(line)[0], 2)
    equal("the setting Handover", settings(line).get("Handover"), encode("Seq", line.head))
    (await agent.open(group.id)).mark(seqs[0])
    await entry(w, agent, group.id, lambda it: it.read >= seqs[0], "has the new `read`")
    await app.call("PUT", member, {"handover": True})
    equal("the unread messages after a repeat", unread(await entry(w, agent, group.id))[0], 1)


@check("15.10-2", on("InboxLine").having("Deleted").extend(Deleted=None), **ONE)
async def a_withdrawn_group_is_hidden_until_it_returns(w: World) -> None:
    app = Backend(w)
    a = await app.user()
    group = await app.group(a)
    seq = await app.say(group, "confidential")
    member = f"{group.path}/members/{a.user_id}"
    await app.call("DELETE", f"{member}?withdraw=true", status=204)
    line = await entry(w, a, group.id, lambda it: "Deleted" in it.ext, "has the extension Deleted")
    equal("the role and the title", (line.role, line.title), ("None", ""))
    equal("the visible events", [it for it in (await whole_log(a, group.id)).events if it < line.head], [])
    await search(a, "")
    await a.refused("NotFound", "FindByKey", key=group.key)
    require_never_got(a, b"confidential", "a text of a withdrawn group")
    require(b"confidential" not in (await a.http("GET", "/v1/export")).body, "the export has a withdrawn text")
    await app.call("PUT", member, {"handover": True})
    await entry(w, a, group.id, lambda it: "Deleted" not in it.ext, "lacks the extension Deleted")
    require(seq in (await whole_log(a, group.id)).events, "the history stays hidden after a handover")
