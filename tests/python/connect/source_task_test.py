"""What a worker does with a source."""

from __future__ import annotations

import asyncio
import itertools
import json
import threading
from datetime import date
from decimal import Decimal
from pathlib import Path

import pytest

from pabal import Cluster
from pabal.connect import (
    ConfigError,
    ConnectorFailed,
    CsvSource,
    Offset,
    Rejected,
    Source,
    SourceBatch,
    SourceRecord,
    Worker,
)
from python.connect.samples import Numbers, Values, records_of, values_of


def test_a_new_worker_goes_on_at_the_offset(cluster: Cluster) -> None:
    source = Values([])
    for value in ("tea", {"price": Decimal("0.50"), "on": date(2026, 1, 31)}, None):
        source.values.append(value)
        with cluster.worker() as worker:
            worker.create("in", source)
            worker.wait_until_caught_up()
    assert values_of(cluster) == [b"tea", b'{"price":"0.50","on":"2026-01-31"}', None]


def test_catching_up_includes_what_was_added_just_before(worker: Worker) -> None:
    worker.create("in", source := Values([]))
    for count in range(1, 15):
        source.values.append("tea")
        worker.wait_until_caught_up()
        assert worker.status("in").records == count


def test_each_part_has_an_offset_in_kafkas_format(cluster: Cluster, worker: Worker) -> None:
    worker.create("in", Numbers(3, 2), topic_partitions=4, topic_settings={"retention.ms": -1})
    worker.wait_until_caught_up()
    assert cluster.topic("numbers").partitions == 4
    assert {one.key: one.value for one in records_of(cluster, "connect-standalone-offsets")} == {
        b'["in",{"part":0}]': b'{"value":3}',
        b'["in",{"part":1}]': b'{"value":3}',
    }


def test_a_source_goes_on_where_kafka_connect_was(cluster: Cluster) -> None:
    class File(Source[dict]):
        def partitions(self):
            return [{"a": 1, "b": 2}]

        def read(self, offset):
            if offset == {"position": 7}:
                yield SourceRecord("orders", "eighth", offset={"position": 8})

    key = b'["in",{"b":2,"a":1}]'
    cluster.create_topic("connect-offsets", 5)
    with cluster.producer() as producer:
        producer.send("connect-offsets", '{"position":7}', key=key)
    worker = cluster.worker(offsets_topic="connect-offsets")
    worker.create("in", File())
    worker.wait_until_caught_up()
    assert values_of(cluster) == [b"eighth"]
    assert [record.key for record in records_of(cluster, "connect-offsets")] == [key, key]


def test_an_offset_behind_an_open_transaction_is_not_missed(cluster: Cluster) -> None:
    worker = cluster.worker()
    worker.create("in", source := Values([]))
    worker.wait_until_caught_up()
    with cluster.producer(transactional_id="other") as other, other.transaction():
        other.send("connect-standalone-offsets", "{}", key='["other",{}]').result()
        source.values.append("tea")
        worker.wait_until_caught_up()
        worker.restart("in")
        with pytest.raises(TimeoutError):
            worker.wait_until_caught_up(timeout=0.3)
    worker.wait_until_caught_up()
    assert values_of(cluster) == [b"tea"]


def test_batches_and_bare_offsets_are_acknowledged(cluster: Cluster, worker: Worker) -> None:
    acknowledged = []

    class Log(Source[int]):
        def read(self, offset):
            if offset is None:
                yield SourceBatch("orders", [b"a", {"b": 1}], ["1", None], offset=1)
                yield SourceBatch("orders", ["c"], offset=None, headers={"op": "snapshot"})
            else:
                yield Offset(9)

        def committed(self, offset):
            acknowledged.append((offset, worker.offsets("in")[0]["offset"]["value"]))

    worker.create("in", Log())
    worker.wait_until_caught_up()
    assert set(acknowledged) == {(1, 1), (9, 9)}
    assert [(one.key, one.value, one.headers) for one in records_of(cluster, "orders")] == [
        (b"1", b"a", []),
        (None, b'{"b":1}', []),
        (None, b"c", [("op", b"snapshot")]),
    ]


