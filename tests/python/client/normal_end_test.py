"""A program that ends normally commits what it has polled, and any other skips no record."""

import signal
import subprocess
import sys
from contextlib import suppress
from operator import attrgetter

import pytest

from support.clients_world import PATIENCE, fresh

START = """
import asyncio, signal, sys, threading, pabal
from signal import SIGTERM
consumer = pabal.Consumer(*sys.argv[1:], group=sys.argv[2], since="earliest")

def work(interrupt=int, order=iter):
    for record in order(consumer.poll(60)):
        if record.offset == 9:
            interrupt()

def sorted_by_offset(records):
    return sorted(records, key=lambda record: record.offset)

def terminated(handler):
    signal.signal(SIGTERM, handler)
    work(lambda: signal.raise_signal(SIGTERM), list)

def reset_and_close(*_):
    signal.signal(SIGTERM, signal.SIG_DFL)
    consumer.close()
    sys.exit(0)

class Closer:
    def __call__(self, *_):
        reset_and_close()
"""
NORMAL = {
    "last line": "work()",
    "exit after a commit": "with consumer: work(); consumer.commit(); sys.exit(0)",
    "exit after the block": "with consumer: work()\nsys.exit(0)",
    "arrow": "with consumer: consumer.poll_arrow(60)",
    "break": "for record in consumer:\n if record.offset == 9: break",
    "to_thread": "with consumer: list(asyncio.run(asyncio.to_thread(consumer.poll, 60)))",
    "flag": "with consumer: terminated(lambda *_: None)",
    "flag, unclosed": "terminated(lambda *_: None)",
}
IN_DOUBT = {
    "exit": "with consumer: work(); sys.exit(0)",
    "exit in try": "try: work(); sys.exit()\nfinally: consumer.close()",
    "exit in a loop over a copy": "with consumer: work(sys.exit, sorted_by_offset)",
    "failure": "with consumer: work(); sys.exit(1)",
    "unknown status": "work(); sys.exit('the database is down')",
    "exit in the loop": "with consumer: work(sys.exit)",
    "exit after an error": "with consumer:\n try: work(); 1 / 0\n except Exception: sys.exit()",
    "exit in a handler": "with consumer: terminated(lambda *_: sys.exit(0))",
    "exit in a handler, unclosed": "terminated(lambda *_: sys.exit(0))",
    "late handler": "with consumer:\n work(); signal.signal(SIGTERM, lambda *_: sys.exit(0))\n"
    " signal.raise_signal(SIGTERM)",
    "handler that resets": "terminated(reset_and_close)",
    "handler object": "terminated(Closer())",
    "failed thread": "with consumer:\n thread = threading.Thread(target=work, args=[sys.exit])\n"
    " thread.start(); thread.join()",
}


@pytest.fixture
def topic(cluster):
    created = cluster.create_topic(fresh(), partitions=1)
    with cluster.producer(linger_ms=3_600_000) as producer:
        producer.send_many(created, [b"tea"] * 10)
    return created.name


@pytest.fixture
def ctrl_c():
    previous = signal.signal(signal.SIGINT, signal.default_int_handler)
    yield lambda: signal.raise_signal(signal.SIGINT)
    signal.signal(signal.SIGINT, previous)


def member(cluster, topic):
    return cluster.consumer(topic, group=topic, since="earliest")


@pytest.mark.parametrize("way", NORMAL | IN_DOUBT)
def test_the_end_of_a_script(cluster, topic, way):
    code = START + (NORMAL | IN_DOUBT)[way]
    command = [sys.executable, "-c", code, cluster.bootstrap_servers, topic]
    said = subprocess.run(command, capture_output=True, text=True, timeout=90, check=False).stderr
    if way in NORMAL:
        assert (cluster.group(topic).lag, said) == (0, "")
    else:
        assert cluster.group(topic).lag == 10
        assert f"will read {topic}-0 from offset 0 again" in said or way == "failed thread"


def test_a_script_that_catches_an_error_and_never_closes(cluster, topic):
    code = f"{START}\ntry: work(lambda: 1 / 0)\nexcept ZeroDivisionError: pass"
    command = [sys.executable, "-c", code, cluster.bootstrap_servers, topic]
    subprocess.run(command, timeout=90, check=True)
    assert cluster.group(topic).lag == 10


@pytest.mark.parametrize(
    "handle",
    [
        lambda batch: batch[:5] + batch[5:],
        lambda batch: [batch[index] for index in range(10)],
        lambda batch: [batch.pop() for _ in range(10)],
        lambda batch: list(reversed(batch)),
        lambda batch: batch.copy(),
        lambda batch: sum([batch], []),  # noqa: RUF017 - the addition is under test
    ],
)
def test_any_way_through_a_batch_finishes_it(cluster, topic, handle):
    with member(cluster, topic) as consumer:
        batch = consumer.poll(PATIENCE)
        assert any(record.value for record in batch)
        assert len(handle(batch)) == 10
    assert cluster.group(topic).lag == 0


@pytest.mark.parametrize("records", ["poll", "sorted", "loop", "read"])
def test_ctrl_c_that_is_caught_skips_no_record(cluster, topic, ctrl_c, records):
    with member(cluster, topic) as consumer, suppress(KeyboardInterrupt):
        for record in {
            "poll": lambda: consumer.poll(PATIENCE),
            "sorted": lambda: sorted(consumer.poll(PATIENCE), key=attrgetter("offset")),
            "loop": lambda: consumer,
            "read": consumer.read,
        }[records]():
            if record.offset == 3:
                ctrl_c()
    assert cluster.group(topic).lag == (7 if records in ("loop", "read") else 10)


def test_ctrl_c_before_the_last_poll_is_forgotten(cluster, topic, ctrl_c):
    with member(cluster, topic) as consumer:
        consumer.poll(PATIENCE, limit=1)
        with suppress(KeyboardInterrupt):
            ctrl_c()
        consumer.poll(PATIENCE)
        assert signal.getsignal(signal.SIGINT) is signal.default_int_handler
    assert cluster.group(topic).lag == 0


@pytest.mark.usefixtures("ctrl_c")
def test_work_that_sets_a_handler_is_committed(cluster, topic):
    with member(cluster, topic) as consumer:
        consumer.poll(PATIENCE)
        signal.signal(signal.SIGINT, signal.default_int_handler)  # As asyncio.run does.
    assert cluster.group(topic).lag == 0


def test_a_native_handler_in_front_of_the_counter_is_called_once(cluster, topic):
    code = f"""{START}
import faulthandler
signal.signal(SIGTERM, lambda *_: print("handled"))
consumer.poll(60, limit=1)
faulthandler.register(SIGTERM, sys.stdout, all_threads=False, chain=True)
consumer.poll(60)
signal.raise_signal(SIGTERM)
"""
    command = [sys.executable, "-c", code, cluster.bootstrap_servers, topic]
    printed = subprocess.check_output(command, text=True, timeout=90)
    assert (printed.count("Stack"), printed.count("handled")) == (1, 1)


def test_the_command_commits_nothing_that_it_could_not_write(cluster, topic, tmp_path):
    consume = f"-m pabal consume {topic} --group {topic} -b {cluster.bootstrap_servers}"
    script = f'ulimit -f 0; unset PYTHONUNBUFFERED; exec "$0" -B {consume} > orders'
    command = ["sh", "-c", script, sys.executable]
    assert subprocess.run(command, cwd=tmp_path, capture_output=True, check=False).returncode
    assert cluster.group(topic).lag == 10
