"""Signal handlers and second threads meet a cluster in the middle of a call."""

import random
import signal
import sys
from concurrent.futures import ThreadPoolExecutor
from contextlib import suppress

import pytest

import pabal
from pabal._host.signals import handled_by
from support.clients_world import PATIENCE, eventually, fresh
from support.seed import SEED

FILES = ("faults/table.py", "cluster/broker.py", "cluster/process.py", "cluster/local_backend.py")


def signal_at(step, call, files=FILES):
    """Makes the call, with a signal before its nth line in the files. Counts these lines."""
    count = 0

    def trace(frame, event, _):
        nonlocal count
        if not frame.f_code.co_filename.endswith(files):
            return None
        count += event == "line"
        if event == "line" and count == step:
            signal.raise_signal(signal.SIGUSR2)
        return trace

    earlier = sys.gettrace()
    sys.settrace(trace)
    try:
        call()
    finally:
        sys.settrace(earlier)
    return count


def expire(*_):
    raise TimeoutError("the task is late")


def set_fault(cluster):
    return lambda: cluster.fail("Fetch", error="NotLeaderOrFollower").end()


def pause(cluster):
    return cluster.broker(0).pause


def start(cluster):
    cluster.broker(0).kill()
    return cluster.broker(0).start


@pytest.mark.parametrize("most", [6, pytest.param(1000, marks=pytest.mark.exhaustive)])
@pytest.mark.parametrize("isolation", ["thread", "process"])
@pytest.mark.parametrize("prepare", [set_fault, pause, start])
def test_a_handler_closes_the_cluster_at_any_line(prepare, isolation, most):
    with pabal.Cluster(isolation=isolation) as cluster:
        cluster.fail("Produce", error="NotEnoughReplicas")
        steps = range(1, signal_at(0, prepare(cluster)) + 1)
    for step in random.Random(SEED).sample(steps, min(most, len(steps))):
        with pabal.Cluster(isolation=isolation) as cluster:
            cluster.fail("Produce", error="NotEnoughReplicas")
            broker, directory, closed = cluster.broker(0), cluster.data_dir, []
            call = prepare(cluster)
            with (
                handled_by(lambda *_: closed.append(cluster.close()), signal.SIGUSR2),  # noqa: B023
                suppress(RuntimeError, ValueError),  # The cluster, or one of its files, is closed.
            ):
                signal_at(step, call)
            if closed:  # The number of lines in a wait varies.
                assert not broker.is_running, step
                assert not directory.exists(), step


def test_a_wait_passes_on_the_timeout_of_a_handler(cluster):
    topic = cluster.create_topic(fresh())
    topic.write(["tea"])
    with handled_by(expire, signal.SIGUSR2), pytest.raises(TimeoutError, match=r"^the task is"):
        topic.wait_for(where=lambda _: signal.raise_signal(signal.SIGUSR2), timeout=PATIENCE)


def test_a_read_passes_on_the_timeout_of_a_handler(cluster):
    topic = cluster.create_topic(fresh())
    topic.write(["tea"])
    files = ("search/reader.py",)
    for step in range(1, signal_at(0, topic.read, files), 7):
        raised = []
        with handled_by(expire, signal.SIGUSR2):
            try:
                count = signal_at(step, topic.read, files)
            except TimeoutError as error:
                raised.append(str(error))
        assert raised == ["the task is late"] or count < step


@pytest.mark.parametrize("isolation", ["thread", "process"])
def test_a_second_start_waits_until_the_broker_serves(isolation):
    with pabal.Cluster(brokers=3, isolation=isolation) as cluster, ThreadPoolExecutor() as pool:
        for broker in cluster.brokers:
            broker.kill()
        broker = cluster.broker(0)
        first = pool.submit(broker.start)  # It needs a second broker for a majority.
        eventually(lambda: broker.is_running)
        second = pool.submit(broker.start)
        eventually(lambda: "unlocked" not in repr(broker._awaiting))
        with pytest.raises(TimeoutError, match="broker 0 is still starting"):
            broker.start(timeout=0.2)
        assert not second.done()
        cluster.start()
        assert (first.result(), second.result(), broker.is_running) == (None, None, True)


def test_metrics_of_a_stopped_broker_advise_a_restart():
    with pabal.Cluster() as cluster:
        cluster.broker(0).stop()
        with pytest.raises(RuntimeError, match=r"broker 0 is not running: call restart\(\) first"):
            cluster.broker(0).metrics()
