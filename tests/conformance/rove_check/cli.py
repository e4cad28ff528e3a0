"""The command line."""

import argparse
import asyncio
import contextlib
import errno
import logging
import os
import signal
import sys
import time
from pathlib import Path
from typing import Any

from . import __version__, address, report, runner
from .carriers.link import CARRIERS
from .checks import Check, Suite, order
from .client import checks as _client_checks  # noqa: F401
from .client.stage import SUITE as CLIENT_SUITE
from .client.subject import Client
from .errors import SetupError
from .schema import MINOR, REQUIREMENTS
from .server import checks as _checks  # noqa: F401
from .server.subject import Server
from .server.world import SUITE as SERVER_SUITE
from .watch import watch

EPILOG = """examples:
  rove-check server 'rove://127.0.0.1:7683?pin=PIN'
  rove-check server "$URL" 6.4 10.3-1 --carrier websocket
  rove-check server "$URL" --known-failing known.txt --junit results.xml
  rove-check client --server "$URL" -- node adapter.js
  rove-check watch "$URL" --listen 127.0.0.1:7700

The checks create accounts. Use a test server with open sign-up and without rate limits.
Exit codes: 0 passed, 1 a check has failed, 2 the program could not run to its end."""


def _positive(text: str) -> float:
    with contextlib.suppress(ValueError):
        if 0 < float(text) < 1e6:
            return float(text)
    raise argparse.ArgumentTypeError(f"{text!r} is not a positive number")


def _parser() -> argparse.ArgumentParser:
    parser = argparse.ArgumentParser(
        prog="rove-check",
        description="Tells whether a server or a client keeps the specification of rove/1.",
        epilog=EPILOG,
        formatter_class=argparse.RawDescriptionHelpFormatter,
    )
    parser.add_argument("--version", action="version", version=f"rove-check {__version__}, for minor version {MINOR}")
    commands = parser.add_subparsers(dest="command", required=True)
    server = commands.add_parser("server", help="examine a server by its address")
    client = commands.add_parser(
        "client", help="examine a client through its adapter", epilog="After --, name the adapter."
    )
    watching = commands.add_parser("watch", help="print every frame between clients and a server")
    listing = commands.add_parser("list", help="print the requirements that are checked")
    listing.add_argument("side", nargs="?", choices=("server", "client"))
    for it in (server, watching):
        it.add_argument("address", help="such as rove://127.0.0.1:7683?pin=PIN; commas separate the nodes of a cluster")
    client.add_argument("--server", dest="address", required=True, metavar="ADDRESS", help="a correct test server")
    watching.add_argument("--listen", default="127.0.0.1:0", metavar="HOST:PORT", help="default: a free port")
    watching.add_argument("--key", type=Path, metavar="FILE", help="keep the relay's key, and so its pin, in this file")
    for it in (server, client):
        it.add_argument(
            "parts", nargs="*", metavar="PART", help="a section such as 6.4, or a requirement such as 6.4-2"
        )
        it.add_argument("--known-failing", type=Path, metavar="FILE", help="requirements that must fail, one a line")
        it.add_argument("--write-failing", type=Path, metavar="FILE", help="write such a list from this run")
        it.add_argument("--skip", action="append", metavar="PART", help="do not run the checks of this part")
        it.add_argument("--junit", type=Path, metavar="FILE", help="also write the results as JUnit XML")
        it.add_argument("--strict", action="store_true", help="count a skipped check as failed")
        it.add_argument("--prove", action="store_true", help="show that each check fails with its planted fault")
        it.add_argument("--jobs", type=_positive, default=12, metavar="N", help="checks at a time (default: 12)")
        it.add_argument("--max-time", type=_positive, default=900, metavar="S", help="for the run (default: 900)")
    server.add_argument("--carrier", type=str.lower, choices=CARRIERS, action="append", help="run all checks on it")
    server.add_argument("--backend-keys", type=Path, metavar="FILE", help="API keys of two backends, one a line")
    for it in (server, client, watching):
        it.add_argument("--timeout", type=_positive, default=10, metavar="S", help="for one answer (default: 10)")
    return parser


def _arguments(words: list[str]) -> argparse.Namespace:
    own = words[: words.index("--")] if words[:1] == ["client"] and "--" in words else words
    parser = _parser()
    # Sections may stand before, between and after the options.
    args, rest = parser.parse_known_args(own)
    if rest and (args.command not in ("server", "client") or any(word.startswith("-") for word in rest)):
        parser.error(f"unknown arguments: {' '.join(rest)}")
    args.parts, args.adapter = getattr(args, "parts", []) + rest, words[len(own) + 1 :]
    if args.command == "client" and not args.adapter:
        parser.error("name the adapter after --, as in: rove-check client --server ADDRESS -- node adapter.js")
    return args


def suites() -> dict[str, Suite]:
    return {"server": SERVER_SUITE, "client": CLIENT_SUITE}


def _backend_keys(path: Path | None) -> list[str]:
    if path is None:
        return []
    try:
        keys = list(dict.fromkeys(path.read_text(encoding="utf-8-sig").split()))
    except UnicodeDecodeError:
        keys = []
    if not keys or not all(key.isascii() and key.isprintable() for key in keys):
        raise SetupError(f"{path} must have the API keys of backends, one a line, in UTF-8")
    return keys


def _within_reach(checks: list[Check], backends: int) -> list[Check]:
    """Leaves out the checks that lack an API key. They say nothing about the server."""
    possible = [it for it in checks if it.backends <= backends]
    advice = "the API keys of two backends, which --backend-keys gives"
    if not possible:
        raise SetupError(f"these checks need {advice}")
    if len(possible) < len(checks):
        print(f"{len(checks) - len(possible)} checks are left out: they need {advice}", file=sys.stderr)
    return possible


