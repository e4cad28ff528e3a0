"""A terminal chat: `chat.py SERVER HANDLE PEER`.

The first start asks for a password and creates the account. Type a message and press Enter to send
it. Ctrl-D ends the program.
"""

import asyncio
import getpass
import sys

import rove


async def enter(server: str, handle: str) -> rove.Client:
    options = rove.Options(store=f"{handle}.db")
    try:
        client = await rove.Client.open(options)
        if await client.is_logged_in():
            return client
        await client.close()
    except rove.RoveError.LoggedOut:
        pass
    password = getpass.getpass(f"Password of {handle}: ")
    try:
        return await rove.Client.log_in(server, handle, password, options)
    except rove.RoveError.Refused as error:
        if error.code != rove.ErrorCode.UNAUTHENTICATED:
            raise
    try:
        return await rove.Client.sign_up(server, handle, password, options)
    except rove.RoveError.Refused as error:
        if error.code == rove.ErrorCode.NAME_TAKEN:
            sys.exit(f"{handle} has an account, with another password.")
        raise


async def find(client: rove.Client, peer: str) -> rove.Conversation:
    while True:
        try:
            return await client.create_direct(peer)
        except rove.RoveError.NotFound:
            print(f"Waiting until {peer} has an account…")
            await asyncio.sleep(2)


async def show(chat: rove.Conversation) -> None:
    shown = set()
    async for items in await chat.timeline():
        for item in items:
            if item.kind == rove.ItemKind.MESSAGE and item.id not in shown and not item.is_mine:
                print(f"{item.author_name}: {item.text}")
            if item.notice and item.id not in shown:
                print(f"({item.notice.text})")
            shown.add(item.id)
    print("This device was logged out. Press Ctrl-D, and start again to log in.")


async def typed():
    """Yields the lines that the user types. Unlike a reading thread, this does not block Ctrl-C."""
    lines = asyncio.StreamReader()
    await asyncio.get_running_loop().connect_read_pipe(lambda: asyncio.StreamReaderProtocol(lines), sys.stdin)
    while line := await lines.readline():
        if text := line.decode().strip():
            yield text


async def main(server: str, handle: str, peer: str) -> None:
    async with await enter(server, handle) as client:
        chat = await find(client, peer)
        print(f"You are talking to {peer}.")
        showing = asyncio.create_task(show(chat))
        async for line in typed():
            await chat.send(line)
        showing.cancel()


if __name__ == "__main__":
    if len(sys.argv) != 4:
        sys.exit(__doc__)
    try:
        asyncio.run(main(*sys.argv[1:]))
    except rove.RoveError as error:
        sys.exit(f"chat: {error}")
    except KeyboardInterrupt:
        pass
