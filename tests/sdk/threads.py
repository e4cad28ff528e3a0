"""Checks threads, mentions, spans and jumps.

Usage: `threads.py SERVER DIRECTORY`
"""

import asyncio
import sys

import rove


async def until(feed, is_so) -> list:
    async for items in feed:
        if items and is_so(items):
            return items
    raise AssertionError("the feed has ended")


async def main(server: str, directory: str) -> None:
    def sign_up(handle: str):
        return rove.Client.sign_up(server, handle, "correct horse", rove.Options(store=f"{directory}/{handle}.db"))

    async with await sign_up("alice") as alice, await sign_up("bob") as bob:
        hers = await alice.create_group("Lunch", [one.id for one in await alice.find_accounts(["bob"])])
        root = await (await hers.send("lunch?")).posted()
        reply = await (await hers.send("**@bob**", thread=root, formatted=True, automatic=True)).posted()

        [summary] = await until(bob.conversations(rove.Filter.ALL), lambda summaries: summaries[0].mentions)
        assert summary.unread_mentions == [rove.UnreadMention(position=reply, thread=root, author=alice.account())]
        his = await bob.conversation(summary.id)
        thread = await his.thread(root)
        first, item = await until(thread, lambda items: len(items) == 2)
        assert first.replies.is_unread and item.mentions_me and item.is_automatic and item.thread == root
        assert [(span.text, span.account, span.is_bold) for span in item.spans] == [("@bob", bob.account(), True)]
        notes = await bob.notes()
        await notes.forward(item.text, item.is_formatted)
        assert (await notes.items())[-1].spans[0].is_bold
        await (await notes.send("brief", keep_seconds=3600)).posted()
        brief = (await until(await notes.timeline(), lambda items: items[-1].expires_ms))[-1]
        assert brief.expires_ms == brief.time_ms + 3_600_000
        await his.mark_thread_read(root, reply)
        await until(thread, lambda items: not items[0].replies.is_unread)
        await his.follow_thread(root, False)
        assert not await his.follows_thread(root)

        await until(await his.timeline_at(await his.position_at(0)), lambda items: items[-1].text == "lunch?")
        assert (await his.message(root)).replies.count == 1
        assert await his.message(99) is None
        assert [span.kind for span in rove.spans("https://a.org!", False)] == [rove.SpanKind.LINK, rove.SpanKind.TEXT]


asyncio.run(asyncio.wait_for(main(*sys.argv[1:]), 60))
