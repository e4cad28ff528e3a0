"""Follows the manual of the Helm chart with the real helm and kubectl, against control_plane.py.

Usage: kubernetes.py BIN RELEASED_CHART

scripts/suites/kubernetes.sh installs the programs, and runs this script.
"""

import json
import re
import sys
import tempfile
from contextlib import ExitStack, suppress
from functools import partial
from pathlib import Path

import yaml
from containers import Engine, Operator, blocks, chart_nodes, commands, has, steps, terminal, until
from control_plane import CORE, ControlPlane, Kubelet

CHART = "packaging/helm/rove"
UPGRADE = f"helm upgrade rove {CHART} --values my-values.yaml"


class KubernetesOperator(Operator):
    """Only `kubectl exec` and `kubectl logs` are imitated, because they need a real kubelet."""

    def __init__(self, engine: Engine, api: ControlPlane, kubelet: Kubelet) -> None:
        super().__init__(engine)
        self.api = api
        self.kubelet = kubelet

    def local(self, *words: str | Path) -> str:
        # No setting of the caller may lead to another cluster.
        self.variables = {"PATH": self.variables["PATH"], "HOME": self.home, "KUBECONFIG": self.api.kubeconfig}
        return super().local(*words)

    def helm(self, words: list[str]) -> str:
        return self.local("helm", *words)

    def kubectl(self, words: list[str]) -> str:
        match words:
            case ["exec", pod, "--", *command]:
                return until(" ".join(words), lambda: self.engine.run(self.kubelet.find(pod).container, *command))
            case ["logs", job]:
                return self.kubelet.log(job.removeprefix("job/"))
            case _:
                return self.local("kubectl", *words)

    def do(self, line: str) -> str:
        return self.follow([line])

    def fails(self, line: str) -> str:
        """Runs a command that must fail, and returns its output."""
        try:
            printed = self.do(line)
        except AssertionError as error:
            return str(error)
        raise AssertionError(f"`{line}` has succeeded: {printed}")

    def set_values(self, **values: object) -> None:
        file = self.home / "my-values.yaml"
        file.write_text(yaml.safe_dump(yaml.safe_load(file.read_text()) | values))


