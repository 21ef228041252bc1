"""Runs the commands of guides/kubernetes.md on Kubernetes' own control plane. No pod runs.

`make check-kubernetes` puts the folders of one version's programs into PABAL_KUBERNETES_PATH.
"""

import itertools
import os
import re

import pytest

from support.manual import read_page
from system.chaos.control_plane import MACHINES, PODS, ControlPlane, Kubelets
from system.chaos.pods import MANIFEST, wait_for
from system.chaos.rolling import DNS_AGE_SECONDS

PROGRAMS = os.environ.get("PABAL_KUBERNETES_PATH")
pytestmark = [
    pytest.mark.exhaustive,
    pytest.mark.skipif(not PROGRAMS, reason="run by `make check-kubernetes`"),
]

GUIDE = read_page("guides/kubernetes")
(UPDATE,) = re.findall(r"## Update it\n.*?```sh\n(.*?)```", GUIDE, re.DOTALL)
(ON_DELETE,) = re.findall(r"`(updateStrategy: .*?)`", GUIDE)
FILE = "docs/examples/container/kubernetes.yaml"
TEXT = MANIFEST.read_text(encoding="utf-8")
NEW_TEXT = TEXT.replace("pabal:1", "pabal:2")


@pytest.fixture(scope="module")
def plane(tmp_path_factory):
    with ControlPlane(PROGRAMS, tmp_path_factory.mktemp("kubernetes")) as plane:
        plane.start()
        plane.run("kubectl create namespace events")
        plane.run("kubectl label namespace events pod-security.kubernetes.io/enforce=restricted")
        (plane.directory / FILE).parent.mkdir(parents=True)
        yield plane


@pytest.fixture
def kubelets(plane):
    with Kubelets(plane).running() as kubelets:
        yield kubelets
    plane.run("kubectl delete statefulset/pabal pdb/pabal; kubectl delete pods --all --force")
    for machine in MACHINES:
        plane.set_cordoned(machine, False)


def apply(plane, text):
    (plane.directory / FILE).write_text(text)
    plane.run(f"kubectl apply --validate=strict --warnings-as-errors -f {FILE}")


def update(plane, text):
    """Returns whether the guide's command has succeeded."""
    (plane.directory / FILE).write_text(text)
    return plane.run(UPDATE, check=False).returncode == 0


def await_healthy(plane, count):
    condition = f"jsonpath={{.status.currentHealthy}}={count}"
    plane.run(f"kubectl wait pdb/pabal --for={condition} --timeout=120s")


def images(plane):
    pods = plane.request("GET", PODS)["items"]
    return [pod["spec"]["containers"][0]["image"].rpartition(":")[2] for pod in pods]


def assert_paced(kubelets, stop_count):
    """Whenever a pod stopped, both others were ready, and their addresses had left DNS caches."""
    assert len(kubelets.stops) == stop_count
    for name, ages in kubelets.stops:
        assert len(ages) == 2 and min(ages) > DNS_AGE_SECONDS, name


def test_this_is_the_oldest_or_the_newest_version_that_is_named(plane):
    (named,) = set(re.findall(r"Kubernetes (1\.\d+) to (1\.\d+)", TEXT + GUIDE))
    assert plane.request("GET", "/version")["gitVersion"].split(".")[1] in [
        version.removeprefix("1.") for version in named
    ]


def test_an_update_waits_for_each_pod(plane, kubelets):
    apply(plane, TEXT)
    await_healthy(plane, 3)
    assert update(plane, NEW_TEXT)
    assert images(plane) == ["2", "2", "2"]
    assert_paced(kubelets, 3)


def test_while_a_pod_is_down_only_that_pod_is_replaced(plane, kubelets):
    kubelets.failing.add("pabal-0")
    apply(plane, TEXT)
    await_healthy(plane, 2)
    assert not update(plane, NEW_TEXT)
    assert images(plane) == ["1", "1", "1"]

    apply(plane, NEW_TEXT.replace("  serviceName:", f"  {ON_DELETE}\n  serviceName:"))
    plane.run("kubectl delete pod pabal-0")
    kubelets.failing.clear()
    await_healthy(plane, 3)
    assert images(plane) == ["2", "1", "1"]
    assert update(plane, NEW_TEXT)
    assert images(plane) == ["2", "2", "2"]
    assert_paced(kubelets, 3)


def test_drains_wait_for_each_pod_and_leave_one_on_each_machine(plane, kubelets):
    apply(plane, TEXT)
    await_healthy(plane, 3)
    for machine, other in itertools.pairwise([*MACHINES, MACHINES[0]]):
        plane.set_cordoned(machine, True)
        plane.run(f"kubectl drain {machine} --timeout=120s")
        assert "disruption budget" in plane.run(f"kubectl drain {other} --timeout=2s || :").stderr
        plane.set_cordoned(other, False)
        plane.set_cordoned(machine, False)
        await_healthy(plane, 3)
    assert not kubelets.shared_machines
    assert_paced(kubelets, 3)


def test_a_trial_runs_on_a_single_machine(plane, kubelets):
    for machine in MACHINES[1:]:
        plane.set_cordoned(machine, True)
    apply(plane, re.sub(r"^      affinity:.*\n(?:       .*\n)+", "", TEXT, flags=re.MULTILINE))
    wait_for(lambda: kubelets.shared_machines == {MACHINES[0]})
    await_healthy(plane, 3)
