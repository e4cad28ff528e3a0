"""Sections 6.3 and 6.4: writers, post numbers, tags, fences and outcomes."""

import shutil
from collections.abc import Iterable

from ...errors import UnsupportedError, equal, require
from ...faults import Selection, on
from ...message import Message
from ...relay import Passage, Rule
from ..scripts import UNKNOWN_CODE, after_start, cutting, refusal, unanswered_post, without_events
from ..stage import Stage, check
from ..tap import Step


def first_writer(opening: Message, via: Passage) -> Iterable[Message]:
    return [opening.but(writer=via.earlier("Open")[0].writer)]


def is_repeat(post: Message, via: Passage) -> bool:
    return bool(via.earlier("Post", body=post.body))


def refusing(selection: Selection, code: str) -> Rule:
    def refuse(post: Message, via: Passage) -> list[Message]:
        via.reply(refusal(post, code))
        return []

    return selection.then(refuse)


def needs_tag(post: Step) -> bytes:
    if "Tag" not in post.message.ext:
        raise UnsupportedError("the client does not use tags")
    return bytes(post.message.ext["Tag"])


@check("6.3-1", after_start(on("Open")).then(first_writer))
async def a_new_store_has_a_new_writer(s: Stage) -> None:
    await s.start()
    await s.posts("from the first store")
    await s.stop()
    old = {it.message.writer for it in s.sent("Open")}
    shutil.rmtree(s.store)
    since = await s.start()
    s.post("from the second store")
    post = await s.sends("Post", since)
    require(s.opening(post).writer not in old, "a new store has the writer of another one")


@check("6.3-2", on("Post").when(is_repeat).change(body=b"other bytes"))
async def a_lost_post_is_repeated_with_its_number_and_bytes(s: Stage) -> None:
    await s.begin()
    command, first = await unanswered_post(s, text="hello")
    again = await s.sends("Post", s.cut())
    equal("the writer and the number of the repeat", s.number(again), s.number(first))
    await s.success(command)
    await s.has_posted("hello")


@check("6.3-2", on("Post").when(is_repeat).change(post_no=lambda it: it.post_no + 1))
async def a_post_whose_answer_is_lost_is_in_the_log_once(s: Stage) -> None:
    await s.begin()
    # The client may get the peer's first post again, which has the same number.
    answer = on("Posted|Event").at("conversation").when(lambda it, _: it.struct == "Posted" or it.body == b"hello")
    s.script(cutting(s, answer), without_events)
    # Its event would spare the client the repeat.
    hold = s.hold(on("Event", body=b"hello").after("Lost"))
    command = s.post("hello")
    await s.until(lambda: len(s.sent("Post")) > 1 or hold.held, "a new session")
    await s.quiet()
    hold.release()
    seq = (await s.success(command)).seq
    await s.has_posted("hello")
    equal("the text at the seq of the outcome", (await s.chat.event(seq)).body, b"hello")


async def kill_at(s: Stage, structs: str, passes: bool, text: str) -> None:
    """Posts a text, and kills the client at the first such frame of the post."""
    frames: list[Message] = []

    def kill(frame: Message, _: Passage) -> list[Message] | None:
        assert s.adapter
        frames.append(frame)
        s.adapter.kill()
        return None if passes else []

    def is_due(frame: Message, _: Passage) -> bool:
        posts = s.sent("Post", body=text.encode())
        return bool(posts and s.adapter) and frame.post_no == posts[-1].message.post_no

    with s.during(on(structs).at("conversation").when(is_due).then(kill)):
        command = s.post(text)
        # A client may have left before the second of `Posted` and `Event`.
        await s.until(lambda: frames or s.answered(command), f"{structs} of the post")
        await s.kill()


@check("6.3-2", after_start(on("Post", post_no=1)).change(body=b"other bytes"))
async def a_kill_at_any_frame_of_a_post_loses_and_repeats_nothing(s: Stage) -> None:
    points = [("Post", False), ("Post", True), ("Posted", True), ("Event", True)]
    texts = [f"post {n}" for n in range(len(points))]
    for (structs, passes), text in zip(points, texts, strict=True):
        await s.start()
        await kill_at(s, structs, passes, text)
    # A further kill meets the client while it recovers.
    hold = s.hold(on("Opened"))
    await s.sends("Open", await s.start())
    await s.kill()
    hold.discard()
    await s.start()
    await s.posts("last")
    await s.has_posted(*texts, "last")


