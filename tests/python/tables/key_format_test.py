"""New keys are spelled and placed like those that a topic has, and `latest=True` finds them."""

import json
import random
import subprocess
import sys
from itertools import permutations

import pandas as pd
import polars as pl
import pytest

from pabal import explore
from pabal.errors import PabalError
from pabal.serializers import integer_serializer, json_serializer, long_serializer
from support.seed import SEED, seeds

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


@pytest.mark.parametrize("partitioner", ["java", "librdkafka", "fnv1a"])
@pytest.mark.parametrize("spelling", SPELLINGS)
def test_every_form_of_data_follows_another_writer(cluster, wide, tmp_path, spelling, partitioner):
    key, key_of = SPELLINGS[spelling]
    fill(cluster, wide, key_of, partitioner=partitioner)
    stored, frame = places(wide), pl.DataFrame(ROWS)
    frame.write_csv(path := tmp_path / "rows.csv")
    for data in (ROWS, iter(ROWS), frame, pd.DataFrame(ROWS), path):
        wide.write(data, key=key)
    keys = frame[key].to_list() if isinstance(key, str) else frame.to_dicts()
    wide.write([None] * len(keys), keys=keys)
    assert places(wide) == stored
    assert wide.partition_for(keys[0]) == wide.read(f"id == {ROWS[0]['id']}")[0].partition


def test_the_command_follows_too(cluster, wide):
    fill(cluster, wide, SPELLINGS["spaced"][1], partitioner="librdkafka")
    stored, lines = places(wide), "".join(json.dumps(row) + "\n" for row in ROWS)
    command = ["produce", wide.name, "--key", "id", "-b", cluster.bootstrap_servers]
    subprocess.run([sys.executable, "-m", "pabal", *command], input=lines, text=True, check=True)
    assert (places(wide), len(wide)) == (stored, 2 * len(ROWS))


@pytest.mark.parametrize("given", [list, iter])
def test_records_that_were_read_keep_their_partitions(cluster, wide, given):
    fill(cluster, wide, SPELLINGS["object"][1], partitioner="librdkafka")
    stored, rows = places(wide), wide.read()
    cluster.topic(wide.name).write(given(rows))
    wide.write([None] * len(rows), keys=rows.keys)
    assert places(wide) == stored


def test_what_the_caller_chooses_wins(cluster, wide):
    fill(cluster, wide, SPELLINGS["object"][1], partitioner="librdkafka")
    stored = places(wide)
    wide.write(ROWS, key="id", key_serializer="json", partitioner="java")
    keys = [b"%d" % row["id"] for row in ROWS]
    assert places(wide) - stored == set(zip(keys, explore.partitions_for(keys, 4), strict=True))


def test_a_key_of_other_fields_or_of_bytes_stays_as_it_is(topic):
    topic.write([1], keys=[{"id": 1}])
    topic.write([{"guest": 2}], key="guest")
    assert topic.tail(1).keys == ["2"]
    topic.clear()
    topic.write([1], keys=[{"id": 1}])
    topic.write([2, 3], keys=[b"2", {"guest": 3}])
    assert topic.tail(2).keys == ["2", '{"guest":3}']


def test_keys_of_different_names_are_not_merged(topic):
    topic.write([0], keys=[1])
    topic.write([1, 2], keys=[{"user": 1}, {"order": 1}])
    assert topic.read().keys == ["1", '{"user":1}', '{"order":1}']


def test_a_handle_notices_a_writer_that_came_after_its_first_look(cluster, wide):
    wide.partition_for(1)
    fill(cluster, wide, SPELLINGS["object"][1], partitioner="librdkafka")
    stored = places(wide)
    wide.write(ROWS, key="id")
    assert places(wide) == stored


def test_a_handle_notices_its_own_write_with_another_hash(wide):
    wide.write(["tea"], keys=[1])
    wide.partition_for(1)
    wide.write(ROWS * 6, key="id", partitioner="librdkafka")
    stored = places(wide)
    wide.write(ROWS, key="id")
    assert places(wide) == stored


@pytest.mark.parametrize("partitioner", ["java", "librdkafka", "fnv1a"])
def test_a_grown_topic_keeps_its_hash(cluster, wide, partitioner):
    fill(cluster, wide, SPELLINGS["bare"][1], partitioner=partitioner)
    wide.add_partitions(7)
    ids = [row["id"] for row in ROWS]
    expected = explore.partitions_for(ids, 7, partitioner=partitioner)
    assert list(map(wide.partition_for, ids)) == expected
    fill(cluster, wide, SPELLINGS["bare"][1], partitioner=partitioner)
    assert list(map(wide.partition_for, ids)) == expected


@pytest.mark.parametrize("partitioner", ["java", "librdkafka"])
def test_a_copy_into_an_empty_topic_keeps_the_hash(cluster, wide, partitioner):
    fill(cluster, wide, SPELLINGS["bare"][1], partitioner=partitioner)
    copy = cluster.create_topic("copy", 7, replace=True)
    copy.write(wide)
    fill(cluster, copy, SPELLINGS["bare"][1], partitioner=partitioner)
    assert len(places(copy)) == len(ROWS)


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


def test_csv_keys_that_a_topic_has_as_numbers_keep_their_bytes(topic, tmp_path):
    topic.write([{"code": 250.0}], key="code")
    (path := tmp_path / "codes.csv").write_text("code,n\n250.0,1\n")
    topic.write(path, key="code")
    assert topic.read().keys == ["250", "250"]


