"""The systems that are compared: their servers, and the commands that start their apps."""

import asyncio
import itertools
import json
import re
import ssl
import textwrap
from abc import ABC, abstractmethod
from collections.abc import Callable, Mapping, Sequence
from contextlib import closing
from dataclasses import dataclass, field
from pathlib import Path

from device import BenchError, Process, output_of, start
from link import SERVER

APPS = Path(__file__).parent / "apps"
PASSWORD = "only for this benchmark"
# Time limit for the start of a server, also of a debug build on a busy machine.
START_SECONDS = 120
# The packets CONNECT, with a clean session and no id, and PINGREQ of MQTT 3.1.1.
MQTT_CONNECT, MQTT_PING = b"\x10\x0c\x00\x04MQTT\x04\x02\x00\x00\x00\x00", b"\xc0\x00"

# The servers have a namespace of their own, so all ports are free. These are below the range that
# the kernel gives to clients.
ports = itertools.count(7000)


@dataclass(frozen=True)
class System:
    name: str
    title: str
    # The kind of its server: "rove", "socketio" or "mqtt".
    server: str
    # The period of its heartbeat. Changes fall on all phases of it.
    heartbeat: float
    # About how long it needs to notice a dead path. This only plans the run.
    notices_after: float
    # Whether it notices a new route without a report of the app.
    watches: bool = False
    blocks_udp: bool = False
    is_browser: bool = False
    env: Mapping[str, str] = field(default_factory=dict)

    @property
    def carrier(self) -> str:
        """The carrier that its sessions should have. The tables name any other."""
        if self.is_browser:
            return "WebTransport"
        return "QUIC" if self.server == "rove" and not self.blocks_udp else "WebSocket"


SYSTEMS = [
    System("rove", "Rove, QUIC", "rove", 20, 3, watches=True),
    System("rove-unwatched", "Rove, QUIC, routes not watched", "rove", 20, 3, env={"ROVE_WATCH_NETWORK": "0"}),
    System("rove-ws", "Rove, WebSocket", "rove", 20, 5, watches=True, blocks_udp=True),
    System("web", "Rove, web chat", "rove", 20, 5, watches=True, is_browser=True),
    System("socketio", "Socket.IO", "socketio", 25, 35),
    System("mqtt", "MQTT", "mqtt", 60, 60),
]


@dataclass(frozen=True)
class Setup:
    """What all servers and apps of a run share."""

    # The directory of the run, with `cert.pem`, `key.pem` and the programs of Rove.
    root: Path
    chromium: str | None
    # The page that the servers serve in place of their own.
    web_dir: Path | None
    # Whether browsers get a lower priority, because other systems run at the same time.
    browsers_yield: bool

    async def create_certificate(self) -> None:
        # A browser accepts the hash of a certificate for WebTransport only if it lasts two weeks or
        # less.
        request = f"req -x509 -newkey ec -pkeyopt ec_paramgen_curve:P-256 -nodes -days 10 -subj /CN={SERVER}"
        names = ["-addext", f"subjectAltName=IP:{SERVER}", "-addext", "basicConstraints=critical,CA:FALSE"]
        files = ["-out", self.root / "cert.pem", "-keyout", self.root / "key.pem"]
        await output_of(["openssl", *request.split(), *names, *files], self.root / "openssl.log")


@dataclass(frozen=True)
class App:
    """The arguments of an app."""

    account: str
    # The position of the last received message, by the id of the conversation.
    cursors: Mapping[str, int]
    # The directory for the app's data. Without one, the data is in memory.
    store: Path | None = None
    is_browser: bool = False
    # The index of the node to connect to.
    node: int = 0


