"""Section 8.6: disappearing messages."""

import asyncio
import math

from ...errors import equal
from ...faults import on
from ...schema import GREASE, LIMITS
from ..chat import edit, text
from ..person import changes
from ..views import entry, require_erased, settings, unread
from ..world import World, check

# Long enough for an edit and a pin to come first, except on a very slow machine.
SHORT_S = 2


@check("8.6-1", on("Event", kind="Message").having("Expires").extend(Expires=7200), minor=2)
async def keep_limits_the_time_of_later_messages(w: World) -> None:
    a, chat = await w.alone()
    earlier = await chat.echo()
    # The server may have a limit of its own.
    own = earlier.ext.get("Expires", math.inf)
    await a.settle(chat.conversation, Keep=3600)
    for asked, expected in (({}, 3600), ({"Expires": 7200}, 3600), ({"Expires": 600}, 600)):
        found = (await chat.echo(ext=asked)).ext.get("Expires")
        equal(f"Expires of a message with {asked}", found, min(expected, own))
    equal("the earlier message", (await a.log(chat.conversation, earlier.seq)).events[earlier.seq], earlier)
    full = {GREASE + 64 * number: b"" for number in range(LIMITS["EXTENSIONS"])}
    await chat.refused("InvalidArgument", text("no room", ext=full))


@check("8.6-3", on("Event", kind="Edit").having("Expires").extend(Expires=600), minor=2, waits_s=1)
async def an_edit_expires_with_its_message(w: World) -> None:
    _, chat = await w.alone()
    lasting, passing = await chat.echo(), await chat.echo(ext={"Expires": 600})
    # A second must pass, or a copy of the message's value would be right too.
    await asyncio.sleep(1.1)
    for message in (passing, lasting):
        for asked in ({}, {"Expires": 5}, {"Expires": 7200}):
            event = await chat.echo(edit(message.seq, "new", ext=asked))
            whole = message.ext.get("Expires")
            left = whole and max(1, whole - (event.time_ms - message.time_ms) // 1000)
            equal(f"Expires of an edit with {asked} of a message with {whole}", event.ext.get("Expires"), left)


@check(
    "8.6-2", on("Event", content_type="Erased").change(content_type="Text", body=b"secret"), minor=2, waits_s=SHORT_S
)
async def an_expired_message_is_erased_without_an_event(w: World) -> None:
    a, b, chat, _ = await w.pair()
    group, kept = chat.conversation, await chat.say("kept")
    message = await chat.echo("secret", mentions=[b.account], ext={"Expires": SHORT_S})
    edited = await chat.say(edit(message.seq, "secret again"))
    # The pin fails if the message has expired already.
    await a.session.ask("ChangeSettings", conversation=group, changes=changes(Pin=message.seq))
    head = await a.sync(group)
    await asyncio.sleep(SHORT_S)

    async def erased() -> None:
        page = await b.log(group, head)
        for seq in (message.seq, edited):
            require_erased(page.events[seq])
        equal("the other message", page.events[kept].body, b"kept")

    await w.eventually(erased)
    equal("the head after the expiry", await b.sync(group), head)
    await entry(w, b, group, lambda it: "Pin" not in settings(it), "has lost the expired pin (ROVE-8.1-3)")
    if b.session.welcome.minor >= 3:
        await entry(w, b, group, lambda it: unread(it) == (1, []), "does not count the expired message (ROVE-6.9-1)")