@pytest.mark.parametrize("seed", seeds(4, of=40, first=SEED))
def test_latest_takes_the_last_write_after_growth_whatever_its_time(cluster, seed):
    dice, model = random.Random(seed), {}
    topic = cluster.create_topic(
        "stock", dice.randint(1, 4), config={"retention.ms": -1}, replace=True
    )
    partitioner = dice.choice(["java", "librdkafka"])
    for turn in range(turns := dice.randint(2, 3)):
        if turn:
            topic.add_partitions(topic.partitions + dice.randint(1, 3))
        # After a second growth, only the time tells whether a key has come back to a partition.
        day = f"2020-01-0{dice.randint(1, 2) if turns == 2 else turn + 1}"
        rows = [{"id": key, "turn": turn, "day": day} for key in dice.sample(range(150), 120)]
        topic.write(rows, key="id", time="day", partitioner=partitioner)
        model |= {row["id"]: turn for row in rows}
    assert {row["id"]: row["turn"] for row in topic.read(latest=True)} == model


def test_latest_refuses_if_growth_and_close_times_disagree(wide):
    for second, count in enumerate([4, 3]):
        for key, partition in enumerate(explore.partitions_for(range(30), count)):
            wide.write({"id": key, "at": second}, key="id", time="at", partition=partition)
    with pytest.raises(PabalError, match="may not be those of their writing"):
        wide.read(latest=True)
    wide.write([{"id": key, "at": 2} for key in range(30)], key="id")
    assert {row["at"] for row in wide.read(latest=True)} == {2}


@pytest.mark.parametrize("seed", seeds(6, of=60, first=SEED))
def test_latest_after_growth_is_right_or_refuses(cluster, seed):
    dice, model = random.Random(seed), {}
    topic = cluster.create_topic("stock", 2, config={"retention.ms": -1}, replace=True)
    count = dice.choice([2, 5, 60])
    for turn in range(2):
        if turn:
            topic.add_partitions(dice.randint(3, 6))
        at = 1_600_000_000_000 - turn * dice.choice([1000, 86_400_000])
        topic.write(
            [{"id": key, "turn": turn, "at": at} for key in range(count)], key="id", time="at"
        )
        model |= dict.fromkeys(range(count), turn)
    try:
        assert {row["id"]: row["turn"] for row in topic.read(latest=True)} == model
    except PabalError as error:
        assert "cannot tell the current row" in str(error)


def test_latest_refuses_a_time_that_is_older_than_the_records_before_it(wide):
    for partition, key, at in [(0, b'{"id":1}', 5), (1, b"2", 9), (1, b"1", 3)]:
        wide.write([{"id": 1, "at": at}], keys=[key], time="at", partition=partition)
    with pytest.raises(PabalError, match="current row of 1 key"):
        wide.read(latest=True)


def test_latest_refuses_versions_that_nothing_orders(wide):
    for partition in (2, 0):
        rows = [{"id": number, "at": 1} for number in range(20)]
        wide.write(rows, key="id", time="at", partition=partition)
    with pytest.raises(PabalError, match=r"20 keys .* same timestamp.* partition="):
        wide.read(latest=True)
    assert wide.count(latest=True, partition=0) == 20


@pytest.mark.parametrize("partitions", list(permutations(range(4), 2)))
def test_latest_takes_no_chance_fit_for_growth(wide, partitions):
    for partition in partitions:
        wide.write({"id": 1, "at": 1, "place": partition}, key="id", time="at", partition=partition)
    with pytest.raises(PabalError, match="current row of 1 key"):
        wide.read(latest=True)


@pytest.mark.parametrize(("before", "after"), [(1, 2), (2, 4), (3, 4), (4, 12)])
@pytest.mark.parametrize("partitioner", ["java", "librdkafka"])
def test_latest_takes_a_few_corrections_after_growth(cluster, before, after, partitioner):
    topic = cluster.create_topic("stock", before, config={"retention.ms": -1}, replace=True)
    rows = [{"id": key, "day": f"2020-01-0{1 + key % 3}"} for key in range(300)]
    topic.write(rows, key="id", time="day", partitioner=partitioner)
    topic.add_partitions(after)
    for row in rows[:5]:
        row["is_corrected"] = True
        topic.write(row, key="id", time="day", partitioner=partitioner)
        assert sorted(topic.read(latest=True).values, key=lambda one: one["id"]) == rows


@pytest.mark.parametrize("step", [1, 2, 3])
def test_keys_in_their_places_confirm_no_growth(wide, step):
    wide.write([{"id": key, "at": 1} for key in range(300)], key="id", time="at")
    stray = (wide.partition_for(7) + step) % wide.partitions
    wide.write({"id": 7, "at": 1}, key="id", time="at", partition=stray)
    with pytest.raises(PabalError, match="current row of 1 key"):
        wide.read(latest=True)


def test_latest_follows_the_growth_of_a_topic_with_one_key(topic):
    for count in (2, 3, 4):
        topic.write({"id": 1, "count": count}, key="id")
        topic.add_partitions(count)
    assert topic.read(latest=True).values == [{"id": 1, "count": 4}]


def test_a_file_with_floats_of_pandas_corrects_rows_with_integer_keys(wide, tmp_path):
    wide.write([{"id": number, "n": 1} for number in range(20)], key="id")
    pd.DataFrame({"id": map(float, range(20)), "n": 2}).to_csv(tmp_path / "a.csv", index=False)
    wide.write(tmp_path / "a.csv", key="id")
    assert wide.to_polars(latest=True)["n"].to_list() == [2] * 20
