"""Rove: a chat client that stays connected when the network changes.

    client = await rove.Client.log_in(server, "alice", "correct horse", rove.Options(store="alice.db"))
    chat = await client.create_direct("bob")
    await (await chat.send("Hello, Bob")).posted()
"""

import atexit as _atexit
import os as _os
import typing as _typing

from . import _rove
from ._rove import *  # noqa: F403

if _typing.TYPE_CHECKING:
    # Type checkers do not see that the generated classes are exceptions.
    class _Error(Exception):
        code: ErrorCode
        reason: str

    class RoveError(_Error):
        class Offline(_Error):
            outage: _typing.Optional[Outage]
            obstacle: _typing.Optional[Obstacle]

        class LoggedOut(_Error): ...

        class Refused(_Error):
            retry_after_ms: int
            obstacle: _typing.Optional[Obstacle]

        class InvalidInput(_Error): ...

        class NotFound(_Error): ...

        class StoreBusy(_Error): ...

        class StoreFailed(_Error):
            obstacle: _typing.Optional[Obstacle]

        class Closed(_Error): ...

        class Internal(_Error): ...

        class NeedsConsent(_Error):
            risk: Risk


_GENERATED_FOR_ITSELF = ("Protocol", "Impl", "InternalError", "stop_library", "library_was_forked")
__all__ = [_name for _name in _rove.__all__ if not _name.endswith(_GENERATED_FOR_ITSELF)]

# `str(error)` is the text for people; the code is in `error.code`. `__reduce__` keeps all fields
# when an error is sent to another process.
_rove.RoveError.__str__ = lambda self: self.reason
_rove.RoveError.__reduce__ = lambda self: (type(self), tuple(vars(self).values()))


def _reject_copy(self):
    raise TypeError(f"{type(self).__name__} cannot be copied or sent to another process")


for _name in __all__:
    _class = getattr(_rove, _name)
    if hasattr(_class, "__dataclass_fields__"):
        # Lists print their items with `repr`, which would show no fields.
        _class.__repr__ = _class.__str__
    elif hasattr(_class, "_uniffi_make_instance"):
        # A copy would free the native object twice.
        _class.__reduce__ = _reject_copy

# The library's threads must end before the interpreter. A forked process does not have them.
_atexit.register(_rove.stop_library)
if hasattr(_os, "register_at_fork"):
    _os.register_at_fork(after_in_child=_rove.library_was_forked)
