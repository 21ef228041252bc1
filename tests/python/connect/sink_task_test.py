"""What a worker does with a sink."""

from __future__ import annotations

import errno
from pathlib import Path

import pytest

from pabal import Cluster, aio
from pabal.connect import ConfigError, ConnectorFailed, Rejected, Sink, Worker
from python.connect.samples import Collect, Ledger, Values, records_of, send, values_of


def test_a_sink_waits_for_its_topic_and_new_partitions(cluster: Cluster, worker: Worker) -> None:
    worker.create("out", sink := Collect(), topics=["orders"], tasks=2)
    worker.wait_until_caught_up()
    assert worker.status("out").tasks[0].details == {"waiting_for_topics": ["orders"]}
    cluster.create_topic("orders", 2)
    sent = send(cluster, range(50))
    cluster.wait_until(lambda: len(sink.values) == 50)
    with cluster.admin() as admin:
        admin.create_partitions("orders", 5)
        sent += send(cluster, range(50, 100))
        worker.wait_until_caught_up()
        assert admin.list_group_offsets("connect-out") == admin.list_offsets("orders")
    assert sorted(sink.values) == sorted(sent)
    assert all(task.records > 0 and task.lag == 0 for task in worker.status("out").tasks)


def test_a_pattern_skips_the_workers_topics_and_aborted_records(
    cluster: Cluster, worker: Worker
) -> None:
    with cluster.producer(transactional_id="till") as till:
        till.begin_transaction()
        till.send("orders", b"aborted").result()
        till.abort_transaction()
    worker.create("out", sink := Collect(), topics_pattern=".*")
    worker.create("in", Values(["tea"], "bills"))
    worker.wait_until_caught_up()
    assert sink.values == [b"tea"]


def test_batches_are_gathered_up_to_their_size(cluster: Cluster, worker: Worker) -> None:
    sizes = []
    sink = Collect(lambda records: sizes.append(len(records)), batch_records=4, batch_seconds=3600)
    worker.create("out", sink, topics=["orders"])
    for number in range(10):
        send(cluster, [number])
    worker.wait_until_caught_up()
    assert sizes == [4, 4, 2]


@pytest.mark.parametrize("method", ["write", "write_arrow"])
def test_headers_count_towards_batch_bytes(cluster: Cluster, worker: Worker, method: str) -> None:
    with cluster.producer(compression="zstd") as producer:  # One fetch brings them all.
        for _ in range(6000):
            producer.send("orders", b"1", headers={"columns": "x" * 1000})
    sizes = []
    members = {"batch_bytes": 2_000_000, "batch_seconds": 3600}
    members[method] = lambda _, batch: sizes.append(len(batch))
    worker.create("out", type("Measure", (Sink,), members)(), topics=["orders"])
    worker.wait_until_caught_up()
    assert sum(sizes) == 6000 and 1900 < max(sizes) <= 2000


@pytest.mark.parametrize("halt", ["pause", "stop"])
@pytest.mark.parametrize("method", ["write", "write_arrow"])
def test_records_that_are_deleted_unread_are_reported(
    cluster: Cluster, caplog: pytest.LogCaptureFixture, method: str, halt: str
) -> None:
    worker = cluster.worker(max_partition_fetch_bytes=1)  # It fetches one batch ahead at most.
    send(cluster, [0])
    worker.create("out", type("Drop", (Sink,), {method: lambda *_: None})(), topics=["orders"])
    worker.wait_until_caught_up()
    getattr(worker, halt)("out")
    for number in range(1, 10):
        send(cluster, [number])
    with cluster.admin() as admin:
        admin.delete_records({("orders", 0): 8})
    worker.resume("out")
    with pytest.raises(ConnectorFailed, match=r'out has missed up to \d records.*on_error="skip"'):
        worker.wait_until_caught_up(retries=0)
    worker.wait_until_caught_up(retries=0)
    (task,) = worker.status("out").tasks
    assert task.details["lost_offsets"] == 10 - task.records > 0
    assert "of orders-0 before offset 8 were deleted" in task.details["warning"]
    assert task.details["warning"] in caplog.text


def test_a_deleted_transaction_marker_is_no_loss(
    cluster: Cluster, worker: Worker, tmp_path: Path
) -> None:
    worker.create("in", Values([1]))
    worker.create("out", Ledger(tmp_path / "db"), topics=["orders"])
    cluster.wait_until(lambda: worker.status("out").records == 1)
    worker.wait_until_caught_up()
    worker.stop("out")
    with cluster.admin() as admin:
        admin.delete_records({("orders", 0): "latest"})
    worker.resume("out")
    worker.wait_until_caught_up()
    assert worker.status("out").tasks[0].details == {}


