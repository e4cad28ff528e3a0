"""The limits of a session and of fields (sections 3 and 4), with a user who would exceed them.

The monitor counts and measures. These checks give it something to see.
"""

from ...errors import UnsupportedError
from ...faults import on
from ...message import Message
from ...relay import Rule
from ...schema import LIMITS
from ..scripts import invent_accounts, pull_mode
from ..stage import Stage, check


def needs_parallel_commands(s: Stage) -> None:
    if s.is_serial:
        raise UnsupportedError("the adapter carries out one command at a time")


def repeated(structs: str, count: int, field: str = "") -> Rule:
    """Returns the fault of a client that sends a frame so often, each time with the next number."""

    def copy(frame: Message, n: int) -> Message:
        return frame.but(**({field: getattr(frame, field) + 1000 * n} if field else {}))

    return on(structs).then(lambda frame, _: [copy(frame, n) for n in range(count)])


async def exhausts(s: Stage, structs: str, limit: int, since: int = 0) -> None:
    """Waits until the client has sent as many of these frames as it wants to."""
    count = len([await s.sends(structs, since)])
    while True:
        await s.quiet()
        count, before = len(s.sent(structs, since)), count
        if count == before or count >= 2 * limit:
            return


@check("3.2-4", on("Request").double())
@check("3.2-5", repeated("Request", 1000, "id"))
async def unanswered_requests_have_own_ids_and_a_limit(s: Stage) -> None:
    await s.begin()
    limit = s.got("Welcome")[-1].message.limits.requests
    hold, since = s.hold(on("Request")), s.now
    commands = [s.tell("direct", handle=f"{s.user.handle}-{n}") for n in range(2 if s.is_serial else limit + 3)]
    await s.until(lambda: s.answered(commands[0]) or hold.held, "Request from the client")
    await exhausts(s, "Request", limit, since)
    hold.release()
    for command in commands:
        await s.outcome(command)


@check("3.4-4", repeated("Post", 1000, "post_no"))
async def unanswered_posts_have_a_limit(s: Stage) -> None:
    await s.begin()
    needs_parallel_commands(s)
    limit = s.got("Welcome")[-1].message.limits.unanswered_posts
    hold, texts = s.hold(on("Post")), [f"post {n}" for n in range(limit + 3)]
    posts = [s.post(text) for text in texts]
    await exhausts(s, "Post", limit)
    hold.release()
    for post in posts:
        await s.success(post)
    await s.has_posted(*texts)


@check("3.5-1", repeated("Fetch", LIMITS["FETCHES_IN_FLIGHT"] + 1))
@check("4.4-1", on("Fetch").change(limit=LIMITS["PAGE_EVENTS"] + 1))
async def fetches_have_limits_in_a_long_log(s: Stage) -> None:
    pull_mode(s)
    await s.begin()
    # The head seems to be so far ahead that one page, or even eight, cannot reach it.
    far = 100 * LIMITS["PAGE_EVENTS"]
    s.hold(on("Fetch|FetchRelated"))
    s.tap.script[:0] = [on("Opened").change(head=far, mode="Pull"), on("InboxLine").change(head=far, event=None)]
    await exhausts(s, "Fetch", LIMITS["FETCHES_IN_FLIGHT"], s.cut())


def requests_before_welcome() -> Rule:
    count = LIMITS["REQUESTS_IN_FLIGHT"] + 1
    requests = [Message("Request", id=1000 + n, method="GetPrivacy") for n in range(count)]
    return on("Hello").after("Post").add(*requests)


@check("3.7-2", requests_before_welcome())
async def the_limits_of_an_earlier_session_do_not_count_before_welcome(s: Stage) -> None:
    count = LIMITS["UNANSWERED_POSTS"] + 3
    s.script(
        on("Welcome").change(limits=lambda it: it.limits.but(unanswered_posts=max(it.limits.unanswered_posts, count)))
    )
    await s.begin()
    needs_parallel_commands(s)
    s.hold(on("Post"))
    for n in range(count):
        s.post(f"post {n}")
    await exhausts(s, "Post", count)
    s.hold(on("Welcome|Opened|InboxLine|InboxSynced"))
    await exhausts(s, "Hello|Post", count, s.cut())


@check("4.3-2", on("Post").change(post_no=0))
@check("4.9-1", on("Post").extend(Tag=b"short"))
async def the_first_post_has_a_valid_number_and_tag(s: Stage) -> None:
    s.script(on("Event").at("conversation").when(lambda it, _: it.author == s.peer.account).extend(Tag=b"short"))
    await s.begin()
    await s.posts("hello")


@check("4.3-3", on("Post").change(mentions=list(range(1, 66))))
@check("4.6-3", on("Request", method="FindAccounts").result(handles=[f"u{n}" for n in range(257)]))
async def a_text_with_hundreds_of_mentions_keeps_the_limits(s: Stage) -> None:
    handles = [f"u{n}" for n in range(LIMITS["ACCOUNTS_PER_REQUEST"] + 10)]
    invent_accounts(s, *handles)
    await s.begin()
    await s.posts("@u0")
    if not s.sent("Post", mentions=bool):
        raise UnsupportedError("the client sends no mentions")
    # The client may also refuse the text.
    await s.outcome(s.post(" ".join(f"@{handle}" for handle in handles)))


@check("4.3-5", on("Mark", read=bool).change(delivered=0))
@check("6.7-2", on("Mark", read=bool).change(delivered=lambda it: it.read - 1))
async def a_read_message_counts_as_delivered(s: Stage) -> None:
    await s.begin()
    seq = await s.hears()
    await s.do("read", seq=seq)
    await s.sends("Mark", read=lambda read: read >= seq)


@check("4.6-1", on("Request", method=lambda it: it.startswith("CreateGroup")).result(title="é" * 129))
async def a_long_title_is_not_sent(s: Stage) -> None:
    await s.start()
    await s.do("create_group", title="é" * 50)
    # It has few characters, but too many bytes.
    await s.outcome(s.tell("create_group", title="é" * (LIMITS["TITLE"] // 2 + 1)))


@check("4.6-5", on("Request", method="FindAccounts").result(handles=["é" * 33]))
async def a_long_handle_is_not_sent(s: Stage) -> None:
    await s.start()
    await s.outcome(s.tell("direct", handle=s.user.handle + "-x"))
    await s.outcome(s.tell("direct", handle="é" * (LIMITS["HANDLE"] // 2 + 1)))
