"""Delta and Iceberg tables that hold the current rows."""

import random
from functools import partial

import pytest

from pabal._protocol.records import TopicPartition
from pabal.connect._sinks.targets import Fenced
from pabal.connect._tasks.blocked_topics import Blocked
from pabal.connect._transforms import ConnectRecord
from python.connect.sinks.contract_test import ODD
from python.connect.sinks.targets import Row, Target, record
from support.seed import SEED

pytestmark = pytest.mark.parametrize("kind", ["delta", "iceberg"])


def keyed(number: int, **fields: object) -> ConnectRecord:
    return record({"id": number, **fields}, {"id": number})


def test_random_changes_leave_the_table_equal_to_a_model(
    target: Target, caplog: pytest.LogCaptureFixture
) -> None:
    types = {"id": "int32", "shop": "text", "cups": "int32", "tags": "text[]"}
    model: dict[int, Row] = {}
    generator = random.Random(1)
    for size in (1, 300, 2, 300, 30):
        batch = []
        for cups in range(size):
            number, choice = generator.randrange(60), generator.random()
            key = {"id": number, "shop": None if number % 2 else "a"}
            if choice < 0.2:
                model.pop(number, None)
                batch.append(record(None, key, op="delete", columns=types))
            elif choice < 0.7 and number in model:
                model[number]["cups"] = cups
                row = key | {"cups": cups}
                batch.append(record(row, key, op="update", columns=types, unchanged=["tags"]))
            else:
                model[number] = key | {"cups": cups or None, "tags": [str(choice)]}
                batch.append(record(model[number], key, op="insert", columns=types))
        task = target.task(mode="upsert")
        task.write(*batch)
        assert target.rows() == [model[number] for number in sorted(model)]
        assert task.rejected == {}
    task.write(*(record(None, {"id": n, "shop": row["shop"]}) for n, row in model.items()))
    task.write(record(None, {"id": 99}))
    assert (target.rows(), target.task().offset) == ([], task.offset)
    assert "_unchanged" not in caplog.text


def test_the_header_row_key_takes_the_place_of_the_key(target: Target) -> None:
    def row(number: int, cups: int, names: str, **headers: object) -> ConnectRecord:
        return record({"id": number, "cups": cups}, "shop", row_key=names, **headers)

    task = target.task(mode="upsert")
    task.write(row(1, 1, '["id"]'), row(2, 1, '["id"]'), row(3, 1, "[]"), row(3, 1, "[]"))
    retraction = record(None, "shop", row_key='["id"]')
    task.write(retraction)
    of_table = [row(4, cups, "[]", key_columns=["shop"]) for cups in (1, 2)]
    task.write(row(1, 2, '["id"]'), retraction, row(5, 1, "oops"), *of_table)
    rows = [(one["id"], one["cups"]) for one in target.rows()]
    assert (rows, list(task.rejected)) == ([(1, 2), (2, 1), (3, 1), (3, 1), (4, 2)], [4, 6, 7])


def test_a_merge_adds_and_widens_columns(target: Target) -> None:
    task, odd = target.task(mode="upsert"), dict.fromkeys([*ODD, "Upper"], "x")
    task.write(keyed(1, cups=1), keyed(2, cups=2), {"id": 3, "cups": 3})
    row = {"id": 1, "cups": "many", **odd}
    task.write(record(row, {"id": 1}, op="update", columns={"cups": "text"}))
    others = [{"id": number, "cups": str(number), **dict.fromkeys(odd)} for number in (2, 3)]
    assert (target.rows(), task.rejected) == ([row, *others], {})


def test_a_key_that_has_moved_to_another_partition_keeps_its_newest_row(target: Target) -> None:
    old, new = (target.task(TopicPartition("orders", n), mode="upsert") for n in (0, 1))
    new.write(keyed(1, cups=2).replace(timestamp=5))
    old.write(keyed(1, cups=1).replace(timestamp=4), record(None, {"id": 1}).replace(timestamp=5))
    assert target.rows() == [{"id": 1, "cups": 2}]


