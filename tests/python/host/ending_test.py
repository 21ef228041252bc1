"""However a process ends, its records are delivered or reported."""

import asyncio
import gc
import subprocess
import sys
import threading
import warnings
import weakref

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
    "bound send": "send = connect().send; del producer; send(sys.argv[2], b'tea')",
    "dropped in a task": """
import asyncio
async def main():
    await pabal.aio.Producer(sys.argv[1], linger_ms=3_600_000).send(sys.argv[2], b"tea")
asyncio.run(main())
""",
    "dropped in a callback": """
import atexit
has_begun, may_end = threading.Event(), threading.Event()
atexit.register(may_end.set)
sent = connect().send(sys.argv[2] + "-other", b"first")
sent.add_done_callback(lambda _: (has_begun.set(), may_end.wait(), sent.result()))
sent.result(), has_begun.wait()
send()
del producer
""",
    "finalizer in a cycle": """
import gc
class Till:
    def __del__(self):
        self.producer.send(sys.argv[2], b"tea")
till = Till()
till.producer, till.itself = connect(), till
del producer, till
gc.collect()
""",
    "first used in an exit handler": "import atexit; atexit.register(lambda: send(connect()))",
    "in an earlier exit handler": """
import atexit
atexit.register(lambda: send(connect()))
connect().close()
""",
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
REFUSED = """
import asyncio, atexit, contextlib, multiprocessing, sys, threading, pabal

unwritten = open("report", "w")
atexit.register(unwritten.write, "done")
caught = contextlib.suppress(pabal.errors.KafkaError)

def connect():
    return pabal.Producer(sys.argv[1])

def send(producer):
    return producer.send("notes", "x" * 2000)

def own_cluster():
    cluster = pabal.Cluster()
    cluster.create_topic("notes", config={"max.message.bytes": 1000})
    return cluster

async def send_in_task():
    global kept
    return await (kept := pabal.aio.Producer(sys.argv[1])).send("notes", "x" * 2000)

async def await_in_task():
    with caught:
        await (await send_in_task())

async def drop_in_task():
    producer = pabal.aio.Producer(sys.argv[1])
    await producer.send_many("notes", ["x" * 2000])
    while producer.outstanding:
        await asyncio.sleep(0)

def caught_flush():
    with caught:
        p.flush()

def in_thread(function):
    (thread := threading.Thread(target=function)).start()
    thread.join()
"""
# Each ending, and whether the error of its send reaches the script.
REFUSALS = {
    "open": ("send(producer := connect())", False),
    "collected": ("send(connect())", False),
    "one line": ("pabal.Producer(sys.argv[1]).send('notes', 'x' * 2000)", False),
    "bound send": ("(send := connect().send)('notes', 'x' * 2000)", False),
    "exit handler": ("connect().close(); atexit.register(lambda: send(connect()))", False),
    "first exit handler": ("atexit.register(lambda: send(connect()))", False),
    "collected late": ("send(p := connect())\nwhile p.outstanding: pass\ndel p", False),
    "thread": ("threading.Thread(target=send, args=[producer := connect()]).start()", False),
    "task": ("asyncio.run(send_in_task())", False),
    "thread of collected": ("p = connect(); in_thread(lambda: send(p)); del p", False),
    "task of collected": ("asyncio.run(drop_in_task())", False),
    "one of two threads": (
        "in_thread(lambda p=(producer := connect()): send(p).exception())\n"
        "in_thread(lambda: send(producer))",
        False,
    ),
    "exit": ("with connect() as producer: send(producer); sys.exit(0)", False),
    "cluster": ("with own_cluster() as cluster: send(producer := cluster.producer())", False),
    "worker": (
        "worker = multiprocessing.get_context('fork').Process(target=lambda: send(connect()))\n"
        "worker.start(); worker.join(); sys.exit(worker.exitcode)",
        False,
    ),
    "result": ("with caught: send(producer := connect()).result()", True),
    "result of collected": ("with caught: send(connect()).result()", True),
    "results of many collected": (
        "for sent in [send(connect()) for _ in range(40)]: sent.exception()",
        True,
    ),
    "result in thread": ("p = connect(); in_thread(lambda: send(p).exception())", True),
    "result beside thread": (
        "p = connect(); in_thread(lambda: p.send('notes', 'x')); send(p).exception()",
        True,
    ),
    "result in task": ("asyncio.run(await_in_task())", True),
    "flush for thread": (
        "p = connect(); in_thread(lambda: send(p))\nwith caught: p.flush()\ndel p",
        True,
    ),
    "flush in thread": (
        "send(p := connect()); in_thread(caught_flush)",
        True,
    ),
    "callback": ("send(producer := connect()).add_done_callback(lambda f: f.exception())", True),
    "flush": ("with caught: send(producer := connect()); producer.flush()", True),
    "close": ("with caught, connect() as producer: send(producer)", True),
    "in cluster": (
        "with own_cluster() as c, caught: send(p := c.producer()).result()",
        True,
    ),
}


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


