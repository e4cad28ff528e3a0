"""Measures how Rove and other systems deliver messages to a device whose network changes."""

import argparse
import asyncio
import fnmatch
import os
import resource
import shutil
import sys
import tempfile
from collections.abc import Callable, Sequence
from pathlib import Path

from device import BenchError
from namespaces import isolated
from results import Results
from runner import Plan, Runner, jobs_of, minutes_of, say
from scenarios import LIVELY, scenarios
from systems import APPS, SYSTEMS, Setup, System
from tables import markdown

EXAMPLES = """examples:
  --only rove --scenarios switch-listen,tunnel-2s/unreported --repeats 10 --lane-seconds 30
  --skip idle
  --merge first/roaming.json second/roaming.json --out both
"""
INTERRUPTED = 130


def positive(text: str) -> int:
    if not text.strip().isdecimal() or int(text) == 0:
        raise argparse.ArgumentTypeError(f"{text!r} is not a whole number above 0")
    return int(text)


def names(text: str) -> list[str]:
    return [name.strip() for name in text.split(",") if name.strip()]


def arguments() -> argparse.Namespace:
    cores = os.cpu_count() or 1
    parser = argparse.ArgumentParser(
        prog="bench-roaming", description=__doc__, epilog=EXAMPLES, formatter_class=argparse.RawDescriptionHelpFormatter
    )
    add = parser.add_argument
    add("--only", type=names, metavar="SYSTEMS", help=f"some of {','.join(system.name for system in SYSTEMS)}")
    add("--scenarios", type=names, metavar="NAMES", help="names, their first words, or patterns with *; see --list")
    add("--skip", type=names, default=[], metavar="NAMES", help="scenarios to leave out")
    add("--list", action="store_true", help="print the scenarios, and exit")
    add("--check", action="store_true", help="check the arguments and the tools, and exit")
    add("--repeats", type=positive, metavar="N", help="repeats of each scenario (default: more of the shorter ones)")
    add("--idle-seconds", type=positive, default=3600, metavar="N", help="the length of the idle hour")
    add("--pause-seconds", type=positive, default=LIVELY, metavar="N", help="the shortest pause in nat-10s")
    add("--lanes", type=positive, default=12 * cores, metavar="N", help="lively lanes at once (default: 12 a core)")
    add("--browsers", type=positive, default=cores, metavar="N", help="lively browsers at once (default: 1 a core)")
    add("--lane-seconds", type=positive, default=300, metavar="N", help="longer work is divided into more lanes")
    add("--seed", default="1", help="selects the phases, the times of posts and the lost packets")
    add("--tcp", default="cubic", metavar="NAME", help="the congestion control of TCP (default: cubic)")
    add("--bin-dir", type=Path, default=Path(), metavar="DIR", help="the directory with rove-server and rove-device")
    add("--web-dir", type=Path, metavar="DIR", help="a built web chat, in place of the one in rove-server")
    add("--out", type=Path, default=Path(), metavar="DIR", help="the directory for the results and the servers' data")
    add("--keep", action="store_true", help="keep the logs and the data; they are always kept after a failure")
    add("--packets", action="store_true", help="also log each packet; implies --keep")
    add("--merge", type=Path, nargs="+", metavar="JSON", help="measure nothing, and combine the results of runs")
    return parser.parse_args()


def matching(patterns: Sequence[str], known: Sequence[str]) -> set[str]:
    found: set[str] = set()
    for pattern in patterns:
        forms = (pattern, f"{pattern.rstrip('/')}[-/]*")
        matches = {name for form in forms for name in fnmatch.filter(known, form)}
        if not matches:
            raise BenchError(f"there is no scenario {pattern!r}; --list prints all")
        found |= matches
    return found


def plan_of(args: argparse.Namespace) -> Plan:
    if unknown := set(args.only or []) - {system.name for system in SYSTEMS}:
        raise BenchError(f"there is no system {min(unknown)!r}; choose from {', '.join(each.name for each in SYSTEMS)}")
    every = scenarios(args.idle_seconds, args.pause_seconds)
    known = [scenario.name for scenario in every]
    wanted = matching(args.scenarios or ["*"], known) - matching(args.skip, known)
    rows = [
        (scenario, system)
        for scenario in every
        for system in SYSTEMS
        if scenario.name in wanted and system.name in (args.only or [system.name]) and scenario.suits(system)
    ]
    if not rows:
        raise BenchError("none of these scenarios applies to these systems; --list prints the systems of each")
    return Plan(rows, args.repeats, args.lanes, args.browsers, args.lane_seconds, args.seed, args.tcp, args.packets)


def find_chromium() -> str | None:
    return next(filter(None, map(shutil.which, ("chromium", "chromium-browser", "google-chrome"))), None)


