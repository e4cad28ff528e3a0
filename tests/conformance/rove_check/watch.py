"""Prints every frame between the clients of the relay and a server."""

import asyncio
from pathlib import Path

from . import http
from .address import Node
from .certificate import own_certificate, stored_key
from .errors import CheckError, SetupError
from .relay import Passage, Relay
from .report import printable
from .trace import Trace


async def watch(server: Node, listen: tuple[str, int], key: Path | None, patience: float) -> None:
    try:
        await asyncio.wait_for(http.fetch(server, http.request("GET", "/v1/discovery")), patience)
    except (CheckError, asyncio.TimeoutError) as error:
        raise SetupError(
            f"cannot reach {server.authority}: {str(error) or f'no answer within {patience:g} s'}"
        ) from None
    trace, unread = Trace(), asyncio.Event()

    def show(passage: Passage) -> None:
        who = f"{passage.pipe.client.carrier} {passage.pipe.number}" if passage.pipe else "-"
        stream = f"{passage.stream} {'' if passage.index is None else passage.index}"
        try:
            print(printable(str(trace.add(who, passage.up, stream, passage.message))), flush=True)
        except BrokenPipeError:
            unread.set()

    relay = Relay(server, listen=listen)
    if key:
        relay.certificate = own_certificate(stored_key(key))
    async with relay:
        relay.observers.append(show)
        print(f"Give your client this address, and end with Ctrl-C:\n{relay.node.url}", flush=True)
        await unread.wait()