@pytest.mark.parametrize("way", REFUSALS)
def test_a_script_fails_if_the_error_of_a_send_has_never_reached_it(cluster, tmp_path, way):
    cluster.create_topic("notes", config={"max.message.bytes": 1000}, exist_ok=True)
    ending, is_reached = REFUSALS[way]
    command = [sys.executable, "-c", REFUSED + ending, cluster.bootstrap_servers]
    done = subprocess.run(command, cwd=tmp_path, capture_output=True, timeout=60, check=False)
    assert done.returncode == (0 if is_reached else 1), done.stderr
    assert (b"exiting with status 1: 1 record was not delivered" in done.stderr) != is_reached
    assert (tmp_path / "report").read_text() == "done"


def test_the_exit_leaves_no_thread_within_a_warning(cluster, tmp_path):
    """Python holds a lock while it shows a warning, and the exit stops threads where they are."""
    cluster.create_topic("notes", config={"max.message.bytes": 1000}, exist_ok=True)
    code = """
import _thread, os, warnings
main = threading.get_ident()
warnings.showwarning = lambda *_: threading.get_ident() == main or os._exit(3)

def start_and_join(function, arguments):
    in_thread(lambda: function(*arguments))

_thread.start_new_thread = start_and_join
send(pabal.Producer(sys.argv[1], linger_ms=3_600_000))
"""
    command = [sys.executable, "-c", REFUSED + code, cluster.bootstrap_servers]
    done = subprocess.run(command, cwd=tmp_path, capture_output=True, timeout=60, check=False)
    assert done.returncode == 1, done.stderr


def test_the_exit_waits_for_the_callbacks_of_a_dropped_producer(cluster, tmp_path):
    code = """
import time
def report(sent):
    time.sleep(0.001)
    print(sent.result().offset, file=sys.stderr)
connect()
for _ in range(200):
    producer.send(sys.argv[2], b"tea", partition=0).add_done_callback(report)
del producer
"""
    topic = cluster.create_topic(fresh())
    said = stderr_of(tmp_path, START + code, cluster.bootstrap_servers, topic.name)
    assert said.split() == [str(offset) for offset in range(200)]


def test_the_exit_waits_for_a_callback_that_is_added_after_the_drop(cluster, tmp_path):
    code = """
import time
def report(_):
    time.sleep(0.2)
    print("sent", file=sys.stderr)
pabal.Producer(sys.argv[1]).send(sys.argv[2], b"tea").add_done_callback(report)
"""
    topic = cluster.create_topic(fresh())
    assert stderr_of(tmp_path, START + code, cluster.bootstrap_servers, topic.name) == "sent\n"


