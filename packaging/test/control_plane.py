"""A Kubernetes cluster on loopback, without containers.

etcd, the API server and the controllers are the real programs. `Kubelet` stands in for the
scheduler, the kubelet and the storage driver: it runs each pod as a plain process.
"""

import base64
import json
import secrets
import shutil
import ssl
import subprocess
import time
from contextlib import ExitStack, suppress
from dataclasses import dataclass
from http.client import HTTPSConnection
from pathlib import Path
from threading import Event, Thread

from containers import IMAGE, Container, Engine, output, pod_container, until

NAMESPACE = "team"
CORE = f"/api/v1/namespaces/{NAMESPACE}"
CONTROLLERS = "statefulset,job,garbagecollector,serviceaccount,pvc-protection"
# Seconds between two probes of a pod, and before a restart.
PERIOD_S = 1


def spawn(stack: ExitStack, log: Path, *command: str | Path) -> None:
    """Starts a program that ends with the stack."""
    with open(log, "w") as file:
        process = subprocess.Popen(command, stdout=file, stderr=file, env={})
    stack.callback(process.wait)
    stack.callback(process.kill)


class ControlPlane:
    def __init__(self, stack: ExitStack, folder: Path, host: str) -> None:
        self.host = host
        self.port = 26443
        self.token = secrets.token_hex()
        self.certificate = folder / "apiserver.crt"
        self.kubeconfig = folder / "kubeconfig"
        folder.mkdir()
        (folder / "tokens").write_text(f"{self.token},admin,admin,system:masters\n")
        key = folder / "accounts.key"
        output("openssl", "genrsa", "-out", key, "2048")
        self.write_kubeconfig()

        def start(name: str, **flags: object) -> None:
            arguments = [f"--{flag.replace('_', '-')}={value}" for flag, value in flags.items()]
            spawn(stack, folder / f"{name}.log", shutil.which(name), *arguments)

        etcd = f"http://{host}:22379"
        start(
            "etcd",
            data_dir=folder / "etcd",
            listen_client_urls=etcd,
            advertise_client_urls=etcd,
            listen_peer_urls=f"http://{host}:22380",
        )
        start(
            "kube-apiserver",
            etcd_servers=etcd,
            bind_address=host,
            advertise_address=host,
            secure_port=self.port,
            # The reconciler refuses a loopback address.
            endpoint_reconciler_type="none",
            cert_dir=folder,
            token_auth_file=folder / "tokens",
            authorization_mode="RBAC",
            service_cluster_ip_range="10.0.0.0/24",
            service_account_issuer="rove-test",
            service_account_key_file=key,
            service_account_signing_key_file=key,
        )
        until("the API server", self.create_namespace)
        start(
            "kube-controller-manager",
            kubeconfig=self.kubeconfig,
            controllers=CONTROLLERS,
            leader_elect="false",
            secure_port=0,
        )
        metadata = {"name": "local", "annotations": {"storageclass.kubernetes.io/is-default-class": "true"}}
        storage = {"metadata": metadata, "provisioner": "rove.test/local", "allowVolumeExpansion": True}
        self.request("POST", "/apis/storage.k8s.io/v1/storageclasses", storage)
        until("the controllers", lambda: self.request("GET", f"{CORE}/serviceaccounts/default"))

    def write_kubeconfig(self) -> None:
        cluster = {"server": f"https://{self.host}:{self.port}", "certificate-authority": str(self.certificate)}
        config = {
            "apiVersion": "v1",
            "kind": "Config",
            "clusters": [{"name": "test", "cluster": cluster}],
            "users": [{"name": "test", "user": {"token": self.token}}],
            "contexts": [{"name": "test", "context": {"cluster": "test", "user": "test", "namespace": NAMESPACE}}],
            "current-context": "test",
        }
        self.kubeconfig.touch(0o600)
        self.kubeconfig.write_text(json.dumps(config))

    def create_namespace(self) -> None:
        """Creates a namespace that admits only pods of the strictest security standard."""
        labels = {"pod-security.kubernetes.io/enforce": "restricted"}
        try:
            self.request("POST", "/api/v1/namespaces", {"metadata": {"name": NAMESPACE, "labels": labels}})
        except OSError as error:
            raise AssertionError(error) from error

    def request(self, method: str, path: str, body: dict | None = None) -> dict:
        kind = "application/merge-patch+json" if method == "PATCH" else "application/json"
        trust = ssl.create_default_context(cafile=self.certificate)
        connection = HTTPSConnection(self.host, self.port, timeout=60, context=trust)
        headers = {"authorization": f"Bearer {self.token}", "content-type": kind}
        try:
            connection.request(method, path, body and json.dumps(body), headers)
            response = connection.getresponse()
            answer = json.load(response)
        finally:
            connection.close()
        assert response.status < 300, answer
        return answer

    def objects(self, kind: str) -> dict[str, dict]:
        """Returns the pods, claims or secrets of the namespace, by name."""
        return {it["metadata"]["name"]: it for it in self.request("GET", f"{CORE}/{kind}")["items"]}


