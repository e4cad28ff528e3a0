"""Upgrades three nodes one after the other, while an old and a new client post."""

import json
import threading
from concurrent.futures import ThreadPoolExecutor
from pathlib import Path
from typing import Any

from programs import Programs, until

from .server import Server, cluster
from .stage import parse

MIXED = "the nodes run different versions"


def demand(holds: bool, problem: str) -> None:
    if not holds:
        raise RuntimeError(problem)


def version_of(programs: Programs) -> str:
    return programs.run("rove-server", "--version").stdout.split()[1]


def check_guards(nodes: list[Server], is_mixed: bool) -> None:
    """Demands that each node warns of a mixed cluster, and refuses to change its members."""
    versions = [version_of(node.programs) for node in nodes]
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


def upgrade(old: Path, new: Path, folder: Path) -> int:
    """Returns the number of posts. Each must succeed, and be stored once and in order."""
    clients = {"alice": old, "bob": new}
    sent: dict[str, list[tuple[int, str]]] = {person: [] for person in clients}
    ended = threading.Event()
    with cluster(old, folder, 3) as nodes, ThreadPoolExecutor() as pool:

        def rove(person: str, line: str) -> list[Any]:
            return parse(nodes[0].client(clients[person], person, line).stdout)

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

            until("posts of both clients", have_posted)

        for person in clients:
            rove(person, f"sign-up {person}")
        group = rove("alice", "new-group Lunch bob --json")[0]["conversation"]
        until("the invitation", lambda: rove("bob", "requests --json"))
        rove("bob", f"accept {group}")
        first = rove("bob", f"send {group} Start --json")[0]["seq"]
        check_guards(nodes, is_mixed=False)
        posters = [pool.submit(post, person) for person in clients]
        try:
            for node in nodes:
                node.stop()
                wait_for_posts()
                node.start(new)
                node.wait_for_cluster()
                check_guards(nodes, is_mixed=node is not nodes[-1])
                wait_for_posts()
        finally:
            ended.set()
        for poster in posters:
            poster.result()

        last = rove("alice", f"send {group} End --json")[0]["seq"]
        for reader in clients:
            events = rove(reader, f"tail {group} --after {first} --count {last - first} --json")
            for person, posts in sent.items():
                stored = [(it["seq"], it["text"]) for it in events if it.get("text", "").startswith(f"{person}-")]
                demand(stored == posts, f"{reader} reads {stored}, but {person} has posted {posts}")
        nodes[0].operate("cluster remove 2")
    return sum(map(len, sent.values()))