class Service(ABC):
    """The servers of a system."""

    def __init__(self, setup: Setup, directory: Path) -> None:
        self.setup, self.directory = setup, directory
        self.processes: dict[int, Process] = {}
        directory.mkdir()

    @abstractmethod
    async def start(self) -> None: ...

    @abstractmethod
    def command(self, app: App) -> Sequence[object]: ...

    async def prepare(self, accounts: Sequence[str], count: int, log: Path) -> list[str]:
        """Creates two accounts and conversations between them. Returns their ids."""
        return [f"{accounts[0]}-{index}" for index in range(count)]

    async def stop(self) -> None:
        for process in self.processes.values():
            await process.kill()

    async def _launch(self, node: int, command: Sequence[object], port: int, env: Mapping[str, str] = {}) -> None:
        process = self.processes[node] = await start(command, self.directory / f"server-{node + 1}.log", env)
        for _ in range(START_SECONDS * 10):
            if process.child.poll() is not None:
                raise process.failure("has ended")
            try:
                (await asyncio.open_connection(SERVER, port))[1].close()
                return
            except ConnectionError:
                await asyncio.sleep(0.1)
        raise process.failure(f"does not listen after {START_SECONDS} s")

    def _script(self, name: str, app: App, **more: object) -> Sequence[object]:
        settings = {"account": app.account, "cursors": app.cursors, "certificate": self.setup.root / "cert.pem"}
        return ["node", APPS / name, json.dumps({**settings, **more}, default=str)]


class Rove(Service):
    def __init__(self, setup: Setup, directory: Path, nodes: int = 1) -> None:
        super().__init__(setup, directory)
        self.program = setup.root / "rove-server"
        self.ports = [next(ports) for _ in range(nodes)]
        self.cluster_ports = [next(ports) for _ in range(nodes)]
        self.pin = ""

    async def start(self) -> None:
        log, authority = self.directory / "pki.log", self.directory / "ca"
        if len(self.ports) > 1:
            await output_of([self.program, "pki", "ca", "--cluster", "bench", "--out", authority], log)
        for node in range(len(self.ports)):
            home = self._config(node).parent
            home.mkdir()
            self._config(node).write_text(self._settings(node))
            if len(self.ports) > 1:
                await output_of(
                    [self.program, "pki", "node", "--ca", authority, "--node", node + 1, "--out", home], log
                )
        if len(self.ports) > 1:
            await output_of([self.program, "cluster", "init", "--config", self._config(0)], log)
        await asyncio.gather(*(self.start_node(node) for node in range(len(self.ports))))

    async def start_node(self, node: int) -> None:
        """Starts a node, and waits until it serves clients."""
        env = {"ROVE_WEB_DIR": str(self.setup.web_dir)} if self.setup.web_dir else {}
        await self._launch(node, [self.program, "serve", "--config", self._config(node)], self.ports[node], env)
        process = self.processes[node]
        while not (pin := re.search(rb"^listening .* pin=(\S+)", line := await process.output.readline())):
            if not line:
                raise process.failure("has ended")
        self.pin = pin[1].decode()
        for _ in range(START_SECONDS * 4):
            if await self._serves(node, "/readyz"):
                return
            await asyncio.sleep(0.25)
        raise process.failure(f"is not ready after {START_SECONDS} s")

    async def check_web_chat(self) -> None:
        if not await self._serves(0, "/"):
            raise BenchError("rove-server has no web chat: run `make web` and build it again, or leave out `web`")

    def node_at(self, address: str) -> int:
        """Returns the index of the node with this `host:port`."""
        port = int(address.rpartition(":")[2])
        if port not in self.ports:
            raise BenchError(f"an app is connected to the unknown node {address}")
        return self.ports.index(port)

    async def prepare(self, accounts: Sequence[str], count: int, log: Path) -> list[str]:
        return (await output_of([*self._device(0), "prepare", *accounts, count], log)).split()

    def command(self, app: App) -> Sequence[object]:
        if app.is_browser:
            url = f"https://{SERVER}:{self.ports[app.node]}"
            more = {"url": url, "password": PASSWORD, "chromium": self.setup.chromium, "store": app.store}
            script = self._script("web.js", app, **more)
            # Chromium needs all cores for seconds when it starts. The other systems must not wait.
            return ["nice", *script] if self.setup.browsers_yield else script
        store = ["--store", app.store / "rove.db"] if app.store else []
        cursors = [f"{conversation}:{position}" for conversation, position in app.cursors.items()]
        return [*self._device(app.node), "run", app.account, *store, *cursors]

    def _device(self, node: int) -> list[object]:
        address = f"rove://{SERVER}:{self.ports[node]}?pin={self.pin}"
        return [self.setup.root / "rove-device", "--server", address, "--password", PASSWORD]

    def _config(self, node: int) -> Path:
        return self.directory / f"node-{node + 1}" / "rove.toml"

    def _settings(self, node: int) -> str:
        address = f"{SERVER}:{self.ports[node]}"
        text = f"""
            node_id = {node + 1}
            listen_quic = "{address}"
            listen_https = "{address}"
            tls_cert = "../../cert.pem"
            tls_key = "../../key.pem"
            [accounts]
            consent = "open"
            sign_up = "open"
            rate_limits = false
        """
        if len(self.ports) == 1:
            return text
        peers = (f'{{ node = {n + 1}, address = "{SERVER}:{port}" }}' for n, port in enumerate(self.cluster_ports))
        return f"""{text}
            [cluster]
            name = "bench"
            listen = "{SERVER}:{self.cluster_ports[node]}"
            ca = "ca.pem"
            certificate = "node-{node + 1}.pem"
            key = "node-{node + 1}.key"
            peers = [{", ".join(peers)}]
        """

    async def _serves(self, node: int, path: str) -> bool:
        context = ssl.create_default_context(cafile=self.setup.root / "cert.pem")
        try:
            reader, writer = await asyncio.open_connection(SERVER, self.ports[node], ssl=context)
            with closing(writer):
                writer.write(f"GET {path} HTTP/1.1\r\nHost: {SERVER}\r\n\r\n".encode())
                return b" 200 " in await reader.readline()
        except ConnectionError:
            return False


