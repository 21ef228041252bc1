"""What pabal asks of the kernel, as a preloaded library sees it."""

import json
import subprocess
import sys
from pathlib import Path

import pytest

from support.built import HAS_CONDA_LIBRARIES
from system.places.sandboxes import run

# Prints the syncs during a write and those of the close, and how each broker has ended.
CLOSING = """
import json, os, sys
import pabal

def syncs():
    return os.path.getsize(os.environ["CALLS"])

cluster = pabal.Cluster(**json.loads(sys.argv[1]))
orders = cluster.create_topic("orders", config={"flush.messages": 1})
with cluster.consumer(orders, group="kitchen") as consumer:
    before = syncs()
    orders.write(["tea"])
    running = syncs() - before
    assert len(list(consumer.read())) == 1
before = syncs()
cluster.close()
ends = [broker._changes[-1][1] for broker in cluster.brokers]
print(json.dumps([running, syncs() - before, ends]))
"""
# In Python's process, the OpenSSL may be conda's, which lacks kernel TLS.
SECURED = """
import pabal

with pabal.Cluster(security=pabal.Security(), isolation="process") as cluster:
    orders = cluster.create_topic("orders")
    orders.write(["tea"])
    assert orders.read().values == ["tea"]
"""

pytestmark = pytest.mark.skipif(sys.platform != "linux", reason="the library is for Linux")


@pytest.fixture(scope="module")
def library(tmp_path_factory):
    path = tmp_path_factory.mktemp("preload") / "stand_ins.so"
    source = Path(__file__).with_name("stand_ins.cc")
    subprocess.run(["c++", "-shared", "-fPIC", "-o", path, source], check=True)
    return str(path)


@pytest.fixture
def observed(library, tmp_path):
    """Runs a program, and returns its output and the calls that the library has noted."""

    def observe(*words, **variables):
        (calls := tmp_path / "calls").touch()
        variables |= {"LD_PRELOAD": library, "CALLS": str(calls)}
        done = run([sys.executable, "-c", *words], tmp_path, **variables)
        assert done.returncode == 0, done.stdout
        return done.stdout, calls.read_text()

    return observe


@pytest.mark.parametrize("isolation", ["thread", "process"])
def test_a_temporary_cluster_syncs_while_it_runs_and_shuts_down_without(observed, isolation):
    output, _ = observed(CLOSING, json.dumps({"brokers": 3, "isolation": isolation}))
    running, closing, ends = json.loads(output)
    assert running > 0
    assert closing < 20  # Those that had begun before. A close with syncs makes hundreds.
    assert ends == ["stopped"] * 3


@pytest.mark.parametrize(
    "arguments",
    [{"data_dir": "kept"}, {"config": {"log.dirs": "a"}}, {"config": {"metadata.log.dir": "b"}}],
)
def test_a_cluster_whose_files_stay_syncs_them_when_it_closes(observed, arguments):
    output, _ = observed(CLOSING, json.dumps(arguments))
    assert json.loads(output)[1] > 20


def test_a_kernel_that_only_accepts_the_options_of_tls_gets_no_keys(observed):
    _, calls = observed(SECURED, KERNEL_TLS="ignored")
    assert "k" not in calls


@pytest.mark.skipif(not Path("/etc/debian_version").exists(), reason="OpenSSL may lack kernel TLS")
@pytest.mark.skipif(HAS_CONDA_LIBRARIES, reason="the OpenSSL of conda-forge lacks kernel TLS")
def test_a_kernel_that_shows_its_tls_layer_gets_the_keys(observed):
    _, calls = observed(SECURED, KERNEL_TLS="shown")
    assert "k" in calls
