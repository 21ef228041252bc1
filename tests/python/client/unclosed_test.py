"""Producers that were not closed deliver their records, or report those that they lost."""

# The warning may come from the statement that drops a producer, or from the collection after it.
# ruff: noqa: PT031
from __future__ import annotations

import contextlib
import gc
import socket
import subprocess
import sys
import time
from collections.abc import Iterator

import pytest

import pabal
from pabal import errors

# Exits without closing its producers, in the way that argv[2] names.
SCRIPT = """
import os, signal, sys, threading
import pabal

servers, how = sys.argv[1:]
if how == "silent":
    producer = pabal.Producer(servers, linger_ms=60_000)
    producer.send("kept", b"v")
elif how == "left":
    pabal.Producer(servers, linger_ms=60_000).send("kept", b"v")
"""

INTERRUPTED = """
import os, signal, sys, threading
from unittest import mock
import pabal

# Whatever an ordinary exit waits for would take an hour.
mock.patch.multiple("pabal._host.ending", LONGEST=3600, BRIEF=0.2).start()
config = {"broker.session.timeout.ms": 3_600_000}
cluster = pabal.Cluster(brokers=3, isolation=sys.argv[1], config=config, timeout=3600)
cluster.create_topic("stuck", replication_factor=3)
producer = cluster.producer(delivery_timeout_ms=3_600_000)
producer.send("stuck", b"v").result(30)
reader = cluster.consumer("stuck", group="stuck", auto_offset_reset="earliest")
reader.poll(timeout=30)
for broker in (0, 1):
    cluster.broker(broker).kill()
futures = [producer.send("stuck", b"v") for _ in range(5)]
threading.Timer(0.5, os.kill, (os.getpid(), signal.SIGINT)).start()
try:
    if sys.argv[2] == "with":
        with producer:
            futures[0].result()
    else:
        futures[0].result()
finally:
    os.write(1, b"interrupted")
"""


def offsets(topic: pabal.Topic, end: int) -> int:
    deadline = time.monotonic() + 30
    while (now := topic.offsets()[0][1]) < end and time.monotonic() < deadline:
        time.sleep(0.005)
    return now


def test_a_collected_producer_delivers_its_records() -> None:
    with pabal.Cluster() as cluster:
        topic = cluster.create_topic("orders")
        with pytest.warns(ResourceWarning, match="unclosed producer: 1 record to orders"):
            cluster.producer(linger_ms=60_000).send("orders", b"tea")
            gc.collect()
        assert offsets(topic, 1) == 1
        with pytest.warns(ResourceWarning, match="unclosed producer: 3 records to orders"):
            sent = cluster.producer(linger_ms=60_000).send_many("orders", [b"tea"] * 3)
            gc.collect()
        assert sent.result(30) == 3


def test_futures_and_their_callbacks_outlive_the_producer() -> None:
    with pabal.Cluster() as cluster:
        cluster.create_topic("orders")
        offsets: list[int] = []
        with pytest.warns(ResourceWarning, match="unclosed producer"):
            future = cluster.producer(linger_ms=60_000).send("orders", b"tea")
            gc.collect()
            future.add_done_callback(lambda done: offsets.append(done.result().offset))
        assert future.result(30).offset == 0
        deadline = time.monotonic() + 30
        while not offsets and time.monotonic() < deadline:
            time.sleep(0.005)
        assert offsets == [0]


def test_a_bound_send_keeps_its_producer() -> None:
    with pabal.Cluster() as cluster:
        cluster.create_topic("orders")
        send = cluster.producer().send
        assert [send("orders", b"tea").result(30).offset for _ in range(3)] == [0, 1, 2]


def test_a_collected_producer_without_records_does_not_warn() -> None:
    with pabal.Cluster() as cluster:
        producer = cluster.producer()
        producer.send("orders", b"tea").result(30)
        del producer
        gc.collect()


def test_a_record_of_an_unfinished_transaction_is_not_delivered() -> None:
    with pabal.Cluster() as cluster:
        producer = cluster.producer(transactional_id="till")
        producer.begin_transaction()
        producer.send("orders", b"tea")
        del producer
        gc.collect()
        with cluster.consumer("orders", auto_offset_reset="earliest") as reader:
            reader.seek_to_beginning()
            with cluster.producer(transactional_id="till") as other:
                other.begin_transaction()
                other.abort_transaction()
        with cluster.consumer(
            "orders", auto_offset_reset="earliest", isolation_level="read_committed"
        ) as reader:
            assert reader.poll(timeout=0.5) == []


@pytest.mark.parametrize("how", ["silent", "left"])
def test_records_are_delivered_before_the_interpreter_exits(how: str) -> None:
    with pabal.Cluster() as cluster:
        topic = cluster.create_topic("kept")
        done = subprocess.run(
            [sys.executable, "-c", SCRIPT, cluster.bootstrap_servers, how],
            capture_output=True,
            text=True,
            check=False,
            timeout=120,
        )
        assert (done.returncode, done.stdout, done.stderr) == (0, "", "")
        assert topic.offsets() == ((0, 1),)


@pytest.mark.parametrize("isolation", ["thread", "process"])
@pytest.mark.parametrize("form", ["with", "bare"])
def test_ctrl_c_exits_at_once_and_reports_lost_records(isolation: str, form: str) -> None:
    process = subprocess.Popen(
        [sys.executable, "-c", INTERRUPTED, isolation, form],
        stdout=subprocess.PIPE,
        stderr=subprocess.PIPE,
    )
    assert process.stdout is not None
    assert process.stdout.read(11) == b"interrupted"
    _, said = process.communicate(timeout=120)
    text = said.decode()
    assert "KeyboardInterrupt" in text
    assert "5 records to stuck" in text


@pytest.fixture(params=["silent", "full"])
def silent_address(request: pytest.FixtureRequest) -> Iterator[str]:
    """An address that accepts connections but never answers, or whose backlog is full."""
    with contextlib.ExitStack() as held:
        server = held.enter_context(socket.socket())
        server.bind(("127.0.0.1", 0))
        server.listen(0 if request.param == "full" else 16)
        for _ in range(3 if request.param == "full" else 0):
            waiting = held.enter_context(socket.socket())
            waiting.setblocking(False)
            waiting.connect_ex(server.getsockname())
        yield f"127.0.0.1:{server.getsockname()[1]}"


def test_exit_does_not_wait_for_unreachable_brokers(silent_address: str) -> None:
    patient = {"bootstrap_servers": silent_address, "request_timeout_ms": 3_600_000}
    producer = pabal.Producer(max_block_ms=200, delivery_timeout_ms=7_200_000, **patient)
    with pytest.raises(errors.RequestTimedOutError):
        producer.send("orders", b"tea")
    reader = pabal.Consumer(default_api_timeout_ms=200, **patient)
    with pytest.raises(errors.KafkaError):
        reader.subscribe("orders")
    producer.close()
    reader.close(timeout=3600)