def test_a_blocked_coroutine_is_committed_and_cancelled(cluster: Cluster, worker: Worker) -> None:
    loops = []

    class Socket(Source[int]):
        async def open(self):
            loops.append(asyncio.get_running_loop())

        async def read(self, offset):
            yield SourceRecord("orders", "tea", offset=1)
            await asyncio.Event().wait()

        async def close(self):
            loops.append(asyncio.get_running_loop())

    worker.create("in", Socket())
    cluster.wait_until(lambda: worker.status("in").records)
    assert values_of(cluster) == [b"tea"]
    worker.pause("in")
    worker.stop("in")
    assert loops[0] is loops[1]


def test_a_source_that_never_rests_catches_up_with_its_mark(worker: Worker) -> None:
    class Busy(Source[int]):
        def read(self, offset):
            for self.at in itertools.count(offset or 0):
                self.context.stopping.wait(0.001)
                yield SourceRecord("orders", "tea", offset=self.at + 1)

        def end(self):
            return 250

        def has_reached(self, end):
            return self.at >= end

    worker.create("in", Busy())
    worker.wait_until_caught_up()
    assert worker.status("in").records > 250


def test_errors_are_retried_without_repetitions(cluster: Cluster, worker: Worker) -> None:
    outages = {"partitions", "open", "read", "transform"}

    def fail_once(where):
        if where in outages:
            outages.remove(where)
            raise ConnectionError(where)

    class Flaky(Source[int]):
        def partitions(self):
            fail_once("partitions")
            return [{}]

        def open(self):
            fail_once("open")

        def read(self, offset):
            for at in range(offset or 0, 6, 2):
                yield SourceBatch("orders", [at, at + 1], offset=at + 2)
                fail_once("read")

    def fail_within_a_batch(record):
        if record.json() == 3:
            fail_once("transform")
        return record

    worker.create("in", Flaky(), transforms=[fail_within_a_batch])
    worker.wait_until_caught_up()
    assert list(map(int, values_of(cluster))) == list(range(6))
    assert (worker.status("in").state, worker.status("in").tasks[0].retries) == ("RUNNING", 3)


def test_pauses_grow_for_a_source_that_fails_after_its_first_commit(worker: Worker) -> None:
    class Snapshot(Source[int]):
        def read(self, offset):
            yield SourceRecord("orders", "tea", offset=0)
            yield None
            raise ConnectionError("interrupted")

    worker.create("in", Snapshot())
    with pytest.raises(ConnectorFailed, match="interrupted"):
        worker.wait_until_caught_up(retries=2, timeout=30)


def test_a_record_that_is_too_large_is_not_skipped(cluster: Cluster, worker: Worker) -> None:
    values = [b"x" * 5000, b"tea"]
    worker.create("in", Values(values), topic_settings={"max.message.bytes": 1000})
    with pytest.raises(ConnectorFailed, match="raise the topic's max.message.bytes"):
        worker.wait_until_caught_up(timeout=30)
    with cluster.admin() as admin:
        admin.alter_configs("topic", "orders", {"max.message.bytes": None})
    worker.restart("in")
    worker.wait_until_caught_up()
    assert values_of(cluster) == values


def test_a_config_error_ends_a_task_until_it_is_restarted(worker: Worker) -> None:
    mended = threading.Event()

    class Strict(Values):
        def open(self):
            if not mended.is_set():
                raise ConfigError("no table orders")

    worker.create("in", Strict(["tea"]))
    for wait in (worker.wait_until_caught_up, worker.run):
        with pytest.raises(ConnectorFailed, match="no table orders"):
            wait()
    mended.set()
    worker.restart("in")
    worker.wait_until_caught_up()
    assert worker.status("in").records == 1