class SocketIo(Service):
    async def start(self) -> None:
        self.port = next(ports)
        await self._launch(0, ["node", APPS / "socketio-server.js", SERVER, self.port, self.setup.root], self.port)

    def command(self, app: App) -> Sequence[object]:
        return self._script("socketio.js", app, url=f"wss://{SERVER}:{self.port}")


class Mosquitto(Service):
    async def start(self) -> None:
        self.port, local_port = next(ports), next(ports)
        # README.md has the reasons. Version 2.0.11 does not start with only a WebSocket listener.
        settings = f"""\
            user root
            allow_anonymous true
            set_tcp_nodelay true
            max_inflight_messages 100
            max_queued_messages 100000
            persistence true
            persistence_location {self.directory}/
            listener {local_port} 127.0.0.1
            listener {self.port}
            protocol websockets
            socket_domain ipv4
            certfile {self.setup.root}/cert.pem
            keyfile {self.setup.root}/key.pem
        """
        config = self.directory / "mosquitto.conf"
        config.write_text(textwrap.dedent(settings))
        await self._launch(0, ["mosquitto", "-c", config], self.port)
        self.waker = asyncio.create_task(self._keep_awake(local_port))

    async def _keep_awake(self, port: int) -> None:
        """Sends pings, as the other clients of a busy broker do.

        Mosquitto continues a WebSocket's handshake only when its loop runs. In an idle broker, each
        step would wait for up to 100 ms.
        """
        reader, writer = await asyncio.open_connection("127.0.0.1", port)
        writer.write(MQTT_CONNECT)
        while await reader.read(64):
            await asyncio.sleep(0.005)
            writer.write(MQTT_PING)

    def command(self, app: App) -> Sequence[object]:
        return self._script("mqtt.js", app, url=f"wss://{SERVER}:{self.port}")


SERVICES: dict[str, Callable[[Setup, Path], Service]] = {"rove": Rove, "socketio": SocketIo, "mqtt": Mosquitto}
