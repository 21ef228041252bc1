"""With its default settings, a copy by key equals ``latest=True``, or its topic stops."""

import json
import uuid
from datetime import UTC, date, datetime, timedelta
from decimal import Decimal
from random import Random

import pytest

from pabal import Cluster, Security
from pabal.connect import ConfigError, ConnectorFailed
from pabal.connect._tasks.blocked_topics import Blocked
from pabal.serializers import key_bytes
from pabal.streams import col, tumbling
from python.connect.sinks.targets import SQL, record
from support.seed import SEED, seeds

only_sqlite = pytest.mark.parametrize("kind", ["sqlite"])

NOON = datetime(2026, 1, 31, 12, tzinfo=UTC)
VALUES = {
    "integer": lambda n: n,
    "text": lambda n: ["7", "007", "7.0", "a", "A", "é", "a,b", "[1]"][n],
    "real": lambda n: n / 2,
    "decimal": lambda n: Decimal(n * 50).scaleb(-2),
    "date": lambda n: date(2026, 1, n + 1),
    "moment": lambda n: NOON + timedelta(seconds=n / 2),
    "uuid": lambda n: uuid.UUID(int=n),
    "bytes": lambda n: bytes([n, 255]),
}
# The spellings that the keys of one topic take turns in.
SPELLINGS = {
    "texts": [lambda n: f"user:{n}"],
    "longs": [lambda n: n.to_bytes(8, "big")],
    "arrays": [lambda n: f'[{n},"a"]'],
    "numbers": [str, lambda n: f'{{"id":{n}}}', lambda n: f'{{"id": {n}}}'],
    "pairs": [lambda n: f'{{"id":{n},"shop":"a"}}', lambda n: f'{{"shop": "a", "id": {n}}}'],
}


def copy(worker, target, *topics, name="copy", **settings):
    """Runs a sink to the end of its topics. The next one goes on from there."""
    worker.create(name, {**target.config, "topics": [one.name for one in topics], **settings})
    try:
        worker.wait_until_caught_up(timeout=120, retries=0)
        assert not any(task.rejected for task in worker.status(name).tasks)
    finally:
        worker.delete(name)


def fields(rows):
    return sorted((row["n"], row.get("phone"), row.get("note")) for row in rows)


@pytest.mark.parametrize("kind", SQL)
@pytest.mark.parametrize("seed", seeds(1, of=8, first=SEED))
def test_the_copy_of_a_compacted_topic_equals_latest(cluster, worker, target, kind, seed):
    random, numbers = Random(f"{kind} {seed}"), iter(range(10**6))
    names = [*SPELLINGS, *VALUES, *(f"{name}_and_shop" for name in VALUES)]
    topics = [
        cluster.create_topic(name, 1 if name in SPELLINGS else random.choice([1, 3]), compact=True)
        for name in random.sample(names, len(names) if kind == "sqlite" else 8)
    ]

    def write(topic, ids, *, is_delete):
        optional = [random.sample(["phone", "note"], random.randrange(3)) for _ in ids]
        rows = [{"n": next(numbers), **dict.fromkeys(own, "x")} for own in optional]
        if topic.name in SPELLINGS:
            keys = list(map(random.choice(SPELLINGS[topic.name]), ids))
            values = [None] * len(ids) if is_delete else rows
            return topic.write(values, keys=keys, key_serializer=key_bytes)
        value, has_shop, _ = topic.name.partition("_and_shop")
        keys = [{"id": VALUES[value](id)} | ({"shop": "a"} if has_shop else {}) for id in ids]
        if is_delete:
            keys = keys if has_shop else [key["id"] for key in keys]
            return topic.write([None] * len(ids), keys=keys)
        return topic.write(
            [key | row for key, row in zip(keys, rows, strict=True)], key=list(keys[0])
        )

    for _ in range(3):
        for topic in topics:
            for is_delete in random.sample([False, False, True], 3):
                write(topic, random.choices(range(8), k=4), is_delete=is_delete)
        copy(worker, target, *topics)
        for topic in topics:
            expected = fields(topic.read(latest=True).values)
            assert fields(target.read(topic.name)) == expected, topic.name