def test_a_rival_merges_after_the_offsets_were_compared(
    target: Target, monkeypatch: pytest.MonkeyPatch
) -> None:
    target.task(mode="upsert").write(keyed(1, cups=0), keyed(2, cups=0))

    def overtaken(partition: int, rivals_row: ConnectRecord, own_row: ConnectRecord) -> None:
        task = target.task(mode="upsert")
        rival = target.task(TopicPartition("orders", partition), mode="upsert")

        def after_rival(*arguments: object) -> None:
            monkeypatch.undo()
            rival.write(rivals_row)
            task.sink._merge(*arguments)

        monkeypatch.setattr(task.sink, "_merge", after_rival)
        task.write(own_row)

    with pytest.raises(Fenced):
        overtaken(0, keyed(1, cups=1), keyed(1, cups=-1))
    overtaken(1, keyed(2, cups=2), keyed(1, cups=3))
    assert target.rows() == [{"id": 1, "cups": 3}, {"id": 2, "cups": 2}]


def test_a_log_and_a_delete_without_a_key_are_refused(target: Target) -> None:
    target.task().write(keyed(1), keyed(1))
    with pytest.raises(Blocked, match="not written with mode upsert"):
        target.task(mode="upsert").write(keyed(2))
    task = target.task(TopicPartition("notes", 0), mode="upsert")
    with pytest.raises(Blocked, match="needs a key to delete a row"):
        task.write(record({"id": 1}, op="insert"), record(None, op="delete", before={"id": 1}))


def test_keys_are_compared_by_value_as_latest_does(target: Target, cluster) -> None:
    def enveloped(number: int, kind: str) -> object:
        schema = {"type": "struct", "name": "Key", "fields": [{"field": "id", "type": kind}]}
        return {"schema": schema, "payload": {"id": number}}

    spellings = [partial(enveloped, kind=kind) for kind in ("int32", "int64")]
    spellings += [text.__mod__ for text in ('{"id":%d}', '{"id": %d}', '{"id":%d.0}', "%d")]
    generator, topic = random.Random(SEED), cluster.create_topic("orders", partitions=1)
    batches = [[record({"id": 0}, spellings[0](0))]]
    for count in (1, len(spellings), 1, 2):  # How many spellings a batch has.
        spelled = generator.sample(spellings, count)
        keys = [generator.choice(spelled)(generator.randrange(8)) for _ in range(15)]
        values = [{"id": generator.randrange(10**6)} if n % 4 else None for n in range(15)]
        batches.append(list(map(record, values, keys, strict=False)))
    for batch in batches:
        target.task(mode="upsert").write(*batch)
        topic.write([one.value for one in batch], keys=[one.key for one in batch])
        found = sorted((row["_key"], row["id"]) for row in target.read())
        assert found == sorted((row.key, row["id"]) for row in topic.read(latest=True))


def test_malformed_keys_are_compared_as_text(target: Target) -> None:
    schemas = [{"type": "map", "values": "x"}, {"type": "struct", "fields": 1}, "public", None]
    keys: list[object] = [{"schema": one, "payload": {"id": n}} for n, one in enumerate(schemas)]
    keys += [
        b"\xff\0",
        b"{\xff",
        "",
        "[",
        '{"a\n(":\\',
        '{"id":"\\ud800"}',
        "[" * 5000,
        '{"키":1e999}',
    ]
    task = target.task(mode="upsert")
    for first in (0, 5, 8):  # The first key of a batch gives the spelling.
        task.write(*(record({"id": n}, keys[n]) for n in range(first, len(keys))))
    assert (target.ids(), task.rejected) == (list(range(len(keys))), {})


def test_other_spellings_of_another_topic_or_of_a_source_are_other_rows(target: Target) -> None:
    shared = {"table": "shop.orders"} if target.kind == "iceberg" else {}
    settings = shared or {"path": target.config["path"].replace("{topic}", "orders")}
    orders = target.task(mode="upsert")
    orders.write(keyed(1), record({"id": 2}, {"id": "2"}, position="7"))
    orders.write(record(None, {"id": 2}, position="7"))
    target.task(TopicPartition("returns", 0), mode="upsert", **settings).write(record({"id": 1}, 1))
    assert target.ids() == [1, 1, 2]
