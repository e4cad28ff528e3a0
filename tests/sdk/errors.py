"""Checks that bad input raises the right error of `rove.RoveError`.

Usage: `errors.py SERVER DIRECTORY`
"""

import asyncio
import contextlib
import pathlib
import sys

import rove

E = rove.RoveError
PASSWORD = "correct horse battery"


@contextlib.contextmanager
def fails(kind, code=None, text="", cause=None):
    try:
        yield
    except kind as error:
        assert code is None or error.code == code, error.code
        assert text in str(error), str(error)
        assert cause is None or rove.outage_of(error).cause == cause, str(error)
        assert str(error) and "code=" not in str(error), str(error)
    else:
        raise AssertionError(f"no {kind}")


async def main(server: str, directory: str) -> None:
    def options(name):
        return rove.Options(store=pathlib.Path(directory, f"{name}.db"))

    with fails(E.InvalidInput):
        await rove.Client.sign_up("http://chat.example", "ame", PASSWORD, options("ame"))
    with fails(E.InvalidInput):
        await rove.Client.sign_up(server, "", PASSWORD, options("ame"))
    with fails(E.InvalidInput):
        await rove.Client.sign_up(server, "ame", PASSWORD, rove.Options(store=""))
    with open(f"{directory}/file", "w"):
        pass
    with fails(E.StoreFailed):
        await rove.Client.sign_up(server, "ame", PASSWORD, rove.Options(store=f"{directory}/file/directory.db"))
    with fails(E.LoggedOut):
        await rove.Client.open(options("nobody"))
    with fails(E.InvalidInput, text="SOCKS"):
        rove.set_proxy("socks5://127.0.0.1", no_proxy="*")
    rove.set_proxy(None)
    with fails(E.Offline, text="use its whole address"):
        await rove.Client.log_in(server.split("?")[0], "ame", PASSWORD, options("pin"))
    with fails(E.Offline, text="does not match the pin", cause=rove.OutageCause.CERTIFICATE):
        await rove.Client.log_in(server.split("?")[0] + "?pin=" + "A" * 43, "ame", PASSWORD, options("pin"))

    client = await rove.Client.sign_up(server, "ame", PASSWORD, options("ame"))
    with fails(E.Refused, rove.ErrorCode.NAME_TAKEN):
        await rove.Client.sign_up(server, "ame", PASSWORD, options("second"))
    with fails(E.Refused, rove.ErrorCode.UNAUTHENTICATED):
        await rove.Client.log_in(server, "ame", "a wrong password", options("second"))
    with fails(E.StoreBusy):
        await rove.Client.open(options("ame"))
    with fails(E.NotFound, text='"nobody"'):
        await client.create_direct("nobody")
    with fails(E.InvalidInput, text="cannot chat with itself"):
        await client.create_direct("ame")
    with fails(E.NotFound):
        await client.conversation("0" * 32)
    for id in ["", "x", "-1", "99999999999999999999999999"]:
        with fails(E.InvalidInput):
            await client.conversation(id)
        with fails(E.InvalidInput):
            await client.account_info(id)
        with fails(E.InvalidInput):
            await client.revoke_device(id)
        with fails(E.InvalidInput):
            client.watch_presence([id])
    with fails(E.InvalidInput):
        client.watch_presence([str(account) for account in range(1, 300)])

    group = await client.create_group("A group", [])
    with fails(E.InvalidInput):
        await group.send("")
    with fails(E.InvalidInput, rove.ErrorCode.BODY_TOO_LARGE):
        await group.send("x" * 1_000_000)
    with fails(E.InvalidInput):
        await group.edit("x", "text")
    with fails(E.NotFound):
        await group.react("p" + "0" * 32, "yes")
    with fails(E.InvalidInput):
        await group.change_members([rove.Member(account="1", role=rove.Role.UNKNOWN)])
    with fails(E.InvalidInput):
        await client.search("text", after="x")
    assert await group.items(last=-1) is not None

    timeline = await group.timeline(items=-5)

    async def read_on() -> None:
        async for _ in timeline:
            pass

    reading = asyncio.create_task(read_on())
    await asyncio.sleep(0)
    timeline.close()
    timeline.close()
    await reading
    assert await timeline.next(0) is None
    with fails(E.Closed):
        await timeline.older(10)
    group.close()
    with fails(E.Closed):
        await group.send("too late")

    await client.close()
    await client.close()
    with fails(E.Closed):
        client.account()
    with fails(E.Closed):
        await client.create_direct("ame")
    # The store can be opened again, although the closed client still exists.
    async with await rove.Client.open(options("ame")) as again:
        assert again.handle() == "ame"
        # The owner logs out another device. Its lists end, and the next log-in can use its store.
        other = await rove.Client.log_in(server, "ame", PASSWORD, options("other"))
        await other.connected()
        with fails(E.InvalidInput):
            await other.close()
            await rove.Client.log_in(server, "ame", PASSWORD, options("other"))
        other = await rove.Client.open(options("other"))
        for device in await again.devices():
            if not device.is_this:
                await again.revoke_device(device.id)
        async for _ in other.conversations():
            pass
        assert other.state().code == rove.ErrorCode.REVOKED
        for call in [other.devices, other.connected]:
            with fails(E.LoggedOut, text="this device was logged out"):
                await call()
        await other.close()
        await (await rove.Client.log_in(server, "ame", PASSWORD, options("other"))).close()


asyncio.run(main(*sys.argv[1:]))
