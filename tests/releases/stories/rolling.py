"""Upgrades three nodes one after the other, while old clients and a new one chat."""

import json
import threading
from concurrent.futures import ThreadPoolExecutor
from contextlib import ExitStack
from pathlib import Path
from typing import Any

from programs import Programs, until

from .server import Server, cluster
from .stage import parse

MIXED = "the nodes run different versions"

# The sequence number and the text of each post.
Posts = list[tuple[int, str]]


def demand(holds: bool, problem: str) -> None:
    if not holds:
        raise RuntimeError(problem)


def version_of(programs: Programs) -> str:
    return programs.run("rove-server", "--version").stdout.split()[1]


def check_guards(nodes: list[Server]) -> None:
    """Demands that each node warns of a mixed cluster, and refuses to change its members."""
    versions = [version_of(node.programs) for node in nodes]
    is_mixed = len(set(versions)) > 1
    named = ", ".join(sorted(set(versions)))
    for node in nodes:

        def informed(node: Server = node) -> Any:
            status = json.loads(node.operate("cluster status --json").stdout)
            return [other["version"] for other in status["nodes"]] == versions and status

        warnings = [it for it in until(f"{node.name} to know {versions}", informed)["warnings"] if MIXED in it]
        expected = [f"{MIXED}: {named}"] if is_mixed else []
        demand(warnings == expected, f"{node.name} has the warnings {warnings} instead of {expected}")
        if is_mixed:
            done = node.operate(f"cluster remove {node.number % len(nodes) + 1}", check=False)
            is_refused = done.returncode == 1 and f"{MIXED} ({named})" in done.stderr
            demand(is_refused, f"{node.name} did not refuse a removal during the upgrade: {done.stderr}")


def check_events(reader: str, events: list[Any], sent: dict[str, Posts]) -> None:
    numbers = [it["seq"] for it in events]
    demand(numbers == sorted(set(numbers)), f"{reader} reads events twice or out of order: {numbers}")
    for person, posts in sent.items():
        read = [(it["seq"], it["text"]) for it in events if it.get("text", "").startswith(f"{person}-")]
        demand(read == posts, f"{reader} reads {read}, but {person} has posted {posts}")


def upgrade(old: Path, new: Path, folder: Path) -> int:
    """Returns the number of posts. Each must succeed, and reach each reader once and in order."""
    clients = {"alice": old, "bob": old, "carla": new}
    sent: dict[str, Posts] = {person: [] for person in clients}
    ended = threading.Event()
    with cluster(old, folder, 3) as nodes, ThreadPoolExecutor() as pool, ExitStack() as running:

        def rove(person: str, line: str) -> list[Any]:
            return parse(nodes[0].client(clients[person], person, line).stdout)

        def accept(person: str) -> None:
            until("the invitation", lambda: rove(person, "requests --json"))
            rove(person, f"accept {group}")

        def post(person: str) -> None:
            while not ended.is_set():
                text = f"{person}-{len(sent[person])}"
                sent[person].append((rove(person, f"send {group} {text} --json")[0]["seq"], text))

        def wait_for_posts() -> None:
            before = {person: len(posts) for person, posts in sent.items()}

            def have_posted() -> bool:
                for poster in posters:
                    if poster.done():
                        poster.result()
                return all(len(sent[person]) > count + 1 for person, count in before.items())

            until("posts of all clients", have_posted)

        for person in clients:
            rove(person, f"sign-up {person}")
        group = rove("alice", "new-group Lunch bob carla --json")[0]["conversation"]
        accept("bob")
        accept("carla")
        first = rove("bob", f"send {group} Start --json")[0]["seq"]
        # Each post starts a process. This old one stays, and has to move from node to node.
        nodes[0].client(old, "laptop", "log-in alice")
        laptop = Programs(old, folder)
        tail = f"tail {group} --after {first} --json"
        running.enter_context(laptop.background("heard", "rove", "--profile", "laptop", *tail.split()))
        check_guards(nodes)
        posters = [pool.submit(post, person) for person in clients]
        try:
            for node in nodes:
                node.stop()
                wait_for_posts()
                node.start(new)
                node.wait_for_cluster()
                check_guards(nodes)
                wait_for_posts()
        finally:
            ended.set()
        for poster in posters:
            poster.result()

        last = rove("alice", f"send {group} End --json")[0]["seq"]
        for reader in clients:
            check_events(reader, rove(reader, f"{tail} --count {last - first}"), sent)
        until("the last post on the laptop", lambda: any('"End"' in line for line in laptop.lines("heard")))
        check_events("the laptop", parse("\n".join(laptop.lines("heard"))), sent)
        nodes[0].operate("cluster remove 2")
    return sum(map(len, sent.values()))
