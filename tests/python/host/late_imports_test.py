"""No module is first imported at the exit, in a finalizer, a signal handler or a hook of a fork.

There, the import may fail, or wait for a lock that the interrupted code or a lost thread holds.
"""

import subprocess
import sys
from pathlib import Path

import pytest

import pabal
from support.clients_world import fresh

START = """
import gc, os, signal, sys
import pabal

servers, topic, log = sys.argv[1:]

class Recorder:
    def __init__(self):
        self.write, self.file = os.write, os.open(log, os.O_WRONLY | os.O_APPEND)

    def find_spec(self, name, path, target=None):
        self.write(self.file, f"{name}\\n".encode())

def record():
    sys.meta_path.insert(0, Recorder())

def shorten_the_exit():
    from pabal._host import ending
    ending.LONGEST = 0.1
"""
# Each program goes on to the exit after `record()`.
PROGRAMS = {
    "cluster": "cluster = pabal.Cluster(brokers=2); record()",
    "processes": "cluster = pabal.Cluster(isolation='process'); record()",
    "cluster with clients": """
cluster = pabal.Cluster()
clients = cluster.admin(), cluster.producer(), cluster.consumer("orders", group="tills")
clients[1].send("orders", "tea")
record()
""",
    "connected cluster": "cluster = pabal.Cluster.connect(servers); record()",
    "admin": "admin = pabal.Admin(servers); record()",
    "lingering record": """
producer = pabal.Producer(servers, linger_ms=3_600_000)
producer.send(topic, "tea")
record()
""",
    "refused record": """
producer = pabal.Producer(servers, linger_ms=3_600_000)
producer.send(topic, "x" * 2000)
record()
""",
    "undelivered record": """
cluster = pabal.Cluster()
producer = pabal.Producer(cluster.bootstrap_servers, linger_ms=3_600_000)
producer.send(topic, "tea")
cluster.broker(0).kill()
shorten_the_exit()
record()
""",
    "open transaction": """
producer = pabal.Producer(servers, transactional_id=topic)
producer.begin_transaction()
producer.send(topic, "tea")
record()
""",
    "collected producer": """
producer = pabal.Producer(servers, linger_ms=3_600_000)
producer.send(topic, "x" * 2000)
record()
del producer
gc.collect()
""",
    "idle consumer": "consumer = pabal.Consumer(servers, topic, group=topic); record()",
    "uncommitted poll": """
consumer = pabal.Consumer(servers, topic, group=topic)
while not consumer.poll(1):
    pass
record()
""",
    "abandoned loop": """
consumer = pabal.Consumer(servers, topic, group=topic)
for _ in consumer:
    record()
    sys.exit()
""",
    "collected consumer": """
consumer = pabal.Consumer(servers, topic, group=topic)
while not consumer.poll(1):
    pass
record()
del consumer
gc.collect()
""",
    "queue": "queue = pabal.Queue(servers, topic, group=topic); record()",
    "stream program": """
shop = pabal.Streams(topic)
shop.stream(topic, str).to(topic + "-copy")
running = shop.start(servers)
running.wait_until_caught_up()
record()
""",
    "worker": "worker = pabal.connect.Worker(servers); record()",
    "console": "console = pabal.Cluster.connect(servers).console(); record()",
    "SIGTERM in a run": """
def handle(_):
    record()
    signal.raise_signal(signal.SIGTERM)

pabal.Consumer(servers, topic, group=topic).run(handle)
""",
    "closing in a handler": """
producer = pabal.Producer(servers, linger_ms=3_600_000)
consumer = pabal.Consumer(servers, topic, group=topic)
signal.signal(signal.SIGTERM, lambda *_: (producer.close(), consumer.close(), sys.exit()))
for _ in consumer:
    producer.send(topic, "tea")
    record()
    signal.raise_signal(signal.SIGTERM)
""",
    "SIGTERM in a pool": """
import multiprocessing

def send():
    global producer
    producer = pabal.Producer(servers, linger_ms=3_600_000)
    producer.send(topic, "x" * 2000)
    record()

with multiprocessing.get_context("fork").Pool(1) as pool:
    pool.apply(send)
""",
    "fork": """
cluster = pabal.Cluster()
clients = cluster.admin(), cluster.producer(), cluster.consumer("orders", group="tills")
record()
if child := os.fork():
    os.waitpid(child, 0)
""",
}


@pytest.mark.parametrize("way", PROGRAMS)
def test_nothing_is_imported_late(cluster: pabal.Cluster, tmp_path: Path, way: str) -> None:
    topic = cluster.create_topic(fresh("late"), config={"max.message.bytes": 1000})
    topic.write(["tea", "coffee"])
    log = tmp_path / "imports"
    log.touch()
    program = f"{START}{PROGRAMS[way]}\n"
    command = [sys.executable, "-c", program, cluster.bootstrap_servers, topic.name, log]
    done = subprocess.run(command, capture_output=True, text=True, check=False)
    assert "Traceback" not in done.stderr
    assert log.read_text().split() == []