def check_machine(plan: Plan) -> None:
    """Fails with all that is missing for the plan."""
    if sys.platform != "linux" or os.geteuid() != 0:
        raise BenchError("network namespaces need Linux and root; run this with sudo")

    def users(uses: Callable[[System], bool]) -> bool:
        return any(uses(system) for _, system in plan.rows)

    needs_node = users(lambda system: system.server != "rove" or system.is_browser)
    controls = Path("/proc/sys/net/ipv4/tcp_available_congestion_control").read_text().split()
    problems = [
        (not Path("/dev/net/tun").exists(), "/dev/net/tun is missing: load the kernel module tun"),
        (plan.tcp not in controls, f"the kernel has no congestion control {plan.tcp!r}, only {', '.join(controls)}"),
        (not shutil.which("openssl"), "install openssl"),
        (needs_node and not shutil.which("node"), "install Node.js 20 or newer"),
        (needs_node and not (APPS.parent / "node_modules").is_dir(), f"run `npm ci` in {APPS.parent}"),
        (users(lambda it: it.server == "mqtt") and not shutil.which("mosquitto"), "install mosquitto"),
        (users(lambda it: it.is_browser) and not find_chromium(), "install chromium"),
    ]
    if found := [f"\n  - {text}" for is_there, text in problems if is_there]:
        raise BenchError(f"something is missing; --only selects fewer systems:{''.join(found)}")


def write(results: Results, out: Path) -> None:
    (out / "roaming.json").write_text(results.to_json(), encoding="utf-8")
    (out / "roaming.md").write_text(markdown(results), encoding="utf-8")


def merge(files: Sequence[Path], out: Path) -> int:
    results = Results()
    for file in files:
        try:
            results.merge(file)
        except (ValueError, KeyError, TypeError) as error:
            raise BenchError(f"{file} is not a roaming.json of this benchmark: {error!r}") from error
    out.mkdir(parents=True, exist_ok=True)
    write(results, out)
    print(markdown(results))
    return 0


def measure_in_namespaces(plan: Plan, setup: Setup, out: Path) -> int:
    runner = Runner(plan, setup, lambda results: write(results, out))
    try:
        # `asyncio.run` would wait for all apps to close. The kernel ends them faster.
        is_complete = asyncio.new_event_loop().run_until_complete(runner.run())
    except BenchError as error:
        say(f"error: {error}")
        return 1
    print(markdown(runner.results), flush=True)
    say(f"the results are in {out}")
    if not is_complete:
        return INTERRUPTED
    return int(any(row.errors for row in runner.results.rows.values()))


def measure(args: argparse.Namespace) -> int:
    plan = plan_of(args)
    # Debian installs mosquitto there.
    os.environ["PATH"] += os.pathsep + "/usr/sbin"
    check_machine(plan)
    if args.web_dir and not (args.web_dir / "index.html").is_file():
        raise BenchError(f"{args.web_dir} has no index.html; --web-dir names a directory such as apps/web/dist")
    if args.check:
        return 0
    has_rove = any(system.server == "rove" for _, system in plan.rows)
    programs = [args.bin_dir / name for name in ("rove-server", "rove-device") if has_rove]
    if missing := [program for program in programs if not program.is_file()]:
        raise BenchError(f"{missing[0]} does not exist; --bin-dir names the directory with rove-server and rove-device")
    resource.setrlimit(resource.RLIMIT_NOFILE, (resource.getrlimit(resource.RLIMIT_NOFILE)[1],) * 2)
    out = args.out.resolve()
    out.mkdir(parents=True, exist_ok=True)
    root = Path(tempfile.mkdtemp(prefix="run-", dir=out))
    # A build during the run must not replace the programs.
    for program in programs:
        shutil.copy(program, root)
    web_dir = args.web_dir and shutil.copytree(args.web_dir, root / "page")
    setup = Setup(root, find_chromium(), web_dir, browsers_yield=not all(system.is_browser for _, system in plan.rows))
    say(f"{len(jobs_of(plan))} lanes, about {minutes_of(plan):.0f} min; the logs are in {root}")
    code = isolated(lambda: measure_in_namespaces(plan, setup, out))
    if args.keep or args.packets or code not in (0, INTERRUPTED):
        say(f"the logs are kept in {root}")
    else:
        shutil.rmtree(root)
    return code


def main() -> int:
    args = arguments()
    try:
        if args.list:
            for scenario in scenarios():
                systems = ",".join(system.name for system in SYSTEMS if scenario.suits(system))
                print(f"{scenario.name:26}{scenario.title:50}{systems}")
            return 0
        return merge(args.merge, args.out) if args.merge else measure(args)
    except BrokenPipeError:
        return 0
    except (BenchError, OSError) as error:
        print(f"error: {error}", file=sys.stderr)
        return 1


if __name__ == "__main__":
    sys.exit(main())
