"""Prints the results as the tables of docs/reference/performance.md."""

import statistics
from collections.abc import Mapping, Sequence

from faults import FAULTS
from regions import Place
from rounds import HEALTHY, SICK, Row

TITLES = {"rove": "Rove", "etcd": "etcd", "jetstream": "JetStream"}
# The aim for the median of a post, as a multiple of its floor.
AIM = 1.2

# By fault and system.
Rows = Mapping[tuple[str, str], Row]


def cell(fault: str, row: Row, client: str, rounds: int) -> str:
    if row.felt and not any(row.felt):
        return FAULTS[fault].if_unfelt
    return str(row.series[client].words(rounds))


def remarks(row: Row) -> list[str]:
    found = [f"FAILED: {row.error}"] if row.error else []
    if any(row.felt) and not all(row.felt):
        found.append(f"the server ran into the fault in only {sum(row.felt)} of {len(row.felt)} rounds")
    return found + row.notes


def line(fault: str, system: str, row: Row, rounds: int) -> str:
    cells = [f"client at the {client} node: {cell(fault, row, client, rounds)}" for client in row.series]
    words = [*cells, f"the load was late by up to {row.load_delay * 1000:.0f} ms", *remarks(row)]
    return f"{TITLES[system]}, {FAULTS[fault].title} ({row.seconds} s): {'; '.join(words)}"


def table(head: Sequence[str], rows: Sequence[Sequence[str]]) -> str:
    lines = [f"| {' | '.join(cells)} |" for cells in (head, *rows)]
    return "\n".join([lines[0], "|---" * len(head) + "|", *lines[1:]])


def faults_table(rows: Rows, rounds: int) -> str:
    columns = [("rove", HEALTHY), ("rove", SICK), ("etcd", HEALTHY), ("jetstream", HEALTHY)]
    head = [TITLES[system] + (", client at the sick node" if client == SICK else "") for system, client in columns]
    cells = [
        [kind.title]
        + [cell(fault, rows[fault, name], client, rounds) if (fault, name) in rows else "–" for name, client in columns]
        for fault, kind in FAULTS.items()
        if any((fault, system) in rows for system in TITLES)
    ]
    notes = [
        f"- {TITLES[system]}, {FAULTS[fault].title}: {remark}"
        for (fault, system), row in rows.items()
        for remark in remarks(row)
    ]
    return "\n\n".join(filter(None, [table(["the leader's fault", *head], cells), "\n".join(notes)]))


def regions_table(layouts: Mapping[str, Sequence[Place]]) -> str:
    cells = []
    for layout, places in layouts.items():
        for place in sorted(places, key=lambda place: (place.leader, place.node != place.leader, place.node)):
            median = statistics.median(place.times)
            client = "the leader" if place.node == place.leader else f"follower {place.node + 1}"
            times = [f"{place.floor * 1000:.1f}", f"{median * 1000:.1f}/{max(place.times) * 1000:.1f}"]
            ratio = f"{median / place.floor:.2f}" + ("" if median <= AIM * place.floor else f", above {AIM}")
            cells.append([layout.replace("/", ", "), f"node {place.leader + 1}", client, *times, ratio])
    return table(["round trips, ms", "leader", "client at", "floor, ms", "median/worst, ms", "median : floor"], cells)