@only_sqlite
@pytest.mark.parametrize("key", [["id"], ["id", "shop"]])
def test_events_are_appended_until_a_tombstone_comes(cluster, worker, target, key):
    orders, row = cluster.create_topic("orders"), {"id": 1, "shop": "a"}
    orders.write([row, row], key=key)
    orders.write([None], keys=[row if key[1:] else 1])
    with pytest.raises(ConnectorFailed, match="has a tombstone, but its rows are appended"):
        copy(worker, target, orders)
    assert target.rows() == [row, row]
    copy(worker, target, orders, key_from="none", deletes=False)
    assert target.rows() == [row, row]


@only_sqlite
def test_a_users_table_gets_a_compacted_topic_by_key(cluster, worker, target):
    target.execute("create table orders (id int, cups int)")
    orders = cluster.create_topic("orders", compact=True)
    orders.write([{"id": id, "cups": cups} for cups, id in enumerate([1, 2, 1])], key="id")
    orders.write([None], keys=[2])
    with pytest.raises(ConnectorFailed, match="compacted, but table orders has no primary key"):
        copy(worker, target, orders)
    target.execute("drop table orders")
    target.execute("create table orders (id int primary key, cups int)")
    copy(worker, target, orders)
    assert target.rows() == [{"id": 1, "cups": 2}]


@pytest.mark.parametrize("kind", ["postgres"])
def test_the_key_is_turned_into_lower_case_too(cluster, worker, target):
    orders = cluster.create_topic("orders", compact=True)
    orders.write([{"ID": 1, "Cups": 1}, {"ID": 1, "Cups": 2}], key="ID")
    copy(worker, target, orders, lower_case=True)
    assert target.rows() == [{"id": 1, "cups": 2}]


@only_sqlite
def test_a_tombstone_that_lacks_the_chosen_key_stops_its_topic(target):
    with pytest.raises(Blocked, match=r"lacks a value for its key \(id, shop\)"):
        target.task(key=["id", "shop"]).write({"id": 1, "shop": "a"}, record(None, "1/a"))


@pytest.mark.parametrize("kind", SQL)
def test_a_record_clears_only_the_columns_of_its_topic(target):
    columns = "phone text, mine text, state varchar(9) not null default 'new'"
    target.execute(f"create table orders (id int primary key, {columns})")
    target.task().write(record({"id": 1, "phone": "555", "state": "paid"}, {"id": 1}))
    target.execute("update orders set mine = 'note'")
    target.task(partial_updates=True).write(record({"id": 1}, {"id": 1}))
    assert target.rows()[0]["phone"] == "555"
    target.task().write(*(record({"id": id}, {"id": id}) for id in (1, 2)))
    rows = [tuple(row.values()) for row in target.rows()]
    assert rows == [(1, None, "note", "paid"), (2, None, None, "new")]


@only_sqlite
@pytest.mark.parametrize(
    ("key", "reason"),
    [({"shop": 1}, "keys have different columns"), ({"id": 2}, "is 1 in the row but 2 in its key")],
)
def test_rows_with_different_keys_do_not_replace_each_other(target, key, reason):
    rows = [{"id": 1, "shop": shop} for shop in (0, 1)]
    with pytest.raises(Blocked, match=reason):
        target.task().write(record(rows[0], {"id": 1}), record(rows[1], key))
    assert target.rows() == rows[:1]


