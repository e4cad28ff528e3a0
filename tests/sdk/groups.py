"""Checks settings, join links, flags, receipts and notes.

Usage: `groups.py SERVER DIRECTORY`
"""

import asyncio
import sys

import rove


async def listed(client, is_so, which=rove.Filter.ALL) -> None:
    async for summaries in client.conversations(which):
        if any(map(is_so, summaries)):
            return
    raise AssertionError("the list has ended")


async def fails(call, code) -> None:
    try:
        await call
    except rove.RoveError as error:
        assert error.code == code, error
    else:
        raise AssertionError("the call did not fail")


async def main(server: str, directory: str) -> None:
    def sign_up(handle: str):
        return rove.Client.sign_up(server, handle, "correct horse", rove.Options(store=f"{directory}/{handle}.db"))

    async with await sign_up("alice") as alice, await sign_up("bob") as bob:
        group = await alice.create_group("Lunch", [])
        await group.set_title("News")
        await group.set_topic("boats")
        await group.set_keep(3600)
        await group.set_right(rove.Right.POST, rove.Role.ADMIN)
        await fails(group.create_link(max_uses=-1), rove.ErrorCode.INVALID_ARGUMENT)
        link = await group.create_link(max_uses=2, approval=True)
        await fails(bob.join(link[:-1]), rove.ErrorCode.INVALID_ARGUMENT)
        await group.set_history(rove.History.ALL)
        preview = await bob.preview_link(link)
        assert (preview.title, preview.member_count, preview.history) == ("News", 1, rove.History.ALL)
        assert await bob.join(link) == rove.Joined(conversation=group.id(), title="News", asked=True)
        await listed(alice, lambda one: [account.handle for account in one.asking] == ["bob"])
        assert (group.link(), group.summary().settings.link.max_uses) == (link, 2)
        await group.approve(bob.account())

        post = await group.send("welcome")
        position = await post.posted()
        await group.pin(post.item())
        await listed(bob, lambda one: one.settings.pins == [position])
        theirs = await bob.conversation(group.id())
        settings = theirs.summary().settings
        assert (settings.topic, settings.keep_seconds, settings.may_post) == ("boats", 3600, rove.Role.ADMIN)
        assert group.can(rove.Right.POST) and not theirs.can(rove.Right.POST)
        assert (settings.rights[rove.Right.POST], theirs.summary().can[rove.Right.POST]) == (rove.Role.ADMIN, False)
        summary = group.summary()
        assert (summary.settings.link.url, summary.refused, summary.avatar) == (link, None, None)
        assert summary.member_count >= 1 and alice.server().startswith("rove://")
        # A program of the last release constructs records without the later fields.
        assert rove.LinkDetails(until_ms=None, max_uses=None, used=0, approval=False).url == ""
        await fails(theirs.set_topic("cars"), rove.ErrorCode.FORBIDDEN)
        async for items in await theirs.timeline():
            if items and items[-1].kind == rove.ItemKind.SETTINGS_CHANGED:
                break
        assert items[-1].text == "pinned a message"
        await theirs.mark_read(items[-1].id)
        async for _ in group.people():
            if await group.read_by(post.item()) == [bob.account()]:
                break

        await theirs.follow_thread(position, True)
        assert [(one.root, one.message.text) for one in await bob.followed_threads()] == [(position, "welcome")]

        notes = await bob.notes()
        await bob.set_flag(notes.id(), rove.Flag.ARCHIVED, True)
        await listed(bob, lambda one: one.is_notes and one.is_archived, rove.Filter.ARCHIVED)


asyncio.run(asyncio.wait_for(main(*sys.argv[1:]), 60))
