"""A key's bytes and partition depend on the call alone. A look at the topic can only refuse."""

import json
import re
import shlex
import subprocess
import sys

import pandas as pd
import polars as pl
import pytest

import pabal
from pabal import explore
from pabal.serializers import (
    integer_serializer,
    json_serializer,
    key_bytes,
    key_like,
    long_serializer,
)
from pabal.tables._writing import topic_writer

SCHEMA = {"type": "struct", "fields": [{"type": "int32", "field": "id"}], "name": "shop.Key"}
SPELLINGS = {
    "bare": ("id", lambda row: str(row["id"])),
    "object": ("id", lambda row: json_serializer({"id": row["id"]})),
    "spaced": ("id", lambda row: json.dumps({"id": row["id"]})),
    "text in an object": ("id", lambda row: json_serializer({"id": str(row["id"])})),
    "envelope": ("id", lambda row: json.dumps({"schema": SCHEMA, "payload": {"id": row["id"]}})),
    "quoted": ("shop", lambda row: json.dumps(row["shop"])),
    "integer": ("id", lambda row: integer_serializer(row["id"])),
    "long": ("id", lambda row: long_serializer(row["id"])),
    "array": (["id", "shop"], lambda row: json_serializer([row["id"], row["shop"]])),
    "reordered": (["id", "shop"], lambda row: json.dumps({"shop": row["shop"], "id": row["id"]})),
}
ROWS = [{"id": number, "shop": f"a, b:{number}"} for number in range(-3, 37)]


def fill(cluster, topic, key_of, **settings):
    with cluster.producer(**settings) as producer:
        for row in ROWS:
            producer.send(topic, row, key=key_of(row))


def places(topic):
    return {(row.key, row.partition) for row in topic.read(key_deserializer="bytes")}


def offered(topic, *arguments, **options):
    """The arguments that a refused write offers, as a user would paste them."""
    before = topic.offsets()
    with pytest.raises(ValueError, match="To write them alike") as refusal:
        topic.write(*arguments, **options)
    assert topic.offsets() == before
    return eval(f"dict({re.search('alike, pass ([^;]*)', str(refusal.value))[1]})")


def produce(cluster, topic, lines, *options):
    command = [sys.executable, "-m", "pabal", "produce", topic.name, *options]
    command += ["-b", cluster.bootstrap_servers]
    return subprocess.run(command, input=lines, text=True, capture_output=True, check=False)


@pytest.mark.parametrize("partitioner", ["java", "librdkafka", "fnv1a"])
@pytest.mark.parametrize("spelling", SPELLINGS)
def test_every_form_of_data_is_refused_with_the_arguments_that_fit(
    cluster, wide, tmp_path, spelling, partitioner
):
    key, key_of = SPELLINGS[spelling]
    fill(cluster, wide, key_of, partitioner=partitioner)
    with cluster.producer() as producer:
        producer.send_many(wide, ["{}"] * 3, keys=["check-a", "check-b", "check-c"])
    stored, frame = places(wide), pl.DataFrame(ROWS)
    frame.write_csv(path := tmp_path / "rows.csv")
    needed = {"key_serializer": spelling != "bare", "partitioner": partitioner != "java"}
    for data in (lambda: ROWS, lambda: iter(ROWS), lambda: frame, frame.to_pandas, lambda: path):
        options = offered(wide, data(), key=key) if any(needed.values()) else {}
        assert {name: name in options for name in needed} == needed
        wide.write(data(), key=key, **options)
    keys = frame[key].to_list() if isinstance(key, str) else frame.to_dicts()
    if options:
        assert offered(wide, [None] * len(keys), keys=keys) == options
    wide.write([None] * len(keys), keys=keys, **options)
    assert places(wide) == stored
    assert wide.partition_for(keys[0], **options) == wide.read("id == -3")[0].partition


def test_each_argument_settles_only_its_own_question(cluster, wide):
    fill(cluster, wide, SPELLINGS["object"][1], partitioner="librdkafka")
    assert offered(wide, ROWS, key="id", partitioner="java").keys() == {"key_serializer"}
    assert offered(wide, ROWS, key="id", partition=0).keys() == {"key_serializer"}
    assert offered(wide, ROWS, key="id", key_serializer="json").keys() == {"partitioner"}
    stored = places(wide)
    wide.write(ROWS, key="id", key_serializer=key_bytes, partitioner="java")
    keys = [b"%d" % row["id"] for row in ROWS]
    assert places(wide) - stored == set(zip(keys, explore.partitions_for(keys, 4), strict=True))


