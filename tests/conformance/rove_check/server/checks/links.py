"""Section 8.2: join links."""

import hashlib
import os
from typing import Any

from ...codec import decode
from ...errors import equal, require
from ...faults import on, recode
from ...message import Message
from ...schema import LIMITS
from ..files import SEGMENT, encrypt, file_limits
from ..person import Person, changes, succeeded
from ..views import entry, require_never_got, settings, standing, whole_log
from ..world import World, check


async def new_link(admin: Person, group: bytes, **fields: Any) -> dict[str, bytes]:
    """Sets a link with a new secret, and returns the fields of `Join`."""
    secret = os.urandom(16)
    await admin.settle(group, Link=Message("JoinLink", secret=secret, **fields))
    return {"conversation": group, "secret": secret}


def link_of(message: Message) -> Any:
    value = settings(message).get("Link")
    require(value, f"the setting Link is missing in {message}")
    return decode("JoinLink", value or b"")


def asking(line: Message) -> list[int]:
    return [it.account for it in line.ext["Asking"].accounts] if "Asking" in line.ext else []


def jpeg(padding: int) -> bytes:
    """Returns a grey pixel, with two comments of `padding` bytes."""

    def part(marker: int, body: bytes) -> bytes:
        return bytes([0xFF, marker]) + (len(body) + 2).to_bytes(2, "big") + body

    comments = b"".join(part(0xFE, os.urandom(padding // 2).hex().encode()) for _ in range(2))
    tables = part(0xDB, b"\0" + b"\1" * 64) + b"".join(part(0xC4, bytes([kind, 1]) + bytes(16)) for kind in (0, 16))
    frame, scan = part(0xC0, bytes.fromhex("080001000101011100")), part(0xDA, bytes.fromhex("010100003f00"))
    return b"\xff\xd8" + comments + tables + frame + scan + b"\x3f\xff\xd9"


async def upload(person: Person, group: bytes, plain: bytes, key: bytes) -> dict[str, Any]:
    """Encrypts and uploads a file, and returns its `FileRef`."""
    await file_limits(person.wire)
    sealed = encrypt(key, plain)
    name = hashlib.sha256(sealed).digest()
    headers = {"upload-length": str(len(sealed)), "upload-complete": "?1"}
    succeeded(await person.http("PUT", f"/v1/uploads/{group.hex()}/{name.hex()}", sealed, headers), 201)
    return {"sha256": name, "size": len(sealed)}


@check(
    "8.2-1",
    on("Event", kind="SettingsChanged").then(
        lambda it, via: [
            it.but(ext={"Settings": {"fields": via.earlier("Request", method="ChangeSettings")[-1].body.changes}})
        ]
    ),
    minor=2,
)
async def only_members_who_may_add_get_the_secret(w: World) -> None:
    a, b, chat, _ = await w.pair()
    group = chat.conversation
    secret = (await new_link(a, group))["secret"]
    equal("the secret in the event", link_of(await chat.stream.next("Event", kind="SettingsChanged")).secret, bytes(16))
    equal("the secret in the entry of the owner", link_of(await entry(w, a, group)).secret, secret)
    await whole_log(b, group)
    await entry(w, b, group)
    require_never_got(b, secret, "the secret of the link")
    await a.settle(group, MayAdd="Member")
    equal("the secret for a member who may add", link_of(await entry(w, b, group)).secret, secret)


@check("8.2-2", on("Response", method="Join", code="Forbidden").change(code="None", body=Message("Joined")), minor=2)
async def a_link_ends_with_its_time_and_its_uses(w: World) -> None:
    a, b, c = await w.people(3)
    group = await w.group(a)
    ended = await new_link(a, group, until_ms=a.session.welcome.server_time_ms - 1000)
    await b.refused("Forbidden", "Join", **ended)
    link = await new_link(a, group, max_uses=1)
    await b.refused("NotFound", "Join", **ended)
    # Both race for the only use.
    requests = [(it, it.session.request("Join", None, **link)) for it in (b, c)]
    for person, request in requests:
        person.session.control.send(request)
    codes = {(await person.session.ask("Join", None, **link)).code: person for person, _ in requests}
    equal("the codes of two joins with one use", codes.keys(), {"None", "Forbidden"})
    head = await a.sync(group)
    for member in (a, codes["None"]):
        equal("Joined.asked for a member", (await member.call("Join", **link)).asked, False)
    line = await entry(w, a, group)
    equal("the head and the uses after joins of members", (line.head, link_of(line).used), (head, 1))

    link = await new_link(a, group, max_uses=1, approval=True)
    for _ in range(2):
        equal("Joined.asked", (await codes["Forbidden"].call("Join", **link)).asked, True)
    equal("the uses after asking twice", link_of(await entry(w, a, group, asking, "has Asking")).used, 1)


@check("8.2-3", on("Response", method="Join").result(asked=False), minor=2)
async def some_accounts_only_ask_and_need_an_admin(w: World) -> None:
    a, b, c = await w.people(3)
    group = await w.group(a, b)
    await a.settle(group, MayAdd="Member")

    async def only_asks(link: dict[str, bytes], case: str) -> None:
        head = await a.sync(group)
        equal(f"Joined.asked {case}", (await c.call("Join", **link)).asked, True)
        line = await entry(w, c, group, lambda it: standing(it) == "Asked", "has the standing Asked")
        equal(f"the role {case}", line.role, "None")
        await entry(w, a, group, lambda it: asking(it) == [c.account], "names the account in Asking")
        await b.session.ask("ChangeMembers", conversation=group, changes=[{"account": c.account, "role": "Member"}])
        equal(f"the head after a member has tried to add an account that asks {case}", await a.sync(group), head)
        equal("the members after the approval", (await a.change(group, (c, "Member"))).member_count, 3)

    await only_asks(await new_link(a, group, approval=True), "with approval")
    link = await new_link(a, group)
    await a.change(group, (c, "None"))
    await only_asks(link, "after a removal")
    await a.change(group, (c, "ReadOnly"))
    await c.change(group, (c, "None"))
    await only_asks(link, "after leaving as ReadOnly")
    await c.change(group, (c, "None"))
    equal("Joined.asked after leaving as a member", (await c.call("Join", **link)).asked, False)


@check("8.2-4", recode("Forbidden", "NotFound"), minor=3)
async def a_preview_fails_where_a_join_would(w: World) -> None:
    a, b, c = await w.people(3)
    group = await w.group(a)
    wrong = {"conversation": group, "secret": os.urandom(16)}
    await b.refused("NotFound", "PreviewLink", **wrong)
    await b.refused("NotFound", "PreviewLink", **wrong | {"conversation": os.urandom(16)})
    ended = await new_link(a, group, until_ms=a.session.welcome.server_time_ms - 1000)
    await b.refused("Forbidden", "PreviewLink", **ended)
    link = await new_link(a, group, max_uses=1, approval=True)
    await b.refused("NotFound", "PreviewLink", **ended)
    found = await b.call("PreviewLink", **link)
    require(
        found.matches("LinkPreview", title="check", member_count=1, is_member=False, approval=True),
        f"the preview does not describe the group: {found}",
    )
    await b.call("Join", **link)
    await c.refused("Forbidden", "PreviewLink", **link)
    found = await b.call("PreviewLink", **wrong)
    equal("the preview for an account that asks", (found.title, found.member_count), ("check", 0))
    equal("is_member for the owner", (await a.call("PreviewLink", **link)).is_member, True)


@check("8.2-5", on("Request", method="PreviewLink").result(offset=0), minor=3)
async def a_preview_has_the_decrypted_picture_in_parts(w: World) -> None:
    a, b = await w.people(2)
    group, picture, key = await w.group(a), jpeg(SEGMENT // 2), os.urandom(32)
    link, file = await new_link(a, group), await upload(a, group, picture, key)
    await a.settle(group, Picture=Message("GroupPicture", file=file, key=key))

    async def first_part() -> None:
        equal("picture_size", (await b.call("PreviewLink", **link)).picture_size, len(picture))

    await w.eventually(first_part)
    for offset in (0, 7, SEGMENT - 10, len(picture) - 1):
        part = (await b.call("PreviewLink", offset=offset, **link)).picture
        require(0 < len(part) <= LIMITS["PICTURE_PART"], f"the part at {offset} has {len(part)} bytes")
        require(picture[offset:].startswith(part), f"the part at {offset} is not that of the picture")
    # The server may notice the wrong key already here.
    unreadable = changes(Picture=Message("GroupPicture", file=file, key=os.urandom(32)))
    if (await a.session.ask("ChangeSettings", conversation=group, changes=unreadable)).code == "None":
        found = await b.call("PreviewLink", **link)
        equal("a picture with a wrong key", (found.picture_size, found.picture), (0, b""))