def early_confirmed(frame: Message, via: Passage) -> list[Message] | None:
    """Lets the client go on before the record has `Confirmed`."""
    assert via.pipe
    if not via.on_stream("Confirm" if frame.struct == "Opened" else "Opened"):
        return None
    confirmed = Message("Confirmed", head=1, last_post_no=1)
    if via.up:
        via.pipe.send(False, via.index, [confirmed])
    return [frame] if via.up else [frame, confirmed]


@check("6.3-3", after_start(on("Confirm|Opened")).then(early_confirmed), minor=1)
async def a_restarted_client_numbers_posts_only_after_confirmed(s: Stage) -> None:
    await s.start()
    await s.posts("first")
    await s.stop()
    old, hold = {it.message.writer for it in s.sent("Open")}, s.hold(on("Confirm"))
    since = await s.start()
    command = s.post("second")
    await s.sends("Confirm|Post", since)
    await s.never(
        lambda: [it for it in s.sent("Post", since, body=b"second") if s.opening(it).writer in old],
        "after a restart, the client numbers a post under its old writer before Confirmed",
    )
    hold.release()
    await s.success(command)


@check("6.3-3", on("Confirmed").change(last_post_no=lambda it: min(it.last_post_no, 1)), minor=1)
async def a_higher_number_in_confirmed_causes_a_new_writer(s: Stage) -> None:
    await s.start()
    await s.posts("first")
    await s.stop()
    writer, _ = s.number(s.sent("Post")[0])
    is_old = on("Confirmed").when(lambda _, via: via.on_stream("Open", writer=writer))
    s.script(is_old.change(last_post_no=5))
    since = await s.start()
    await s.posts("second")
    again = s.sent("Post", since, body=b"second")[0]
    require(s.opening(again).writer != writer, "the client keeps its writer, although the server knows later posts")
    await s.has_posted("first", "second")


@check("6.3-1", after_start(on("Open")).then(first_writer), minor=1)
async def a_restored_store_takes_a_new_writer(s: Stage) -> None:
    await s.start()
    await s.posts("before the backup")
    await s.stop()
    restore = s.back_up()
    await s.start()
    await s.posts("after the backup")
    await s.stop()
    old = {it.message.writer for it in s.sent("Open")}
    restore()
    since = await s.start()
    command = s.post("after the restore")
    post = await s.sends("Post", since, body=b"after the restore")
    require(s.opening(post).writer not in old, "a store from a backup keeps its writer")
    await s.success(command)
    await s.has_posted("before the backup", "after the backup", "after the restore")


@check("6.3-5", on("Post").when(is_repeat).extend(Tag=b"another new tag."))
async def a_tag_stays_under_a_new_writer(s: Stage) -> None:
    await s.start()
    await s.posts("first")
    tag = needs_tag(first := s.sent("Post")[0])
    is_old = on("Post", body=b"second").when(lambda _, via: via.on_stream("Open", writer=s.opening(first).writer))
    s.script(refusing(is_old, "WriterTaken"))
    await s.posts("second")
    tags = {it.message.ext.get("Tag") for it in s.sent("Post", body=b"second")}
    require(len(tags) == 1, "a post changes its tag with its writer")
    require(tag not in tags, "two posts have the same tag")
    await s.has_posted("first", "second")


@check("6.3-5", on("Post", kind="Void").extend(Tag=None))
@check("6.3-2", on("Post", kind="Void").change(post_no=2))
async def a_sent_post_is_cancelled_by_a_void_with_its_number_and_tag(s: Stage) -> None:
    await s.begin()
    if s.is_serial:
        raise UnsupportedError("the adapter carries out one command at a time")
    command, post = await unanswered_post(s, text="cancelled")
    with s.during(on("Post", body=b"cancelled").drop()):
        await s.do("cancel", post=command)
        s.cut()
        void = await s.sends("Post", kind="Void")
    equal("the writer and the number of the Void", s.number(void), s.number(post))
    equal("the tag of the Void", void.message.ext.get("Tag"), post.message.ext.get("Tag"))
    s.cut()
    await s.posts("next")
    await s.has_posted("next")


@check("6.3-6", after_start(on("Event")).change(ext={}, writer=bytes(16), post_no=0), minor=1)
async def a_restored_store_finds_its_queued_post_by_the_tag(s: Stage) -> None:
    await s.begin()
    _, post = await unanswered_post(s, text="queued")
    needs_tag(post)
    await s.kill()
    # Meanwhile, another copy of the store has posted it under another writer.
    other = await s.user.open(s.conversation)
    await other.say(post.message.but(post_no=1))
    s.script(without_events)
    hold = s.hold(on("Event", body=b"queued"))
    since = await s.start()
    command = s.post("later")
    await s.until(lambda: hold.held or s.sent("Post", since), "that the client asks for the events")
    await s.never(
        lambda: s.sent("Post", since), "a restarted client posts before it has the events up to Confirmed.head"
    )
    hold.release()
    await s.success(command)
    await s.has_posted("queued", "later")


