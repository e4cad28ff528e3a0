"""Rules for the relay. Behind a relay with one of them, a correct peer looks like a wrong one.

`on` selects messages, and one of its methods says what happens to them:

    on("Posted").after("Posted").change(seq=lambda posted: posted.seq + 1)
"""

import copy
from collections.abc import Callable, Iterable
from dataclasses import dataclass, replace
from typing import Any

from . import http
from .message import Message
from .relay import Passage, Rule
from .schema import NUMBERS

Test = Callable[[Message, Passage], object]


@dataclass(frozen=True)
class Selection:
    tests: tuple[Test, ...]

    def when(self, test: Test) -> "Selection":
        return replace(self, tests=(*self.tests, test))

    def up(self) -> "Selection":
        return self.when(lambda _, via: via.up)

    def down(self) -> "Selection":
        return self.when(lambda _, via: not via.up)

    def at(self, stream: str) -> "Selection":
        return self.when(lambda _, via: via.stream == stream)

    def having(self, extension: str | int) -> "Selection":
        return self.when(lambda message, _: extension in message.ext)

    def after(self, structs: str, /, **fields: Any) -> "Selection":
        """Selects messages that follow such a message, on any connection."""
        return self.when(lambda _, via: via.earlier(structs, **fields))

    def then(self, action: Callable[[Message, Passage], Iterable[Message] | None]) -> Rule:
        return lambda message, via: action(message, via) if all(test(message, via) for test in self.tests) else None

    def change(self, **fields: Any) -> Rule:
        """Sets fields. A callable gets the message, and returns the value."""
        return self.then(
            lambda it, _: [it.but(**{k: v(it) if callable(v) else copy.deepcopy(v) for k, v in fields.items()})]
        )

    def edit(self, change: Callable[[Message], object]) -> Rule:
        """Lets a function change a deep copy of the message."""

        def edit(message: Message, _: Passage) -> list[Message]:
            change(changed := message.but())
            return [changed]

        return self.then(edit)

    def result(self, **fields: Any) -> Rule:
        """Sets fields in the body of a `Request` or a `Response`."""
        return self.when(lambda it, _: isinstance(it.body, Message)).change(body=lambda it: it.body.but(**fields))

    def extend(self, **extensions: Any) -> Rule:
        """Sets extensions. `None` removes one."""
        return self.change(ext=lambda it: {k: v for k, v in (it.ext | extensions).items() if v is not None})

    def drop(self) -> Rule:
        return self.then(lambda _message, _via: [])

    def double(self) -> Rule:
        return self.then(lambda message, _: [message, message])

    def become(self, *messages: Message) -> Rule:
        return self.then(lambda _message, _via: messages)

    def add(self, *messages: Message) -> Rule:
        return self.then(lambda message, _: [message, *messages])

    def bounce(self, *messages: Message) -> Rule:
        """Drops the message, and sends others back to its sender."""
        return self.then(lambda _, via: via.reply(*messages) or [])  # type: ignore[func-returns-value]


def on(structs: str, /, **fields: Any) -> Selection:
    """Selects messages as `Message.matches` does."""
    return Selection((lambda message, _: message.matches(structs, **fields),))


def on_http(method: str, path: str, status: int | None = None) -> Selection:
    """Selects the responses to the requests whose path begins with `path`."""
    asked = on("HttpResponse", request=lambda it: it.method == method and it.path.startswith(path))
    return asked.when(lambda it, _: status in (None, it.status))


def either(*rules: Rule) -> Rule:
    """Applies the first rule that acts."""
    return lambda message, via: next((it for rule in rules if (it := rule(message, via)) is not None), None)


def recode(old: str, new: str = "Internal") -> Rule:
    """Replaces a code of the server in frames, resets, stops and closes."""
    return on("Close|Reset|Stop|Closed|Response|Refused", code=old).down().change(code=new)


def accept_post(code: str) -> Rule:
    """Answers `Posted` in place of a refusal."""
    return on("Refused", code=code).then(lambda it, _: [Message("Posted", post_no=it.post_no, seq=99, message_id=1)])


def accept_request(method: str, code: str) -> Rule:
    """Reports the success of a request that has failed. The method must have no result."""
    return on("Response", method=method, code=code).change(code="None")


def close(code: str) -> Message:
    return Message("Close", code=code)


def http_error(status: int, code: str) -> Message:
    """Returns an error response as in http.md, 7.2."""
    error = {"code": code, "number": NUMBERS["ErrorCode"][code], "message": "planted", "retry_after_ms": 0}
    answer = http.response(status, {"content-type": "application/json"}, b"", http.request("GET", "/"))
    return answer.but(json={"error": error})
