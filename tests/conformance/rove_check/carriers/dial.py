"""Connects on a carrier by its name."""

from ..address import Node
from . import quic, websocket, webtransport
from .link import Link
from .qmux import QmuxLink


async def connect(node: Node, carrier: str) -> Link:
    if carrier == "quic":
        return await quic.connect(node)
    if carrier == "webtransport":
        return await webtransport.connect(node)
    return QmuxLink(await websocket.connect(node))
