"""Several jobs that kill their workers cost no other job its last try."""

import subprocess
import sys

import pytest

from support.clients_world import PATIENCE, fresh

WORKER = """
import os, sys, time, pabal

def work(job):
    if job.value == b"bad":
        time.sleep(float(sys.argv[3]))
        os._exit(9)

with pabal.Queue(sys.argv[1], sys.argv[2], group=sys.argv[2]) as queue:
    queue.run(work, concurrency=8, until_empty=True)
"""


@pytest.mark.parametrize("seconds_to_crash", [0, 0.05])
def test_only_the_jobs_that_kill_become_dead_letters(cluster, seconds_to_crash):
    topic = cluster.create_topic(fresh(), partitions=6)
    with cluster.producer() as producer:
        for number in range(400):
            value = b"bad" if number % 67 == 20 else b"good"
            producer.send(topic, value, partition=number % 6)
    cluster.queue(topic, group=topic.name).close()
    arguments = [cluster.bootstrap_servers, topic.name, str(seconds_to_crash)]
    command = [sys.executable, "-c", WORKER, *arguments]
    while status := subprocess.run(command, timeout=PATIENCE, check=False).returncode:
        assert status == 9
    letters = cluster.topic(f"dlq.{topic.name}").read()
    assert [letter.value for letter in letters] == ["bad"] * 6