@pytest.mark.parametrize("spelling", ["spaced", "long", "array"])
def test_the_command_is_refused_alike(cluster, wide, spelling):
    key, key_of = SPELLINGS[spelling]
    fill(cluster, wide, key_of, partitioner="librdkafka")
    stored, lines = places(wide), "".join(json.dumps(row) + "\n" for row in ROWS)
    named = ["--key", key if isinstance(key, str) else ",".join(key)]
    refused = produce(cluster, wide, lines, *named)
    assert (refused.returncode, len(wide)) == (1, len(ROWS))
    pasted = shlex.split(re.search("alike, pass ([^;]*)", refused.stderr)[1])
    assert produce(cluster, wide, lines, *named, *pasted).stderr == ""
    assert (places(wide), len(wide)) == (stored, 2 * len(ROWS))


def test_lines_with_a_separator_are_checked_too(cluster, topic):
    fill(cluster, topic, SPELLINGS["object"][1])
    assert "--key-like" in produce(cluster, topic, "7:tea\n", "-K", ":").stderr
    produce(cluster, topic, "7:tea\n", "-K", ":", "--key-like", '{"id":1}')
    assert (len(topic), topic.tail(1).keys) == (len(ROWS) + 1, ['{"id":7}'])


def test_a_dict_is_refused_where_the_keys_are_its_only_field(topic):
    topic.write(ROWS, key="id")
    topic.write([None], keys=[{"id": 7}], **offered(topic, [None], keys=[{"id": 7}]))
    assert topic.tail(1).keys == ["7"]


def test_a_stream_is_checked_at_its_first_key(cluster, topic):
    fill(cluster, topic, SPELLINGS["object"][1])
    with pytest.raises(ValueError, match="key_like"):
        topic.write(iter([{"id": None}, {"id": 7}]), key="id")


def test_other_keys_are_written_as_they_are(topic):
    topic.write([1], keys=[{"id": 1}])
    topic.write([{"guest": 2}], key="guest")
    topic.clear()
    topic.write(range(9), keys=[{"id": number} for number in range(9)])
    topic.write([2, 3, 4, 5], keys=[b"2", {"guest": 3}, "check", '{"id": 5}'])
    assert topic.tail(4).keys == ["2", '{"guest":3}', "check", '{"id": 5}']


def test_a_stray_key_can_be_deleted(topic):
    topic.write(range(9), keys=[json.dumps(f"user-{number}") for number in range(9)])
    topic.write(["ping"], keys=[b"check"])
    topic.write([None], keys=["check"])
    assert topic.tail(2).keys == ["check", "check"]


def test_a_field_keeps_its_type(topic):
    topic.write([{"kind": "a", "id": f"n{number}"} for number in range(30)], key=["kind", "id"])
    topic.write({"kind": "a", "id": 7}, key=["kind", "id"])
    assert topic.tail(1).keys == ['{"kind":"a","id":7}']