async def _server_runs(args: argparse.Namespace, checks: list[Check]) -> tuple[runner.Subject, list[tuple[Check, str]]]:
    server = Server(address.parse(args.address), args.timeout, _backend_keys(args.backend_keys))
    wanted = list(dict.fromkeys(args.carrier or CARRIERS))
    working = await server.prepare(wanted)
    for carrier, why in server.missing.items():
        if args.carrier:
            raise SetupError(f"no session on {carrier}: {why}")
        print(report.printable(f"The checks on {carrier} are skipped: {why}"), file=sys.stderr)
    runs = []
    for check in _within_reach(checks, len(server.backend_keys)):
        possible = [carrier for carrier in wanted if carrier in check.carriers]
        best = sorted(possible, key=lambda carrier: carrier not in working)[:1]
        runs += [(check, it) for it in (possible if (check.on_each or args.carrier) and not args.prove else best)]
    if not runs:
        raise SetupError(f"these checks do not run on {' and '.join(wanted)}")
    return server, runs


async def _client_runs(args: argparse.Namespace, checks: list[Check]) -> tuple[runner.Subject, list[tuple[Check, str]]]:
    client = Client(args.adapter, address.parse(args.address)[0], args.timeout)
    carrier = await client.prepare()
    return client, [(check, carrier if carrier in check.carriers else check.carriers[0]) for check in checks]


async def _examine(args: argparse.Namespace, results: report.Report) -> None:
    suite = suites()[args.command]
    left_out = suite.select(args.skip) if args.skip else []
    checks = [it for it in suite.select(args.parts) if it not in left_out]
    if not checks:
        raise SetupError("--skip leaves no check")
    subject, runs = await (_server_runs if args.command == "server" else _client_runs)(args, checks)
    await runner.run(subject, runs, runner.prove if args.prove else runner.examine, max(1, int(args.jobs)), results.add)
    if not results.examined():
        raise SetupError("all checks were skipped, so nothing was examined")
    if args.write_failing:
        results.write_failing(args.write_failing)


async def _run(args: argparse.Namespace) -> int:
    # A stream or a socket that a peer has broken is no news beside the result of its check.
    if not os.environ.get("ROVE_CHECK_DEBUG"):
        logging.disable(logging.CRITICAL)
    task: Any = asyncio.current_task()

    def interrupt(signals: list[int]) -> None:
        # A second signal must not disturb the clean-up.
        task.cancel()
        for number in signals:
            asyncio.get_running_loop().remove_signal_handler(number)
            signal.signal(number, signal.SIG_IGN)

    # Windows has neither.
    with contextlib.suppress(NotImplementedError, AttributeError):
        signals: list[int] = [
            it for it in (signal.SIGINT, signal.SIGTERM, signal.SIGHUP) if signal.getsignal(it) != signal.SIG_IGN
        ]
        for number in signals:
            asyncio.get_running_loop().add_signal_handler(number, interrupt, signals)
    if args.command == "watch":
        await watch(address.parse(args.address)[0], address.host_and_port(args.listen, 0), args.key, args.timeout)
        return 0
    known = report.read_known(args.known_failing) if args.known_failing else set()
    results, start, error = report.Report(f"rove-check {args.command}", known, args.strict), time.monotonic(), ""
    if args.junit:
        results.write_junit(args.junit, "the run was interrupted")
    try:
        await asyncio.wait_for(_examine(args, results), args.max_time)
    except SetupError as failure:
        error = str(failure)
    except asyncio.TimeoutError:
        error = f"the run did not end within {args.max_time:g} s; --max-time gives it longer"
    except asyncio.CancelledError:
        error = "the run was interrupted"
    if args.junit:
        results.write_junit(args.junit, error)
    has_passed = results.finish(time.monotonic() - start)
    if error:
        raise SetupError(error)
    return 0 if has_passed else 1


def _list(side: str | None) -> None:
    for name, suite in suites().items():
        if side in (None, name):
            rows = sorted(
                ((it, check.name) for check in suite.checks for it in check.faults), key=lambda it: order(it[0])
            )
            for requirement, title in rows:
                print(f"{name:<8}{requirement:<14}{title}")
            bound = sum(it["binds"] in (name, "both") for it in REQUIREMENTS.values())
            print(f"{len(suite.requirements())} of the {bound} requirements of a {name} are checked", file=sys.stderr)


def main() -> None:
    # Frames have texts in every script, and a terminal may lack their characters.
    for output in (sys.stdout, sys.stderr):
        output.reconfigure(errors="backslashreplace")  # type: ignore[union-attr]
    args = _arguments(sys.argv[1:])
    try:
        if args.command == "list":
            _list(args.side)
            sys.stdout.flush()
        else:
            sys.exit(asyncio.run(_run(args)))
    except SetupError as error:
        print("\n".join(map(report.printable, f"rove-check: {error}".split("\n"))), file=sys.stderr)
        sys.exit(2)
    except (KeyboardInterrupt, asyncio.CancelledError):
        sys.exit(0 if args.command == "watch" else 2)
    except OSError as error:
        if error.errno not in (errno.EPIPE, errno.EIO):
            print(f"rove-check: {error}", file=sys.stderr)
        # The pipe or the terminal has gone. Python would report it again when it flushes.
        os.dup2(os.open(os.devnull, os.O_WRONLY), sys.stdout.fileno())
        sys.exit(2)
