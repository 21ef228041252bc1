"""`Producer.send_arrow` takes text, bytes and times in every layout, and names other types."""

import re
import uuid
from datetime import date
from typing import Any

import pandas as pd
import polars as pl
import pyarrow as pa
import pyarrow.compute as pc
import pytest

import pabal

WORDS = ["ann", "ann", None, "a name of more than twelve bytes", "", "ann"]
ENCODED = [None if word is None else word.encode() for word in WORDS]
NOTHING = [None] * len(WORDS)
IDS = [None if word is None else uuid.UUID(int=len(word)).bytes for word in WORDS]
COLUMNS: dict[str, tuple[Any, list[Any]]] = {
    "pandas categories": (pd.Categorical(WORDS), ENCODED),
    "pandas None": (pd.Series(NOTHING), NOTHING),
    "pandas NaN": (pd.Series(NOTHING, dtype=float), NOTHING),
    "pandas no categories": (pd.Categorical(NOTHING), NOTHING),
    "polars text": (pl.Series(WORDS), ENCODED),
    "polars categories": (pl.Series(WORDS, dtype=pl.Categorical), ENCODED),
    "polars enum": (pl.Series(WORDS, dtype=pl.Enum(["ann", "", WORDS[3] or ""])), ENCODED),
    "polars None": (pl.Series(NOTHING), NOTHING),
    "large binary": (pa.array(ENCODED, pa.large_binary()), ENCODED),
    "binary view": (pa.array(ENCODED, pa.binary_view()), ENCODED),
    "fixed size": (pa.array(IDS, pa.binary(16)), IDS),
    "uuid": (pa.array(IDS, pa.uuid()), IDS),
    "null in a dictionary": (pa.array(WORDS).dictionary_encode("encode"), ENCODED),
    "a dictionary per chunk": (
        pa.chunked_array([pa.array(part).dictionary_encode() for part in (WORDS[:3], WORDS[3:])]),
        ENCODED,
    ),
    "sliced dictionary": (
        pa.DictionaryArray.from_arrays(pa.array(range(6), "uint8"), pa.array(["x", *WORDS])[1:]),
        ENCODED,
    ),
    "runs": (pc.run_end_encode(pa.array(WORDS)), ENCODED),
}


def sent(cluster: pabal.Cluster, topic: pabal.Topic, *tables: Any) -> list[pabal.Record]:
    with cluster.producer() as producer:
        count = sum(producer.send_arrow(topic.name, one, partition=0).result(30) for one in tables)
    with cluster.consumer(topic.name, auto_offset_reset="earliest") as consumer:
        return [record for _, record in zip(range(count), consumer, strict=False)]


@pytest.mark.parametrize("name", COLUMNS)
def test_keys_and_values(pabal_cluster: pabal.Cluster, pabal_topic: pabal.Topic, name: str) -> None:
    column, expected = COLUMNS[name]
    make: Any = {"pandas": pd.DataFrame, "polars": pl.DataFrame}.get(name.split()[0], pa.table)
    table = make({"key": column, "value": column})
    alone = table["value"][1:] if make is not pa.table else column[1:]
    records = sent(pabal_cluster, pabal_topic, table, table[2:], alone)
    assert [record.value for record in records] == expected + expected[2:] + expected[1:]
    assert [record.key for record in records] == expected + expected[2:] + NOTHING[1:]


def test_times(pabal_cluster: pabal.Cluster, pabal_topic: pabal.Topic) -> None:
    day = 86_400_000
    columns = [
        pa.DictionaryArray.from_arrays([1], pa.array([0, 86_400], "timestamp[s]")),
        pa.array([date(1970, 1, 2)], pa.date32()),
        pa.array([date(1970, 1, 2)], pa.date64()),
        pa.array([day], pa.uint64()),
        pa.nulls(1),
    ]
    tables = [pa.table({"value": [b""], "timestamp": column}) for column in columns]
    *given, now = (record.timestamp for record in sent(pabal_cluster, pabal_topic, *tables))
    assert given == [day] * 4
    assert now > day


@pytest.mark.parametrize(
    ("table", "message"),
    [
        (pl.DataFrame({"key": [1], "value": [""]}), "column key has the type int64; expected str"),
        (pd.DataFrame({"value": [None, 0.5]}), "column value has the type float64"),
        (pd.DataFrame({"value": pd.Categorical([1])}), "the type dictionary<int64>"),
        (pa.table({"value": [[{"a": True}]]}), "the type list<struct<bool>>"),
        (pa.array([1], pa.decimal128(5, 2)), "the array has the type decimal(5,2)"),
        (pa.table({"value": [""], "timestamp": ["noon"]}), "type string; expected a timestamp"),
        (pa.table([[""], [""]], names=["value", "value"]), "two columns named value"),
    ],
)
def test_other_types_are_named(
    pabal_cluster: pabal.Cluster, pabal_topic: pabal.Topic, table: Any, message: str
) -> None:
    with pytest.raises(TypeError, match=re.escape(message)):
        sent(pabal_cluster, pabal_topic, table)
    assert pabal_topic.offsets() == ((0, 0),)


def test_an_index_outside_its_dictionary_is_refused(
    pabal_cluster: pabal.Cluster, pabal_topic: pabal.Topic
) -> None:
    with pytest.raises(ValueError, match="index is out of range"):
        sent(pabal_cluster, pabal_topic, pa.DictionaryArray.from_arrays([1], ["a"], safe=False))


def test_a_callable_partitioner_is_obeyed(
    pabal_cluster: pabal.Cluster, pabal_topic: pabal.Topic
) -> None:
    pabal_topic.add_partitions(4)
    with pabal_cluster.producer(partitioner=lambda _, key, value, n: len(value) % n) as producer:
        producer.send_arrow(pabal_topic.name, pa.array([b"tea", b"mate", b"t"])).result()
    assert {row.value: row.partition for row in pabal_topic} == {"tea": 3, "mate": 0, "t": 1}


def test_results_print_with_public_names(
    pabal_cluster: pabal.Cluster, pabal_topic: pabal.Topic
) -> None:
    with pabal_cluster.producer() as producer:
        future = producer.send(pabal_topic.name, b"tea")
        bulk = producer.send_many(pabal_topic.name, [b"tea"])
    with pabal_cluster.consumer(pabal_topic.name, auto_offset_reset="earliest") as consumer:
        results = [future, future.result(), bulk, *consumer.poll(30, 1), consumer.poll_arrow(30)]
    assert repr(bulk) == "<pabal.BulkDelivery of 1 record delivered>"
    assert [text for one in results if "_core" in (text := f"{one!r} {type(one)}")] == []