@pytest.mark.parametrize(
    ("item", "message"),
    [
        (b"tea", "must yield SourceRecord"),
        (SourceRecord("no topic", b"", offset=1), "cannot create topic 'no topic'"),
        (SourceRecord("orders", b"", offset=object()), "cannot be stored"),
        (SourceBatch("orders", [b""], [], offset=1), "1 value, but 0 keys"),
    ],
)
def test_mistakes_of_a_source_are_explained(worker: Worker, item: object, message: str) -> None:
    class Wrong(Source[int]):
        def read(self, offset):
            yield item

    worker.create("in", Wrong())
    with pytest.raises(ConnectorFailed, match=message):
        worker.wait_until_caught_up()
    assert worker.offsets("in") == []


def test_a_wait_raises_once_for_each_rejected_row(worker: Worker, tmp_path: Path) -> None:
    (path := tmp_path / "orders.csv").write_text("id,item\n1,tea\n2,tea, green\n3,mate\n")
    worker.create("import", CsvSource(path, "orders"))
    with pytest.raises(ConnectorFailed, match="1 record: see topic connect-import-dead-letters"):
        worker.wait_until_caught_up()
    worker.wait_until_caught_up()
    assert worker.status("import").records == 2
    with path.open("a") as file:
        file.write("4,jam, red\n")
    worker.wait_until_caught_up(on_error="skip")
    assert worker.status("import").rejected == 2


def test_transforms_drop_multiply_route_and_reject(cluster: Cluster, worker: Worker) -> None:
    def split(record):
        if record.json() < 0:
            raise Rejected(record, "negative")
        return [record.replace(topic="cups", value={"cup": at}) for at in range(record.json())]

    worker.create("in", Values([2, 0, -1, "{", 1]), transforms=[split])
    worker.wait_until_caught_up(on_error="skip")
    assert [json.loads(value)["cup"] for value in values_of(cluster, "cups")] == [0, 1, 0]
    assert values_of(cluster, "connect-in-dead-letters") == [b"-1", b"{"]


def test_a_pause_outlasts_the_worker(cluster: Cluster) -> None:
    class Holding(Values):
        def status(self):
            return {"held_log_bytes": 61}

    source = Holding([])
    with cluster.worker() as worker:
        worker.create("in", source)
        worker.wait_until_caught_up()
        worker.pause("in")
        assert worker.status("in").tasks[0].details == {"held_log_bytes": 61}
    source.values.append("tea")
    with cluster.worker() as worker:
        worker.create("in", source)
        with pytest.raises(ConnectorFailed, match="is paused"):
            worker.wait_until_caught_up("in")
        assert worker.offsets("in") == []
        worker.resume("in")
        worker.wait_until_caught_up()
    assert values_of(cluster) == [b"tea"]


def test_offsets_change_only_when_stopped(cluster: Cluster, worker: Worker) -> None:
    worker.create("in", Values(list("abc")))
    worker.wait_until_caught_up()
    with pytest.raises(ConfigError, match="must be stopped"):
        worker.reset_offsets("in")
    for offset in ({"value": 2}, None):
        worker.stop("in")
        with pytest.raises(ConfigError, match="has no partition"):
            worker.set_offsets("in", [{"partition": {"x": 1}, "offset": offset}])
        worker.set_offsets("in", [{"partition": {}, "offset": offset}])
        worker.resume("in")
        worker.wait_until_caught_up()
    assert b"".join(values_of(cluster)) == b"abccabc"


def test_a_delete_keeps_offsets_unless_it_releases(cluster: Cluster, worker: Worker) -> None:
    released = []

    class Slot(Values):
        def release(self):
            released.append(self.context.name)

    for release in (False, True, False):
        worker.create("in", Slot(["tea"]))
        worker.wait_until_caught_up()
        worker.delete("in", release=release)
    assert (values_of(cluster), released, worker.statuses()) == ([b"tea"] * 2, ["in"], {})
