"""Runs the containers of a compose file or of the Helm chart as plain processes.

The commands of docs/operating/containers.md start them, back them up and restore them, and people
chat meanwhile. The operator's machine has no volume, and its shell only the variables of one block.

Usage: containers.py BIN (one-node | three-nodes | chart)

The commands, variables, volumes and ports come from `docker-compose config`, `helm template` and
the settings of the image. Each container gets its own loopback address in place of its names, and
a directory for each volume. tests/e2e/operating/packaging.rs runs this script.
"""

import json
import os
import random
import re
import shlex
import shutil
import subprocess
import sys
import tempfile
import time
from dataclasses import dataclass, field, replace
from functools import partial
from pathlib import Path

PACKAGING = Path(__file__).resolve().parent.parent
IMAGE = json.loads((PACKAGING / "image/config.json").read_text())["config"]
MANUAL = (PACKAGING.parent / "docs/operating/containers.md").read_text()
# The name for clients in the manual.
DOMAIN = "chat.example"
PATIENCE_S = 120
# Added to each port. The results are below the ports that the system gives to other tests.
SHIFT = 20000


@dataclass
class Container:
    host: str
    arguments: list
    variables: dict
    # The name of the volume at each path.
    volumes: dict
    # The addresses that lead to this container, and the port behind each.
    addresses: dict = field(default_factory=dict)
    check: list = field(default_factory=lambda: IMAGE["Healthcheck"]["Test"][1:])
    image: str = ""


def output(*command, **options):
    done = subprocess.run(command, capture_output=True, text=True, timeout=PATIENCE_S, check=False, **options)
    assert done.returncode == 0, f"{command}: {done.stdout}{done.stderr}"
    return done.stdout


def until(what, attempt):
    deadline = time.monotonic() + PATIENCE_S
    while True:
        try:
            return attempt()
        except AssertionError as error:
            if time.monotonic() > deadline:
                raise TimeoutError(what) from error
        time.sleep(0.1)


def blocks(heading: str, language: str = "sh") -> list[str]:
    """Returns the blocks of code in a section of the manual."""
    section = MANUAL.split(f"# {heading}\n")[1].split("\n##")[0]
    return re.findall(f"```{language}\n(.*?)```", section, re.DOTALL)


def commands(*texts: str) -> list[str]:
    """Returns the commands in blocks of code. A chain with && is one command."""
    return "".join(texts).replace("\\\n", "").replace("&&\n", "&&").splitlines()


def steps(heading: str) -> list[str]:
    return commands(*blocks(heading))


class Engine:
    """Does for the containers what Docker or Kubernetes would do."""

    def __init__(self, programs: Path, folder: Path) -> None:
        self.programs = programs
        self.folder = folder
        self.volumes = folder / "volumes"
        self.volumes.mkdir()
        self.network = f"127.{random.randint(2, 127)}.{random.randint(0, 255)}"
        # The nodes of the first start. Only their addresses lead anywhere.
        self.nodes: list[Container] = []
        self.running: list[tuple[Container, subprocess.Popen]] = []

    def address(self, container: Container, port: int) -> str:
        hosts = [node.host for node in self.nodes]
        number = hosts.index(container.host) + 1 if container.host in hosts else 254
        return f"{self.network}.{number}:{port + SHIFT}"

    def command(self, container: Container, words: list[str]) -> tuple[list, dict]:
        """Returns the arguments and the options of a process in the container."""
        for volume in container.volumes.values():
            assert (self.volumes / volume).exists(), f"{container.host} cannot mount {volume}"

        def mapped(text: str) -> str:
            for path, volume in container.volumes.items():
                text = re.sub(f"^{path}(?=/|$)", str(self.volumes / volume), text)
            for other in self.nodes:
                for name, port in other.addresses.items():
                    text = text.replace(name, self.address(other, port))
            return text

        variables = dict(line.split("=", 1) for line in IMAGE["Env"]) | container.variables
        variables = {name: mapped(value) for name, value in variables.items()} | {"HOSTNAME": container.host}
        variables["ROVE_LISTEN_QUIC"] = variables["ROVE_LISTEN_HTTPS"] = self.address(container, 7683)
        if "ROVE_CLUSTER_PEERS" in variables:
            variables["ROVE_CLUSTER_LISTEN"] = self.address(container, 7684)
        return [self.programs / words[0], *map(mapped, words[1:])], {"env": variables, "cwd": self.folder}

    def run(self, container: Container, *words: str) -> str:
        arguments, options = self.command(container, list(words))
        return output(*arguments, **options)

    def execute(self, node: Container, words: list[str]) -> str:
        """Runs a command in a running node. The manual says to repeat one that comes too early."""
        return until(shlex.join(words), partial(self.run, node, *words))

    def up(self, nodes: list[Container]) -> None:
        assert not self.running
        self.nodes = self.nodes or nodes
        for node in nodes:
            assert node.variables["ROVE_ADVERTISE"].split(":")[0].endswith(DOMAIN), node.variables
            arguments, options = self.command(node, IMAGE["Entrypoint"] + node.arguments)
            with open(self.folder / f"{node.host}.log", "a") as log:
                self.running.append((node, subprocess.Popen(arguments, stdout=log, **options)))

    def wait_until_healthy(self) -> None:
        for node, _ in self.running:
            until(f"{node.host} is healthy", partial(self.check, node))

    def check(self, node: Container) -> None:
        if any(process.poll() is not None for _, process in self.running):
            raise RuntimeError("a node has ended")
        self.run(node, *node.check)

    def down(self) -> None:
        for _, process in self.running:
            process.terminate()
        codes = [process.wait(PATIENCE_S) for _, process in self.running]
        assert set(codes) == {0}, codes
        self.running.clear()

    def remove(self, volumes: list[str]) -> None:
        for volume in volumes:
            assert all(volume not in node.volumes.values() for node, _ in self.running), f"{volume} is in use"
            shutil.rmtree(self.volumes / volume)


