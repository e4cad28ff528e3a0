"""Sections 7.19 and 15.11: messages that a backend sends in pieces."""

import asyncio
from typing import Any

from ...errors import equal, require
from ...faults import on
from ...message import Message
from ...schema import LIMITS
from ..api import succeed
from ..backend import ONE, Backend, Group, User, new_id, on_app
from ..chat import Chat
from ..person import Person, failed
from ..views import entry, require_never_got, unread, whole_log
from ..world import World, check

IDLE_S = LIMITS["STREAMED_IDLE_MS"] // 1000


class Answer:
    """A streamed message, as its backend sees it."""

    def __init__(self, app: Backend, group: Group) -> None:
        self.app, self.path, self.offset = app, f"{group.path}/streams/{new_id()}", 0

    async def send(self, **members: Any) -> Message:
        return await self.app.http("POST", self.path, members)

    async def add(self, text: str, **members: Any) -> Any:
        """Sends the next piece, and returns the state of the stream."""
        body = {"offset": self.offset, "text": text, **members}
        state = await self.app.call("POST", self.path, body, 201 if members.get("done") else 200)
        self.offset += len(text.encode())
        equal("the offset of the next piece", state["offset"], self.offset)
        return state


class Watcher:
    """A conversation stream that watches."""

    def __init__(self, chat: Chat) -> None:
        self.chat, self.stream = chat, chat.stream
        self.stream.send(Message("WatchStreamed", watch=True))

    @classmethod
    async def open(cls, person: Person, group: Group) -> "Watcher":
        watcher = cls(await person.open(group.id))
        await watcher.stream.next("StreamedList")
        return watcher

    def texts(self) -> list[str]:
        """Returns the texts of the last list. Fails if a piece does not continue its text."""
        texts: dict[tuple[bytes, int], str] = {}
        for frame in self.stream.seen("StreamedList|StreamedText"):
            if frame.struct == "StreamedList":
                texts = {key: texts.get(key, "") for key in [(it.writer, it.time_ms) for it in frame.messages]}
                continue
            require(frame.index < len(texts), f"the list has no message for {frame} (ROVE-15.11-2)")
            key = list(texts)[frame.index]
            equal("the offset of a piece (ROVE-15.11-2)", frame.offset, len(texts[key].encode()))
            texts[key] += frame.text
        return list(texts.values())

    async def shows(self, *texts: str, wait_s: float = 0) -> Message:
        """Waits until the stream has exactly these texts. Returns the last list."""

        def found() -> Message | None:
            lists = self.stream.seen("StreamedList")
            return lists[-1] if lists and self.texts() == list(texts) else None

        return await self.stream.session.until(found, f"the streamed texts {list(texts)}", wait_s)


async def _begin(w: World) -> tuple[User, Group, Watcher, Answer]:
    app = Backend(w)
    a = await app.user()
    group = await app.group(a)
    return a, group, await Watcher.open(a, group), Answer(app, group)


@check("15.11-1", on("WatchStreamed", watch=False).drop(), **ONE)
async def only_members_who_watch_get_pieces(w: World) -> None:
    app = Backend(w)
    a, b, c, d = [await app.user() for _ in range(4)]
    group = await app.group(a, b, c, d)
    watching, stopped, _removed = [await Watcher.open(it, group) for it in (a, b, c)]
    await d.open(group.id)
    stopped.stream.send(Message("WatchStreamed", watch=False))
    await stopped.chat.confirm()
    await app.call("DELETE", f"{group.path}/members/{c.user_id}", status=204)
    await Answer(app, group).add("for readers")
    await watching.shows("for readers")
    c.begin(group.id, Message("WatchStreamed", watch=True), ext={"Retracts": b""})
    await w.quiet()
    for person in (b, c, d):
        require_never_got(person, b"for readers", "a streamed text")


@check("15.11-1", on("WatchStreamed").drop(), **ONE)
async def a_new_member_gets_no_text_from_before_its_join(w: World) -> None:
    app = Backend(w)
    a, new, returning = [await app.user() for _ in range(3)]
    group = await app.group(a, returning)
    watcher = await Watcher.open(a, group)
    await app.call("DELETE", f"{group.path}/members/{returning.user_id}", status=204)
    early = Answer(app, group)
    await early.add("in their absence")
    for person in (new, returning):
        await app.call("PUT", f"{group.path}/members/{person.user_id}", {"role": "member"})
    await early.add("!")
    await Answer(app, group).add("for all")
    await watcher.shows("in their absence!", "for all")
    for person in (new, returning):
        await (await Watcher.open(person, group)).shows("for all")
        require_never_got(person, b"in their absence", "a text that was streamed before its join")


