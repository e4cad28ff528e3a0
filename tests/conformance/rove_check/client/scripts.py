"""Scripts and faults that the checks of several sections use."""

import math
import time
from collections.abc import Callable
from dataclasses import replace
from typing import Any

from ..carriers.link import lost
from ..errors import CheckError, UnsupportedError
from ..faults import Selection, close, on
from ..message import Message
from ..relay import Passage, Rule
from .front import has_datagrams
from .monitor import VIOLATIONS
from .stage import DisturbedError, Stage
from .tap import Step, once

# An error code that no registry has.
UNKNOWN_CODE = 0x7777
# A client's backoff doubles with each short session. A restart resets it.
CLOSES_IN_A_RUN = 4

# The fault of a client that closes with another code.
wrong_code: Rule = on("Close", code=lambda code: code in VIOLATIONS).up().change(code="Internal")


NAMED_EVENTS = ("LastMessage", "LastEdit", "LastNotice")

# Lets events come only on streams and in pages, where a script expects them.
without_events: Rule = on("InboxLine").change(
    event=None,
    ext=lambda it: {name: value for name, value in it.ext.items() if name not in NAMED_EVENTS},
)


def intolerant(selection: Selection, code: str) -> Rule:
    """Returns the fault of a client that rejects valid frames."""
    return selection.down().bounce(close(code))


def raw(data: bytes | str) -> Message:
    return Message("Raw", data=bytes.fromhex(data) if isinstance(data, str) else data)


def closed(code: str | int) -> Message:
    return Message("Closed", code=code)


def refusal(post: Message, code: str | int, **fields: Any) -> Message:
    return Message("Refused", post_no=post.post_no, code=code, **{"expected": post.post_no, **fields})


def invented(s: Stage, seq: int, **fields: Any) -> Message:
    """Returns a message of the peer that is not in the log."""
    now = int(time.time() * 1000)
    own = {"kind": "Message", "author": s.peer.account, "content_type": "Text", "body": b"invented"}
    return Message("Event", seq=seq, message_id=now << 22 | seq, time_ms=now, **{**own, **fields})


def after_start(selection: Selection) -> Selection:
    """Selects the messages of the second and all later runs of the adapter."""
    return selection.when(lambda _, via: isinstance(via, Step) and via.run > 1)


def cutting(s: Stage, selection: Selection) -> Rule:
    """Loses the first selected message, and breaks its connection."""

    def cut(_: Message, via: Passage) -> list[Message]:
        assert isinstance(via, Step)
        s.tap.to_client(via, [lost("cut")])
        return []

    return once(selection.then(cut))


def offline() -> Rule:
    """Refuses all new sessions."""
    return on("Hello").bounce(lost("offline"))


def pull_mode(s: Stage) -> None:
    """Makes all conversation streams look like those of a large group."""
    s.script(
        on("Open").having("Quiet").extend(Quiet=None),
        on("Opened").change(mode="Pull"),
        without_events,
        on("Event|Unavailable|Receipt").at("conversation").drop(),
    )


async def stream(s: Stage, kind: str) -> Step:
    """Returns a place on the client's present stream of this kind, or that of its datagrams."""
    opened = await s.settled()
    if kind == "conversation":
        return opened
    assert opened.pipe
    if kind == "datagram":
        if not has_datagrams(opened.pipe):
            raise UnsupportedError("the client has no datagrams")
        return replace(opened, stream=kind, index=None)

    def found(structs: str) -> list[Step]:
        return [it for it in s.tap.steps if it.pipe is opened.pipe and it.message.matches(structs)]

    if kind == "inbox" and not s.sent("InboxOpen"):
        raise UnsupportedError("the client does not use the inbox")
    name = "InboxSynced" if kind == "inbox" else "Welcome"
    await s.until(lambda: found(name) or not s.is_alive(opened), f"that the client gets {name}")
    if not found(name):
        raise DisturbedError("the client leaves each session")
    return found(name)[-1]


