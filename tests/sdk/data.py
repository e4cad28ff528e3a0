"""Checks custom data, signals and the total of unread messages.

Usage: `data.py SERVER DIRECTORY`
"""

import asyncio
import sys

import rove


async def first(signals: rove.Signals) -> rove.Signal:
    async for signal in signals:
        return signal
    raise AssertionError("the signals have ended")


async def main(server: str, directory: str) -> None:
    async def sign_up(handle: str) -> rove.Client:
        return await rove.Client.sign_up(server, handle, "correct horse", rove.Options(store=f"{directory}/{handle}"))

    async with await sign_up("alice") as alice, await sign_up("bob") as bob:
        hers = await alice.create_group("Ride", [bob.account()])
        his = await bob.conversation(hers.id())
        post = await hers.send_data("here", data_type="place", data="[1]")
        await post.posted()
        await hers.edit_data(post.item(), "here", data_type="place", data="[2]")
        await hers.edit(post.item(), "here!")
        await hers.set_data("81")
        async for entries in bob.conversations():
            if any(entry.data == "81" and entry.last and entry.last.data == "[2]" for entry in entries):
                break
        async for [total] in bob.total_unread():
            if total.messages == 1:
                break

        signals = his.signals()
        received = asyncio.create_task(first(signals))
        # A datagram may be lost.
        while not received.done():
            hers.signal("at", "[3]")
            await asyncio.wait([received], timeout=0.1)
        assert received.result() == rove.Signal(account=alice.account(), data_type="at", data="[3]")
        signals.close()
        assert await signals.next() is None


asyncio.run(asyncio.wait_for(main(*sys.argv[1:]), 60))
