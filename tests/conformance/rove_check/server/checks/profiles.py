"""Section 6.12: profiles, and finding people."""

from typing import Any

from ...errors import equal, require
from ...faults import on
from ...message import Message
from ..person import Person
from ..world import World, check


async def status(asker: Person, other: Person) -> object:
    profiles = (await asker.call("GetProfiles", accounts=[other.account])).profiles
    equal("the accounts of the profiles", [it.account for it in profiles], [other.account])
    return profiles[0].status and profiles[0].status.text


async def sees_status(w: World, asker: Person, other: Person, expected: str | None) -> None:
    async def attempt() -> None:
        equal(f"the status that {asker.name} sees", await status(asker, other), expected)

    await w.eventually(attempt)


def told(person: Person, about: Person) -> list[Message]:
    frames = person.session.control.seen("ProfilesChanged")
    return [frame for frame in frames if about.account in [it.account for it in frame.accounts]]


async def told_of(person: Person, about: Person, method: str, **fields: Any) -> None:
    """Lets `about` call a method, and waits until `person` gets a further `ProfilesChanged`."""
    before = len(told(person, about))
    await about.call(method, **fields)
    await person.session.until(lambda: told(person, about)[before:] or None, f"ProfilesChanged after {method}")


async def find(person: Person, text: str = "", **fields: Any) -> list[int]:
    return [it.account for it in (await person.call("FindPeople", text=text, limit=50, **fields)).people]


@check(
    "6.12-1",
    on("Response", method="GetProfiles", code="None").edit(
        lambda it: setattr(it.body.profiles[0], "status", it.body.profiles[0].status or {"text": "away"})
    ),
    minor=2,
    waits_s=1,
)
async def a_status_is_hidden_with_the_presence(w: World) -> None:
    a, member, stranger = await w.people(3)
    await w.group(a, member)
    await a.call("SetProfile", status={"text": "away"})
    await sees_status(w, member, a, "away")
    equal("the status that a stranger sees", await status(stranger, a), None)
    await stranger.call("Watch", accounts=[a.account])
    await a.call("SetPrivacy", presence="Nobody", activity=True)
    await sees_status(w, member, a, None)
    # Frames about the earlier changes may still be on their way.
    await w.quiet()
    await member.connect()
    await member.call("Watch", accounts=[a.account])
    await status(member, a)
    before = len(told(stranger, a))
    await a.call("SetProfile", status={"text": "back"})
    await w.quiet()
    require(not told(member, a) + told(stranger, a)[before:], "ProfilesChanged tells of a hidden status")
    await sees_status(w, a, a, "back")


@check(
    "6.12-5",
    on("Response", method="Watch").then(lambda it, _: [it, Message("ProfilesChanged", accounts=[1])]),
    minor=2,
)
async def profile_changes_reach_only_sessions_that_have_asked(w: World) -> None:
    a, b, c = await w.people(3)
    await w.group(a, b, c)
    for watcher in (b, c):
        await watcher.call("Watch", accounts=[a.account])
    await status(b, a)
    await status(a, a)
    await told_of(b, a, "SetProfile", name="Ada")
    await a.session.until(lambda: told(a, a) or None, "ProfilesChanged for its own account")
    await told_of(b, a, "SetProfile", status={"text": "away"})
    # The node of b must see each state, or it could merge two changes into none.
    for audience, before in (("Nobody", "away"), ("Conversations", None)):
        await sees_status(w, b, a, before)
        await told_of(b, a, "SetPrivacy", presence=audience, activity=True)
    await c.session.alive()
    c.session.control.none("ProfilesChanged")


@check(
    "6.12-3", on("Response", method="FindPeople").after("Request", method="Block").result(people=[], total=0), minor=3
)
async def finding_people_shows_only_members_whatever_they_hide(w: World) -> None:
    a, b, c = await w.people(3)
    group = await w.group(a, b)
    foreign = await w.group(c)

    async def finds_members() -> None:
        equal("the people of the group", sorted(await find(a, conversation=group)), sorted([a.account, b.account]))
        equal("the people of all conversations", await find(a), [b.account])
        equal("the people with the handle of a member", await find(a, "@" + b.handle[:-1]), [b.account])
        for where in (None, group):
            equal("the people with the handle of another account", await find(a, c.handle, conversation=where), [])

    await w.eventually(finds_members)
    await a.refused("NotFound", "FindPeople", conversation=foreign, limit=50)
    await b.call("SetPrivacy", presence="Nobody", activity=False)
    await b.call("Block", account=a.account, blocked=True)
    await finds_members()
    await a.change(group, (b, "None"))
    await a.sync(group)
    equal("the people of the group after a removal", await find(a, conversation=group), [a.account])