@dataclass
class Pod:
    container: Container
    process: subprocess.Popen | None = None
    ready: bool = False
    stopping: bool = False
    # The process is killed, and starts again only in a new pod.
    broken: bool = False
    next_turn: float = 0

    def runs(self) -> bool:
        return self.process is not None and self.process.poll() is None


class Kubelet:
    def __init__(self, stack: ExitStack, api: ControlPlane, engine: Engine) -> None:
        self.api = api
        self.engine = engine
        # By the uid of the pod, because the pods of a StatefulSet reuse their names.
        self.pods: dict[str, Pod] = {}
        # The name of the claim with each uid.
        self.claims: dict[str, str] = {}
        # For each ready node that Kubernetes has stopped: the other nodes that were ready then.
        self.stops: list[tuple[str, set[str]]] = []
        self.ended = Event()
        thread = Thread(target=self.work)
        thread.start()
        stack.callback(thread.join)
        stack.callback(self.ended.set)

    def work(self) -> None:
        try:
            while not self.ended.wait(0.25):
                self.provide_volumes()
                for pod in self.api.objects("pods").values():
                    # A controller may have changed or deleted the pod meanwhile.
                    with suppress(AssertionError):
                        self.tend(pod)
        finally:
            for pod in self.pods.values():
                if pod.process:
                    pod.process.kill()
                    pod.process.wait()

    def ready(self) -> set[str]:
        return {pod.container.host for pod in list(self.pods.values()) if pod.ready}

    def find(self, name: str) -> Pod:
        """Returns the newest pod whose name begins with these letters."""
        found = [pod for pod in list(self.pods.values()) if pod.container.host.startswith(name)]
        assert found, f"there is no pod {name}"
        return found[-1]

    def log(self, name: str) -> str:
        return (self.engine.folder / f"{self.find(name).container.host}.log").read_text()

    def provide_volumes(self) -> None:
        claims = self.api.objects("persistentvolumeclaims")
        for uid in self.claims.keys() - {it["metadata"]["uid"] for it in claims.values()}:
            shutil.rmtree(self.engine.volumes / self.claims.pop(uid))
        for name, claim in claims.items():
            if claim["metadata"]["uid"] not in self.claims:
                path = f"{CORE}/persistentvolumeclaims/{name}"
                self.api.request("PATCH", path, {"spec": {"volumeName": name}})
                status = {"phase": "Bound", "capacity": claim["spec"]["resources"]["requests"]}
                self.api.request("PATCH", f"{path}/status", {"status": status})
                (self.engine.volumes / name).mkdir()
                self.claims[claim["metadata"]["uid"]] = name

    def tend(self, state: dict) -> None:
        name = state["metadata"]["name"]
        uid = state["metadata"]["uid"]
        path = f"{CORE}/pods/{name}"
        if "nodeName" not in state["spec"]:
            self.api.request("POST", f"{path}/binding", {"metadata": {"name": name}, "target": {"name": "machine"}})
            return
        pod = self.pods.setdefault(uid, Pod(pod_container(name, state["spec"])))
        if "deletionTimestamp" in state["metadata"]:
            self.stop(pod)
            if not pod.runs():
                self.api.request("DELETE", path, {"gracePeriodSeconds": 0, "preconditions": {"uid": uid}})
            return
        if time.monotonic() < pod.next_turn:
            return
        pod.next_turn = time.monotonic() + PERIOD_S
        phase = "Running"
        if pod.broken:
            pod.process.kill()
            pod.process.wait()
        elif pod.process and not pod.runs() and state["spec"]["restartPolicy"] == "Never":
            phase = "Failed" if pod.process.returncode else "Succeeded"
        elif not pod.runs():
            self.start(pod, state["spec"])
        pod.ready = pod.runs() and self.probe(pod.container)
        conditions = [{"type": "Ready", "status": str(pod.ready)}]
        status = {"metadata": {"uid": uid}, "status": {"phase": phase, "conditions": conditions}}
        self.api.request("PATCH", f"{path}/status", status)

    def start(self, pod: Pod, spec: dict) -> None:
        for name in (it["secret"]["secretName"] for it in spec.get("volumes", []) if "secret" in it):
            folder = self.engine.volumes / name
            files = self.api.request("GET", f"{CORE}/secrets/{name}")["data"]
            if not folder.exists():
                folder.mkdir()
                for file, content in files.items():
                    (folder / file).touch(0o600)
                    (folder / file).write_bytes(base64.b64decode(content))
        arguments, options = self.engine.command(pod.container, IMAGE["Entrypoint"] + pod.container.arguments)
        with open(self.engine.folder / f"{pod.container.host}.log", "a") as log:
            pod.process = subprocess.Popen(arguments, stdout=log, stderr=log, **options)

    def probe(self, container: Container) -> bool:
        if not container.check:
            return False
        arguments, options = self.engine.command(container, container.check)
        return subprocess.run(arguments, capture_output=True, check=False, **options).returncode == 0

    def stop(self, pod: Pod) -> None:
        if pod.ready:
            pod.ready = False
            self.stops.append((pod.container.host, self.ready()))
        if pod.runs() and not pod.stopping:
            pod.stopping = True
            pod.process.terminate()
