"""Logs in as a backend's user, and stops a streamed message.

Usage: `users.py SERVER DIRECTORY TOKEN_OF_AGENT TOKEN_OF_RIA`
"""

import asyncio
import sys

import rove


async def main(server: str, directory: str, of_agent: str, of_ria: str) -> None:
    options = rove.Options(store=f"{directory}/chat.db")
    tokens = [of_agent, "rove_token_stale", of_ria]

    async def fetch_token() -> str:
        return tokens.pop(0)

    try:
        await rove.Client.log_in_as_user(server, "ria", fetch_token, options)
        raise AssertionError("the token of another user was accepted")
    except rove.RoveError.InvalidInput:
        pass
    await (await rove.Client.log_in_as_user(server, "ria", fetch_token, options)).close()
    async with await rove.Client.log_in_as_user(server, "ria", fetch_token, options) as ria:
        assert ria.user_id() == "ria"
        chat = await ria.conversation_by_key("order-1")
        stopped = None
        async for messages in chat.streamed_messages():
            if messages and messages[0].text == "Your parcel" and not stopped:
                stopped = messages[0].id
                await chat.stop_streamed(stopped)
            if stopped and not messages:
                break
        async for items in await chat.timeline():
            if items[-1].text == "Your parcel is late":
                break


asyncio.run(asyncio.wait_for(main(*sys.argv[1:]), 60))