@pytest.mark.parametrize("transforms", [[], [lambda record: [record, record]]])
@pytest.mark.parametrize("how", ["named", "unnamed", "context"])
@pytest.mark.parametrize("method", ["write", "write_arrow"])
def test_rejected_records_become_dead_letters(
    cluster: Cluster, worker: Worker, method: str, how: str, transforms: list
) -> None:
    written, bad = [], [0, 41, 99]

    def write(self, batch):
        is_table = method == "write_arrow"
        offsets = batch["offset"].to_pylist() if is_table else [one.offset for one in batch]
        for at, offset in enumerate(offsets):
            if offset in bad:
                record = ("orders", 0, offset) if is_table else batch[at]
                if how != "context":
                    raise Rejected(record if how == "named" else None, "too sweet")
                self.context.reject(record, "too sweet")
        written.extend(offset for offset in offsets if offset not in bad)

    with cluster.producer() as producer:
        for number in range(100):
            producer.send("orders", str(number), headers={"waiter": "Kim"})
    picky = type("Picky", (Sink,), {method: write})
    worker.create("out", picky(), topics=["orders"], transforms=transforms)
    worker.wait_until_caught_up(retries=0, on_error="skip")
    assert written == sorted([*(set(range(100)) - set(bad))] * (1 + len(transforms)))
    letters = records_of(cluster, "connect-out-dead-letters")
    assert [int(letter.value) for letter in letters] == bad
    assert set(letters[1].headers) > {
        ("waiter", b"Kim"),
        ("__connect.errors.offset", b"41"),
        ("__connect.errors.exception.message", b"too sweet"),
    }


def test_a_full_disk_makes_no_dead_letters(cluster: Cluster, worker: Worker) -> None:
    errors = [OSError(errno.ENOSPC, "No space left on device"), ConnectionError()]

    def fail(_):
        if errors:
            raise errors.pop()

    sent = send(cluster, range(5))
    worker.create("out", sink := Collect(fail), topics=["orders"])
    worker.wait_until_caught_up()
    assert sink.values == sent
    assert "connect-out-dead-letters" not in cluster.topics()
    assert 'pabal_connect_retries_total{connector="out",task="0"} 2.0\n' in worker.metrics()
    assert "No space left" in worker.metrics()


def test_without_dead_letters_a_sink_stays_at_the_record(cluster: Cluster, worker: Worker) -> None:
    def refuse(records):
        if any(record.value == b"5" for record in records):
            raise Rejected(None, "too sweet")

    send(cluster, range(8))
    worker.create("out", sink := Collect(refuse), topics=["orders"], dead_letters=False)
    with pytest.raises(ConnectorFailed, match="offset 5 of orders-0 was rejected.*too sweet"):
        worker.wait_until_caught_up()
    assert list(map(int, sink.values)) == [0, 1, 2, 3, 4]


def test_the_target_decides_where_a_sink_starts(
    cluster: Cluster, worker: Worker, tmp_path: Path
) -> None:
    old, new = Ledger(tmp_path / "old"), Ledger(tmp_path / "new")
    for count, ledger in enumerate((old, new, old), 1):
        send(cluster, [count - 1])
        worker.create("out", ledger, topics=["orders"])
        worker.wait_until_caught_up()
        worker.delete("out")
        assert [value for _, value in ledger.rows()] == list(range(count))


def test_a_sink_goes_on_where_kafka_connect_was(
    cluster: Cluster, worker: Worker, tmp_path: Path
) -> None:
    send(cluster, range(3))
    with cluster.admin() as admin:
        admin.alter_group_offsets("connect-out", {("orders", 0): 3})
    worker.create("out", ledger := Ledger(tmp_path / "db"), topics=["orders"])
    worker.wait_until_caught_up()
    worker.restart("out")
    send(cluster, [3])
    worker.wait_until_caught_up()
    assert ledger.rows() == [(3, 3)]


def test_changed_offsets_reach_the_target(cluster: Cluster, worker: Worker, tmp_path: Path) -> None:
    send(cluster, range(3))
    worker.create("out", ledger := Ledger(tmp_path / "db"), topics=["orders"])
    worker.wait_until_caught_up()
    worker.stop("out")
    (item,) = worker.offsets("out")
    with pytest.raises(ConfigError, match="ends at 3"):
        worker.set_offsets("out", [{**item, "offset": {"kafka_offset": 4}}])
    worker.set_offsets("out", [{**item, "offset": {"kafka_offset": 1}}])
    for go_on in (worker.resume, worker.restart):
        go_on("out")
        worker.wait_until_caught_up()
    assert [value for _, value in ledger.rows()] == [0, 1, 2, 1, 2]


def test_a_paused_sink_writes_nothing(cluster: Cluster, worker: Worker) -> None:
    worker.create("out", sink := Collect(), topics=["orders"])
    worker.pause("out")
    sent = send(cluster, range(3))
    worker.restart("out")
    cluster.wait_until(lambda: worker.status("out").lag == 3)
    assert sink.values == []
    worker.resume("out")
    worker.wait_until_caught_up()
    assert sink.values == sent


async def test_a_worker_for_asyncio(cluster: Cluster) -> None:
    class Later(Collect):
        async def write(self, records):
            super().write(records)

        async def check(self):
            return ["ready"]

    sink = Later()
    async with aio.Worker(cluster.bootstrap_servers) as worker:
        assert await worker.check("out", sink, topics=["orders"]) == ["ready"]
        await worker.create("in", Values(["tea"]))
        await worker.create("out", sink, topics=["orders"])
        await worker.wait_until_caught_up()
    await worker.run()
    assert sink.values == [b"tea"]


@pytest.mark.parametrize("value", [b"tea", b"coffee"])
def test_the_fixture_leaves_nothing_to_the_next_test(
    pabal_cluster: Cluster, pabal_worker: Worker, value: bytes
) -> None:
    assert values_of(pabal_cluster, "connect-standalone-status") == []
    pabal_worker.create("in", Values([value], "of-the-fixture"))
    pabal_worker.create("out", sink := Collect(), topics=["of-the-fixture"])
    pabal_worker.wait_until_caught_up()
    pabal_worker.pause("out")
    assert sink.values == values_of(pabal_cluster, "of-the-fixture") == [value]