_after_reconnect = on("StreamedText").when(lambda _, via: len(via.earlier("Welcome")) > 1)


@check("15.11-2", _after_reconnect.drop(), on_each=True, **ONE)
async def a_reader_that_comes_late_gets_the_text_so_far(w: World) -> None:
    a, group, watcher, first = await _begin(w)
    root = await watcher.chat.say("a question")
    await first.add("Grüße, ", reply_to=root, format=True)
    await first.add("世界")
    info = (await watcher.shows("Grüße, 世界")).messages[0]
    equal("the listed message", (info.refers_to, info.thread, info.formatted, info.stopping), (root, 0, True, False))
    a.session.close()
    second = Answer(first.app, group)
    await second.add("Also", thread=root)
    await a.connect()
    # The frame follows `Open` without waiting for `Opened`.
    watcher = Watcher(a.begin(group.id))
    await watcher.shows("Grüße, 世界", "Also")
    await first.add("!")
    await second.add(" this")
    listed = (await watcher.shows("Grüße, 世界!", "Also this")).messages
    equal("the first message after a reconnect", listed[0], info)
    equal("the thread of the second message", listed[1].thread, root)
    watcher.stream.forget()
    await Watcher(watcher.chat).shows("Grüße, 世界!", "Also this")


@check("15.11-3", on("Event", body=b"one two three").change(writer=bytes(16)), **ONE)
async def the_end_is_one_ordinary_message(w: World) -> None:
    a, group, watcher, answer = await _begin(w)
    before = await entry(w, a, group.id)
    await answer.add("one ")
    await answer.add("two ")
    info = (await watcher.shows("one two ")).messages[0]
    during = await entry(w, a, group.id)
    equal("the entry during the stream", (during.head, unread(during)), (before.head, unread(before)))
    seq = (await answer.add("three", done=True))["message"]["seq"]
    event = await watcher.chat.event(seq)
    found = (event.seq, event.kind, event.body, event.writer, event.author)
    equal("the event", found, (before.head + 1, "Message", b"one two three", info.writer, info.author))
    require((await watcher.shows()).head >= seq, "the list without the message has a head before its event")
    equal("the unread messages", unread(await entry(w, a, group.id))[0], unread(before)[0] + 1)
    equal("the events for the backend", [it["seq"] for it in await answer.app.events(group.id, "message")], [seq])


@check("15.11-4", on("StopStreamed").drop(), **ONE)
async def a_member_asks_the_backend_to_stop(w: World) -> None:
    a, group, watcher, answer = await _begin(w)
    b = await answer.app.user()
    await answer.app.call("PUT", f"{group.path}/members/{b.user_id}", {"role": "read_only"})
    reader = await Watcher.open(b, group)
    await answer.add("Once upon")
    stop = Message("StopStreamed", writer=(await reader.shows("Once upon")).messages[0].writer)
    await watcher.shows("Once upon")
    reader.stream.send(stop)
    await reader.chat.confirm()
    watcher.stream.send(stop.but(writer=bytes(16)))
    await watcher.chat.confirm()
    equal("`stopped` after requests that do not count", (await answer.add(""))["stopped"], False)
    watcher.stream.send(stop)
    for it in (watcher, reader):
        await it.stream.next("StreamedList", lambda found: any(info.stopping for info in found.messages))
    state = await answer.add(" a time")
    equal("`stopped` and `stopped_by`", (state["stopped"], state["stopped_by"]), (True, a.user_id))
    await watcher.shows("Once upon a time")


_keep_listed = on("StreamedList", messages=[]).after("StreamedText").drop()


