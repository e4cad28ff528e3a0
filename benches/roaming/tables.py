"""Writes results as Markdown."""

from collections.abc import Callable, Iterator, Sequence
from typing import Any

from results import Results, Row, percentile
from scenarios import CatchUp, Change, ColdStart, ForgetfulNat, Idle, Scenario, Steady, Upload, Visit, scenarios
from systems import SYSTEMS

Column = tuple[str, Callable[[Scenario, Row], str]]

MISSING = "–"
# A run is disturbed above these times: a tenth and a fifth of the shortest round trip for the
# emulator and for other programs at p99, and five round trips for the slowest sync of the disk.
LATE_MS, WAIT_MS, STALL_MS = 5.0, 10.0, 250.0


def duration(ms: float) -> str:
    return f"{round(ms)} ms" if ms < 999.5 else f"{ms / 1000:.1f} s"


def times(name: str, *shares: float) -> Callable[[Scenario, Row], str]:
    def show(_: Scenario, row: Row) -> str:
        values = row.samples.get(name)
        return " / ".join(duration(percentile(values, share)) for share in shares) if values else MISSING

    return show


def round_trips(name: str) -> Callable[[Scenario, Row], str]:
    def show(scenario: Scenario, row: Row) -> str:
        values = [value / 1000 / scenario.shape.round_trip for value in row.samples.get(name, [])]
        return " / ".join(f"{max(0, percentile(values, share)):.1f}" for share in (0.5, 0.99)) if values else MISSING

    return show


def count(name: str) -> Column:
    return name, lambda _, row: f"{row.counts[name]:,}"


def idle_hour(_: Scenario, row: Row) -> str:
    seconds = row.counts["idle_seconds"]
    if not seconds:
        return MISSING
    each = seconds / max(1, row.counts["repeats"])
    packets, size = (row.counts[name] * 3600 / seconds for name in ("idle_packets", "idle_bytes"))
    return f"{packets:,.0f} / {size / 1000:,.1f} kB" + (f" (scaled from {each:.0f} s)" if each < 3600 else "")


def upload_rate(_: Scenario, row: Row) -> str:
    values = row.samples.get("upload_kbit_s")
    return f"{percentile(values, 0.5):.0f} kbit/s" if values else MISSING


DELIVERY: Column = ("delivery p50 / p99", times("delivery", 0.5, 0.99))
SILENCE: Column = ("longest silence", times("silence", 1))
MESSAGES: Column = ("messages", lambda _, row: f"{len(row.samples.get('delivery', [])):,}")
FAULTS = [count("lost"), count("doubled"), count("reconnects")]

TABLES: Sequence[tuple[str, tuple[type[Scenario], ...], Sequence[Column]]] = [
    (
        "Changes of the network",
        (Change,),
        [
            count("repeats"),
            ("extra silence p50 / p99", times("extra", 0.5, 0.99)),
            ("in round trips", round_trips("extra")),
            DELIVERY,
            SILENCE,
        ],
    ),
    ("A message after a pause", (ForgetfulNat,), [count("repeats"), DELIVERY]),
    (
        "Delay and loss",
        (Steady, CatchUp),
        [
            MESSAGES,
            DELIVERY,
            ("to the device", times("down", 0.5, 0.99)),
            ("from the device", times("up", 0.5, 0.99)),
            SILENCE,
            ("history p50", times("catch_up", 0.5)),
        ],
    ),
    (
        "A second visit, from the navigation",
        (Visit,),
        [
            count("repeats"),
            ("list on screen p50 / p99", times("list", 0.5, 0.99)),
            ("first acknowledged post", times("start", 0.5, 0.99)),
        ],
    ),
    (
        "Cold start to the first acknowledged message",
        (ColdStart,),
        [
            count("repeats"),
            ("from the start p50 / p99", times("start", 0.5, 0.99)),
            ("from the first packet", times("start_on_network", 0.5, 0.99)),
            ("in round trips", round_trips("start_on_network")),
        ],
    ),
    (
        "Texts during an upload",
        (Upload,),
        [MESSAGES, ("delivery p50 / p99 / worst", times("delivery", 0.5, 0.99, 1)), ("upload p50", upload_rate)],
    ),
    ("Idle", (Idle,), [("packets / bytes in an hour", idle_hour)]),
]


def remarks(row: Row, expected: str) -> Iterator[str]:
    if row.counts["timeouts"]:
        yield f"{row.counts['timeouts']} waits timed out, so the longest times are lower bounds"
    if set(row.carriers) - {expected}:
        yield "sessions: " + ", ".join(f"{number} over {carrier}" for carrier, number in row.carriers.items())
    for error in row.errors:
        yield f"a lane has failed: {error.splitlines()[0]}"


def table(results: Results, kinds: tuple[type[Scenario], ...], columns: Sequence[Column]) -> list[str]:
    lines, notes = [], []
    for scenario in scenarios():
        title = scenario.title
        for system in SYSTEMS:
            row = results.rows.get((scenario.name, system.name))
            if row is None or not isinstance(scenario, kinds):
                continue
            lines.append([title, system.title, *(show(scenario, row) for _, show in columns)])
            notes += [f"- {scenario.title}; {system.title}: {text}." for text in remarks(row, system.carrier)]
            title = ""
    if not lines:
        return []
    head = ["scenario", "system", *(name for name, _ in columns)]
    rows = [f"| {' | '.join(cells)} |" for cells in (head, *lines)]
    return [rows[0], "|---" * len(head) + "|", *rows[1:], "", *notes, *([""] if notes else [])]


def describe(run: dict[str, Any]) -> str:
    load, late = run["load"], run["lateness_ms"]
    text = (
        f"- {run['started']}, {load['seconds'] / 60:.0f} min, seed {run['seed']}, TCP with {run['tcp']}; "
        f"{run['machine']}.\n"
        f"  The processor was {load['busy']:.0%} busy ({load['own']:.0%} by the benchmark), "
        f"and a program waited {load['wait_p99_ms']} ms for it at p99.\n"
        f"  A sync of the disk took {load['sync_p50_ms']} ms at p50 and {load['sync_worst_ms']} ms at worst.\n"
        f"  The emulator was late by {late['p50']} ms at p50, {late['p99']} ms at p99 and {late['worst']} ms at worst."
    )
    if late["p99"] > LATE_MS or load["wait_p99_ms"] > WAIT_MS or load["sync_worst_ms"] > STALL_MS:
        text += "\n  **This run was disturbed**: its times include waits for the processor or the disk."
    return text if run["complete"] else f"{text}\n  **This run has not finished.**"


def markdown(results: Results) -> str:
    lines = ["# Roaming", "", "With fewer than 100 values, p99 is the worst one.", ""]
    for title, kinds, columns in TABLES:
        if rows := table(results, kinds, [*columns, *FAULTS]):
            lines += [f"## {title}", "", *rows]
    return "\n".join([*lines, "## Runs", "", *map(describe, results.runs), ""])
