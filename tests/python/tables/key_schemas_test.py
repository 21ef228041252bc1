"""Keys of JsonConverter with several schemas. tests/python/connect/change_readers has real ones."""

import base64
import json

import pytest

from pabal._base.notices import log_once

pytestmark = pytest.mark.filterwarnings("error::RuntimeWarning")

LATEST = {"latest": True, "unwrap": True}


@pytest.fixture(autouse=True)
def _fresh_log():
    log_once.cache_clear()


def key(number, kind="int32", table="orders", **options):
    schema = {"type": "struct", "fields": [{"type": kind, "field": "id"}], "name": f"{table}.Key"}
    return json.dumps({"schema": schema, "payload": {"id": number}}, **options)


def change(**row):
    return {"before": None, "after": row, "source": {"connector": "x"}, "op": "u"}


@pytest.mark.parametrize("sort_keys", [False, True])
@pytest.mark.parametrize("options", [{}, {"key_deserializer": "json"}], ids=["text", "json"])
def test_the_core_compares_a_wider_key(topic, sort_keys, options, monkeypatch, caplog):
    monkeypatch.delattr("pabal._keys.values.KeyValues.of")
    history = [(1, "int32"), (2, "int32"), (3, "int32"), (1, "int64"), (2, "int64")]
    keys = [key(number, kind, sort_keys=sort_keys) for number, kind in history]
    topic.write([*(change(n=n) for n in range(4)), None], keys=keys)
    assert topic.read(**LATEST, **options).values == [{"n": 2}, {"n": 3}]
    assert topic.read(latest=True, **options).values == [change(n=2), change(n=3)]
    assert topic.count(key=2, **LATEST, **options) == 0
    assert "the keys of" not in caplog.text


def test_a_single_decimal_is_compared_whatever_its_scale(topic):
    def decimal(digits, scale):
        schema = {"type": "bytes", "name": "org.apache.kafka.connect.data.Decimal"}
        payload = base64.b64encode(bytes([digits])).decode()
        return json.dumps({"schema": schema | {"parameters": {"scale": scale}}, "payload": payload})

    keys = [decimal(7, "0"), decimal(8, "0"), decimal(70, "1")]
    topic.write([change(n=n) for n in range(3)], keys=keys)
    assert topic.read(**LATEST).values == [{"n": 1}, {"n": 2}]


def test_equal_keys_of_two_tables_stay_apart(topic):
    keys = [key(1, table="east"), key(1, table="west"), key(1, "int64", table="west")]
    topic.write([change(n=n) for n in range(3)], keys=keys)
    assert topic.read(**LATEST).values == [{"n": 0}, {"n": 2}]


def test_a_key_that_only_looks_like_an_envelope_counts_as_a_whole(topic, caplog):
    keys = [{"schema": {"v": version}, "payload": {"id": 1}} for version in (1, 2, 1)]
    keys += [{"schema": name, "payload": {"id": 1}} for name in "ab"]
    topic.write(range(5), keys=list(map(json.dumps, keys)))
    assert topic.read(latest=True).values == [1, 2, 3, 4]
    assert not caplog.messages


def test_an_omitted_large_value_is_no_missing_column(topic, caplog):
    rows = [change(big="a"), change(big="b"), change(big="__debezium_unavailable_value")]
    topic.write(rows, keys=[key(1), key(2), key(2, "int64")])
    assert topic.read(**LATEST).values == [{"big": "a"}, {"big": "b"}]
    assert "only some" not in caplog.text


def test_plain_rows_may_have_any_fields(topic, caplog):
    topic.write([{"a": 1}, {"b": 2}], keys=[{"user": 1}, {"order": 1}])
    assert len(topic.to_polars(latest=True)) == 2
    assert not caplog.messages


def test_the_line_about_many_columns_stays_short(topic, caplog):
    topic.write([change(**{f"c{n}": n}) for n in range(100)], keys=range(100))
    assert len(topic.read(**LATEST)) == 100
    assert "and 80 more" in caplog.text
