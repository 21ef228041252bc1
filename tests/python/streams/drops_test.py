"""No row disappears unseen: it is counted, logged and sent to the dead letters."""

import logging
import re
import threading
import time

import pytest

import pabal
from pabal.streams import (
    FailedRecordError,
    Streams,
    StreamsError,
    TestDriver,
    col,
    hopping,
    tumbling,
)
from pabal.streams._live import log_warnings
from python.streams.live import START, eventually

STEP = "group_by(value).tumbling(1s).agg(n)"


def counting(window=None, idle=None, **options):
    program = Streams("count", **options)
    rows = program.stream("in", str, idle=idle).group_by("value")
    rows.window(window or tumbling(1), grace=0).agg(n=col("value").len()).to("out")
    return program


def values(cluster, topic):
    with cluster.admin() as admin, cluster.consumer(isolation_level="read_committed") as consumer:
        ends = admin.list_offsets(topic)
        consumer.assign(list(ends))
        consumer.seek_to_beginning()
        found = []
        while any(consumer.position(at) < end for at, end in ends.items()):
            found += consumer.poll(0.05, max_records=10_000)
    return [record.value for record in found]


def send(cluster, topic, rows, **options):
    with cluster.producer() as producer:
        producer.send_many(topic, rows, **options).result()


def test_records_in_order_count_however_long_their_sender_was_away():
    test = TestDriver(counting(), partitions=3)  # The third partition stays empty.
    for partition, second in (0, 0), (1, 0), (0, 5):
        test.send("in", "a", partition=partition, at=second * 1000)
    test.clock.advance(days=2)
    assert test.read("out") == []
    test.send("in", "a", partition=1, at=500)
    test.send("in", "a", partition=1, at=5000)
    test.clock.advance(seconds=5)
    assert ([row["n"] for row in test.read("out")], test.dropped()) == ([3], {})


def test_late_rows_are_counted_once_and_reach_the_dead_letters(caplog):
    seen = []
    test = TestDriver(counting(dead_letters="dead", on_error="stop", on_drop=seen.append))
    test.send("in", "a", at=5000)
    test.send("in", "b", "c", at=1000)
    test.crash()
    assert test.dropped() == {(STEP, "late"): 2}
    test.crash()
    assert test.dropped() == {(STEP, "late"): 2}
    letters = test.read_records("dead")
    assert [one.headers["__streams.errors.reason"] for one in letters] == ["late", "late"]
    assert (seen[0].reason, seen[0].count, seen[0].offset) == ("late", 2, 1)
    assert "2 rows are late, the first from in-0 at offset 1: its time, 1970" in caplog.text


def test_a_row_that_misses_some_of_its_windows_is_reported():
    test = TestDriver(counting(hopping(10, 5), on_drop="stop"))
    test.send("in", "a", at=12_000)
    with pytest.raises(RuntimeError, match="1 row is partly late"):
        test.send("in", "a", at=7000)
        test.read("out")


def test_runs_that_leave_their_windows_open_count_each_record_once(cluster):
    cluster.create_topic("in", partitions=3)
    program = counting(tumbling(minutes=1))
    for second in 0, 10, 20, 60:
        send(
            cluster, "in", [b"tea"] * 10, keys=[b"k"] * 10, timestamps=[START + second * 1000] * 10
        )
        program.run(cluster, until="end", close_windows=False)
        assert len(values(cluster, "out")) == (second == 60)
    assert values(cluster, "out")[0].endswith(b'"n":30}')


def test_drops_are_logged_once_and_then_as_a_sum(cluster, caplog):
    program = counting()
    for second in 9, 1:
        send(cluster, "in", [b"tea"], timestamps=[START + second * 1000])
    with program.start(cluster) as running:
        running.wait_until_caught_up()
        send(cluster, "in", [b"tea"] * 4, timestamps=[START] * 4)
        running.wait_until_caught_up()
    assert [record.getMessage()[:60] for record in caplog.records] == [
        f"count: {STEP}: 1 row is late, f",
        f"count: {STEP}: late: 4 more rows"[:60],
    ]
    with program.start(cluster) as running:
        running.wait_until_caught_up()
        assert running.dropped() == {(STEP, "late"): 5}
        assert re.search(r'reason="late".*} 5\b', running.metrics())
        assert "dropped rows" in running._repr_html_()


def test_records_that_retention_has_deleted_are_reported(cluster, caplog):
    program = Streams("sums", dead_letters="dead")
    program.stream("in", str).to("out")
    send(cluster, "in", [b"tea"] * 10)
    program.run(cluster, until="end")
    send(cluster, "in", [b"tea"] * 100)
    with cluster.admin() as admin:
        admin.delete_records({("in", 0): 100})
    program.on_drop = "stop"
    with pytest.raises(StreamsError, match="90 rows are lost, the first from in-0 at offset 10"):
        program.run(cluster, until="end")
    program.on_drop = None
    with program.start(cluster) as running:
        running.wait_until_caught_up()
        assert running.dropped() == {("from(in)", "lost"): 90}
    assert (len(values(cluster, "out")), len(values(cluster, "dead"))) == (20, 1)
    assert "deleted before they were read" in caplog.text


