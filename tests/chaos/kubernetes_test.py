"""Gives the manifest of guides/kubernetes.md to a control plane on loopback. No pod runs.

`make check-kubernetes` puts the folders of the programs into PABAL_KUBERNETES_PATH.
"""

import json
import os
import secrets
import subprocess
from contextlib import ExitStack
from datetime import UTC, datetime, timedelta

import pytest

from chaos.pods import MANIFEST, SET, wait_for
from support.kafka import free_ports

PROGRAMS = os.environ.get("PABAL_KUBERNETES_PATH")
pytestmark = [
    pytest.mark.exhaustive,
    pytest.mark.skipif(not PROGRAMS, reason="run by `make check-kubernetes`"),
]


@pytest.fixture
def kubectl(tmp_path):
    """Starts etcd, the API server and the controllers that the manifest needs."""
    variables = {"PATH": PROGRAMS, "HOME": str(tmp_path), "KUBECONFIG": "config"}
    store, peer, port = free_ports(3)
    store_url, peer_url = f"http://127.0.0.1:{store}", f"http://127.0.0.1:{peer}"
    token = secrets.token_hex()
    (tmp_path / "tokens").write_text(f"{token},admin,admin,system:masters\n")
    subprocess.run(["openssl", "genrsa", "-out", tmp_path / "key"], check=True)

    def run(line, *words, check=True):
        command = ["kubectl", *line.split(), *words]
        return subprocess.run(
            command, cwd=tmp_path, env=variables, stdout=subprocess.PIPE, text=True, check=check
        ).stdout

    def start(line):
        process = stack.enter_context(subprocess.Popen(line.split(), cwd=tmp_path, env=variables))
        stack.callback(process.kill)

    with ExitStack() as stack:
        start(
            f"etcd --listen-client-urls {store_url} --advertise-client-urls {store_url} "
            f"--listen-peer-urls {peer_url} --log-level error"
        )
        start(
            f"kube-apiserver --etcd-servers {store_url} --secure-port {port} --cert-dir . "
            "--bind-address 127.0.0.1 --advertise-address 127.0.0.1 --token-auth-file tokens "
            "--endpoint-reconciler-type none --service-account-issuer test "
            "--service-account-key-file key --service-account-signing-key-file key"
        )
        run(f"config set-cluster test --server https://127.0.0.1:{port}")
        run("config set clusters.test.certificate-authority apiserver.crt")
        run(f"config set-credentials admin --token {token}")
        run("config set-context test --cluster test --user admin --namespace events")
        run("config use-context test")
        wait_for(lambda: run("get --raw /readyz", check=False) == "ok", 1)
        start(
            "kube-controller-manager --kubeconfig config --secure-port 0 --leader-elect=false "
            "--controllers statefulset,serviceaccount,disruption"
        )
        yield run


def test_kubernetes_accepts_the_manifest_and_paces_an_update(kubectl):
    def pods():
        items = json.loads(kubectl("get pods -o json"))["items"]
        labels = [pod["metadata"]["labels"] for pod in items]
        indexes = [int(each["apps.kubernetes.io/pod-index"]) for each in labels]
        return {index: pod["metadata"] for index, pod in zip(indexes, items, strict=True)}

    def make_ready(index, since):
        ready = {"type": "Ready", "status": "True", "lastTransitionTime": since.isoformat()}
        status = {"status": {"phase": "Running", "conditions": [ready]}}
        kubectl(f"patch pod pabal-{index} --subresource status -p", json.dumps(status))

    def await_replacement(index):
        wait_for(lambda: pods().get(index, first[index])["uid"] != first[index]["uid"], 2)

    kubectl("create namespace events")
    kubectl("label namespace events pod-security.kubernetes.io/enforce=restricted")
    kubectl("apply --validate=strict --warnings-as-errors -f", MANIFEST)
    wait_for(lambda: set(pods()) == {0, 1, 2}, 1)
    first = pods()
    for index in first:
        make_ready(index, datetime.now(UTC) - timedelta(hours=1))
    kubectl("wait pdb/pabal --for=jsonpath={.status.disruptionsAllowed}=1")

    kubectl("set image statefulset/pabal pabal=registry.example.com/pabal:2")
    await_replacement(2)
    ready_at = datetime.now(UTC).replace(microsecond=0)
    make_ready(2, ready_at)
    await_replacement(1)
    replaced_at = datetime.fromisoformat(pods()[1]["creationTimestamp"])
    assert replaced_at - ready_at >= timedelta(seconds=SET["minReadySeconds"])
    assert pods()[0]["uid"] == first[0]["uid"]
