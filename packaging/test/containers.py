"""Runs the containers of a compose file or of the Helm chart as plain processes.

People chat, all volumes but that of the backups are lost, and the steps of the manual restore them.

Usage: containers.py BIN (one-node | three-nodes | chart)

The commands, variables, volumes and ports come from `docker-compose config`, `helm template` and
the settings of the image. Each container gets its own loopback address in place of its names, and
a directory for each volume. tests/e2e/packaging.rs runs this script.
"""

import json
import os
import random
import re
import shutil
import subprocess
import sys
import tempfile
import time
from dataclasses import dataclass, field
from functools import partial
from pathlib import Path

PACKAGING = Path(__file__).resolve().parent.parent
IMAGE = json.loads((PACKAGING / "image/config.json").read_text())["config"]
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


def compose(name):
    """Returns the containers that must end first, and those of the nodes."""
    model = output("docker-compose", "--file", PACKAGING / f"compose/{name}.yml", "config", "--format", "json")
    services = json.loads(model)["services"]
    awaited = {name for service in services.values() for name in service.get("depends_on", [])}
    jobs, nodes = [], []
    for name, service in services.items():
        addresses = {f"{name}:7684": 7684}
        for port in service.get("ports", []):
            assert {**port, "protocol": "udp" if port["protocol"] == "tcp" else "tcp"} in service["ports"], port
            addresses[f"localhost:{port['published']}"] = port["target"]
        volumes = {volume["target"]: volume["source"] for volume in service["volumes"]}
        host, variables = service.get("hostname", "3f4e5d6c7b81"), service.get("environment", {})
        container = Container(host, service["command"], variables, volumes, addresses, image=service["image"])
        (jobs if name in awaited else nodes).append(container)
    return jobs, nodes


def rendered(*values: str) -> list[dict]:
    import yaml

    flags = [f"--set={value}" for value in ("domain=a.test", "backup.claim=backups", *values)]
    text = output("helm", "template", "chat", PACKAGING / "helm/rove", "--namespace=team", *flags)
    return list(yaml.safe_load_all(text))


def sources(pod: dict) -> dict[str, str]:
    """Returns the name of the secret or the claim behind each volume."""
    claims = {it["name"]: it["persistentVolumeClaim"]["claimName"] for it in pod["volumes"] if "secret" not in it}
    return claims | {it["name"]: it["secret"]["secretName"] for it in pod["volumes"] if "secret" in it}


def restore_job() -> Container:
    objects = {it["kind"]: it for it in rendered("restore.url=/backups")}
    assert objects["StatefulSet"]["spec"]["replicas"] == 0
    pod = objects["Job"]["spec"]["template"]["spec"]
    (spec,) = pod["containers"]
    assert sources(pod)["data"] == objects["PersistentVolumeClaim"]["metadata"]["name"]
    return Container(
        "job", spec["args"], {}, {it["mountPath"]: sources(pod)[it["name"]] for it in spec["volumeMounts"]}
    )


def chart():
    objects = rendered()
    services = {it["metadata"]["name"]: it["spec"] for it in objects if it["kind"] == "Service"}
    (pods,) = [it["spec"] for it in objects if it["kind"] == "StatefulSet"]
    (spec,) = pods["template"]["spec"]["containers"]
    # Without these two, the first start would wait for ever.
    assert pods["podManagementPolicy"] == "Parallel" and services[pods["serviceName"]]["publishNotReadyAddresses"]
    ports = {port["name"]: port["containerPort"] for port in spec["ports"]}
    secrets = sources(pods["template"]["spec"])
    nodes = []
    for ordinal in range(pods["replicas"]):
        pod = f"chat-{pods['ordinals']['start'] + ordinal}"
        variables = {}
        for it in spec["env"]:
            value = it.get("value") or {"metadata.name": pod}[it["valueFrom"]["fieldRef"]["fieldPath"]]
            for name, earlier in variables.items():
                value = value.replace(f"$({name})", earlier)
            variables[it["name"]] = value
        assert services[pod]["selector"] == {"statefulset.kubernetes.io/pod-name": pod}
        addresses = {f"{pod}.a.test:{port['port']}": ports[port["targetPort"]] for port in services[pod]["ports"]}
        addresses[f"{pod}.{pods['serviceName']}.team.svc:7684"] = ports["peers"]
        volumes = {it["mountPath"]: secrets.get(it["name"], f"{it['name']}-{pod}") for it in spec["volumeMounts"]}
        check = spec["readinessProbe"]["exec"]["command"]
        nodes.append(Container(pod, spec["args"], variables, volumes, addresses, check, spec["image"]))
    # The operator's command from the manual, which makes the files of the secret.
    hosts = [word for node in nodes for word in ("--host", f"{node.host}.a.test")]
    job = Container(
        "operator", ["pki", "shared", "--out", "/out", *hosts], {}, {"/out": "rove-shared", "/backups": "backups"}
    )
    return [job], nodes


