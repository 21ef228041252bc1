"""The interpreter exits while threads are in calls: without a crash, and without hanging."""

from __future__ import annotations

import socket
import subprocess
import sys
import threading

import pytest

import pabal

DAEMONS = """
import sys, threading, time
import pabal

servers, ends = sys.argv[1], sys.argv[2]
producer = pabal.Producer(servers, linger_ms=1)
consumer = pabal.Consumer("busy", bootstrap_servers=servers, group="busy")
alone = pabal.Consumer("busy", bootstrap_servers=servers)
admin = pabal.Admin(servers)
begun = [threading.Event() for _ in range(6)]

def again_and_again(number, call):
    while True:
        try:
            call()
        except RuntimeError as error:  # The exit closed the client.
            if "closed" not in str(error):
                raise
            return
        finally:
            begun[number].set()

for number, call in enumerate((
    lambda: producer.send("busy", b"v").result(30),
    lambda: producer.send_many("busy", [b"v"] * 1000),
    lambda: producer.send("busy", b"v").add_done_callback(lambda future: future.result()),
    lambda: consumer.poll(timeout=60),
    lambda: alone.poll_arrow(timeout=60),
    lambda: admin.list_topics(timeout=60),
)):
    threading.Thread(target=again_and_again, args=(number, call), daemon=True).start()
for event in begun[:3] + begun[5:]:
    assert event.wait(60)
if ends == "error":
    raise SystemExit(3)
"""

CLUSTER = """
import threading
import pabal

cluster = pabal.Cluster()
cluster.create_topic("busy")
reader = cluster.consumer("busy")
writer = cluster.producer()
waits = threading.Event()

def read():
    waits.set()
    reader.poll(timeout=60)

def write():
    while True:
        writer.send("busy", b"v")

def write_objects():  # The core calls Python to convert these.
    from datetime import datetime
    while True:
        writer.send("busy", {"at": datetime.now()}, timestamp=datetime.now())

for call in (read, write, write_objects):
    threading.Thread(target=call, daemon=True).start()
waits.wait(60)
"""

# Daemon threads that handle no errors.
CARELESS = """
import threading
import pabal

cluster = pabal.Cluster()
cluster.create_topic("busy")
reader = cluster.consumer("busy", group="busy", since="latest")
writer = cluster.producer()
admin = cluster.admin()
calls = (
    lambda: reader.poll(timeout=0.05),
    lambda: writer.send("busy", b"v").result(),
    lambda: writer.send_many("busy", [b"v"] * 100).result(),
    lambda: admin.list_topics(),
    lambda: cluster.topics(),
    lambda: cluster.topic("busy").describe(),
    cluster.broker(0).metrics,
)
begun = [threading.Event() for _ in calls]

def again_and_again(call, event):
    while True:
        call()
        event.set()

for call, event in zip(calls, begun):
    threading.Thread(target=again_and_again, args=(call, event), daemon=True).start()
for event in begun:
    assert event.wait(60)
"""


@pytest.mark.parametrize("ends", ["well", "error"])
def test_exit_during_calls_of_daemon_threads(ends: str) -> None:
    with pabal.Cluster() as cluster:
        cluster.create_topic("busy", partitions=2)
        for _ in range(3):
            done = subprocess.run(
                [sys.executable, "-c", DAEMONS, cluster.bootstrap_servers, ends],
                capture_output=True,
                text=True,
                check=False,
                timeout=120,
            )
            assert (done.returncode, done.stdout) == (3 if ends == "error" else 0, ""), done.stderr
            assert "Fatal" not in done.stderr, done.stderr


def test_exit_with_a_cluster_in_the_same_process() -> None:
    for _ in range(3):
        done = subprocess.run(
            [sys.executable, "-c", CLUSTER],
            capture_output=True,
            text=True,
            check=False,
            timeout=120,
        )
        assert done.returncode == 0, done.stderr
        assert "Fatal" not in done.stderr, done.stderr


def test_daemon_threads_print_no_traceback() -> None:
    for _ in range(3):
        done = subprocess.run(
            [sys.executable, "-X", "dev", "-c", CARELESS],
            capture_output=True,
            text=True,
            check=False,
            timeout=120,
        )
        assert (done.returncode, done.stdout, done.stderr) == (0, "", "")


def test_an_admin_closed_by_another_thread() -> None:
    # A port that accepts connections and never answers.
    with socket.create_server(("127.0.0.1", 0)) as silent:
        admin = pabal.Admin(f"127.0.0.1:{silent.getsockname()[1]}", request_timeout_ms=2000)
        raised: list[Exception] = []

        def ask() -> None:
            try:
                admin.list_topics(timeout=3600)
            except RuntimeError as error:
                raised.append(error)

        threads = [threading.Thread(target=ask) for _ in range(2)]
        for thread in threads:
            thread.start()
        connection, _ = silent.accept()
        with connection:
            admin.close()
            for thread in threads:
                thread.join(20)
        assert [str(error) for error in raised] == ["the client is closed"] * 2