@pytest.mark.parametrize("kind", ["sqlite", "delta"])
def test_a_second_table_stops_its_topic_also_after_a_restart(cluster, worker, target):
    orders = cluster.create_topic("orders", partitions=1)

    def change(table):
        with cluster.producer() as producer:
            row, headers = json.dumps({"id": 1, "of": table}), {"op": "insert", "table": table}
            producer.send("orders", row, key='{"id":1}', headers=headers)
        copy(worker, target, orders, mode="upsert")

    change("north")
    with pytest.raises(ConnectorFailed, match="the tables north and south"):
        change("south")
    assert target.rows() == [{"id": 1, "of": "north"}]


@only_sqlite
@pytest.mark.parametrize("primary_key", ["shop", "shop, window_start"])
def test_windows_do_not_replace_each_other(cluster, worker, target, primary_key):
    sales = [{"shop": "a", "at": NOON + timedelta(hours=hours)} for hours in range(3)]
    cluster.create_topic("sales").write(sales)
    program = cluster.streams("shop", application_server="off")
    windows = program.stream("sales", time="at").group_by("shop").window(tumbling(hours=1), grace=0)
    windows.agg(n=col("shop").len()).to("orders")
    program.run(until="end", close_windows=True)
    target.execute(f"create table orders (shop, window_start, primary key ({primary_key}))")
    if primary_key == "shop":
        with pytest.raises(ConnectorFailed, match="change the table's primary key"):
            copy(worker, target, cluster.topic("orders"))
    else:
        copy(worker, target, cluster.topic("orders"))
        assert len(target.read()) == 3


@only_sqlite
@pytest.mark.parametrize("is_cleaned", [False, True])
def test_a_copy_stops_if_it_may_have_missed_a_tombstone(cluster, worker, target, is_cleaned):
    config = {"segment.ms": 1000, "min.cleanable.dirty.ratio": 0} if is_cleaned else {}
    orders = cluster.create_topic("orders", 1, compact=True, config=config)
    orders.write([{"id": 1}, {"id": 2}], key="id")
    copy(worker, target, orders)
    orders.write([None], keys=[1])
    for id in range(3, 6):
        cluster.clock.advance(days=1.5)
        orders.write({"id": id}, key="id")
    if is_cleaned:
        with pytest.raises(ConnectorFailed, match=r"delete\.retention\.ms"):
            copy(worker, target, orders)
    else:
        copy(worker, target, orders)
        assert target.ids() == [2, 3, 4, 5]


@only_sqlite
def test_old_timestamps_are_not_taken_for_expired_tombstones(cluster, worker, target):
    config = {"segment.ms": 1000, "min.cleanable.dirty.ratio": 0}
    orders = cluster.create_topic("orders", 1, compact=True, config=config)
    rows = [{"id": id, "at": 1_600_000_000_000 + 5000 * n} for n, id in enumerate([1, 2, 2, 3])]
    orders.write(rows[0], key="id", time="at")
    copy(worker, target, orders)
    for row in rows[1:]:
        orders.write(row, key="id", time="at")
        cluster.clock.advance(minutes=1)
    assert len(orders.read()) == 3
    copy(worker, target, orders)
    assert target.ids() == [1, 2, 3]


@only_sqlite
def test_a_field_that_is_always_null_does_not_hide_a_missing_one(target):
    rows = [{"id": 1, "phone": "555"}, {"id": 1, "note": None}]
    target.task().write(*(record(row, {"id": 1}) for row in rows))
    assert target.rows() == [{"id": 1, "phone": None}]


@pytest.mark.parametrize("kind", ["sqlite", "delta"])
@pytest.mark.parametrize("headers", [{"__debezium.context.connectorName": "postgresql"}, {}])
def test_a_copy_follows_the_delete_marks_that_latest_follows(cluster, worker, target, headers):
    orders = cluster.create_topic("orders")
    with cluster.producer() as producer:
        for id, mark in [(1, "false"), (2, "false"), (1, "true")]:
            row = json.dumps({"id": id, "__deleted": mark})
            producer.send("orders", row, key=json.dumps({"id": id}), headers=headers)
    copy(worker, target, orders, mode="upsert")
    assert target.ids() == ([2] if headers else [1, 2])
    options = {} if headers else {"unwrap": False}  # Without headers, the read asks for that.
    assert len(orders.read(latest=True, **options)) == len(target.ids())
    if target.kind == "sqlite":
        copy(worker, target, orders, table="marked", deletes=False, name="marked")
        assert [row["__deleted"] for row in target.rows("marked")] == ["true", "false"]


