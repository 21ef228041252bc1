"""Filters, ``latest`` and limits choose the same rows on every path as Polars or a plain model."""

import operator
import random
from datetime import UTC, date, datetime, time, timedelta, timezone
from decimal import Decimal
from pathlib import Path
from typing import Any
from zoneinfo import ZoneInfo

import duckdb
import polars as pl
import pytest
from polars.testing import assert_frame_equal

from pabal import Cluster, Topic
from pabal.schemas import AvroSerializer
from pabal.streams import col
from support.seed import SEED

TIMES = [datetime(2024, 1, 1) + timedelta(hours=hours) for hours in (0, 9, 9.0001, 15, 4400)]
VALUES: dict[str, list[Any]] = {
    "n": [-1, 9, 10, 2**62, 2**62 + 1],
    "x": [-0.5, 0.1, 9.5, 1e20],
    "text": ["9", "10", "10.0", "2024-01-01", "2024-01-01 00:00", "차"],
    "price": [Decimal(digits) for digits in ("-1.00", "9.50", "10.25")],
    "raw": [b"", b"\0", b"a", b"\xff"],
    "day": [date(1969, 12, 31), date(2024, 1, 1), date(2024, 2, 1)],
    "clock": [time(0), time(9), time(9, 0, 0, 500)],
    "span": [timedelta(seconds=seconds) for seconds in (-1, 0.5, 90)],
    "naive": TIMES,
    "berlin": [at.replace(tzinfo=ZoneInfo("Europe/Berlin")) for at in TIMES],
    "size": ["S", "M", "L"],
}
SIGNS = {"==": "eq", "!=": "ne", "<": "lt", "<=": "le", ">": "gt", ">=": "ge"}


def spellings(value: Any) -> list[str]:
    if isinstance(value, datetime):
        local = value.astimezone()
        others = local.replace(tzinfo=None), local.astimezone(timezone(timedelta(hours=9)))
        return [f"'{at}'" for at in (value.isoformat(), *others)]
    if isinstance(value, Decimal):
        return [str(value), f"'{float(value)}'"]
    if isinstance(value, timedelta):
        return [str(value.total_seconds())]
    return [f"'{value}'" if isinstance(value, date | time) else repr(value)]


@pytest.mark.parametrize(
    "seed", [0, *(pytest.param(seed, marks=pytest.mark.exhaustive) for seed in range(1, 9))]
)
def test_filters_agree_with_polars_on_every_path(wide: Topic, seed: int) -> None:
    draw = random.Random(SEED + seed)
    cells = {name: draw.choices([*values, None], k=60) for name, values in VALUES.items()}
    types = {"size": pl.Enum(VALUES["size"]), "naive": pl.Datetime("ns")}
    wide.write(pl.DataFrame(cells, schema_overrides=types).with_row_index("id"), key="id")
    frame, lazy = wide.to_polars(), wide.scan_polars()
    for name in list(VALUES) * 2:
        sign, value = draw.choice(list(SIGNS)), draw.choice(VALUES[name])
        compare = getattr(operator, SIGNS[sign])
        text = f"{name} is not None and {name} {sign} {draw.choice(spellings(value))}"
        polars, streams = compare(pl.col(name), value), compare(col(name), value)
        if draw.random() < 0.4:
            text += " or n == 9"
            polars, streams = polars | (pl.col("n") == 9), streams | (col("n") == 9)
        expected = frame.filter(polars)
        ids = sorted(expected["id"])
        assert_frame_equal(lazy.filter(polars).collect(), expected)
        where = draw.choice([text, streams, polars])
        assert wide.to_arrow(where, columns=["id"])["id"].to_pylist() == list(expected["id"]), text
        assert wide.count(streams) == len(ids), text
        for records in (
            wide.read(where, latest=draw.random() < 0.5),
            wide.assert_count(len(ids), text, timeout=10),
            wide.search(text, limit=None),
        ):
            assert sorted(int(record.key or "") for record in records) == ids, text


def test_times_of_other_producers_are_compared_as_times(cluster: Cluster, topic: Topic) -> None:
    at = {"name": "at", "type": {"type": "long", "logicalType": "timestamp-micros"}}
    schema = {"type": "record", "name": "Visit", "fields": [at, {"name": "key", "type": "int"}]}
    avro = AvroSerializer(schema, registry=cluster.registry().url, subject="Visit")
    topic.write([{"at": "2024-01-01T18:00:00+09:00"}, {"at": "2024-01-01T15:00:00Z"}])
    visits = [{"at": TIMES[index].replace(tzinfo=UTC), "key": 1} for index in (1, 3)]
    topic.write(visits, value_serializer=avro)
    for where, found in ("at > '2024-01-01 12:00Z'", [1, 3]), ("at == '2024-01-01 09:00Z'", [0, 2]):
        assert [row.offset for row in topic.read(where)] == found
        assert [row.offset for row in topic.wait_for(where=where)] == found
    assert topic.count("value.key == 1") == 2


