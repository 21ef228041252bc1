"""Runs the StatefulSet of the manual's manifest without Kubernetes.

Each start of a pod takes a new host of a virtual network, and the old one falls silent. A private
/etc/hosts stands for DNS, and can lag behind.
"""

import ctypes
import os
import re
import subprocess
import sysconfig
import tempfile
import threading
import time
from collections.abc import Callable
from concurrent.futures import ProcessPoolExecutor
from contextlib import ExitStack, closing
from http import HTTPStatus
from http.client import HTTPConnection
from multiprocessing import get_context
from pathlib import Path
from typing import Any

import yaml

import pabal
from system.chaos.network import Network

MANIFEST = Path(__file__).parents[3] / "docs/examples/container/kubernetes.yaml"
SET = next(
    document["spec"]
    for document in yaml.safe_load_all(MANIFEST.read_text(encoding="utf-8"))
    if document["kind"] == "StatefulSet"
)
POD = SET["template"]["spec"]
(CONTAINER,) = POD["containers"]
READINESS_DELAY_SECONDS = CONTAINER["readinessProbe"].get("initialDelaySeconds", 0)
PATIENCE_SECONDS = 120

_HOST_COUNT = 8
_CLONE_NEWNS = 0x20000


def wait_for(condition: Callable[[], object], period: float = 0.1) -> None:
    deadline = time.monotonic() + PATIENCE_SECONDS
    while not condition():
        assert time.monotonic() < deadline, f"{condition} has not become true"
        time.sleep(period)


class Site:
    """The network and its names. The calling process moves to the first host for good."""

    def __init__(self, stack: ExitStack) -> None:
        self.stack = stack
        self.directory = Path(stack.enter_context(tempfile.TemporaryDirectory()))
        self.network = stack.enter_context(closing(Network(_HOST_COUNT)))
        self.free_hosts = list(range(1, _HOST_COUNT))
        self._addresses = {"localhost": "127.0.0.1"}
        self._lock = threading.Lock()
        libc = ctypes.CDLL(None)
        with self.network.namespace(0).open("rb") as namespace:
            assert libc.setns(namespace.fileno(), 0) == 0
        assert libc.unshare(_CLONE_NEWNS) == 0
        subprocess.run(["mount", "--make-rslave", "/"], check=True)
        for name, text in (("hosts", ""), ("nsswitch.conf", "hosts: files\n")):
            (self.directory / name).write_text(text)
            subprocess.run(["mount", "--bind", self.directory / name, f"/etc/{name}"], check=True)

    def publish(self, name: str, host: int) -> None:
        # The file never shrinks, so a reader always finds every name.
        with self._lock, (self.directory / "hosts").open("r+") as table:
            self._addresses[name] = self.network.address(host)
            table.writelines(f"{address:15} {key}\n" for key, address in self._addresses.items())


def _run[T](scenario: Callable[..., T], *arguments: Any) -> T:
    with ExitStack() as stack:
        return scenario(Site(stack), *arguments)


def on_site[T](scenario: Callable[..., T], *arguments: Any) -> T:
    """Calls the scenario with a new site, in a process of its own."""
    with ProcessPoolExecutor(1, get_context("spawn")) as pool:
        return pool.submit(_run, scenario, *arguments).result()


class Pod:
    def __init__(self, site: Site, namespace: str, index: int) -> None:
        self.name = f"pabal-{index}.{SET['serviceName']}.{namespace}.svc.cluster.local"
        self._site = site
        self._fields = {
            "metadata.name": f"pabal-{index}",
            "metadata.namespace": namespace,
            "metadata.labels['apps.kubernetes.io/pod-index']": str(index),
        }
        (site.directory / self.name / "lost+found").mkdir(parents=True)
        self.start()
        self.publish()

    def _variables(self) -> dict[str, str]:
        volume = CONTAINER["volumeMounts"][0]["mountPath"], str(self._site.directory / self.name)
        variables = {"PATH": sysconfig.get_path("scripts") + os.pathsep + os.environ["PATH"]}
        for entry in CONTAINER["env"]:
            value = entry.get("value") or self._fields[entry["valueFrom"]["fieldRef"]["fieldPath"]]
            value = re.sub(r"\$\((\w+)\)", lambda found: variables[found[1]], value)
            variables[entry["name"]] = value.replace(*volume)
        return variables

    def start(self) -> None:
        self.host = self._site.free_hosts.pop(0)
        command = self._site.network.command(self.host, *CONTAINER["command"])
        with (self._site.directory / f"{self.name}.log").open("ab") as log:
            self._process = subprocess.Popen(command, env=self._variables(), stdout=log, stderr=log)
        self._site.stack.enter_context(self._process)
        self._site.stack.callback(self._process.kill)

    def publish(self) -> None:
        self._site.publish(self.name, self.host)

    def delete(self) -> None:
        self._process.terminate()
        assert self._process.wait(POD["terminationGracePeriodSeconds"]) == 0, self.log()
        self._site.network.unplug(self.host)

    def log(self) -> str:
        return (self._site.directory / f"{self.name}.log").read_text()

    def passes(self, probe: str) -> bool:
        assert self._process.poll() is None, self.log()
        target, timeout = CONTAINER[probe]["httpGet"], CONTAINER[probe]["timeoutSeconds"]
        address = self._site.network.address(self.host)
        with closing(HTTPConnection(address, target["port"], timeout)) as connection:
            try:
                connection.request("GET", target["path"])
                return connection.getresponse().status == HTTPStatus.OK
            except OSError:
                return False

    def is_ready(self) -> bool:
        return self.passes("readinessProbe")


class StatefulSet:
    """Ready pods with the topic `orders`. Pod N leads partition N."""

    def __init__(self, site: Site, namespace: str) -> None:
        self.pods = [Pod(site, namespace, index) for index in range(SET["replicas"])]
        self.address = ",".join(f"{pod.name}:9092" for pod in self.pods)
        wait_for(self.is_ready)
        with pabal.Admin(self.address) as admin:
            admin.create_topic("orders", replicas=[[0, 1, 2], [1, 2, 0], [2, 0, 1]])

    def is_ready(self) -> bool:
        return all(pod.is_ready() for pod in self.pods)

    def values(self) -> list[bytes]:
        with pabal.Consumer("orders", bootstrap_servers=self.address, since="earliest") as consumer:
            return sorted(record.value for record in consumer.read())

    def roll(self, dns_age: float, speed: float) -> None:
        """Replaces each pod. All periods, also the age of names, are divided by `speed`."""
        period = CONTAINER["readinessProbe"]["periodSeconds"] / speed
        for pod in reversed(self.pods):
            pod.delete()
            pod.start()
            threading.Timer(dns_age / speed, pod.publish).start()
            time.sleep(READINESS_DELAY_SECONDS / speed)  # As the kubelet does.
            wait_for(pod.is_ready, period)
            assert pod.passes("livenessProbe")
