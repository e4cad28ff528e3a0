"""Section 15: data of an app, the policy, and signals."""

import os

from ...errors import UnsupportedError, equal, require
from ...faults import on
from ...message import Message
from ..chat import deletion, edit
from ..person import Person, failed, roles
from ..session import repeating
from ..views import entry, require_never_got, search, whole_log
from ..world import World, check

# The bits of the policy (15.5).
CREATE_CONVERSATIONS, FIND_ACCOUNTS, EDIT_PROFILE, LEAVE, DELETE_ACCOUNT, _, ENCRYPTION, SIGNALS = range(8)


def has_bit(person: Person, bit: int) -> bool:
    policy = person.session.welcome.ext.get("Policy")
    return isinstance(policy, int) and bool(policy >> bit & 1)


def data(json: str) -> dict[str, Message]:
    return {"Data": Message("CustomData", data_type="check", json=json)}


@check("15.2-2", on("Event").having("Replaced").extend(**data('"secret"')), minor=4)
async def data_goes_with_the_text_of_its_event(w: World) -> None:
    a, chat = await w.alone()
    group = chat.conversation
    deleted, replaced = [await chat.say(ext=data('"secret"')) for _ in range(2)]
    await chat.say(deletion(deleted))
    await chat.say(edit(replaced, "new", ext=data('"secret"')))
    last = await chat.say(edit(replaced, "newer", ext=data("1")))
    await a.sync(group)
    await a.connect()
    equal("the data of the last edit", (await whole_log(a, group)).events[last].ext.get("Data"), data("1")["Data"])
    await entry(w, a, group)
    await search(a, "")
    require_never_got(a, b"secret", "the data of an erased or replaced text")


@check("15.5-2", on("Welcome").extend(Policy=1 << EDIT_PROFILE), minor=4)
async def the_policy_tells_what_is_forbidden(w: World) -> None:
    a, b = await w.people(2)

    async def follows(bit: int, method: str, **fields: object) -> Message:
        response = await a.session.ask(method, None, **fields)
        state = "set" if has_bit(a, bit) else "not set"
        require(
            response.code in (("Forbidden",) if has_bit(a, bit) else ("None", "NoKeys")),
            f"bit {bit} of the policy is {state}, but {method} got {response.code}",
        )
        return response

    await follows(EDIT_PROFILE, "SetProfile", name="Ada")
    await follows(EDIT_PROFILE, "SetProfile", status={"text": "away"})
    created = await follows(CREATE_CONVERSATIONS, "CreateGroup", nonce=os.urandom(16))
    if created.code == "None":
        await follows(ENCRYPTION, "CreateGroupWith", nonce=os.urandom(16), is_encrypted=True)
        await follows(LEAVE, "ChangeMembers", conversation=created.body.conversation, changes=roles((a, "None")))
    if has_bit(a, FIND_ACCOUNTS):
        equal("a stranger's account", (await a.call("FindAccounts", handles=[b.handle])).accounts, [])
    if has_bit(a, DELETE_ACCOUNT):
        failed(await a.http("POST", "/v1/delete-account", {"password": a.password}), 403, "Forbidden")


@check("15.6-2", on("Signal").down().change(account=0), minor=4, waits_s=1)
async def a_signal_names_its_sender_and_needs_the_right_to_post(w: World) -> None:
    a = await w.person()
    if not has_bit(a, SIGNALS):
        raise UnsupportedError("the policy has signals off")
    b, c = await w.people(2)
    group, closed = await w.group(a, b), await w.group(a, b)
    await a.settle(closed, MayPost="Admin")
    for person in (a, b):
        await person.open(group)
        await person.open(closed)

    def send(person: Person, conversation: bytes, json: str) -> None:
        signal = Message("Signal", conversation=conversation, account=a.account, data_type="check", json=json)
        person.session.datagrams.send(signal)

    def send_all() -> None:
        send(b, closed, '"without the right"')
        send(c, group, '"of a stranger"')
        send(b, group, "[1]")

    found = await repeating(send_all, a.session.datagrams.next("Signal"))
    expected = Message("Signal", conversation=group, account=b.account, data_type="check", json="[1]")
    equal("the forwarded signal", found, expected)
    await w.quiet()
    a.session.datagrams.none("Signal", json=lambda it: it != "[1]")
    for person in (b, c):
        person.session.datagrams.none("Signal")