def test_a_script_fails_if_its_loop_ends_before_the_callback_of_a_refused_record(cluster, tmp_path):
    cluster.create_topic("notes", config={"max.message.bytes": 1000}, exist_ok=True)
    code = """
async def main():
    producer = pabal.aio.Producer(sys.argv[1], linger_ms=3_600_000)
    return await producer.send("notes", "x" * 2000)
loop = asyncio.new_event_loop()
loop.run_until_complete(main()).add_done_callback(lambda sent: sent.exception())
loop.close()
"""
    command = [sys.executable, "-c", REFUSED + code, cluster.bootstrap_servers]
    done = subprocess.run(command, cwd=tmp_path, capture_output=True, timeout=60, check=False)
    assert done.returncode == 1, done.stderr


def test_the_thread_that_drops_a_producer_runs_none_of_its_callbacks(cluster):
    topic, threads = cluster.create_topic(fresh()), []
    for _ in range(50):
        producer = pabal.Producer(cluster, linger_ms=3_600_000)
        sent = producer.send(topic, "tea")
        sent.add_done_callback(lambda _: threads.append(threading.current_thread()))
        sent.result()
        del producer
    cluster.wait_until(lambda: len(threads) == 50)
    assert threading.current_thread() not in threads


@pytest.mark.parametrize("count", [0, 1])
def test_a_dropped_producer_of_asyncio_stops_while_its_loop_goes_on(cluster, count):
    topic = cluster.create_topic(fresh())

    async def main():
        producer = pabal.aio.Producer(cluster)
        core = weakref.ref(producer._core)
        sent = [await producer.send(topic, "tea") for _ in range(count)]
        with warnings.catch_warnings(action="ignore", category=ResourceWarning):
            del producer
        await asyncio.gather(*sent)
        await asyncio.to_thread(cluster.wait_until, lambda: core() is None)

    asyncio.run(main())
    assert topic.read().values == ["tea"] * count


def test_a_producer_of_asyncio_still_works_if_a_finalizer_has_revived_it(cluster):
    topic, revived = cluster.create_topic(fresh()), []

    class Till:
        def __init__(self):
            self.producer, self.itself = pabal.aio.Producer(cluster), self

        def __del__(self):
            revived.append(self.producer)

    async def main():
        Till()
        gc.collect()
        await asyncio.sleep(0)
        async with asyncio.timeout(30), revived[0] as producer:
            await producer.send_and_wait(topic, "tea")
            await producer.send_and_wait(topic, "coffee")

    asyncio.run(main())
    assert topic.read().values == ["tea", "coffee"]


def test_a_dropped_producer_logs_a_failure_while_the_program_goes_on(cluster, caplog):
    cluster.create_topic("notes", config={"max.message.bytes": 1000}, exist_ok=True)
    with warnings.catch_warnings(action="ignore", category=ResourceWarning):
        sent = pabal.Producer(cluster, linger_ms=3_600_000).send("notes", "x" * 2000)
    cluster.wait_until(lambda: "records were not delivered" in caplog.text)
    assert sent.exception()


def test_the_status_of_pytest_stays_that_of_its_tests(cluster, tmp_path):
    cluster.create_topic("notes", config={"max.message.bytes": 1000}, exist_ok=True)
    send = f"pabal.Producer({cluster.bootstrap_servers!r}).send('notes', 'x' * 2000)"
    (tmp_path / "test_it.py").write_text(f"import pabal\ndef test_it(): {send}")
    command = [sys.executable, "-m", "pytest"]
    subprocess.run(command, cwd=tmp_path, capture_output=True, timeout=60, check=True)


def test_clients_end_before_their_cluster_and_consumers_before_producers(tmp_path):
    assert stderr_of(tmp_path, OWN_CLUSTER, tmp_path / "data") == ""
    with pabal.Cluster(data_dir=tmp_path / "data") as reopened:
        assert reopened.topic("bills").read().values == ["tea", "coffee", "closed"]
        assert reopened.group("tills").lag == 0