def with_first_post(opening: Message, via: Passage) -> Iterable[Message]:
    return [opening, via.earlier("Post")[0]]


@check("6.3-7", after_start(on("Open")).then(with_first_post))
async def a_post_leaves_the_queue_with_its_event(s: Stage) -> None:
    await s.begin()
    with s.during(on("Posted").drop()):
        s.post("hello")
        needs_tag(await s.sends("Post"))
        seq = (await s.gets("Event", body=b"hello")).message.seq
        await s.reports(seq, "hello")
        await s.stop()
    since = await s.start()
    if (await s.sends("Open", since, conversation=s.conversation)).message.after < seq:
        raise UnsupportedError("the client has not stored its cursor")
    s.post("next")
    first = await s.sends("Post", since)
    require(first.message.body == b"next", "a post stays queued, although the cursor has passed its event")


@check("6.3-10", on("Open").having("Fence").after("Fence").extend(Fence=Message("Fence")), minor=2)
async def a_fence_of_the_server_is_repeated(s: Stage) -> None:
    opened = await s.begin()
    if "Fence" not in s.opening(opened).ext:
        raise UnsupportedError("the client does not use fences")
    other = await s.user.open(s.conversation, ext={"Fence": {"number": 0}})
    # The post is on its way while another device raises the fence.
    hold = s.hold(on("Post"))
    command = s.post("hello")
    await s.sends("Post")
    other.stream.send(Message("Fence", raise_=True))
    await other.confirm()
    fence = other.stream.seen("Fence")[-1].number
    with s.during(cutting(s, on("Post").after("Fence", number=fence).when(lambda _, via: via.on_stream("Refused")))):
        hold.release()
        await s.success(command)
    # `Fence` comes before `Refused`, which causes the repeat.
    for post in s.sent("Post"):
        if any(it.place == post.place and it.at < post.at for it in s.got("Refused")):
            repeats = [it for it in s.sent("Fence", number=fence) if it.place == post.place and it.at < post.at]
            require(repeats, "the client sends a post again without repeating the Fence of the server")
            # The script has then cut the connection. Later, the adapter may start the client anew.
            opening = (await s.sends("Open", post.at, conversation=s.conversation)).message
            require(opening.ext["Fence"].number >= fence, "Open does not name the last received fence")
            return


def refuse_first(s: Stage, code: str | int) -> None:
    """Rejects the first post with a code that keeps its number, and later ones with `Gap`."""

    def refuse(post: Message, via: Passage) -> list[Message] | None:
        if post.post_no == 1 and via.earlier("Refused"):
            s.tap.script.remove(rule)
            return None
        via.reply(refusal(post, code if post.post_no == 1 else "Gap", expected=1, retry_after_ms=100))
        return []

    s.script(rule := on("Post").then(refuse))


@check("6.4-12", on("Post", body=b"one").after("Refused").change(post_no=4))
async def busy_and_gap_keep_the_numbers_and_the_order(s: Stage) -> None:
    await keeps_numbers(s, "Busy")


@check("6.4-12", on("Refused", code=UNKNOWN_CODE).change(consumed=True))
async def an_unknown_refusal_that_is_not_consumed_keeps_the_number(s: Stage) -> None:
    await keeps_numbers(s, UNKNOWN_CODE)


async def keeps_numbers(s: Stage, code: str | int) -> None:
    await s.begin()
    refuse_first(s, code)
    texts = ["one", "two", "three"]
    commands = [s.post(text) for text in texts]
    refused = await s.gets("Refused")
    writer, number = s.number(await s.sends("Post", refused.at, body=b"one"))
    require(number == 1 or writer != s.opening(refused).writer, f"the rejected post 1 comes again as {number}")
    for command in commands:
        await s.success(command)
    await s.has_posted(*texts)


@check("6.4-12", on("Post", body=b"next").change(post_no=1))
async def an_unknown_refusal_that_is_consumed_uses_up_the_number(s: Stage) -> None:
    await s.begin()
    # A `Void` uses up the number at the real server.
    s.script(on("Post", body=b"refused").then(lambda it, _: [Message("Post", post_no=it.post_no, kind="Void")]))
    s.script(on("Refused", code="Cancelled").change(code=UNKNOWN_CODE))
    outcome = await s.outcome(s.post("refused"))
    require("code" in outcome.as_dict(), f"a refused post has the outcome {outcome}")
    await s.posts("next")
    await s.has_posted("next")
