"""Cancels calls while they run, and makes several calls at once.

Usage: `cancelled.py SERVER DIRECTORY`
"""

import asyncio
import sys

import rove


async def main(server: str, directory: str) -> None:
    options = rove.Options(store=f"{directory}/fay.db")
    client = await rove.Client.sign_up(server, "fay", "correct horse battery", options)
    chat = await client.create_group("A group", [])
    id = chat.id()

    # Messages that are sent at the same time arrive in the order of the calls.
    posts = await asyncio.gather(*(chat.send(str(number)) for number in range(40)))
    await asyncio.gather(*(post.posted() for post in posts))
    texts = [item.text for item in await chat.items(100) if item.kind == rove.ItemKind.MESSAGE]
    assert texts == [str(number) for number in range(40)], texts

    # A new loop starts with the current list, not with the one at which the last loop ended.
    timeline = await chat.timeline()
    await timeline.next(0)
    await (await chat.send("between the loops")).posted()
    first = await timeline.next(0)
    [reset] = first.changes
    assert reset.items[-1].text == "between the loops", reset.items[-1].text
    # The first call may have been cancelled, so no number is left out.
    assert first.number == 1, first.number
    # It may also belong to a loop that goes on. The next set is right for both.
    second = await timeline.next(1)
    [reset] = second.changes
    assert (second.number, reset.items[-1].text) == (2, "between the loops"), second
    timeline.close()

    # The later one of two simultaneous calls wins.
    for number in range(50):
        await asyncio.gather(chat.save_draft("x"), chat.save_draft(f"x{number}"))
        assert chat.draft() == f"x{number}"
    await asyncio.gather(client.pause(), client.resume())
    assert client.state().status != rove.ConnectionStatus.PAUSED

    # With a session, `close` sends the message, although no variable holds the conversation.
    while client.state().status != rove.ConnectionStatus.CONNECTED:
        await asyncio.sleep(0.01)
    await (await client.conversation(id)).send("the last")
    await client.close()

    # An app cancels the opening of a client. After that, the store can be opened again.
    for number in range(40):
        opening = asyncio.ensure_future(rove.Client.open(options))
        await asyncio.sleep(number / 4_000)
        opening.cancel()
        try:
            await (await opening).close()
        except asyncio.CancelledError:
            pass
        while True:
            try:
                client = await rove.Client.open(options)
                break
            except rove.RoveError.StoreBusy:
                # The cancelled call has not ended yet.
                await asyncio.sleep(0.01)
        await client.close()
    async with await rove.Client.log_in(server, "fay", "correct horse battery", rove.Options(store=f"{directory}/b.db")) as other:
        async for items in await (await other.conversation(id)).timeline():
            if items and items[-1].text == "the last":
                break


asyncio.run(asyncio.wait_for(main(*sys.argv[1:]), 120))