def compose_containers(model: dict) -> tuple[dict[str, Container], set[str]]:
    """Returns the container of each service, and the services that must end before the others."""
    containers = {}
    for name, service in model["services"].items():
        variables = service.get("environment", {})
        addresses = {f"{name}:7684": 7684}
        for port in service.get("ports", []):
            assert {**port, "protocol": "udp" if port["protocol"] == "tcp" else "tcp"} in service["ports"], port
            addresses[f"{DOMAIN}:{port['published']}"] = port["target"]
        volumes = {volume["target"]: model["volumes"][volume["source"]]["name"] for volume in service["volumes"]}
        host = service.get("hostname", "3f4e5d6c7b81")
        containers[name] = Container(host, service["command"], variables, volumes, addresses, image=service["image"])
    return containers, {name for service in model["services"].values() for name in service.get("depends_on", [])}


def sources(pod: dict) -> dict[str, str]:
    """Returns the name of the secret or the claim behind each volume."""
    volumes = pod.get("volumes", [])
    claims = {it["name"]: it["persistentVolumeClaim"]["claimName"] for it in volumes if "secret" not in it}
    return claims | {it["name"]: it["secret"]["secretName"] for it in volumes if "secret" in it}


def pod_container(name: str, pod: dict) -> Container:
    """Returns the container of a pod. A mount without a volume is a claim of the StatefulSet."""
    (spec,) = pod["containers"]
    variables: dict[str, str] = {}
    for it in spec.get("env") or []:
        value = it.get("value") or {"metadata.name": name}[it["valueFrom"]["fieldRef"]["fieldPath"]]
        for earlier, text in variables.items():
            value = value.replace(f"$({earlier})", text)
        variables[it["name"]] = value
    mounts = spec.get("volumeMounts", [])
    volumes = {it["mountPath"]: sources(pod).get(it["name"], f"{it['name']}-{name}") for it in mounts}
    check = spec["readinessProbe"]["exec"]["command"] if "readinessProbe" in spec else []
    return Container(name, spec["args"], variables, volumes, check=check, image=spec["image"])


def chart_nodes(objects: list[dict]) -> list[Container]:
    services = {it["metadata"]["name"]: it["spec"] for it in objects if it["kind"] == "Service"}
    ((release, pods),) = [(it["metadata"]["name"], it["spec"]) for it in objects if it["kind"] == "StatefulSet"]
    (spec,) = pods["template"]["spec"]["containers"]
    # Without these two, the first start would wait for ever.
    assert pods["podManagementPolicy"] == "Parallel" and services[pods["serviceName"]]["publishNotReadyAddresses"]
    ports = {port["name"]: port["containerPort"] for port in spec["ports"]}
    nodes = []
    for ordinal in range(pods["replicas"]):
        pod = f"{release}-{pods['ordinals']['start'] + ordinal}"
        assert services[pod]["selector"] == {"statefulset.kubernetes.io/pod-name": pod}
        addresses = {f"{pod}.{DOMAIN}:{port['port']}": ports[port["targetPort"]] for port in services[pod]["ports"]}
        addresses |= {f"{pod}.{pods['serviceName']}.team.svc:{port}": port for port in ports.values()}
        nodes.append(replace(pod_container(pod, pods["template"]["spec"]), addresses=addresses))
    return nodes


