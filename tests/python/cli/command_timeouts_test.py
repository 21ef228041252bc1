"""A command ends by its ``--timeout`` when the broker stops answering halfway."""

from __future__ import annotations

import subprocess
import sys
from collections.abc import Iterator
from contextlib import contextmanager
from subprocess import PIPE

import pytest

import pabal
from support.clients_world import eventually

# Less than any time that clients wait by default.
LONGEST = 28


@pytest.fixture
def cluster() -> Iterator[pabal.Cluster]:
    with pabal.Cluster() as running:
        running.create_topic("orders")
        yield running


@contextmanager
def started(line: str, cluster: pabal.Cluster) -> Iterator[subprocess.Popen[bytes]]:
    words = [sys.executable, "-m", "pabal", *line.split(), "-b", cluster.bootstrap_servers]
    with subprocess.Popen(
        [*words, "--timeout", "3"], 0, stdin=PIPE, stdout=PIPE, stderr=PIPE
    ) as run:
        try:
            yield run
        finally:
            run.kill()


def test_produce(cluster: pabal.Cluster) -> None:
    with started("produce orders", cluster) as command, cluster.admin() as admin:
        assert command.stdin
        command.stdin.write(b"tea\n")
        eventually(lambda: admin.list_offsets("orders") == {("orders", 0): 1})
        cluster.broker(0).pause()
        _, error = command.communicate(b"milk\ncake\n", LONGEST)
    assert command.returncode == 1
    assert b": not acknowledged in time; also failed: line" in error


def test_consume(cluster: pabal.Cluster) -> None:
    with cluster.producer() as producer:
        producer.send_many("orders", [bytes(100_000)] * 100).result()
    small = "-X fetch.max.bytes=1024 -X max.partition.fetch.bytes=1024"
    with started(f"consume orders --group kitchen {small}", cluster) as command:
        assert command.stdout
        command.stdout.read(1)  # The command now waits for room in the pipe.
        cluster.broker(0).pause()
        _, error = command.communicate(timeout=LONGEST)
    assert command.returncode == 1
    assert error.startswith(b"pabal: ")
