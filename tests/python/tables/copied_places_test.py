"""A copy keeps each record's partition if it can, and otherwise asks for a foreign hash."""

import uuid
from dataclasses import replace

import pytest

import pabal

COPIES = {
    "topic": lambda topic: topic,
    "read": lambda topic: topic.read(),
    "head": lambda topic: topic.head(1000),
    "tail": lambda topic: topic.tail(1000),
    "list": lambda topic: [row for row in topic.read() if row.value],
    "stream": iter,
    "bytes": lambda topic: topic.read(key_deserializer="bytes", value_deserializer="bytes"),
}


def new_topic(cluster, partitions, partitioner=None):
    topic = cluster.create_topic(uuid.uuid4().hex, partitions)
    if partitioner:
        topic.write([{"id": number} for number in range(60)], key="id", partitioner=partitioner)
    return topic


def places(topic):
    return sorted((row.partition, row["id"]) for row in topic)


@pytest.mark.parametrize("copied", COPIES.values(), ids=COPIES)
def test_records_keep_their_partitions(cluster, copied):
    source, target = new_topic(cluster, 4, "librdkafka"), new_topic(cluster, 4)
    source.write([{"id": -1}], partition=3)
    source.write([{"id": -2}, {"id": -3}], key="id", partition=2)
    for times in (1, 2):
        target.write(copied(source))
        assert places(target) == sorted(places(source) * times)


@pytest.mark.parametrize("copied", ["topic", "read", "list"])
def test_another_number_of_partitions_asks_for_a_foreign_hash(cluster, copied):
    source, target = new_topic(cluster, 4, "librdkafka"), new_topic(cluster, 7)
    with pytest.raises(ValueError, match='pass partitioner="librdkafka"'):
        target.write(COPIES[copied](source))
    target.write(COPIES[copied](source), partitioner="librdkafka")
    assert places(target) == places(new_topic(cluster, 7, "librdkafka"))
    (usual := new_topic(cluster, 7)).write(COPIES[copied](new_topic(cluster, 4, "java")))
    assert places(usual) == places(new_topic(cluster, 7, "java"))


@pytest.mark.parametrize(("first", "second"), [("java", "librdkafka"), ("librdkafka", "java")])
@pytest.mark.parametrize("copied", ["topic", "read"])
def test_the_look_at_the_target_applies(cluster, copied, first, second):
    source, target = new_topic(cluster, 4, first), new_topic(cluster, 4, second)
    with pytest.raises(ValueError, match=f'alike, pass partitioner="{second}"'):
        target.write(COPIES[copied](source))
    (objects := new_topic(cluster, 1)).write([1], keys=[{"id": 1}])
    with pytest.raises(ValueError, match="key_like"):
        objects.write(COPIES[copied](source))


def test_a_copy_is_judged_by_many_keys_although_each_has_other_headers(cluster):
    source, target = new_topic(cluster, 4), new_topic(cluster, 7)
    with cluster.producer(partitioner="librdkafka") as producer:
        for number in range(100):
            producer.send(source, "tea", key=f"k{number}", headers={"trace": str(number)})
    with pytest.raises(ValueError, match='pass partitioner="librdkafka"'):
        target.write(source)
    assert len(target) == 0


def test_a_changed_key_is_placed_again(cluster):
    rows, target = new_topic(cluster, 4, "librdkafka").read(), new_topic(cluster, 4)
    target.write([replace(row, key=f"a{row.key}") for row in rows])
    for row in rows:
        row.key = f"b{row.key}"
    target.write(rows)
    assert all(row.partition == target.partition_for(row.key) for row in target)


def test_rows_know_the_partitions_that_their_topic_had(cluster):
    rows = (source := new_topic(cluster, 2, "java")).read()
    (again := cluster.create_topic(source.name, 5, replace=True)).write(rows)
    assert places(again) == places(new_topic(cluster, 5, "java"))


def test_a_topic_that_is_older_than_its_retention_can_be_copied():
    with pabal.Cluster() as cluster:
        orders = cluster.create_topic("orders", retention="7d")
        for day in range(10):
            cluster.clock.advance(days=1)
            orders.write([{"day": day}])
        for name in ("topic", "read"):
            renamed = cluster.create_topic(name, config=orders.config.overrides)
            assert renamed.write(COPIES[name](orders)) == len(orders) > 8
        with pytest.raises(ValueError, match="too old"):
            cluster.create_topic("brief", retention="1d").write(orders)
