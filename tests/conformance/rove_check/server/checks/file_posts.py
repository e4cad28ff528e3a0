"""Section 10.4: posts with files, and the picture of a group."""

from ...codec import decode, encode
from ...errors import equal, require
from ...faults import accept_post, on, on_http
from ...message import Message
from ...relay import Passage
from ..api import succeed
from ..chat import deletion, edit, reaction
from ..files import File, file_limits, upload, with_files
from ..person import Person, changes, failed, succeeded, values
from ..world import World, check

FILES = "/v1/files/"


@check("10.4-1", on("Refused", code="FileMissing").change(consumed=False), minor=2)
async def a_message_needs_all_its_files(w: World) -> None:
    await file_limits(w)
    a, chat = await w.alone()
    group, late = chat.conversation, File()
    whole = await upload(a, group)
    await chat.refused("FileMissing", with_files(late))
    succeeded(await late.put(a, group, 0, 400), 204)
    await chat.refused("FileMissing", with_files(whole, late))
    longer = {"Files": {"files": [whole.ref.but(size=whole.size + 1)]}}
    await chat.refused("FileMissing", with_files(whole).but(ext=longer))
    succeeded(await a.http("DELETE", late.upload_path(group)), 204)
    succeeded(await late.put(a, group), 201)
    event = await chat.echo(with_files(whole, late))
    equal(
        "the number and the files of the event", (event.post_no, event.ext["Files"].files), (4, [whole.ref, late.ref])
    )


@check("10.4-2", accept_post("FileMissing"), minor=2)
async def a_hash_alone_gives_no_file(w: World) -> None:
    await file_limits(w)
    a, b, own, other = await w.pair()
    group, elsewhere = own.conversation, await a.open(await w.group(a))
    file = await upload(a, group)
    await other.refused("FileMissing", with_files(file))
    await elsewhere.refused("FileMissing", with_files(file))
    seq = (await own.echo(with_files(file))).seq
    await other.event(seq)
    await other.refused("FileMissing", with_files(file))
    for person, chat in ((b, other), (a, elsewhere)):
        succeeded(await file.forward(person, chat.conversation, group, seq), 201)
        await file.is_served(person, chat.conversation, (await chat.echo(with_files(file))).seq)


def _refuse_repeat(posted: Message, via: Passage) -> list[Message] | None:
    refusal = Message("Refused", post_no=posted.post_no, code="FileMissing", consumed=True)
    return [refusal] if via.earlier("Posted", post_no=posted.post_no) else None


@check("10.4-3", on("Posted").then(_refuse_repeat), minor=2)
async def a_repeat_does_not_depend_on_its_files(w: World) -> None:
    await file_limits(w)
    a, chat = await w.alone()
    group, file = chat.conversation, File()
    early, post = with_files(file, post_no=1), with_files(file, post_no=2)
    await chat.refused("FileMissing", early)
    succeeded(await file.put(a, group), 201)
    await chat.refused("FileMissing", early)
    first = await chat.post(post)
    require(first.struct == "Posted", f"a valid post got {first}")
    await chat.echo(deletion(first.seq))
    succeeded(await a.http("DELETE", file.upload_path(group)), 204)
    equal("the outcome of the repeat", await chat.post(post), first)
    failed(await a.http("GET", file.path(group, first.seq)), 404, "NotFound")


@check("10.4-4", accept_post("InvalidArgument"), minor=2)
async def the_list_of_files_must_be_valid(w: World) -> None:
    await file_limits(w)
    a, chat = await w.alone()
    file, seq = await upload(a, chat.conversation), await chat.say()
    post = with_files(file)
    for invalid in (b"", b"\0", encode("PostFiles", post.ext["Files"])[:-1]):
        await chat.refused("InvalidArgument", post.but(ext={"Files": invalid}))
    await chat.refused("InvalidArgument", with_files(file, file))
    await chat.refused("InvalidArgument", reaction(seq, ext=post.ext))
    await chat.refused("InvalidArgument", deletion(seq, ext=post.ext))
    await chat.say(post)


@check("10.4-5", accept_post("Forbidden"), minor=2)
async def a_request_has_no_files(w: World) -> None:
    await file_limits(w)
    a, b = await w.people(2)
    direct = await w.request(a, b)
    chat, file, link = await a.open(direct), File(), File()
    link.info = link.info.but(kind="Link", url="https://example.invalid/", size=0, preview_size=link.info.size)
    for it in (file, link):
        answer = await it.put(a, direct)
        require(answer.status in (201, 403), f"an upload to a request got {answer}")
        await chat.refused("Forbidden", with_files(it))
    await b.call("AnswerRequest", conversation=direct, answer="Accept")
    await chat.confirm()
    succeeded(await file.put(a, direct), 201)
    await chat.say(with_files(file))


