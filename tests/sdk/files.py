"""Checks files, their details, forwarding and avatars.

Usage: `files.py SERVER DIRECTORY`, where DIRECTORY has a picture `boat.png` of 16 × 8 pixels.
"""

import asyncio
import os
import pathlib
import sys

import rove


async def item_with(chat, is_so):
    async for items in await chat.timeline():
        for item in filter(is_so, items):
            return item
    raise AssertionError("the timeline has ended")


async def fails(call, kind) -> None:
    try:
        await call
    except kind:
        return
    raise AssertionError("the call did not fail")


class Listener(rove.SaveListener):
    last = None

    def progress(self, done, total):
        self.last = (done, total)


async def send_and_save(chat, theirs, folder: pathlib.Path):
    sound = os.urandom(200_000)
    voice = rove.MediaDetails(kind=rove.FileKind.VOICE, duration_ms=1_500, sketch=bytes([1, 9, 4]))
    files = [
        rove.Attachment.from_path(folder / "boat.png"),
        rove.Attachment.from_bytes("../note.ogg", sound).with_details(voice),
        rove.Attachment.from_path(folder / "boat.png").as_file().named("original.png"),
        rove.Attachment.link("https://boats.example/", "Boats", "All about boats"),
    ]
    await (await chat.send_files(files, "**look**", formatted=True)).posted()
    item = await item_with(theirs, lambda item: item.files)
    picture, note, original, link = item.files
    assert (item.text, item.is_formatted, item.upload) == ("**look**", True, None), item
    assert (picture.kind, picture.width, picture.height, picture.has_preview) == (rove.FileKind.PICTURE, 16, 8, True)
    assert (note.kind, note.size, note.duration_ms, note.sketch) == (voice.kind, len(sound), 1_500, voice.sketch)
    assert (original.kind, original.name, original.has_preview) == (rove.FileKind.FILE, "original.png", False)
    assert (link.kind, link.name, link.summary) == (rove.FileKind.LINK, "Boats", "All about boats")

    preview = await theirs.preview(item.id, 0)
    assert (rove.media_type_of(preview.jpeg), rove.media_type_of(b"<svg/>")) == ("image/jpeg", None)
    blurred = rove.thumbhash_pixels(picture.sketch)
    assert blurred.width > blurred.height and len(blurred.rgb) == 3 * blurred.width * blurred.height
    assert await theirs.read_file(item.id, 1, 65_000, 1_000) == sound[65_000:66_000]
    assert await theirs.read_file(item.id, 2, 0, 10_000) == (folder / "boat.png").read_bytes()
    listener = Listener()
    saved = [pathlib.Path(await theirs.save_file(item.id, 1, folder, listener)) for _ in range(2)]
    assert saved[0] != saved[1] and all(path.parent == folder and path.read_bytes() == sound for path in saved)
    assert listener.last == (len(sound), len(sound))
    await fails(theirs.read_file(item.id, 1, -1, 1), rove.RoveError.InvalidInput)
    await fails(theirs.preview(item.id, 4), rove.RoveError.NotFound)
    return item


async def main(server: str, directory: str) -> None:
    folder = pathlib.Path(directory)

    def sign_up(handle: str):
        return rove.Client.sign_up(server, handle, "correct horse", rove.Options(store=folder / f"{handle}.db"))

    async with await sign_up("alice") as alice, await sign_up("bob") as bob:
        chat, theirs = await alice.create_direct("bob"), await bob.create_direct("alice")
        item = await send_and_save(chat, theirs, folder)
        notes = await bob.notes()
        await (await notes.forward_files(theirs, item.id)).posted()
        copy = await item_with(notes, lambda item: item.files and item.position)
        assert copy.is_forwarded and copy.files == item.files

        await fails(chat.send_files([]), rove.RoveError.InvalidInput)
        await fails(chat.send_files([rove.Attachment.from_path(folder / "none")]), rove.RoveError.InvalidInput)
        await fails(rove.preview_page("https://127.0.0.1/"), rove.RoveError)

        picture = (folder / "boat.png").read_bytes()
        await alice.set_avatar(picture)
        assert (await bob.profile(alice.account())).account.avatar
        assert rove.media_type_of((await bob.avatar(alice.account())).jpeg) == "image/jpeg"
        await alice.set_avatar(None)
        assert (await bob.profile(alice.account())).account.avatar is None


asyncio.run(asyncio.wait_for(main(*sys.argv[1:]), 120))
