"""However a process ends, its records are delivered or reported."""

import subprocess
import sys

import pytest

import pabal
from support.clients_world import fresh

START = """
import multiprocessing, sys, threading, pabal
from concurrent.futures import ProcessPoolExecutor

def connect():
    global producer
    producer = pabal.Producer(sys.argv[1], linger_ms=3_600_000)
    return producer

def send(_=None):
    producer.send(sys.argv[2], b"tea")

def send_from_a_thread():
    connect()
    threading.Thread(target=lambda: send(threading.main_thread().join())).start()

fork = multiprocessing.get_context("fork")
"""
ENDINGS = {
    "exit": "with connect(): sys.exit(send())",
    "interrupt": "with connect(): raise KeyboardInterrupt(send())",
    "executor": "with ProcessPoolExecutor(1, fork, connect) as pool: pool.submit(send)",
    "pool": "with fork.Pool(1, connect) as pool: pool.apply(send)",
    "thread": "fork.Process(target=send_from_a_thread).start()",
    "parent": "send(connect()); fork.Process(target=connect).start()",
    "server": """
connect()
if __name__ == "__main__":
    multiprocessing.set_forkserver_preload([])  # Or newer Pythons run connect() before the fork.
    multiprocessing.get_context("forkserver").Process(target=send).start()
""",
}
OWN_CLUSTER = """
import sys
from pabal import Consumer, Producer, Cluster
cluster = Cluster(data_dir=sys.argv[1])
cluster.create_topic("orders").write(["tea", "coffee"])
producer = Producer(cluster, linger_ms=3_600_000)
last_word = lambda _: producer.send("bills", "closed")
consumer = Consumer(cluster, "orders", group="tills", on_revoked=last_word)
for order in consumer.read():
    producer.send("bills", order.value)
"""


@pytest.fixture(scope="module")
def cluster():
    with pabal.Cluster() as running:
        yield running


def stderr_of(folder, code, *arguments):
    (folder / "script.py").write_text(code)
    command = [sys.executable, folder / "script.py", *arguments]
    return subprocess.run(command, capture_output=True, text=True, timeout=60, check=False).stderr


@pytest.mark.parametrize("way", ENDINGS)
def test_a_sent_record_is_delivered(cluster, tmp_path, way):
    topic = cluster.create_topic(fresh())
    said = stderr_of(tmp_path, START + ENDINGS[way], cluster.bootstrap_servers, topic.name)
    assert topic.read().values == ["tea"], said
    assert "not delivered" not in said


@pytest.mark.parametrize("way", ["exit", "executor", "pool"])
def test_a_record_that_cannot_be_delivered_is_reported(cluster, tmp_path, way):
    code = f"{START}from pabal._host import ending; ending.LONGEST = 0.1\n{ENDINGS[way]}"
    with cluster.fail("Produce", error="NotEnoughReplicas"):
        assert "1 record to lost" in stderr_of(tmp_path, code, cluster.bootstrap_servers, "lost")


def test_clients_end_before_their_cluster_and_consumers_before_producers(tmp_path):
    assert stderr_of(tmp_path, OWN_CLUSTER, tmp_path / "data") == ""
    with pabal.Cluster(data_dir=tmp_path / "data") as reopened:
        assert reopened.topic("bills").read().values == ["tea", "coffee", "closed"]
        assert reopened.group("tills").lag == 0