class Engine:
    """Does for the containers what Docker or Kubernetes would do."""

    def __init__(self, programs, folder, containers):
        self.programs, self.folder, self.containers, self.processes = programs, folder, containers, []
        self.network = f"127.{random.randint(2, 127)}.{random.randint(0, 255)}"

    def address(self, container, port):
        return f"{self.network}.{self.containers.index(container) + 1}:{port + SHIFT}"

    def command(self, container, words):
        """Returns the arguments and the options of a process in the container."""

        def mapped(text):
            for path, volume in container.volumes.items():
                (self.folder / volume).mkdir(exist_ok=True)
                text = re.sub(f"^{path}", str(self.folder / volume), text)
            for other in self.containers:
                for name, port in other.addresses.items():
                    text = text.replace(name, self.address(other, port))
            return text

        variables = dict(line.split("=", 1) for line in IMAGE["Env"]) | container.variables
        variables = {name: mapped(value) for name, value in variables.items()} | {"HOSTNAME": container.host}
        variables["ROVE_LISTEN_QUIC"] = variables["ROVE_LISTEN_HTTPS"] = self.address(container, 7683)
        if "ROVE_CLUSTER_PEERS" in variables:
            variables["ROVE_CLUSTER_LISTEN"] = self.address(container, 7684)
        return [self.programs / words[0], *map(mapped, words[1:])], {"env": variables, "cwd": self.folder}

    def run(self, container, *words):
        arguments, options = self.command(container, words)
        return output(*arguments, **options)

    def up(self, jobs, nodes, meanwhile=lambda: None):
        for job in jobs:
            self.run(job, *IMAGE["Entrypoint"], *job.arguments)
        for node in nodes:
            arguments, options = self.command(node, IMAGE["Entrypoint"] + node.arguments)
            with open(self.folder / f"{node.host}.log", "a") as log:
                self.processes.append(subprocess.Popen(arguments, stdout=log, **options))
        meanwhile()
        for node in nodes:
            until(f"{node.host} is healthy", lambda node=node: self.check(node))

    def check(self, node):
        if any(process.poll() is not None for process in self.processes):
            raise RuntimeError("a node has ended")
        self.run(node, *node.check)

    def down(self):
        for process in self.processes:
            process.terminate()
        codes = [process.wait(PATIENCE_S) for process in self.processes]
        assert set(codes) == {0}, codes
        self.processes.clear()


def restore(engine: Engine, jobs: list[Container], nodes: list[Container], is_chart: bool) -> None:
    """Follows "Back up and restore" in docs/operating/containers.md."""
    manual = (PACKAGING.parent / "docs/operating/containers.md").read_text()

    def run(container: Container, command: str) -> str:
        assert command in manual, f"the manual lacks {command}"
        return engine.run(container, "rove-server", *command.replace("/key", "saved.key").split())

    def add_nodes() -> None:
        for number in range(2, len(nodes) + 1):
            until(f"node {number} is added", partial(run, nodes[0], f"cluster add {number}"))

    run(nodes[0], "backup init /backups")
    run(nodes[0], "backup run")
    (engine.folder / "saved.key").write_text(run(nodes[0], "backup key"))
    engine.down()
    for volume in {volume for node in nodes for volume in node.volumes.values()} - {"backups"}:
        shutil.rmtree(engine.folder / volume)

    if is_chart:
        engine.run(jobs[0], "rove-server", *jobs[0].arguments, "--from-backup", "/backups", "--key", "saved.key")
        shutil.copy(engine.folder / "saved.key", engine.folder / "rove-shared/backup.key")
        engine.containers.append(job := restore_job())
        engine.run(job, *IMAGE["Entrypoint"], *job.arguments)
    else:
        for job in jobs:
            run(job, "pki shared --out /etc/rove --from-backup /backups --key /key")
        run(nodes[0], "restore /backups --key /key --dir /var/lib/rove")
    engine.up(jobs, nodes, add_nodes)
    run(nodes[0], "backup init /backups")
    assert run(nodes[0], "backup run").startswith("backup 2 ")
    until("a whole cluster", lambda: engine.run(nodes[-1], "rove-server", "cluster", "status", "--check"))


def chat(engine, jobs, nodes, is_chart):
    def rove(person, *words):
        variables = {"ROVE_PASSWORD": "correct horse battery", "ROVE_PROFILE": engine.folder / person}
        return output(engine.programs / "rove", *words, env=variables)

    def has(text, printed):
        assert text in printed, printed
        return printed

    engine.up(jobs, nodes)
    status = json.loads(engine.run(nodes[-1], "rove-server", "cluster", "status", "--json"))
    assert status["node"] == len(status["nodes"]) == len(nodes), status
    (own,) = [node for node in status["nodes"] if node["node"] == status["node"]]
    assert own["address"] == engine.address(nodes[-1], 7683), own
    # The pin of the first node must be valid for the last one too.
    log = until("the pin", lambda: has("listening", (engine.folder / f"{nodes[0].host}.log").read_text()))
    pin = re.search(r"pin=(\S+)", log)[1]
    for person, node in (("alice", nodes[0]), ("bob", nodes[-1])):
        rove(person, "sign-up", person, "--server", f"rove://{engine.address(node, 7683)}?pin={pin}")
    until("Alice finds Bob", lambda: rove("alice", "profile", "bob"))
    rove("alice", "send", "bob", "Hello Bob")
    until("the request", lambda: rove("bob", "accept", "alice"))

    # The second start finds its files, and changes none.
    engine.down()
    engine.up(jobs, nodes)
    restore(engine, jobs, nodes, is_chart)
    rove("bob", "send", "alice", "Hello Alice")
    for person, other in (("alice", "bob"), ("bob", "alice")):
        for text in ("Hello Bob", "Hello Alice"):
            until(text, lambda text=text, person=person, other=other: has(text, rove(person, "history", other)))


def main(programs, name):
    for variable in ("ROVE_IMAGE", "ROVE_HOST", "ROVE_BACKUPS"):
        os.environ.pop(variable, None)
    jobs, nodes = chart() if name == "chart" else compose(name)
    version = output(Path(programs, "rove-server"), "--version").split()[1]
    assert {node.image for node in nodes} == {f"rove:{version}"}, "the image is not that of this version"
    with tempfile.TemporaryDirectory() as folder:
        engine = Engine(Path(programs).resolve(), Path(folder), jobs + nodes)
        try:
            chat(engine, jobs, nodes, name == "chart")
        finally:
            for process in engine.processes:
                process.kill()
                process.wait()


if __name__ == "__main__":
    main(*sys.argv[1:])
