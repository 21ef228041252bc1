"""No record vanishes in a cluster that a worker's import of the script has made."""

import subprocess
import sys

import pytest

import pabal
from support.kafka import free_ports

pytestmark = pytest.mark.slow

POOL = """
import multiprocessing, sys, pabal

cluster = pabal.Cluster(data_dir="data", port=int(sys.argv[2]))
orders = cluster.topic("orders")
servers = cluster.bootstrap_servers
producer = pabal.Producer(servers)

def send(address):
    with pabal.Producer(address) as own:
        own.send("orders", "tea")

USES = {
    "compute": lambda _: None,
    "argument": send,
    "attribute": lambda _: send(cluster.bootstrap_servers),
    "variable": lambda _: send(servers),
    "cluster": lambda _: send(cluster),
    "method": lambda _: cluster.producer().send("orders", "tea").result(),
    "topic": lambda _: orders.write(["tea"]),
    "producer": lambda _: producer.send("orders", "tea"),
}

def use(name, address):
    try:
        USES[name](address)
    except RuntimeError as error:
        return "told" if "__main__" in str(error) else "refused"
    return "done"

if __name__ == "__main__":
    with multiprocessing.get_context(sys.argv[1]).Pool(1) as pool:
        for name in sys.argv[3:]:
            print(pool.apply(use, (name, servers)))
    print(len(orders))
"""
STREAMS = """
import sys, pabal
sys.modules["cloudpickle"] = None  # Without it, the workers import the script.

cluster = pabal.Cluster(data_dir="data")
orders = cluster.create_topic("orders", exist_ok=True)

def use(order: str) -> str:
    try:
        orders.write([order])
    except RuntimeError as error:
        return "told" if "__main__" in str(error) else "refused"
    return "done"

if __name__ == "__main__":
    orders.write(["tea"])
    shop = pabal.Streams("shop")
    shop.stream("orders", str).map(use, processes=1).to("uses")
    shop.run(cluster, until="end")
    print(*cluster.topic("uses").read().values)
"""
MISUSES = ["attribute", "variable", "cluster", "method", "topic", "producer"]


def output_of(folder, script, *arguments):
    (folder / "script.py").write_text(script)
    command = [sys.executable, "script.py", *map(str, arguments)]
    done = subprocess.run(
        command, cwd=folder, capture_output=True, text=True, timeout=200, check=False
    )
    assert done.returncode == 0, done.stderr
    return done.stdout.split()


@pytest.fixture
def folder(tmp_path):
    with pabal.Cluster(data_dir=tmp_path / "data") as cluster:
        cluster.create_topic("orders")
    return tmp_path


@pytest.mark.parametrize("method", ["forkserver", "spawn"])
def test_a_worker_computes_or_is_told_how_to_reach_the_cluster(folder, method):
    said = output_of(folder, POOL, method, *free_ports(1), "compute", "argument", *MISUSES)
    assert said == ["done", "done", *["told"] * len(MISUSES), "1"]


def test_a_forked_worker_reaches_the_cluster_of_its_parent(folder):
    said = output_of(folder, POOL, "fork", *free_ports(1), "attribute", "variable", "topic")
    assert said == ["done", "done", "refused", "2"]


def test_the_worker_of_a_stream_program_is_told_too(tmp_path):
    assert output_of(tmp_path, STREAMS) == ["told"]