@pytest.mark.parametrize(
    "place", [lambda n: n % 4, lambda n: 0, lambda n: int(n < 3), lambda n: n // 50 % 4]
)
def test_a_topic_with_a_partitioner_of_its_own_is_written(cluster, wide, place):
    with cluster.producer() as producer:
        for number in range(200):
            producer.send(wide, "tea", key=number, partition=place(number))
    wide.write(ROWS, key="id")
    assert all(row.partition == wide.partition_for(row.key) for row in wide if "id" in row)


@pytest.mark.parametrize("partitioner", ["java", "librdkafka", "sarama"])
def test_a_grown_topic_shows_its_hash(cluster, wide, partitioner):
    fill(cluster, wide, SPELLINGS["bare"][1], partitioner=partitioner)
    wide.add_partitions(7)
    for _ in range(2):
        options = {} if partitioner == "java" else offered(wide, ROWS, key="id")
        assert options.get("partitioner", "java") == partitioner
        wide.write(ROWS, key="id", **options)


def test_only_a_look_that_clearly_agrees_is_remembered(cluster, wide, monkeypatch):
    looks, look = [], topic_writer.hasty_look
    monkeypatch.setattr(topic_writer, "hasty_look", lambda *all: looks.append(1) or look(*all))
    for rows in (ROWS[:1], ROWS, ROWS, ROWS, ROWS):
        cluster.topic(wide.name).write(rows, key="id")
    wide.partition_for(1)
    assert len(looks) == 3
    wide.clear()
    fill(cluster, wide, SPELLINGS["bare"][1], partitioner="librdkafka")
    for _ in range(2):
        assert offered(wide, ROWS, key="id") == {"partitioner": "librdkafka"}
        wide.write(ROWS, key="id", partitioner="librdkafka")


def test_partition_for_ignores_the_records(cluster, wide):
    fill(cluster, wide, SPELLINGS["object"][1], partitioner="librdkafka")
    assert list(map(wide.partition_for, range(20))) == explore.partitions_for(range(20), 4)


@pytest.mark.slow
def test_a_look_does_not_wait_for_a_frozen_broker():
    with pabal.Cluster(brokers=3) as cluster:
        orders = cluster.create_topic("orders", partitions=6)
        orders.write(ROWS, key="id")
        next(one for one in cluster.brokers if one.id != cluster.controller().id).pause()
        assert orders.write(ROWS, key="id") == len(ROWS)


def test_a_key_can_be_a_nested_field(cluster, topic, tmp_path):
    rows = [{"data": {"id": number, "shop": {"name": "a"}}} for number in range(3)]
    (path := tmp_path / "rows.jsonl").write_text(lines := "\n".join(map(json.dumps, rows)))
    for key, spelled in {
        "data.id": "%d",
        "data.id,data.shop.name": '{"data.id":%d,"data.shop.name":"a"}',
    }.items():
        topic.clear()
        for data in (rows, iter(rows), pl.DataFrame(rows), pd.DataFrame(rows), path):
            topic.write(data, key=key.split(","))
        topic.write(pd.json_normalize(rows), key=key.split(","))
        produce(cluster, topic, lines, "--key", key)
        assert topic.read().keys == [spelled % number for number in range(3)] * 7
    flat = explore.spread(range(3), 5).counts
    for data in (rows, pl.DataFrame(rows), pd.DataFrame(rows), path, topic.head(3).values):
        assert explore.spread(data, 5, key="data.id").counts == flat
    for data in (rows, pl.DataFrame(rows), path):
        with pytest.raises(ValueError, match=r"no field 'data\.no' .*id, shop"):
            topic.write(data, key="data.no")


def test_nested_fields_fit_the_keys_of_a_change_stream(topic):
    topic.write([1], keys=[{"id": 7, "shop": "a"}])
    change, key = {"after": {"id": 7, "shop": "a"}}, ["after.shop", "after.id"]
    topic.write(change, key=key, **offered(topic, change, key=key))
    assert topic.read().keys == ['{"id":7,"shop":"a"}'] * 2


@pytest.mark.parametrize(
    ("example", "fields"), [("{id}", []), ('{"id":1}', ["shop"]), ("[1,2]", ["id"])]
)
def test_a_bad_example_is_refused(example, fields):
    with pytest.raises(ValueError, match="the example"):
        key_like(example, fields=fields)


def test_send_gives_a_key_the_bytes_of_write(cluster, topic):
    keys = [7, 7.0, 2.5, True, ("a", 1), {"id": 1.0}, pd.Timestamp(0, tz="UTC"), float("nan")]
    topic.write(["tea"] * len(keys), keys=keys)
    with cluster.producer() as producer:
        for key in keys:
            producer.send(topic, "tea", key=key)
        producer.send_many(topic, ["tea"] * len(keys), keys=keys)
    written = ["7", "7", "2.5", "true", '["a",1]', '{"id":1}', "1970-01-01T00:00:00Z", None]
    assert topic.read().keys == written * 3


@pytest.mark.filterwarnings("ignore:.*stays text")
def test_csv_keys_are_their_cells(topic, tmp_path):
    files = [["345.1", "17.5"], ["345.10"], ["250.0", "NA"], ["250"]]
    for cells in files:
        (path := tmp_path / "codes.csv").write_text("code,n\n" + ",1\n".join([*cells, ""]))
        topic.write(path, key="code")
    assert topic.read(latest=True).keys == [cell for cells in files for cell in cells]


def test_a_file_with_floats_of_pandas_asks_for_the_type_of_its_keys(wide, tmp_path):
    wide.write([{"id": number, "n": 1} for number in range(20)], key="id")
    path = tmp_path / "rows.csv"
    pd.DataFrame({"id": map(float, range(20)), "n": 2}).to_csv(path, index=False)
    wide.write(path, key="id", **offered(wide, path, key="id"))
    assert wide.to_polars(latest=True)["n"].to_list() == [2] * 20