@check("15.11-5", _keep_listed, **ONE)
async def a_discarded_message_leaves_no_event(w: World) -> None:
    _, _, watcher, answer = await _begin(w)
    head = (await watcher.chat.confirm()).head
    await answer.add("never mind")
    await watcher.shows("never mind")
    for _ in range(2):
        await answer.app.call("DELETE", answer.path, status=204)
    await watcher.shows()
    failed(await answer.send(offset=answer.offset, text="!"), 409, "PostNoReused")
    failed(await answer.send(offset=0, text="never mind", done=True), 409, "PostNoReused")
    equal("the head", (await watcher.chat.confirm()).head, head)


@check("15.11-5", _keep_listed, waits_s=IDLE_S, **ONE)
async def an_abandoned_message_ends_by_itself(w: World) -> None:
    a, _, watcher, answer = await _begin(w)
    head = (await watcher.chat.confirm()).head
    await answer.add("and then")
    await watcher.shows("and then")
    # The requests keep the connection from its own idle timeout.
    for _ in range(5):
        await asyncio.sleep(IDLE_S / 6)
        await a.session.alive()
    await watcher.shows(wait_s=IDLE_S / 6)
    equal("the head", (await watcher.chat.confirm()).head, head)


@check("7.19-1", on_app("POST", "/streams/", 200).edit(lambda it: it.json.update(offset=4)), **ONE)
async def a_repeated_piece_adds_only_its_new_bytes(w: World) -> None:
    _, _, watcher, answer = await _begin(w)
    pieces = [(0, "één", 5), (0, "één", 5), (5, " two", 9), (0, "één", 9), (6, "two three", 15), (15, "", 15)]
    for offset, text, length in pieces:
        state = await answer.app.call("POST", answer.path, {"offset": offset, "text": text})
        equal(f"the offset after {text!r} at {offset}", state["offset"], length)
    await watcher.shows("één two three")


@check("7.19-2", on_app("POST", "/streams/", 200).edit(lambda it: it.json.update(message=None)), **ONE)
async def a_repeated_end_gets_the_same_message(w: World) -> None:
    a, group, _, answer = await _begin(w)
    await answer.add("only ")
    end = {"offset": answer.offset, "text": "once", "done": True}
    states = await asyncio.gather(*(answer.app.call("POST", answer.path, end, 201) for _ in range(3)))
    states.append(await answer.app.call("POST", answer.path, {"done": True}, 201))
    states.append(await answer.app.call("POST", answer.path, {"offset": 0, "text": "only "}))
    for state in states:
        equal("the message in the answer to a repeat", state["message"], states[0]["message"])
    failed(await answer.send(offset=0, text="twice"), 409, "PostNoReused")
    equal("the message after a DELETE", (await answer.app.call("DELETE", answer.path))["message"], states[0]["message"])
    events = (await whole_log(a, group.id)).events.values()
    equal("the messages in the log", [it.body for it in events if it.kind == "Message"], [b"only once"])


@check("7.19-3", succeed(on_app("POST", "/streams/", 409), 200, {}), **ONE)
async def a_wrong_piece_is_refused_and_changes_nothing(w: World) -> None:
    _, group, watcher, answer = await _begin(w)
    await answer.add("süß")
    gap = await answer.send(offset=9, text="later")
    failed(gap, 409, "Gap")
    equal("the offset to repeat from", gap.json.get("offset"), 5)
    failed(await answer.send(offset=0, text="sour"), 409, "PostNoReused")
    failed(await answer.send(offset=2, text="x"), 409, "PostNoReused")
    failed(await answer.send(offset=5, text="x" * (LIMITS["BODY"] - 4)), 413, "BodyTooLarge")
    failed(await answer.send(text="where?"), 400, "InvalidArgument")
    failed(await answer.send(offset=5, text="!", data_type="a", data=1), 400, "InvalidArgument")
    stranger = await answer.app.user()
    failed(await answer.send(offset=5, text="!", **{"as": stranger.user_id}), 400, "InvalidArgument")
    failed(await Answer(answer.app, group).send(offset=0, text="hi", **{"as": stranger.user_id}), 403, "Forbidden")
    await answer.add("!")
    await watcher.shows("süß!")
    others = [Answer(answer.app, group) for _ in range(LIMITS["STREAMED_MESSAGES"])]
    for other in others[1:]:
        await other.add(" ")
    failed(await others[1].send(done=True), 400, "InvalidArgument")
    await w.quiet()
    failed(await others[0].send(offset=0, text="one too many"), 409, "LimitExceeded")
