"""Ports of 127.0.0.1 that stay free for this process, also while its server is down.

A process owns a block of them while it listens on the first one; see tests/support/ports.rs.
"""

import os
import socket
from collections.abc import Iterator
from contextlib import ExitStack

HOST = "127.0.0.1"
BLOCKS = range(22_016, 32_768, 32)


def is_free(port: int) -> bool:
    try:
        with socket.create_server((HOST, port)), socket.socket(type=socket.SOCK_DGRAM) as udp:
            udp.bind((HOST, port))
    except OSError:
        return False
    return True


def own_ports() -> Iterator[int]:
    with ExitStack() as locks:
        for block in range(len(BLOCKS)):
            first = BLOCKS[(os.getpid() + block) % len(BLOCKS)]
            try:
                locks.enter_context(socket.create_server((HOST, first)))
            except OSError:
                continue
            yield from filter(is_free, range(first + 1, first + BLOCKS.step))
    raise RuntimeError("no block of ports is free")


PORTS = own_ports()


def free_port() -> int:
    """Reserves a port for TCP and UDP until the process ends."""
    return next(PORTS)
