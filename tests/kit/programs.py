"""Runs `rove` and `rove-server` in a temporary folder, and a cluster on this machine."""

import http.client
import json
import ssl
import subprocess
import time
from collections.abc import Callable, Iterator
from contextlib import contextmanager
from dataclasses import dataclass
from pathlib import Path
from typing import Any, TypeVar

from ports import HOST, free_port
from server_process import ServerProcess

T = TypeVar("T")

PASSWORD = "correct horse battery"
ADMIN_TOKEN = "0123456789abcdef" * 2
# 60 s: many elections, also on a busy machine.
PATIENCE = 60


def until(what: str, attempt: Callable[[], T | None]) -> T:
    """Repeats an attempt until its result is true."""
    deadline = time.monotonic() + PATIENCE
    while not (result := attempt()):
        if time.monotonic() > deadline:
            raise TimeoutError(f"waited in vain for {what}")
        time.sleep(0.1)
    return result


@dataclass(frozen=True)
class Programs:
    """The programs get no variable of the caller, so their answers do not depend on the machine."""

    bin: Path
    folder: Path

    def run(
        self, *words: str, check: bool = True, typed: str = "", **variables: str
    ) -> "subprocess.CompletedProcess[str]":
        done = subprocess.run(
            [self.bin / words[0], *words[1:]],
            cwd=self.folder,
            env=variables,
            input=typed,
            capture_output=True,
            encoding="utf-8",
            timeout=PATIENCE,
        )
        if check and done.returncode != 0:
            raise RuntimeError(f"`{' '.join(words)}` ended with {done.returncode}: {done.stderr}")
        return done

    @contextmanager
    def background(self, output: str, *words: str) -> Iterator[None]:
        """Runs a program until the block ends. It writes to the files `output` and `output.log`."""
        with (self.folder / output).open("w") as out, (self.folder / f"{output}.log").open("w") as log:
            command = [str(self.bin / words[0]), *words[1:]]
            process = subprocess.Popen(command, cwd=self.folder, env={}, stdout=out, stderr=log)
        try:
            yield
        finally:
            process.kill()
            process.wait()

    def lines(self, output: str) -> list[str]:
        """Returns the complete lines that a program in the background has written."""
        return (self.folder / output).read_text(encoding="utf-8").split("\n")[:-1]


@dataclass(frozen=True)
class Response:
    status: int
    allow: str
    text: str

    def json(self) -> Any:
        return json.loads(self.text)


def request(port: int, method: str, path: str, body: Any = None, token: str = "") -> Response:
    headers = {"content-type": "application/json", **({"authorization": f"Bearer {token}"} if token else {})}
    return raw_request(port, method, path, None if body is None else json.dumps(body), headers)


def raw_request(port: int, method: str, path: str, body: str | None, headers: dict[str, str]) -> Response:
    # The node is a child of this process, and its certificate is self-signed.
    tls = ssl.SSLContext(ssl.PROTOCOL_TLS_CLIENT)
    tls.check_hostname, tls.verify_mode = False, ssl.CERT_NONE
    connection = http.client.HTTPSConnection(HOST, port, timeout=PATIENCE, context=tls)
    try:
        connection.request(method, path, None if body is None else body.encode(), headers)
        response = connection.getresponse()
        return Response(response.status, response.getheader("allow", ""), response.read().decode(errors="replace"))
    finally:
        connection.close()


class Node:
    """The files of a node. `peers` has the port of each node that it knows, also its own."""

    def __init__(self, programs: Programs, number: int, peers: dict[int, int], webhook_port: int) -> None:
        self.programs, self.name = programs, f"node-{number}"
        self.config, self.admin_port = f"{self.name}/rove.toml", free_port()
        self.port, self.address = 0, ""
        programs.run("rove-server", "pki", "node", "--ca", "ca", "--node", str(number), "--out", self.name)
        (programs.folder / self.name / "token").write_text(ADMIN_TOKEN)
        listed = ", ".join(f'{{ node = {peer}, address = "{HOST}:{port}" }}' for peer, port in peers.items())
        (programs.folder / self.config).write_text(f"""
            node_id = {number}
            partitions = 1
            drain_s = 1
            notification_previews = true
            disk_reserve = 0
            listen_quic = "{HOST}:0"
            listen_https = "{HOST}:0"
            tls_cert = "../cert.pem"
            tls_key = "../key.pem"
            [accounts]
            sign_up = "open"
            rate_limits = false
            [admin]
            listen = "{HOST}:{self.admin_port}"
            token_file = "token"
            [push]
            key_file = "../key.pem"
            allow = ["{HOST}/32"]
            webhook = {{ enabled = true, ports = [{webhook_port}] }}
            [cluster]
            name = "test"
            listen = "{HOST}:{peers[number]}"
            ca = "ca.pem"
            certificate = "{self.name}.pem"
            key = "{self.name}.key"
            peers = [{listed}]
        """)

    @contextmanager
    def running(self) -> Iterator[None]:
        command = [str(self.programs.bin / "rove-server"), "serve", "--config", self.config]
        folder = self.programs.folder
        with ServerProcess(command, folder / self.name / "out", cwd=folder, env={}) as server:
            self.server = server
            self.process = server.process
            yield

    def wait_until_ready(self) -> None:
        listening = self.server.listening()
        self.port = listening.https_port
        self.address = listening.address
        until(f"{self.name} to be ready", lambda: request(self.port, "GET", "/readyz").status == 200)
