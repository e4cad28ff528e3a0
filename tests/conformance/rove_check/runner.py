"""Runs checks side by side, and turns each end of a check into a result."""

import asyncio
import time
import traceback
from collections.abc import Awaitable, Callable
from contextlib import AbstractAsyncContextManager
from dataclasses import dataclass, field
from typing import Protocol

from .checks import Check
from .errors import CheckError, SetupError, UnsupportedError
from .relay import Rule
from .trace import Trace

# A check may take this many times the time for one answer.
ANSWERS = 6


class Scene(Protocol):
    """What the function of a check gets."""

    trace: Trace


@dataclass
class Trial:
    """How one run of a check is set up."""

    check: Check
    carrier: str
    # `is_proof` asks for a relay. The scene fills in `changes` and `error` from it.
    is_proof: bool = False
    fault: Rule | None = None
    changes: int = 0
    error: Exception | None = None


class Subject(Protocol):
    """A server or a client under examination."""

    # Seconds to wait for one answer.
    patience: float

    def scene(self, trial: Trial) -> AbstractAsyncContextManager[Scene]: ...

    async def probe(self) -> None:
        """Raises `SetupError` if the server has gone. A failure then says nothing about it."""


@dataclass
class Result:
    check: Check
    requirements: list[str]
    carrier: str
    # ok, FAILED or skipped
    status: str = "ok"
    reason: str = ""
    frames: list[str] = field(default_factory=list)
    seconds: float = 0
    # The check itself has stumbled, for example over a missing member of a JSON object.
    is_crash: bool = False


async def attempt(subject: Subject, trial: Trial) -> Result:
    check, start = trial.check, time.monotonic()
    result, limit = Result(check, list(check.faults), trial.carrier), check.waits_s + ANSWERS * subject.patience
    try:
        async with subject.scene(trial) as scene:
            try:
                await asyncio.wait_for(check.body(scene), limit)
            finally:
                result.frames = scene.trace.lines()
    except UnsupportedError as error:
        result.status, result.reason = "skipped", str(error)
    except CheckError as error:
        result.status, result.reason = "FAILED", str(error)
    except asyncio.TimeoutError:
        result.status, result.reason = "FAILED", f"the check did not end within {limit:g} s; --timeout gives it longer"
    except SetupError:
        raise
    except Exception as error:
        place = traceback.extract_tb(error.__traceback__)[-1]
        where = f"{place.filename.rpartition('rove_check/')[2]}:{place.lineno}"
        result.reason = f"an answer does not have the expected form: {type(error).__name__}: {error} ({where})"
        result.status, result.is_crash = "FAILED", True
    result.seconds = time.monotonic() - start
    return result


async def examine(subject: Subject, check: Check, carrier: str) -> list[Result]:
    result = await attempt(subject, Trial(check, carrier))
    if result.status == "FAILED":
        await subject.probe()
    return [result]


async def prove(subject: Subject, check: Check, carrier: str) -> list[Result]:
    """Shows that a check passes behind the relay, and fails with each of its faults."""
    control = await attempt(subject, Trial(check, carrier, is_proof=True))
    if control.status != "ok":
        control.reason = f"without a fault: {control.reason}"
        return [control]
    results = []
    for requirement, fault in check.faults.items():
        trial = Trial(check, carrier, is_proof=True, fault=fault)
        result = await attempt(subject, trial)
        if trial.error:
            flaw = f"the fault has raised {trial.error!r}"
        elif not trial.changes:
            flaw = "the fault has found nothing to change"
        elif result.status != "FAILED":
            flaw = "the check has not noticed its fault"
        else:
            flaw = f"the check has stumbled over its fault: {result.reason}" if result.is_crash else ""
        result.requirements, result.status = [requirement], "FAILED" if flaw else "ok"
        result.reason = flaw or result.reason
        results.append(result)
    return results


async def run(
    subject: Subject,
    runs: list[tuple[Check, str]],
    step: Callable[[Subject, Check, str], Awaitable[list[Result]]],
    jobs: int,
    on_result: Callable[[Result], None],
) -> None:
    """Runs `jobs` checks at a time. Those that only wait for a deadline run beside them."""
    places = asyncio.Semaphore(jobs)

    async def one(check: Check, carrier: str) -> None:
        if check.waits_s:
            results = await step(subject, check, carrier)
        else:
            async with places:
                results = await step(subject, check, carrier)
        for result in results:
            on_result(result)

    tasks = [asyncio.create_task(one(*it)) for it in sorted(runs, key=lambda it: -it[0].waits_s)]
    try:
        await asyncio.gather(*tasks)
    finally:
        for task in tasks:
            task.cancel()
        await asyncio.gather(*tasks, return_exceptions=True)
