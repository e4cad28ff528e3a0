"""Asks a running node for its OpenAPI document, its admin routes and its metrics."""

import re
from dataclasses import dataclass
from typing import Any

import metrics_page
from pages import ROOT, IncompleteError, read
from ports import free_port
from programs import ADMIN_TOKEN, PASSWORD, Node, Programs, request, until


@dataclass(frozen=True)
class NodeAnswers:
    openapi: Any
    admin_routes: set[str]
    metrics: list[metrics_page.Metric]


def admin_routes(node: Node) -> set[str]:
    """Asks for the methods of each path in the server's sources, because axum lists no routes."""
    source = "".join(read(file) for file in (ROOT / "server/api/src").rglob("*.rs") if "test" not in file.name)
    routes: set[str] = set()
    for path in set(re.findall(r'(?:\.route\(\s*|const \w+: &str =\s+)"(/[\w/{}*.-]*)"', source)):
        # No route has this method, and the refusal lists those that it has.
        refusal = request(node.admin_port, "TRACE", re.sub(r"\{.*?\}", "1", path), token=ADMIN_TOKEN)
        routes.update(f"{method} {path}" for method in re.findall(r"\w+", refusal.allow) if method != "HEAD")
    return routes


def metrics(node: Node) -> list[metrics_page.Metric]:
    """Waits for a sample of each metric, because only samples have the labels."""
    found: list[metrics_page.Metric] = []

    def is_complete() -> bool:
        found[:] = metrics_page.parse(request(node.admin_port, "GET", "/metrics", token=ADMIN_TOKEN).text)
        return bool(found) and all(metric.has_sample for metric in found)

    try:
        until("all metrics", is_complete)
    except TimeoutError:
        silent = [metric.name for metric in found if not metric.has_sample]
        raise IncompleteError(f"{silent} have no sample. Cause one in {__file__}.") from None
    return found


def ask(programs: Programs) -> NodeAnswers:
    """Runs two nodes with push notifications, and ends a session, so that all metrics appear."""
    programs.run("rove-server", "init")
    programs.run("rove-server", "pki", "ca", "--cluster", "test", "--out", "ca")
    peers = {1: free_port(), 2: free_port()}
    webhook_port = free_port()
    node = Node(programs, 1, peers, webhook_port)
    other = Node(programs, 2, peers, webhook_port)
    programs.run("rove-server", "cluster", "init", "--config", node.config)
    with node.running(), other.running():
        node.wait_until_ready()
        other.wait_until_ready()
        for words in (["sign-up", "alice"], ["profile", "--name", "Alice"]):
            programs.run("rove", *words, ROVE_PROFILE="alice", ROVE_SERVER=node.address, ROVE_PASSWORD=PASSWORD)
        return NodeAnswers(request(node.port, "GET", "/openapi.json").json(), admin_routes(node), metrics(node))