async def closes(s: Stage, where: Step, what: str, *codes: str, again: Callable[[], None] = lambda: None) -> None:
    """Waits until the client closes a step's connection, which it must do with one of the codes."""
    expected = f"a close with {' or '.join(codes)} after {what}"

    def ends() -> list[Step]:
        return [it for it in s.sent("Close|Lost") + s.got("Close|Lost") if it.pipe is where.pipe]

    for _ in range(math.ceil(s.patience)):
        if await s.within(1, ends):
            break
        again()
    if not ends():
        raise CheckError(f"expected {expected}, but the client has kept the connection for {s.patience:g} s")
    end = ends()[0]
    if not (end.up and end.message.matches("Close", code=lambda code: code in codes)):
        is_own_choice = not end.up or end.message.struct == "Lost" or end.message.code in ("None", "Timeout")
        raise (DisturbedError if is_own_choice else CheckError)(f"expected {expected}, found {end.message}")


async def rejects(s: Stage, kind: str, what: str, codes: str, *messages: Message) -> None:
    """Sends messages on a stream of this kind. The client must close with one of `codes`.

    On a fetch stream they are the answer to a fetch, so the check must have called `pull_mode`.
    """
    s.monitor.expects_violation = True

    async def attempt() -> None:
        if not s.adapter or sum(it.run == s.tap.run for it in s.sent("Close")) >= CLOSES_IN_A_RUN:
            await s.start()
        where = await (unanswered_fetch(s) if kind == "fetch" else stream(s, kind))
        if kind == "datagram":
            # A datagram may be lost.
            s.inject(where, *messages)
            await closes(s, where, what, *codes.split("|"), again=lambda: s.inject(where, *messages))
        else:
            s.tap.swallowed.add(where.place)
            s.inject(where, *messages)
            await closes(s, where, what, *codes.split("|"))

    await s.undisturbed(attempt)


async def unanswered_fetch(s: Stage) -> Step:
    """Returns a `Fetch` that never reaches the server. The check must have called `pull_mode`."""
    hold = s.hold(on("Fetch", conversation=s.conversation))
    await s.chat.say()
    fetches = await s.until(lambda: [it for it in hold.held if it.message.struct == "Fetch"], "Fetch from the client")
    hold.discard()
    return fetches[0]


async def shown(s: Stage) -> dict[int, dict[str, Any]]:
    """Returns the messages that the user sees, by their seqs."""
    messages = (await s.do("show")).as_dict().get("messages")
    forms = {"seq": int, "text": str}
    if messages is None or not all(
        isinstance(it, dict) and all(isinstance(it.get(name), form) for name, form in forms.items()) for it in messages
    ):
        raise CheckError("the outcome of `show` does not have `messages`, each with `seq` and `text`")
    return {it["seq"]: it for it in messages}


async def eventually(s: Stage, look: Callable[[], Any], wanted: Callable[[Any], object], what: str) -> Any:
    """Repeats a command that looks at the client, until its result is as wanted."""
    deadline = time.monotonic() + s.patience
    while not wanted(result := await look()):
        if time.monotonic() > deadline:
            raise CheckError(f"expected {what} within {s.patience:g} s, found {result!r:.300}")
        await s.within(0.1, lambda: None)
    return result


def invent_accounts(s: Stage, *handles: str) -> dict[str, int]:
    """Lets `FindAccounts` find only these handles. Returns their accounts."""
    accounts = {handle: (1 << 40) + n for n, handle in enumerate(handles)}

    def answer(response: Message, via: Passage) -> list[Message]:
        request = [it for it in s.sent("Request", id=response.id) if it.pipe is via.pipe][-1].message
        asked = [it.handle for it in request.body.handles if it.handle in accounts]
        found = Message("Accounts", accounts=[{"account": accounts[it], "handle": it} for it in asked])
        return [response.but(body=found)]

    s.script(on("Response", method="FindAccounts", code="None").then(answer))
    return accounts


async def unanswered_post(s: Stage, kind: str = "post", /, **members: Any) -> tuple[int, Step]:
    """Gives a command whose post never reaches the server, so its connection must end next.

    Returns the id of the command, and the post.
    """
    hold, since = s.hold(on("Post")), s.now
    command = s.tell(kind, **members)
    posts = await s.until(lambda: s.sent("Post", since) or s.answered(command), "Post from the client")
    if not isinstance(posts, list):
        raise CheckError(f"`{kind}` has an outcome before its post was sent: {posts}")
    hold.discard()
    s.tap.swallowed.update(it.place for it in posts)
    return command, posts[0]
