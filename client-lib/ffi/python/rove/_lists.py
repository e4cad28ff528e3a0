"""Base classes of the generated classes: `async for` over feeds, and `async with` for clients."""

import typing

Item = typing.TypeVar("Item")


class Lists(typing.Generic[Item]):
    """`async for items in feed` yields the whole list after each change, until the feed closes.

    A slow program receives only the newest list, not every version. The loop also ends when the
    client is closed.
    """

    async def __aiter__(self) -> typing.AsyncIterator[typing.List[Item]]:
        items: typing.List[Item] = []
        received = 0
        while (changes := await self.next(received)) is not None:
            for change in changes.changes:
                _apply(change, items)
            received = changes.number
            if changes.changes:
                yield list(items)


def _apply(change, items) -> None:
    if change.is_reset():
        items[:] = change.items
    else:
        items[change.at : change.at + change.remove] = change.insert


class Items(typing.Generic[Item]):
    """`async for item in items` yields each item once, until this object or the client closes."""

    async def __aiter__(self) -> typing.AsyncIterator[Item]:
        while (item := await self.next()) is not None:
            yield item


class Closes:
    """`async with client:` closes the client at the end."""

    async def __aenter__(self):
        return self

    async def __aexit__(self, *_) -> None:
        await self.close()
