"""Checks requests, blocks, reports, privacy and profiles on a server that asks for consent.

Usage: `consent.py SERVER DIRECTORY`
"""

import asyncio
import sys

import rove


async def refusal(call) -> str:
    try:
        await call
    except rove.RoveError.Refused as error:
        assert error.code == rove.ErrorCode.FORBIDDEN, error
        return error.reason
    raise AssertionError("the call was not refused")


async def main(server: str, directory: str) -> None:
    def sign_up(handle: str):
        return rove.Client.sign_up(server, handle, "correct horse", rove.Options(store=f"{directory}/{handle}.db"))

    async with await sign_up("alice") as alice, await sign_up("mallory") as mallory:
        privacy = rove.Privacy(presence=rove.Audience.CONTACTS, activity=False)
        await alice.set_privacy(privacy)
        assert await alice.privacy() == privacy
        await alice.set_name("Alice A.")
        await alice.set_status("away")
        profile = await mallory.profile(alice.account())
        assert (profile.account.name, profile.status) == ("Alice A.", None)

        theirs = await mallory.create_direct("alice")
        positions = [await (await theirs.send("buy")).posted() for _ in range(10)]
        assert "10 messages" in await refusal((await theirs.send("buy")).posted())
        async for requests in alice.conversations(rove.Filter.REQUESTS):
            if requests and requests[0].asked_by.handle == "mallory":
                break
        request = requests[0]
        assert request.standing == rove.Standing.REQUEST
        await alice.report(request.id, request.asked_by.id, rove.ReportReason.SPAM, positions)
        await alice.decline(request.id)
        await alice.block(request.asked_by.id)
        assert alice.blocked() == [request.asked_by]
        assert "unblock" in await refusal((await alice.conversation(request.id)).send("no"))
        await alice.unblock(request.asked_by.id)
        await alice.accept(request.id)
        await (await theirs.send("thank you")).posted()
        mallory.watch_presence([alice.account()])
        seen = []
        while [one.status.text for one in seen if one.status] != ["away"]:
            seen = await mallory.presence_after(seen)


asyncio.run(asyncio.wait_for(main(*sys.argv[1:]), 60))
