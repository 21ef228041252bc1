"""Kubernetes' own API server, controllers and scheduler, on loopback.

The machines exist only as objects, and no pod runs. `Kubelets` reports what their kubelets would.
"""

import json
import os
import secrets
import ssl
import subprocess
import time
from concurrent.futures import ThreadPoolExecutor
from contextlib import ExitStack, closing, contextmanager
from datetime import UTC, datetime
from http import HTTPStatus
from http.client import HTTPSConnection
from threading import Event

from support.kafka import free_ports
from system.chaos.pods import wait_for

MACHINES = ["a", "b", "c"]
PODS = "/api/v1/namespaces/events/pods"
SPEED = 10  # The kubelets' time passes this much faster.


class ControlPlane(ExitStack):
    """Runs the programs of the folders in ``path``, with their files in ``directory``."""

    def __init__(self, path, directory):
        super().__init__()
        self.directory = directory
        self._variables = {"PATH": path + os.defpath, "HOME": directory, "KUBECONFIG": "config"}
        self._token = secrets.token_hex()
        self._store, self._peer, self._port = free_ports(3)

    def start(self):
        store_url, peer_url = (f"http://127.0.0.1:{port}" for port in (self._store, self._peer))
        (self.directory / "tokens").write_text(f"{self._token},admin,admin,system:masters\n")
        self.run("openssl genrsa -out key")
        self._spawn(
            f"etcd --listen-client-urls {store_url} --advertise-client-urls {store_url} "
            f"--listen-peer-urls {peer_url} --log-level error --unsafe-no-fsync"
        )
        self._spawn(
            f"kube-apiserver --etcd-servers {store_url} --secure-port {self._port} --cert-dir . "
            "--bind-address 127.0.0.1 --advertise-address 127.0.0.1 --token-auth-file tokens "
            "--endpoint-reconciler-type none --service-account-issuer test "
            "--service-account-key-file key --service-account-signing-key-file key "
            "--disable-admission-plugins TaintNodesByCondition"
        )
        for line in (
            f"set-cluster test --server https://127.0.0.1:{self._port}",
            "set clusters.test.certificate-authority apiserver.crt",
            f"set-credentials admin --token {self._token}",
            "set-context test --cluster test --user admin --namespace events",
            "use-context test",
        ):
            self.run(f"kubectl config {line}")
        wait_for(lambda: self.run("kubectl get --raw /readyz", check=False).stdout == "ok", 2)
        common = "--kubeconfig config --secure-port 0 --leader-elect=false"
        controllers = "statefulset,serviceaccount,disruption,persistentvolume-binder"
        self._spawn(f"kube-controller-manager {common} --controllers {controllers}")
        self._spawn(f"kube-scheduler {common}")
        for machine in MACHINES:
            self._add_machine_and_volume(machine)

    def run(self, script, *, check=True):
        """Runs commands in a shell, until one of them fails."""
        options = {"cwd": self.directory, "env": self._variables, "text": True}
        done = subprocess.run(["sh", "-ec", script], capture_output=True, check=False, **options)
        assert not (check and done.returncode), done.stderr
        return done

    def request(self, method, path, body=None):
        """Returns the response of the API server. The object may have been deleted meanwhile."""
        context = ssl.create_default_context(cafile=self.directory / "apiserver.crt")
        kind = "application/merge-patch+json" if method == "PATCH" else "application/json"
        headers = {"Authorization": f"Bearer {self._token}", "Content-Type": kind}
        with closing(HTTPSConnection("127.0.0.1", self._port, context=context)) as connection:
            connection.request(method, path, body and json.dumps(body), headers)
            response = connection.getresponse()
            document = json.load(response)
        assert response.status < 300 or response.status == HTTPStatus.NOT_FOUND, document
        return document

    def set_cordoned(self, machine, is_cordoned):
        """Also sets the taint, as the controller of real machines would."""
        taint = {"key": "node.kubernetes.io/unschedulable", "effect": "NoSchedule"}
        spec = {"unschedulable": is_cordoned, "taints": [taint] if is_cordoned else []}
        self.request("PATCH", f"/api/v1/nodes/{machine}", {"spec": spec})

    def _add_machine_and_volume(self, name):
        """Any machine can attach the volume, as with the disks of a cloud."""
        metadata = {"name": name, "labels": {"kubernetes.io/hostname": name}}
        status = {"allocatable": {"cpu": "16", "memory": "64Gi", "pods": "10"}}
        self.request("POST", "/api/v1/nodes", {"metadata": metadata, "status": status})
        volume = {
            "capacity": {"storage": "20Gi"},
            "accessModes": ["ReadWriteOnce"],
            "csi": {"driver": "disk.example.com", "volumeHandle": name},
        }
        self.request(
            "POST", "/api/v1/persistentvolumes", {"metadata": {"name": name}, "spec": volume}
        )

    def _spawn(self, line):
        process = subprocess.Popen(line.split(), cwd=self.directory, env=self._variables)
        self.enter_context(process)
        self.callback(process.kill)


class Kubelets:
    """Makes each scheduled pod ready after the delay of its probe, and removes deleted pods.

    Attributes
    ----------
    failing : set of str
        The names of the pods whose probe fails.
    stops : list of tuple
        For each pod that was stopped: its name, and for how long each other ready pod had run.
    shared_machines : set of str
        The machines that have had two pods at once.
    """

    def __init__(self, plane):
        self.failing, self.stops, self.shared_machines = set(), [], set()
        self._plane = plane
        self._started = {}  # By the pod's uid.

    @contextmanager
    def running(self):
        def repeat():
            while not ended.wait(0.3):
                self._look()

        ended = Event()
        with ThreadPoolExecutor(1) as pool:
            loop = pool.submit(repeat)
            try:
                yield self
            finally:
                ended.set()
                loop.result()

    def _look(self):
        listed = self._plane.request("GET", PODS)["items"]
        pods = {pod["metadata"]["name"]: pod for pod in listed if "nodeName" in pod["spec"]}
        machines = [pod["spec"]["nodeName"] for pod in pods.values()]
        self.shared_machines.update(name for name in machines if machines.count(name) > 1)
        deleted = [name for name, pod in pods.items() if "deletionTimestamp" in pod["metadata"]]
        ready = [pod for name, pod in pods.items() if _is_ready(pod) and name not in deleted]
        for name, pod in pods.items():
            if name in deleted:
                self.stops.append((name, [self._age(other) for other in ready]))
                self._plane.request("DELETE", f"{PODS}/{name}?gracePeriodSeconds=0")
            else:
                self._probe(name, pod)

    def _probe(self, name, pod):
        delay = pod["spec"]["containers"][0]["readinessProbe"].get("initialDelaySeconds", 0)
        passes = self._age(pod) >= delay and name not in self.failing
        if passes != _is_ready(pod) or pod["status"]["phase"] != "Running":
            now = datetime.now(UTC).isoformat()
            condition = {"type": "Ready", "status": str(passes), "lastTransitionTime": now}
            status = {"phase": "Running", "conditions": [condition]}
            self._plane.request("PATCH", f"{PODS}/{name}/status", {"status": status})

    def _age(self, pod):
        now = time.monotonic()
        return (now - self._started.setdefault(pod["metadata"]["uid"], now)) * SPEED


def _is_ready(pod):
    conditions = pod["status"].get("conditions", ())
    return any((each["type"], each["status"]) == ("Ready", "True") for each in conditions)