class Operator:
    """Types commands of the manual. A command that is not known here fails the test."""

    def __init__(self, engine: Engine) -> None:
        self.engine = engine
        self.home = engine.folder / "operator"
        self.home.mkdir()
        (self.home / "packaging").symlink_to(PACKAGING)
        self.variables: dict[str, str] = {}
        # The manual leaves the claim of the backups to the operator.
        (self.home / "my-values.yaml").write_text(blocks("Kubernetes", "yaml")[0] + "backup: { claim: backups }\n")

    def follow(self, lines: list[str]) -> str:
        """Runs the lines in a new shell. Returns the output of the last one."""
        self.variables = {name: value for name, value in os.environ.items() if not re.match("ROVE_|COMPOSE_", name)}
        printed = ""
        for line in (part for chain in lines for part in chain.split("&&")):
            match shlex.split(line.replace("$PWD", str(self.home)), comments=True):
                case [*words, ">", file]:
                    (self.home / file).write_text(self.type(words))
                case words:
                    printed = self.type(words)
        return printed

    def local(self, *words: str | Path) -> str:
        return output(*words, cwd=self.home, env=self.variables)

    def type(self, words: list[str]) -> str:
        match words:
            case ["export", assignment]:
                self.variables.update([assignment.split("=", 1)])
            case ["sudo", "chown", user, file]:
                assert user == IMAGE["User"].split(":")[0] and (self.home / file).exists()
            case ["rove-server", *arguments]:
                return self.local(self.engine.programs / "rove-server", *arguments)
            case ["docker", "volume", "rm", *volumes]:
                self.engine.remove(volumes)
            case ["docker", "compose", "--file", file, *arguments]:
                return self.compose(file, arguments)
            case ["helm", *arguments]:
                return self.helm(arguments)
            case ["kubectl", *arguments]:
                return self.kubectl(arguments)
            case _:
                raise ValueError(words)
        return ""

    def compose(self, file: str, words: list[str]) -> str:
        engine = self.engine
        model = json.loads(self.local("docker-compose", "--file", file, "config", "--format", "json"))
        containers, jobs = compose_containers(model)

        def run(service: str, arguments: list[str], more: dict[str, str]) -> None:
            container = containers[service]
            for volume in container.volumes.values():
                (engine.volumes / volume).mkdir(exist_ok=True)
            for job in model["services"][service].get("depends_on", []):
                run(job, containers[job].arguments, {})
            if arguments:
                engine.run(replace(container, volumes=container.volumes | more), *IMAGE["Entrypoint"], *arguments)

        match words:
            case ["up", "--detach"]:
                nodes = sorted(containers.keys() - jobs)
                for service in nodes:
                    run(service, [], {})
                engine.up([containers[service] for service in nodes])
            case ["down"]:
                engine.down()
            case ["run", "--rm", "--volume", mount, service, *arguments]:
                source, target, _ = mount.split(":")
                run(service, arguments, {target: source})
            case ["exec", "-T", service, *command]:
                (node,) = [node for node, _ in engine.running if node.host == containers[service].host]
                return engine.execute(node, command)
            case _:
                raise ValueError(words)
        return ""

    def render(self, arguments: list[str]) -> list[dict]:
        import yaml

        return list(yaml.safe_load_all(self.local("helm", "template", "--namespace=team", *arguments)))

    def helm(self, words: list[str]) -> str:
        """Installs the chart while no node runs. kubernetes.py tests the upgrades of running nodes."""
        assert words[0] in ("install", "upgrade"), words
        engine = self.engine
        objects = self.render([word for word in words[1:] if word != "--install"])
        nodes = chart_nodes(objects)
        claims = [it["metadata"]["name"] for it in objects if it["kind"] == "PersistentVolumeClaim"]
        for claim in claims + [node.volumes["/var/lib/rove"] for node in nodes]:
            (engine.volumes / claim).mkdir(exist_ok=True)
        for it in (it for it in objects if it["kind"] == "Job" and it["metadata"]["name"] == "rove-restore"):
            job = pod_container("rove-restore", it["spec"]["template"]["spec"])
            assert not nodes and not engine.running, "a node runs during the restore"
            engine.run(job, *IMAGE["Entrypoint"], *job.arguments)
        engine.up(nodes)
        return ""

    def kubectl(self, words: list[str]) -> str:
        engine = self.engine
        match words:
            case ["create", "secret", "generic", name, "--from-file", source]:
                (engine.volumes / name).mkdir()
                path = self.home / source
                for file in path.iterdir() if path.is_dir() else [path]:
                    shutil.copy(file, engine.volumes / name)
            case ["delete", "--ignore-not-found", "statefulset/rove", *_]:
                engine.down()
            case ["delete", "--ignore-not-found", "pvc", *volumes]:
                engine.remove(volumes)
            case ["delete", "job/rove-restore", secret]:
                engine.remove([secret.removeprefix("secret/")])
            case ["exec", pod, "--", *command]:
                (node,) = [node for node, _ in engine.running if node.host == pod]
                return engine.execute(node, command)
            case ["get", "services"] | ["logs", "job/rove-restore"]:
                pass
            case _:
                raise ValueError(words)
        return ""