@only_sqlite
@pytest.mark.parametrize("compact", [False, True])
def test_results_are_copied_by_key_if_their_topic_is_compacted(cluster, worker, target, compact):
    orders = cluster.create_topic("orders", compact=compact)
    for numbers in ([0, 1], [2]):
        with cluster.producer() as producer:
            for n in numbers:
                producer.send("orders", json.dumps({"n": n}), key="a", headers={"row_key": "[]"})
        copy(worker, target, orders)
    assert fields(target.read()) == fields({"n": n} for n in ([2] if compact else [0, 1, 2]))


@only_sqlite
def test_a_sink_needs_the_policy_of_its_topic_only_if_nothing_else_decides(target):
    with Cluster(security=Security(users=["ann"])) as cluster:
        cluster.allow("ann", "all", topic="connect-", group="connect-", prefixed=True)
        cluster.allow("ann", "all", transactional_id="connect-", prefixed=True)
        cluster.allow("ann", "consume", topic=["orders", "items"], group="connect-copy")
        orders, items = (cluster.create_topic(name, 1) for name in ("orders", "items"))
        target.execute("create table orders (id int primary key)")
        with cluster.worker(user="ann") as worker:
            for id in (1, 2):  # The second start looks for tombstones that it has missed.
                orders.write({"id": id}, key="id")
                copy(worker, target, orders)
            assert target.ids() == [1, 2]
            items.write({"id": 1}, key="id")
            with pytest.raises(ConnectorFailed, match="allow describe_configs"):
                copy(worker, target, items)


@pytest.mark.parametrize("kind", ["sqlite", "delta"])
@pytest.mark.parametrize("counts", [(1, 3), (2, 3, 5), (2, 4)])
def test_a_copy_that_is_behind_follows_added_partitions(cluster, worker, target, kind, counts):
    orders, random = cluster.create_topic("orders", counts[0], compact=True), Random(SEED)
    numbers = iter(range(10**6))
    orders.write([{"id": 0, "n": next(numbers)}], keys=['{"id": 0}'])
    copy(worker, target, orders, mode="upsert")
    for count in counts:
        if count > counts[0]:
            orders.add_partitions(total=count)
        ids = random.choices(range(40), k=100)
        rows = [random.choice([None, *[{"id": id, "n": next(numbers)}] * 3]) for id in ids]
        orders.write(rows, keys=[json.dumps({"id": id}) for id in ids])
    copy(worker, target, orders, mode="upsert", batch_records=40, tasks=1 + (kind == "sqlite"))
    assert fields(target.read()) == fields(orders.read(latest=True).values)


@pytest.mark.parametrize("kind", SQL)
def test_a_column_of_integer_keys_becomes_text_for_other_keys(cluster, worker, target):
    orders = cluster.create_topic("orders", 1, compact=True)
    for ids in ([1, 7], ["x1", "007"]):
        orders.write([{"id": id} for id in ids], key="id")
        copy(worker, target, orders)
    orders.write([None], keys=[7])
    copy(worker, target, orders)
    assert sorted(row["id"] for row in target.read()) == ["007", "1", "x1"]


@only_sqlite
def test_a_new_sink_that_cannot_store_its_columns_is_refused(target):
    target.task()
    target.execute("alter table _pabal_offsets rename to theirs")
    target.execute("alter table theirs drop column sent_columns")
    target.execute("create view _pabal_offsets as select * from theirs")
    with pytest.raises(ConfigError, match="lacks the column sent_columns"):
        target.task()
    target.task(partial_updates=True)