def test_a_filter_sees_the_default_of_a_new_field(cluster: Cluster, topic: Topic) -> None:
    fields = [{"name": "n", "type": "int"}, {"name": "unit", "type": "string", "default": "USD"}]
    url = cluster.registry().url
    for row in ({"n": 1}, {"n": 2, "unit": "KRW"}):
        schema = {"type": "record", "name": "Price", "fields": fields[: len(row)]}
        topic.write(row, value_serializer=AvroSerializer(schema, registry=url))
    lazy = topic.scan_polars().filter(unit="USD")
    assert list(topic.to_polars("unit == 'USD'")["n"]) == list(lazy.collect()["n"]) == [1]


def test_types_apply_within_lists_structures_and_sums(topic: Topic) -> None:
    topic.write({"trip": {"stops": VALUES["berlin"]}, "price": Decimal("0.10"), "at": TIMES[1]})
    assert topic.count("trip.stops[1] == '2024-01-01 08:00Z' and '2024-01-01 14:00Z' in trip.stops")
    assert topic.count("price * 3 == 0.3 and '2024-01' < at < '2025' and at < _timestamp")
    assert topic.count("at != ''") == 1
    for doubtful in ("at != 'noon'", "at > 2020"):
        with pytest.raises(ValueError, match="unexpected type"):
            topic.count(doubtful)


@pytest.mark.parametrize("name", ["key", "offset", "partition", "timestamp"])
def test_a_field_and_the_record_may_share_a_name(topic: Topic, name: str) -> None:
    topic.write({name: -7}, keys=[5])
    assert topic.count(f"value.{name} == -7 and col('{name}') == -7 and _{name} >= 0") == 1
    frame = topic.to_polars(pl.col(f"value.{name}") == -7, columns=[f"value.{name}", f"_{name}"])
    assert frame.rows() == topic.to_polars().select(name, f"_{name}").rows()
    assert duckdb.sql(f'select "{name}" from topic where _{name} notnull').fetchall() == [(-7,)]
    topic.assert_count(1, f"{name} == -7")


def test_a_field_keeps_a_name_with_an_underscore(topic: Topic) -> None:
    topic.write({"_key": "field", "value": 20, "note": "offset"}, keys=["own"])
    assert topic.count("_key == 'field' and __key == key and value.value > 10 and offset == 0")
    assert topic.to_polars(columns=["_key", "__key", "_offset"]).rows() == [("field", "own", 0)]


@pytest.mark.filterwarnings("ignore:.*partitioner")
def test_latest_and_limits_agree_with_a_model(wide: Topic, tmp_path: Path) -> None:
    draw = random.Random(SEED)
    last: dict[tuple[int, int], int] = {}
    for partition in range(4):
        rows = [
            {"k": draw.randrange(90), "at": 10**12 + 4 * draw.randrange(999) + partition}
            for _ in range(150)
        ]
        rows.sort(key=lambda row: row["at"])  # Otherwise nothing orders the partitions.
        wide.write(rows, key="k", time="at", partition=partition)
        last |= {(row["k"], partition): row["at"] for row in rows}
    wide.write([None] * 9, keys=range(9), partition=1)
    newest = {k: at for (k, _), at in sorted(last.items(), key=lambda item: item[1]) if k >= 9}
    assert sorted(wide.to_polars(latest=True, columns=["k", "at"]).rows()) == sorted(newest.items())
    for where in (None, "k % 3 == 0", pl.col("k") > 50, lambda row: row.offset % 2):
        for latest in (False, True):
            everything = [(row.partition, row.offset) for row in wide.read(where, latest=latest)]
            options: Any = {"latest": latest, "limit": draw.randrange(len(everything))}
            frame = wide.to_polars(where, **options)
            assert frame[:, :2].rows() == sorted(everything[: options["limit"]])
            assert wide.count(where, **options) == len(frame)
            wide.to_parquet(tmp_path / "rows", where, **options)
            assert_frame_equal(pl.read_parquet(tmp_path / "rows"), frame)


def test_latest_keeps_each_row_of_a_key(topic: Topic) -> None:
    rows = [{"hour": hour, "n": n} for n, hour in enumerate([1, 2, 1])]
    topic.write(rows, keys=["tea"] * 3, headers={"row_key": '["hour"]'})
    assert topic.read(latest=True).values == rows[1:]


def test_a_key_is_found_in_each_spelling(topic: Topic) -> None:
    topic.write(range(6), keys=["1", '{"id": 1}', '{"id":11}', '[1,"a"]', '{"id":1,"s":"a"}', None])
    assert (topic.read(key=1).values, topic.read(key=[1, "a"]).values) == ([0, 1], [3, 4])


def test_skipping_keeps_the_type_of_most_values(topic: Topic) -> None:
    topic.write([{"p": "1.5"}, {"p": 2}, {"p": 2.5}, {"p": 3}])
    with pytest.warns(RuntimeWarning, match="skipped 1 record"):
        assert list(topic.to_polars(on_error="skip")["p"]) == [2, 2.5, 3]
    assert list(topic.to_polars(schema={"p": float})["p"]) == [1.5, 2, 2.5, 3]