def compose_up(operator: Operator, name: str) -> None:
    operator.follow([line for line in steps("Docker Compose") if "--file" not in line or name in line])


def start(operator: Operator, name: str) -> None:
    if name == "chart":
        (operator.engine.volumes / "backups").mkdir()
        operator.follow(steps("Kubernetes"))
        # The restore must work with what the cluster has.
        shutil.rmtree(operator.home / "shared")
    else:
        compose_up(operator, name)
        operator.follow([line for line in steps("How containers form a cluster") if name in line])
    operator.engine.wait_until_healthy()


def restore(operator: Operator, name: str) -> None:
    row, heading = {
        "one-node": ("one node", "Restore one node with compose"),
        "three-nodes": ("three nodes", "Restore three nodes with compose"),
        "chart": ("the chart", "Restore with the chart"),
    }[name]
    prefix = re.search(rf"^\| {row} \| `(.*)` \|$", MANUAL, re.MULTILINE)[1]
    operator.follow([f"{prefix} {line}" for line in steps("Back up and restore")])
    operator.follow(steps(heading))
    engine = operator.engine
    engine.wait_until_healthy()
    assert operator.follow([f"{prefix} rove-server backup run"]).startswith("backup 2 ")
    until("a whole cluster", lambda: engine.run(engine.nodes[-1], "rove-server", "cluster", "status", "--check"))


def terminal(engine: Engine, person: str, *words: str) -> str:
    variables = {"ROVE_PASSWORD": "correct horse battery", "ROVE_PROFILE": engine.folder / person}
    return output(engine.programs / "rove", *words, env=variables)


def has(text: str, printed: str) -> str:
    assert text in printed, printed
    return printed


def chat(engine: Engine, name: str) -> None:
    rove = partial(terminal, engine)

    def check_status() -> None:
        status = json.loads(engine.run(nodes[-1], "rove-server", "cluster", "status", "--json"))
        assert status["node"] == len(status["nodes"]) == len(nodes), status
        (own,) = [node for node in status["nodes"] if node["node"] == status["node"]]
        assert own["address"] == engine.address(nodes[-1], 7683), own

    operator = Operator(engine)
    start(operator, name)
    nodes = engine.nodes
    version = output(engine.programs / "rove-server", "--version").split()[1]
    images = {node.image.rpartition("/")[2] for node in nodes}
    assert images == {f"rove:{version}"}, "the image is not that of this version"
    check_status()
    # The pin of the first node must be valid for the last one too.
    log = until("the pin", lambda: has("listening", (engine.folder / f"{nodes[0].host}.log").read_text()))
    pin = re.search(r"pin=(\S+)", log)[1]
    for person, node in (("alice", nodes[0]), ("bob", nodes[-1])):
        code = engine.execute(node, ["rove-server", "admin", "invite"]).strip()
        address = f"rove://{engine.address(node, 7683)}?pin={pin}"
        rove(person, "sign-up", person, "--server", address, "--invitation", code)
    until("Alice finds Bob", lambda: rove("alice", "profile", "bob"))
    rove("alice", "send", "bob", "Hello Bob")
    until("the request", lambda: rove("bob", "accept", "alice"))

    # The second start finds its files, and changes none.
    engine.down()
    if name == "chart":
        engine.up(nodes)
    else:
        compose_up(operator, name)
    engine.wait_until_healthy()
    restore(operator, name)
    check_status()
    rove("bob", "send", "alice", "Hello Alice")
    for person, other in (("alice", "bob"), ("bob", "alice")):
        for text in ("Hello Bob", "Hello Alice"):
            until(text, lambda text=text, person=person, other=other: has(text, rove(person, "history", other)))


def main(programs: str, name: str) -> None:
    with tempfile.TemporaryDirectory() as folder:
        engine = Engine(Path(programs).resolve(), Path(folder))
        try:
            chat(engine, name)
        finally:
            for _, process in engine.running:
                process.kill()
                process.wait()


if __name__ == "__main__":
    main(*sys.argv[1:])