@check("10.4-6", accept_post("InvalidArgument"), minor=2)
async def an_edit_names_the_files_of_its_message(w: World) -> None:
    await file_limits(w)
    a, chat = await w.alone()
    group = chat.conversation
    one, two, other = [await upload(a, group) for _ in range(3)]
    seq, plain = await chat.say(with_files(one, two)), await chat.say()
    for files in ((two, one), (one,), (one, other), (one, two, other)):
        await chat.refused("InvalidArgument", with_files(*files, kind="Edit", refers_to=seq))
    await chat.refused("InvalidArgument", edit(seq, "without files"))
    await chat.refused("InvalidArgument", with_files(other, kind="Edit", refers_to=plain))
    succeeded(await a.http("DELETE", one.upload_path(group)), 204)
    edited = await chat.echo(with_files(one, two, caption="edited", kind="Edit", refers_to=seq))
    await one.is_served(a, group, seq)
    failed(await a.http("GET", one.path(group, edited.seq)), 404, "NotFound")


async def _is_erased(person: Person, group: bytes, file: File, message: int, *edits: int) -> None:
    page = await person.log(group, max((message, *edits)))
    for seq in (message, *edits):
        event = page.events.get(seq)
        require(event is None or not event.body, f"the event {seq} still has its body")
    require("Files" not in getattr(page.events.get(message), "ext", ()), "the message still names its files")
    failed(await person.http("GET", file.path(group, message)), 404, "NotFound")
    failed(await file.forward(person, group, group, message), 404, "NotFound")


@check("10.4-7", succeed(on_http("GET", FILES, 404), 200), minor=2)
async def a_deletion_takes_the_files_and_their_keys(w: World) -> None:
    await file_limits(w)
    a, b, own, other = await w.pair()
    group = own.conversation
    file = await upload(a, group)
    seq = await own.say(with_files(file))
    edited = await own.say(with_files(file, caption="edited", kind="Edit", refers_to=seq))
    await other.event(edited)
    succeeded(await file.forward(b, group, group, seq), 201)
    copy = await other.say(with_files(file))
    last = await own.say(deletion(seq))
    for person, chat in ((a, own), (b, other)):
        await chat.event(last)
        await _is_erased(person, group, file, seq, edited)
        await file.is_served(person, group, copy)


@check("10.4-7", on_http("GET", FILES, 404).change(status=410), minor=2, waits_s=3)
async def an_expiry_takes_the_files_and_their_keys(w: World) -> None:
    await file_limits(w)
    a, chat = await w.alone()
    group = chat.conversation
    file = await upload(a, group)
    post = with_files(file)
    seq = await chat.say(post.but(ext=post.ext | {"Expires": 1}))

    async def has_expired() -> None:
        event = (await a.log(group, seq)).events.get(seq)
        require(event is None or not event.body, "the expired message still has its body")

    await w.eventually(has_expired)
    await _is_erased(a, group, file, seq)


def _picture(holder: Message) -> Message | None:
    """Returns the picture in the settings of an event or an inbox entry."""
    settings = holder.ext.get("Settings")
    value = values("Setting", vars(settings)["fields"] if settings else []).get("Picture")
    picture: Message | None = decode("GroupPicture", value) if value else None
    return picture


def _leak_key(event: Message, via: Passage) -> list[Message]:
    request = via.earlier("Request", method="ChangeSettings")[-1]
    return [event.but(ext=event.ext | {"Settings": {"fields": request.body.changes}})]


@check("10.4-9", on("Event").having("Settings").then(_leak_key), minor=2)
async def only_members_get_the_key_of_the_picture(w: World) -> None:
    await file_limits(w)
    a, b, own, other = await w.pair()
    group, old = own.conversation, None
    missing = changes(Picture=Message("GroupPicture", file=File().ref))
    await a.refused("FileMissing", "ChangeSettings", conversation=group, changes=missing)
    for _ in range(2):
        file = await upload(a, group)
        picture = Message("GroupPicture", file=file.ref, key=file.key)
        await a.settle(group, Picture=picture)
        head = (await own.confirm()).head
        for event in (await other.event(head), (await b.log(group, head)).events[head]):
            equal("the picture in the event", _picture(event), picture.but(key=bytes(32)))
        equal("the picture in a member's entry", _picture(await b.entry(group, head=head)), picture)
        await file.is_served(b, group, 0)
        if old:
            failed(await b.http("GET", old.path(group, 0)), 404, "NotFound")
        old = file
    await a.change(group, (b, "None"))
    require(file.key not in (await b.entry(group, role="None")).raw, "the entry of a former member has the key")
    failed(await b.http("GET", file.path(group, 0)), 404, "NotFound")
    await a.settle(group, Picture=b"")
    await own.confirm()
    failed(await a.http("GET", file.path(group, 0)), 404, "NotFound")
