"""What happens to a message between the client and the server.

    client <-> planted fault <-> record <-> script of the check <-> server

The script makes the server misbehave, or lose things. The record is what the client seems to send
and get. So with a fault, a correct client looks like a wrong one.
"""

import collections
from collections.abc import Callable, Iterable
from dataclasses import dataclass
from typing import Any

from ..carriers.link import lost
from ..codec import decode_frame, encode_frame
from ..faults import Selection
from ..message import Message
from ..relay import Passage, Rule
from ..schema import FRAMES

# No check needs a tenth of this. A client that sends more is flooding.
MOST_STEPS = 30_000


@dataclass(eq=False)
class Step(Passage):
    """A message on its way, or in the record."""

    # The position in the record, and the number of the adapter's run.
    at: int = 0
    run: int = 0
    back: Any = None

    def reply(self, *messages: Message) -> None:
        self.back(self, messages)

    @property
    def place(self) -> tuple[object, int | None]:
        """Identifies the stream."""
        return self.pipe, self.index


class Hold:
    """A rule that delays a stream in one direction, from its first selected message on."""

    def __init__(self, tap: "Tap", selection: Selection) -> None:
        self._tap, self._selects = tap, selection.drop()
        self._streams: set[object] = set()
        self.held: list[Step] = []

    def __call__(self, message: Message, via: Passage) -> list[Message] | None:
        key = (via.pipe, via.index, via.up)
        if not isinstance(via, Step) or (key not in self._streams and self._selects(message, via) is None):
            return None
        if via.index is not None:
            self._streams.add(key)
        self.held.append(via)
        return []

    def discard(self) -> None:
        """Ends the rule. What it has held is lost, so its connections must end too."""
        self._tap.script.remove(self)

    def release(self) -> None:
        self.discard()
        for step in self.held:
            (self._tap.to_server if step.up else self._tap.to_client)(step, [step.message])


class Tap:
    def __init__(self, fault: Rule | None, on_step: Callable[[Step], None]) -> None:
        self._fault, self._on_step = fault, on_step
        # The first rule that acts decides.
        self.script: list[Rule] = []
        self.steps: collections.deque[Step] = collections.deque(maxlen=MOST_STEPS)
        # Streams that the script has ended for the client.
        self.swallowed: set[object] = set()
        self.run = self.count = self.changes = 0
        self.fault_error: Exception | None = None
        self.script_error: Exception | None = None

    def __call__(self, passage: Passage) -> list[Message]:
        """Returns what the relay passes on."""
        first = self._step(passage, passage.message, passage.up)
        if passage.up:
            passing = [it for message in self._planted(first) for it in self._scripted(self._record(first, message))]
        else:
            passing = [it for message in self._scripted(first) for it in self._planted(self._record(first, message))]
        passage.answer = first.answer
        return passing

    def to_client(self, where: Step, messages: Iterable[Message]) -> None:
        """Sends messages on the stream of a step, as if the server had."""
        passing = [it for message in messages for it in self._planted(self._record(where, message, up=False))]
        if where.pipe:
            where.pipe.send(False, where.index, passing)
            if where.pipe.client.has_ended:
                where.pipe.server.put(None, lost("cut"))
        else:
            (where.answer,) = passing

    def to_server(self, where: Step, messages: Iterable[Message]) -> None:
        if where.pipe:
            where.pipe.send(True, where.index, messages)

    def _step(self, where: Passage, message: Message, up: bool) -> Step:
        is_end = message.matches("Close|Lost")
        stream, index = ("connection", None) if is_end else (where.stream, where.index)
        return Step(where.relay, message, up, stream, index, where.pipe, at=self.count, run=self.run)

    def _record(self, where: Step, message: Message, up: bool | None = None) -> Step:
        if up is None and not where.pipe:
            # The answer to an HTTP request goes to the step that the relay knows.
            step, where.message = where, message
        else:
            step = self._step(where, message, where.up if up is None else up)
        self.count += 1
        self.steps.append(step)
        step.relay.log.append(step)
        self._on_step(step)
        return step

    def _scripted(self, step: Step) -> list[Message]:
        if step.place in self.swallowed:
            return []
        step.back = self.to_client if step.up else self.to_server
        try:
            for rule in list(self.script):
                if (result := rule(step.message, step)) is not None:
                    return list(result)
        except Exception as error:
            self.script_error = self.script_error or error
        return [step.message]

    def _as_client(self, where: Step, messages: Iterable[Message]) -> None:
        for message in messages:
            self.to_server(where, self._scripted(self._record(where, _as_read(message), up=True)))

    def _planted(self, step: Step) -> list[Message]:
        step.back = self._as_client
        try:
            if self._fault and (result := self._fault(step.message, step)) is not None:
                self.changes += 1
                return [_as_read(it) if step.up else it for it in result]
        except Exception as error:
            self.fault_error = self.fault_error or error
        return [step.message]


def _as_read(message: Message) -> Message:
    """Returns a frame of a fault as the relay would have decoded it."""
    return decode_frame(encode_frame(message)) if message.struct in (*FRAMES, "Raw") else message


def once(rule: Rule) -> Rule:
    """Returns a rule that acts only the first time. Only scripts can use it: it has a state."""
    has_acted = False

    def first_time(message: Message, via: Passage) -> Iterable[Message] | None:
        nonlocal has_acted
        result = None if has_acted else rule(message, via)
        has_acted |= result is not None
        return result

    return first_time