def test_a_silent_partition_is_named_in_the_log(cluster, caplog, monkeypatch):
    monkeypatch.setattr(log_warnings, "_SILENT_SECONDS", 0)
    send(cluster, "in", [b"tea"], timestamps=[START + 999])
    with counting().start(cluster):
        eventually(lambda: "waits for in-0, which has had no later record" in caplog.text)


@pytest.mark.parametrize(
    ("lag", "due", "is_silent"), [(0, 2000, True), (5, 2000, False), (0, 1000, False)]
)
def test_a_program_that_is_only_busy_calls_no_partition_silent(caplog, lag, due, is_silent):
    partition = {"topic": "in", "partition": 0}
    task = {
        "part": 0,
        "partition": 0,
        "role": "active",
        "inputs": [{**partition, "position": 7, "end_offset": 7 + lag, "is_paused": False}],
        "lanes": [{**partition, "time": 1000, "is_idle": False}],
        "steps": [{"store": "counts", "sources": ["in"], "time": 1000, "due": due}],
    }
    watching = log_warnings.Watch("count")
    for now in 0, 60:
        watching.look_for_silence({"tasks": [task]}, now)
    assert ("counts waits for in-0" in caplog.text) == is_silent


def test_a_result_that_its_topic_refuses_is_a_dead_letter(cluster):
    cluster.create_topic("small", config={"max.message.bytes": 10_000})
    send(cluster, "in", [b"x" * 9000] * 50 + [b"x" * 30_000])
    program = Streams("copy", dead_letters="dead")
    program.stream("in", str).to("small")
    with pytest.raises(FailedRecordError, match="has written rows to dead"):
        program.run(cluster, until="end")
    assert (len(values(cluster, "small")), len(values(cluster, "dead"))) == (50, 1)


def test_a_table_starts_at_its_beginning_and_its_topic_is_compacted(cluster):
    send(cluster, "names", [b"Ann"], keys=[b"a"])
    program = Streams("names", auto_offset_reset="latest")
    program.table("names", str).to("copy")
    program.run(cluster, until="end")
    assert values(cluster, "copy") == [b"Ann"]
    with cluster.admin() as admin:
        assert admin.describe_configs("topic", "copy")["cleanup.policy"].value == "compact"


@pytest.mark.parametrize("is_window", [True, False])
def test_a_slow_function_gets_released_rows_in_portions(cluster, is_window):
    calls, committed = [], set()

    def notify(row):
        # Stays slow until it has seen three commits. With a single portion, it would see none.
        calls.append(row["value"])
        if len(committed) < 4:
            committed.add(reader.end_offsets(("out", 0))["out", 0])
            time.sleep(0.06)

    send(cluster, "in", [b"%d" % n for n in range(600)], timestamps=[START] * 600)
    program = Streams("slow")
    grouped = program.stream("in", str).group_by("value")
    grouped = grouped.window(tumbling(1), grace=0) if is_window else grouped
    grouped.agg(n=col("value").len()).peek(notify).to("out")
    cluster.create_topic("out", partitions=1)
    with cluster.consumer(isolation_level="read_committed") as reader:
        program.run(cluster, until="end")
    assert len(calls) == len(values(cluster, "out")) == 600
    assert len(committed) == 4


def test_a_program_that_cannot_commit_does_not_call_itself_running(cluster):
    send(cluster, "in", [b"tea"])
    program = Streams("stuck", session_timeout_ms=1000)
    program.stream("in", str).peek(lambda _: may_go_on.wait()).to("out")
    may_go_on = threading.Event()
    with program.start(cluster) as running:
        try:
            eventually(lambda: running.state == "stalled")
        finally:
            may_go_on.set()
        eventually(lambda: running.state == "running")


def test_a_start_waits_for_the_brokers(cluster, tmp_path):
    class Restart(logging.Handler):
        def emit(self, record):
            if "goes on trying" in record.getMessage():
                cluster.start()

    send(cluster, "in", [b"tea"])
    program, servers, handler = Streams("early"), cluster.bootstrap_servers, Restart()
    program.stream("in", str).to("out")
    cluster.broker(0).kill()
    logging.getLogger("pabal.streams").addHandler(handler)
    try:
        program.run(servers, until="end", state_dir=tmp_path)
    finally:
        logging.getLogger("pabal.streams").removeHandler(handler)
    assert values(cluster, "out") == [b"tea"]


@pytest.mark.parametrize("everywhere", [True, False])
def test_deletions_that_compaction_has_removed(everywhere):
    program = Streams("shop")
    program.table("users", str, everywhere=everywhere)
    config = {"cleanup.policy": "compact", "delete.retention.ms": 1, "segment.ms": 1}
    with pabal.Cluster(config={"log.cleaner.backoff.ms": 20}) as cluster:
        cluster.create_topic("users", config=config | {"min.cleanable.dirty.ratio": 0.01})
        send(cluster, "users", [b"DE"], keys=[b"ann"])
        program.run(cluster, until="end")
        send(cluster, "users", [None], keys=[b"ann"])

        def is_cleaned():
            send(cluster, "users", [b"FR"], keys=[b"bob"])
            return set(values(cluster, "users")) == {b"FR"}

        eventually(is_cleaned)
        with program.start(cluster) as running:
            running.wait_until_caught_up()
            assert "ann" not in running.table("users")
