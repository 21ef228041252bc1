"""No order of calls crashes or hangs the process, and Ctrl-C ends each wait."""

import contextlib
import os
import re
import signal
import subprocess
import sys
import threading
from concurrent.futures import ThreadPoolExecutor, wait
from pathlib import Path

import psutil
import pytest

import pabal
from pabal._base.real_time import is_true_by, monotonic
from pabal.cluster._process import ServerProcess
from support.seed import SEED

HERE = Path(__file__).parent
HOUR = 3600
ISOLATIONS = ["thread", "process"]


def output_of(*arguments) -> str:
    done = subprocess.run(
        [sys.executable, *map(str, arguments)], capture_output=True, text=True, check=False
    )
    assert done.returncode == 0, done.stdout + done.stderr
    return done.stdout


@pytest.fixture
def pool():
    with ThreadPoolExecutor(4) as threads:
        yield threads


@pytest.mark.slow
@pytest.mark.parametrize("seed", [SEED * 100, SEED * 100 + 51])
def test_random_calls_from_several_threads(seed):
    output = output_of(HERE / "random_calls.py", "--seed", seed, "--minutes", 0.12)
    assert re.search(r"of which [1-9]\d* returned", output), output


@pytest.mark.slow
@pytest.mark.parametrize(
    ("roles", "waits"),
    [
        (["broker", "clock", "admin"], ["admin.list_topics"]),
        (["producer", "member", "queue"], ["producer.send", "member.commit", "queue.close"]),
        pytest.param(
            ["cluster", "connected", "topic", "group"],
            ["cluster.topics", "topic.read"],
            marks=pytest.mark.exhaustive,
        ),
        pytest.param(
            ["transactions", "consumer", "program", "running"],
            ["transactions.begin_transaction", "program.start", "running.wait"],
            marks=pytest.mark.exhaustive,
        ),
    ],
    ids=lambda names: names[0],
)
def test_ctrl_c_ends_each_wait_for_paused_brokers(roles, waits):
    assert set(output_of(HERE / "interrupted_calls.py", *roles).split()) >= set(waits)


@pytest.mark.parametrize("isolation", ISOLATIONS)
@pytest.mark.parametrize("ending", ["close", "stop", "kill"])
def test_a_start_raises_if_another_thread_ends_the_broker(pool, isolation, ending):
    with pabal.Cluster(brokers=2, isolation=isolation) as cluster:
        for broker in cluster.brokers:
            broker.kill()
        starting = pool.submit(broker.start, timeout=HOUR)  # It waits for a majority.
        cluster.wait_until(lambda: broker.is_running)
        getattr(cluster if ending == "close" else broker, ending)()
        with pytest.raises(RuntimeError, match="broker 1 was stopped while it was starting"):
            starting.result()
        assert not broker.is_running


def test_several_threads_may_kill_one_server_at_once():
    together = threading.Barrier(8, timeout=30)

    def kill(server):
        together.wait()
        server.kill()
        return server.exit_code

    with ThreadPoolExecutor(together.parties) as pool:
        for _ in range(50):
            server = ServerProcess({})  # It exits for lack of settings, and its files stay open.
            assert is_true_by(monotonic() + 30, lambda ended=server: not ended.running)
            assert set(pool.map(kill, [server] * together.parties)) == {server.exit_code}


@pytest.mark.parametrize("isolation", ISOLATIONS)
def test_a_broker_serves_after_several_threads_have_restarted_it(pool, isolation):
    with pabal.Cluster(isolation=isolation) as cluster:
        orders = cluster.create_topic("orders")
        orders.write(["tea"])
        broker = cluster.broker(0)
        for restart in [pool.submit(broker.restart) for _ in range(8)]:
            error = restart.exception()
            assert error is None or "was stopped while it was starting" in str(error)
        assert broker.is_running
        assert orders.read().values == ["tea"]


def test_each_thread_that_closes_a_cluster_waits_for_its_end(pool, tmp_path):
    cluster = pabal.Cluster(brokers=3, data_dir=tmp_path)
    pool.submit(cluster.close)
    with pabal.Cluster() as other:
        other.wait_until(lambda: cluster.is_closed)
    cluster.close()
    assert not any(broker.is_running for broker in cluster.brokers)
    pabal.Cluster(brokers=3, data_dir=tmp_path).close()


def test_ctrl_c_stays_the_error_while_other_threads_end_the_cluster():
    together = threading.Barrier(8, timeout=30)

    def interrupt(cluster):
        with pytest.raises(KeyboardInterrupt), cluster:
            together.wait()
            raise KeyboardInterrupt

    with ThreadPoolExecutor(together.parties) as pool:
        for _ in range(200):
            list(pool.map(interrupt, [pabal.Cluster()] * together.parties))