class Story:
    """Each chapter continues with the cluster that the one before has left."""

    def __init__(self, stack: ExitStack, engine: Engine, released: str) -> None:
        self.engine = engine
        self.released = released
        self.api = ControlPlane(stack, engine.folder / "control-plane", f"{engine.network}.253")
        self.kubelet = Kubelet(stack, self.api, engine)
        self.operator = KubernetesOperator(engine, self.api, self.kubelet)
        self.rove = partial(terminal, engine, "alice")
        self.operator.follow([])
        engine.nodes = chart_nodes(self.operator.render(["rove", CHART, "--values=my-values.yaml", "--set=nodes=5"]))
        claim = {"accessModes": ["ReadWriteMany"], "resources": {"requests": {"storage": "1Gi"}}}
        self.api.request("POST", f"{CORE}/persistentvolumeclaims", {"metadata": {"name": "backups"}, "spec": claim})

    def statefulset(self) -> dict:
        return json.loads(self.operator.do("kubectl get statefulset rove --output json"))

    def pods(self) -> dict[str, str]:
        """Returns the uid of the pod of each node."""
        pods = self.api.objects("pods").items()
        return {name: pod["metadata"]["uid"] for name, pod in pods if re.fullmatch(r"rove-\d", name)}

    def claim_sizes(self) -> set[str]:
        claims = self.api.objects("persistentvolumeclaims").items()
        return {claim["spec"]["resources"]["requests"]["storage"] for name, claim in claims if name != "backups"}

    def settle(self, nodes: int = 3) -> None:
        """Waits until the controller has finished, and this many nodes serve."""

        def check() -> None:
            it = self.statefulset()
            status = it["status"]
            assert status.get("observedGeneration") == it["metadata"]["generation"], status
            assert status["replicas"] == status.get("updatedReplicas") == status.get("readyReplicas") == nodes, status

        until(f"{nodes} ready pods", check)
        self.operator.do(f"kubectl exec rove-1 -- rove-server cluster wait --nodes {nodes}")

    def expect_restarts(self, *nodes: int) -> None:
        """Checks which ready nodes Kubernetes has stopped, and that the other two were ready each time."""
        self.settle()
        everyone = {"rove-1", "rove-2", "rove-3"}
        assert self.kubelet.stops == [(f"rove-{n}", everyone - {f"rove-{n}"}) for n in nodes], self.kubelet.stops
        self.kubelet.stops.clear()

    def expect_refusal(self, line: str) -> str:
        """Checks that an upgrade fails, and leaves the StatefulSet alone."""
        before = self.statefulset()["spec"]
        error = self.operator.fails(line)
        assert self.statefulset()["spec"] == before
        return error

    def expect_failed_check(self, line: str, words: str) -> None:
        has("rove-check", self.expect_refusal(line))
        log = self.operator.do("kubectl logs job/rove-check")
        print(f"    the check says: {log.strip()}")
        has(words, log)

    def sign_up(self) -> None:
        pin = until("the pin", lambda: has("pin=", self.kubelet.log("rove-2"))).split("pin=")[-1].split()[0]
        code = self.operator.do("kubectl exec rove-2 -- rove-server admin invite").strip()
        address = f"rove://{self.engine.address(self.engine.nodes[1], 7683)}?pin={pin}"
        self.rove("sign-up", "alice", "--server", address, "--invitation", code)

    def the_released_chart_upgrades(self) -> None:
        self.operator.follow([line.replace(CHART, self.released) for line in steps("Kubernetes")])
        self.settle()
        self.operator.follow(steps("Upgrade with Helm"))
        self.expect_restarts(3, 2, 1)
        # The released chart has left the defaults of a rolling update in the StatefulSet.
        self.operator.do(f"{UPGRADE} --set repair=true")
        self.operator.do("helm uninstall rove && kubectl delete pvc data-rove-1 data-rove-2 data-rove-3")
        self.kubelet.stops.clear()

    def an_installation_waits_for_init_and_can_be_corrected(self) -> None:
        install, init = steps("Kubernetes")[2:4]
        has("cluster init", self.operator.do(install))
        until("the pods", lambda: has("rove-3", " ".join(self.pods())))
        self.operator.set_values(env={"ROVE_DRAIN_S": 1})
        self.expect_failed_check(UPGRADE, "cluster init")
        assert not self.kubelet.ready()
        self.operator.do(f"{UPGRADE} --set repair=true && kubectl delete pod rove-1 rove-2 rove-3")
        self.operator.do(init)
        self.settle()
        self.operator.follow(steps("Upgrade with Helm"))
        self.expect_restarts()
        self.sign_up()

    def an_upgrade_waits_for_a_node_that_is_down(self) -> None:
        self.kubelet.find("rove-1").broken = True
        until("the crash", lambda: has("rove-2 rove-3", " ".join(sorted(self.kubelet.ready())[:2])))
        self.operator.set_values(env={"ROVE_DRAIN_S": 2})
        self.expect_failed_check(UPGRADE, "node 1")
        self.rove("send", "alice", "Two nodes serve")

    def a_repair_stops_no_healthy_node(self) -> None:
        self.operator.follow(steps("Repair a pod that does not start"))
        until("the repair", lambda: has("rove-1", " ".join(self.kubelet.ready())))
        self.operator.do("kubectl exec rove-1 -- rove-server cluster wait")
        assert not self.kubelet.stops
        self.operator.follow(steps("Upgrade with Helm"))
        self.expect_restarts(3, 2)

    def the_volumes_grow(self) -> None:
        pods = self.pods()
        self.operator.set_values(storage={"size": "50Gi"})
        has("new claims still get 20Gi", self.operator.do(UPGRADE))
        assert "WARNING" not in self.operator.follow(steps("Enlarge the volumes"))
        self.expect_restarts()
        assert self.claim_sizes() == {"50Gi"} and self.pods() == pods

    def pods_are_added_and_removed(self) -> None:
        self.operator.set_values(nodes=5)
        self.operator.follow(steps("Add pods"))
        self.settle(5)
        assert all(len(ready) == 4 for _, ready in self.kubelet.stops), self.kubelet.stops
        assert self.claim_sizes() == {"50Gi"}
        self.operator.set_values(nodes=3)
        self.expect_failed_check(UPGRADE, "cluster remove")
        self.kubelet.stops.clear()
        self.operator.follow(steps("Remove pods"))
        self.expect_restarts(3, 2, 1)

    def a_failed_restore_starts_no_node_and_can_be_repeated(self) -> None:
        self.operator.follow([f"kubectl exec rove-1 -- {line}" for line in steps("Back up and restore")])
        delete, restore, finish = blocks("Restore with the chart")
        has("would stop all nodes", self.expect_refusal(commands(restore)[0]))
        self.operator.follow(commands(delete))
        # A shell goes on after a failure.
        for line in commands(restore.replace("=/backups", "=/backups/mistyped")):
            with suppress(AssertionError):
                self.operator.do(line)
        has("mistyped", self.operator.do("kubectl logs job/rove-restore"))
        assert self.statefulset()["spec"]["replicas"] == 0
        self.operator.follow(commands(restore, finish))
        self.settle()
        self.expect_history()

    def a_restore_needs_no_release(self) -> None:
        self.operator.do("helm uninstall rove")
        delete, restore, finish = blocks("Restore with the chart")
        self.operator.follow(commands(delete))
        self.operator.fails(commands(restore.replace("=/backups", "=/backups/mistyped"))[0])
        self.operator.follow(commands(delete, restore.replace("24h", "24h --set restore.size=80Gi"), finish))
        self.settle()
        assert self.claim_sizes() == {"50Gi", "80Gi"}
        self.expect_history()

    def expect_history(self) -> None:
        self.rove("send", "alice", "Restored")
        until("the history", lambda: has("Two nodes serve", self.rove("history", "alice")))

    def tell(self) -> None:
        for chapter in (
            self.the_released_chart_upgrades,
            self.an_installation_waits_for_init_and_can_be_corrected,
            self.an_upgrade_waits_for_a_node_that_is_down,
            self.a_repair_stops_no_healthy_node,
            self.the_volumes_grow,
            self.pods_are_added_and_removed,
            self.a_failed_restore_starts_no_node_and_can_be_repeated,
            self.a_restore_needs_no_release,
        ):
            print(f"==> {chapter.__name__.replace('_', ' ')}", flush=True)
            chapter()


def main(programs: str, released: str) -> None:
    with ExitStack() as stack:
        folder = Path(stack.enter_context(tempfile.TemporaryDirectory(prefix="rove-kubernetes.")))
        try:
            Story(stack, Engine(Path(programs).resolve(), folder), str(Path(released).resolve())).tell()
        except Exception:
            for log in sorted([*folder.glob("*.log"), *folder.glob("control-plane/*.log")]):
                print(f"--- {log.name}", *log.read_text().splitlines()[-5:], sep="\n")
            raise


if __name__ == "__main__":
    main(*sys.argv[1:])
