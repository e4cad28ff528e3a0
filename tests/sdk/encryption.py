"""Checks encrypted conversations, safety numbers, linking and recovery.

Usage: `encryption.py SERVER DIRECTORY`
"""

import asyncio
import sys
from collections.abc import Awaitable

import rove

PASSWORD = "correct horse"


async def lacks_keys(call: Awaitable[object]) -> None:
    try:
        await call
    except rove.RoveError.Refused as error:
        assert (error.code, rove.obstacle_of(error)) == (rove.ErrorCode.FORBIDDEN, rove.Obstacle.NO_KEYS), error
    else:
        raise AssertionError("the call was not refused")


async def texts_until(chat: rove.Conversation, last: str) -> list[str]:
    async for items in await chat.timeline():
        texts = [item.text for item in items if item.kind == rove.ItemKind.MESSAGE]
        if last in texts:
            return texts
    raise AssertionError("the timeline has ended")


async def notices_reset(alice: rove.Client, bob: rove.Client, chat: rove.Conversation) -> None:
    number = await alice.safety_number(bob.account())
    assert number.digits == (await bob.safety_number(alice.account())).digits
    await alice.verify_identity(bob.account(), number.digits)
    await bob.reset_encryption_with_password(PASSWORD)
    assert bob.key_warning() is None
    await (await (await bob.conversation(chat.id())).send("new keys")).posted()
    await texts_until(chat, "new keys")
    changes = [item for item in await chat.items() if item.notice and item.notice.changed == [bob.account()]]
    assert [item.summary for item in changes] == ["The safety number of 1 account changed"], changes
    assert changes[0].notice and changes[0].notice.is_warning
    assert [item.text for item in await chat.items() if item.is_unverified] == ["new keys"]
    assert alice.changed_identities() == [bob.account()]
    await alice.accept_identity(bob.account())
    assert alice.changed_identities() == []


async def marks_messages(alice: rove.Client, carol: rove.Client) -> None:
    chat = await alice.create_direct("carol")
    root = await (await chat.send("plain word")).posted()
    await carol.enable_encryption()
    await chat.encrypt()
    await (await chat.send("sealed word", thread=root)).posted()
    position = await (await chat.send("last")).posted()
    async for items in await chat.timeline():
        if items[-1].position == position:
            break
    await alice.decrypted()
    summary, (thread,) = chat.summary(), await alice.followed_threads()
    assert summary and summary.readers and summary.readers.accounts == [carol.account()], summary
    sealed, plain = [found.item for found in await alice.search("word")]
    for item in [items[-1], await chat.message(position), summary.last, thread.last_reply, sealed]:
        assert item and item.is_encrypted and not item.is_unverified, item
    for item in [await chat.message(root), thread.message, plain]:
        assert item and not item.is_encrypted, item
    (routine,) = [item.notice for item in await chat.items() if item.notice]
    assert routine.kind == rove.EncryptionNoticeKind.KEYS and routine.entered and not routine.is_warning, routine

    gone = [carol.account()]
    try:
        await carol.log_out()
        raise AssertionError("the logout has deleted the only copy")
    except rove.RoveError.NeedsConsent as error:
        assert error.risk == rove.Risk.HISTORY_LOSS, error
        await carol.log_out(accept=error.risk)
    await (await chat.send("for nobody")).posted()
    summary = chat.summary()
    assert summary and summary.readers and summary.readers.without_device == gone, summary
    async for items in await chat.timeline():
        if any(item.notice and item.notice.is_warning and item.notice.without_device == gone for item in items):
            break


async def recovers(old: rove.Client, new: rove.Client, chat: rove.Conversation) -> None:
    assert await old.recovery_status() is None
    code = await old.create_recovery_code()
    await (await chat.send("archived")).posted()
    await texts_until(chat, "archived")
    assert (await old.renew_recovery()).messages == 2
    status = await new.recovery_status()
    assert status and not status.is_renewed_here
    assert (await new.use_code(code)).messages == 2
    assert await texts_until(await new.conversation(chat.id()), "archived") == ["secret", "archived"]
    await new.remove_recovery_code()
    assert await old.recovery_status() is None


async def main(server: str, directory: str) -> None:
    def store(name: str) -> rove.Options:
        return rove.Options(store=f"{directory}/{name}.db")

    alice = await rove.Client.sign_up(server, "alice", PASSWORD, store("alice"))
    bob = await rove.Client.sign_up(server, "bob", PASSWORD, store("bob"))
    tablet = await rove.Client.log_in(server, "alice", PASSWORD, store("tablet"))
    async with alice, bob, tablet:
        assert await alice.encryption_status() == rove.EncryptionStatus.OFF
        await alice.enable_encryption()
        await lacks_keys(alice.create_encrypted_group("Plans", [bob.account()]))
        await bob.enable_encryption()

        chat = await alice.create_direct("bob")
        await chat.encrypt()
        summary = chat.summary()
        assert summary and summary.is_encrypted
        await (await chat.send("secret")).posted()
        assert await texts_until(await bob.conversation(chat.id()), "secret") == ["secret"]

        assert await tablet.encryption_status() == rove.EncryptionStatus.NEEDS_LINK
        await lacks_keys(tablet.enable_encryption())
        code = await alice.create_link_code()
        _, received = await asyncio.gather(alice.send_history(code), tablet.use_code(code))
        assert received.is_complete and received.conversations == 1, received
        await tablet.decrypted()
        assert await texts_until(await tablet.conversation(chat.id()), "secret") == ["secret"]

        async with await rove.Client.log_in(server, "alice", PASSWORD, store("laptop")) as laptop:
            await recovers(alice, laptop, chat)
        await notices_reset(alice, bob, chat)
        await marks_messages(alice, await rove.Client.sign_up(server, "carol", PASSWORD, store("carol")))


asyncio.run(asyncio.wait_for(main(*sys.argv[1:]), 60))