def test_an_interrupted_close_leaves_no_broker_running(monkeypatch):
    cluster = pabal.Cluster(brokers=3)
    monkeypatch.setattr(cluster.broker(0), "stop", lambda: signal.default_int_handler(0, None))
    with pytest.raises(KeyboardInterrupt):
        cluster.close()
    assert not any(broker.is_running for broker in cluster.brokers)


def test_metrics_wait_for_another_thread_to_resume_the_broker(pool):
    with pabal.Cluster() as cluster:
        broker = cluster.broker(0)
        broker.pause()
        metrics = pool.submit(broker.metrics)
        assert not wait([metrics], timeout=0.2).done
        broker.resume()
        assert "pabal_topics" in metrics.result()


def test_an_advance_of_the_clock_goes_on_after_a_pause(pool):
    with pabal.Cluster() as cluster:
        cluster.clock._skips_checks = False  # So that the advance lasts.
        before = cluster.clock.timestamp()
        advancing = pool.submit(cluster.clock.advance, days=3)
        cluster.wait_until(lambda: cluster.clock.timestamp() > before + HOUR * 1000)
        cluster.broker(0).pause()
        wait([advancing], timeout=0.2)
        cluster.broker(0).resume()
        advancing.result()
        assert cluster.clock.timestamp() >= before + 72 * HOUR * 1000


@pytest.mark.exhaustive
def test_calls_give_up_on_a_broker_that_stays_paused(pool):
    with pabal.Cluster() as cluster:
        cluster.clock._skips_checks = False  # So that the advance lasts.
        before = cluster.clock.timestamp()
        advancing = pool.submit(cluster.clock.advance, days=36_000)
        cluster.wait_until(lambda: cluster.clock.timestamp() > before + HOUR * 1000)
        cluster.broker(0).pause()
        for call in (cluster.broker(0).metrics, advancing.result):
            with pytest.raises(RuntimeError, match="is paused"):
                call()


def client_threads() -> set[str]:
    names = {}
    for path in Path("/proc/self/task").glob("*/comm"):
        with contextlib.suppress(OSError):  # The thread has ended.
            names[path.parent.name] = path.read_text().strip()
    kinds = ("pabal-admin", "pabal-producer", "pabal-consumer")
    return {thread for thread, name in names.items() if name in kinds}


@pytest.mark.skipif(sys.platform != "linux", reason="the names of threads are read from /proc")
def test_closing_releases_threads_and_descriptors_under_waiting_calls(pool):
    with pabal.Cluster(isolation="process") as cluster:
        cluster.create_topic("orders")
        cluster.broker(0).pause()
        threads, descriptor_count = client_threads(), psutil.Process().num_fds()
        admin = cluster.admin(request_timeout_ms=HOUR * 1000)
        producer, consumer = cluster.producer(max_block_ms=HOUR * 1000), cluster.consumer()
        calls = [
            pool.submit(admin.list_topics, timeout=HOUR),
            pool.submit(producer.send, "orders", b"tea"),
            pool.submit(consumer.end_offsets, ("orders", 0)),
        ]
        cluster.wait_until(lambda: all(call.running() for call in calls))
        for client in (admin, producer, consumer):
            client.close()
        for call in calls:
            assert isinstance(call.exception(), RuntimeError | pabal.errors.KafkaError)
        cluster.wait_until(lambda: client_threads() <= threads)
        assert psutil.Process().num_fds() <= descriptor_count


def test_closing_a_consumer_drops_the_records_that_it_has_fetched_ahead(cluster):
    cluster.create_topic("ahead", partitions=1).write(["tea"] * 100)
    with cluster.consumer("ahead", since="earliest") as consumer:
        assert consumer.poll(timeout=60, limit=1)
        assert consumer.metrics()["buffered_bytes"] > 0
    assert consumer.metrics()["buffered_bytes"] == 0


BUSY_DAEMONS = """
import threading, time, pabal

def deserialize(data):
    begun.set()
    while True:
        time.sleep(0.001)  # Models a slow deserializer that keeps retaking the interpreter lock.

def start_clusters():
    while True:
        pabal.Cluster().close()

begun = threading.Event()
cluster = pabal.Cluster()
cluster.create_topic("orders").write(["tea"])
consumer = cluster.consumer("orders", since="earliest", value_deserializer=deserialize)
for work in (start_clusters, start_clusters, lambda: consumer.poll(timeout=3600)):
    threading.Thread(target=work, daemon=True).start()
begun.wait()
"""


@pytest.mark.slow
def test_the_interpreter_exits_while_daemons_deserialize_and_start_clusters(monkeypatch):
    monkeypatch.setitem(os.environ, "PYTHONMALLOC", "debug")  # It notices a free without the lock.
    output_of("-c", BUSY_DAEMONS)
