"""Unusual change records. tests/python/connect/change_readers has those of real databases."""

import base64
import json
import random
import socket
from datetime import date, datetime

import pytest

from pabal._base.notices import log_once
from pabal._http.client import HttpClient
from pabal._rows.unwrapping import Unwrapper
from pabal.errors import PabalError
from pabal.registry_client import RegistryClient
from pabal.search import Search
from pabal.serializers import RegistryUnavailableError, SerializationError
from support.seed import SEED

pytestmark = pytest.mark.filterwarnings("error::RuntimeWarning")

UNAVAILABLE = "__debezium_unavailable_value"
DECIMAL = {"type": "bytes", "name": "org.apache.kafka.connect.data.Decimal"}


def logical(name):
    return {"type": "int64", "name": f"io.debezium.time.{name}"}


def with_schema(schema, value):
    row = {"type": "struct", "fields": [schema | {"field": "v"}]}
    return {"schema": row, "payload": {"v": value}}


def change(operation, **row):
    return {"before": None, "after": row or None, "source": {"connector": "x"}, "op": operation}


@pytest.fixture
def filled(cluster):
    def fill(*values, keys=None, headers=None):
        topic = cluster.create_topic("changes", partitions=1, replace=True)
        with cluster.producer() as producer:
            for key, value in zip(keys or ["1"] * len(values), values, strict=True):
                producer.send(topic, value, key=key, headers=headers)
        return topic

    return fill


def test_infinite_times_as_debezium_sends_them(filled):
    ends = {
        "Date": (-2147472692, -2147472691),
        "Timestamp": (9223372036825200, -9223372036832400),
        "MicroTimestamp": (9223372036825200000, -9223372036832400000),
        "NanoTimestamp": (2**63 - 1, -(2**63)),
        "IsoDate": ("-5877611-06-21Z", "-5877611-06-22Z"),
        "IsoTimestamp": ("+294247-01-10T04:00:25.2Z", "-290308-12-21T19:59:27.6Z"),
    }
    topic = filled(*(with_schema(logical(name), end) for name in ends for end in ends[name]))
    assert [row["v"] for row in topic.read(unwrap=True)] == ["infinity", "-infinity"] * len(ends)


@pytest.mark.parametrize(
    "placeholder",
    [
        ["b68a35a7-17ad-35b3-af2a-ae46edb4545a"],
        [base64.b64encode(UNAVAILABLE.encode()).decode()],
        f'{{"{UNAVAILABLE}":"{UNAVAILABLE}"}}',
        {UNAVAILABLE: UNAVAILABLE},
        list(UNAVAILABLE.encode()),
    ],
)
def test_each_placeholder_stands_for_the_earlier_value(filled, placeholder):
    days = {"type": "array", "items": logical("Date")}
    topic = filled(with_schema(days, [0]), json.dumps(with_schema(days, placeholder)))
    assert topic.read(latest=True, unwrap=True).values == [{"v": ["1970-01-01"]}]


def test_a_value_that_cannot_be_known_is_named(filled, caplog):
    topic = filled(change("c", n=1, big="old"), change("d"), change("c", n=2, big=UNAVAILABLE))
    with pytest.warns(RuntimeWarning, match="'big' is unknown in 1 row"):
        assert topic.read(latest=True, unwrap=True).values == [{"n": 2}]
    assert topic.to_polars(unwrap=True)["big"].to_list() == ["old", None, None]
    assert "'big' of changes is null where" in caplog.text
    assert topic.count(latest=True) == topic.count("n > 1", latest=True, unwrap=True) == 1
    assert topic.to_polars(latest=True, unwrap=True, columns=["n"]).rows() == [(2,)]


def test_a_record_that_is_no_change_is_refused_or_counted(filled):
    topic = filled(change("t"), change("c", n=1))
    with pytest.raises(SerializationError, match="operation 't' is not a change"):
        topic.read(unwrap=True)
    with pytest.warns(RuntimeWarning, match="skipped 1 record"):
        assert topic.read(unwrap=True, on_error="skip").values == [{"n": 1}]
    assert topic.read(unwrap=True, since=1).values == [{"n": 1}]


def test_other_records_stay_as_they_are(filled):
    values = [
        *("__deleted", b"\0\0\0\0\1", [95, 95, 1], {"__deleted": "later"}),
        *({"schema": "v1", "payload": None}, {"before": 1, "after": None, "op": "d", "source": 1}),
        {"schema": {"type": "struct"}, "payload": None, "id": 1},
    ]
    topic = filled(*values[:2], *map(json.dumps, values[2:]), keys="abcdefg")
    assert topic.read(latest=True, unwrap=True).values == topic.read(latest=True).values == values


@pytest.mark.parametrize(
    "value",
    [
        {"id": 2, "__deleted": True},
        {"id": 2, "__deleted": "true"},
        {
            "schema": {"type": "struct", "fields": [{"field": "__deleted", "type": "boolean"}]},
            "payload": {"__deleted": True},
        },
    ],
)
def test_a_mark_of_an_unknown_writer_is_refused_in_a_current_row(filled, value):
    topic = filled(value, keys=['{"id":2}'])
    for read in (topic.read, topic.count, topic.to_polars):
        with pytest.raises(PabalError, match=r"offset 0 of changes-0.*unwrap=True"):
            read(latest=True)
    assert topic.count(latest=True, unwrap=True) == 0
    assert topic.read(latest=True, unwrap=False).values == [value]
    topic.write([None, {"__deleted": "false"}], keys=[{"id": 2}, {"id": 3}])
    assert topic.read(latest=True).values == [{"__deleted": "false"}]


@pytest.mark.parametrize(
    "value",
    [
        "null",
        {"schema": {"type": "object"}, "payload": None},
        {"schema": None, "payload": None},
        change("d") | {"source": {"app": "audit"}},
    ],
)
def test_what_only_looks_like_a_delete_is_one_on_request(filled, value, caplog):
    log_once.cache_clear()
    topic = filled(value, keys=['{"id":2}'])
    assert topic.read(latest=True).values == [value]
    assert "only with unwrap=True" in caplog.text
    assert topic.count(latest=True, unwrap=True) == 0


def test_records_can_be_read_as_they_are_stored(filled):
    delete = change("d") | {"before": '{"as":"in MongoDB"}'}
    topic = filled(change("c", big="old"), change("u", big=UNAVAILABLE), delete, keys="aab")
    stored = topic.read(value_deserializer="bytes").values
    assert topic.read(latest=True, value_deserializer="bytes").values == stored[1:2]
    assert topic.read(latest=True, unwrap=False).values == topic.read(since=1).values


def test_latest_hides_deletes_unless_the_envelopes_are_wanted(filled):
    topic = filled(change("c", n=1), change("d"), keys="ab")
    assert topic.count('op == "d"', latest=True, unwrap=False) == 1
    assert topic.count('op == "d"', latest=True) == 0


def test_a_column_named_payload_does_not_replace_the_envelope(filled):
    row = {"id": 1, "payload": "[2]"}
    fields = [{"field": "id", "type": "int64"}, {"field": "payload", "type": "string"}]
    topic = filled(
        {"schema": {"type": "struct", "fields": fields}, "payload": row},
        headers={"op": "insert", "columns": '{"id":"int64","payload":"variant"}'},
    )
    assert topic.count("payload.id == 1") == topic.count("id == 1") == 1
    assert topic.to_polars(columns=["id", "payload"]).rows() == [(1, row)]
    assert topic.to_polars(columns=["id", "payload"], unwrap=True).rows() == [(1, [2])]


def test_an_update_without_a_row_stays_as_it_is(filled):
    topic = filled("null", headers={"op": "update", "unchanged": '["big"]'})
    with pytest.warns(RuntimeWarning, match="'big' is unknown"):
        assert topic.read(latest=True).values == ["null"]


def test_a_truncation_is_named(filled):
    with pytest.raises(SerializationError, match="the table was truncated"):
        filled(change("c", n=1), change("t"), keys=["1", None]).count(latest=True, unwrap=True)


def test_a_key_is_found_by_its_typed_value(filled):
    topic = filled(change("c", n=1), keys=[json.dumps(with_schema(logical("Date"), 1))])
    assert topic.read(key=date(1970, 1, 2), latest=True, unwrap=True).keys == ['{"v":"1970-01-02"}']


@pytest.mark.parametrize("count", [1772359200123456, -1230768000000000])
def test_microseconds_are_not_taken_for_milliseconds(filled, count):
    with pytest.raises(SerializationError, match="looks like microseconds"):
        filled(change("c", at=count)).to_polars(unwrap=True, schema={"at": datetime})


def test_the_core_and_the_decoder_agree_on_random_and_damaged_values(filled):
    chance = random.Random(SEED)

    def sample():
        schema = logical(chance.choice(["Date", "Time", "MicroTime", "Timestamp", "NanoTimestamp"]))
        value = chance.choice([1, -1, 1000]) * chance.getrandbits(chance.randrange(64))
        if chance.random() < 0.4:
            schema = DECIMAL | {"parameters": {"scale": str(chance.randrange(-2, 41))}}
            value = base64.b64encode(chance.randbytes(chance.randrange(18))).decode()
        if chance.random() < 0.2:
            schema, value = {"type": "array", "items": schema}, [value, None, value]
        if chance.random() < 0.1:
            schema, value = with_schema(schema, value).values()
        text = json.dumps(with_schema(schema, value), sort_keys=chance.random() < 0.1)
        cut = chance.randrange(4 * len(text))
        return text[:cut] + text[cut + 1 :]

    topic, unwrapper, expected = filled(*(sample() for _ in range(3000))), Unwrapper(None), {}
    for record in topic.search(limit=None):
        try:
            expected[record.offset] = unwrapper.message(record)[1].replace(b" ", b"")
        except ValueError:
            continue
    with pytest.warns(RuntimeWarning, match="skipped"):
        rows = topic.read(unwrap=True, on_error="skip", value_deserializer="bytes")
    assert {row.offset: row.value.replace(b" ", b"") for row in rows} == expected


def test_binary_values_cost_the_registry_few_requests(filled, cluster, monkeypatch):
    asked, look_up = [], RegistryClient.schema

    def counting(client, schema_id):
        asked.append(schema_id)
        return look_up(client, schema_id)

    monkeypatch.setattr(RegistryClient, "schema", counting)
    topic = filled(*(number.to_bytes(5, "big") for number in range(1000, 1200)))
    with cluster.registry() as registry:
        assert topic.count(latest=True, value_deserializer="bytes", registry=registry.url) == 1
    assert len(asked) <= 10


def test_latest_bytes_wait_once_for_a_silent_registry(filled):
    values = [number.to_bytes(5, "big") for number in (7, 8, 9)]
    topic = filled(*values, keys=["a", "b", "c"])
    with socket.create_server(("127.0.0.1", 0)) as silent:
        registry = RegistryClient(f"http://127.0.0.1:{silent.getsockname()[1]}", timeout=0.1)
        options = {"latest": True, "value_deserializer": "bytes", "registry": registry}
        with pytest.raises(RegistryUnavailableError, match="unwrap=False"):
            topic.read(**options)
        rows = topic.read(**options, unwrap=False)
        silent.setblocking(False)
        silent.accept()[0].close()
        with pytest.raises(BlockingIOError):
            silent.accept()
    assert rows.values == values


@pytest.mark.parametrize("limit", [None, 3600])
def test_latest_bytes_wait_for_a_slow_registry(filled, cluster, monkeypatch, limit):
    timeouts, request = [], HttpClient.request

    def noting(*arguments, timeout, **options):
        timeouts.append(timeout)
        return request(*arguments, timeout=timeout, **options)

    topic = filled((7).to_bytes(5, "big"), keys=["a"])
    with cluster.registry() as registry:
        monkeypatch.setattr(HttpClient, "request", noting)
        client = RegistryClient(registry.url, timeout=limit) if limit else registry.url
        topic.read(latest=True, value_deserializer="bytes", registry=client)
    assert set(timeouts) == {limit or 60}


@pytest.mark.parametrize("unwrap", [False, True])
def test_a_search_keeps_a_binary_value_that_begins_like_a_schema_id(cluster, unwrap):
    with cluster.producer() as producer, cluster.registry() as registry:
        topic = f"images-{unwrap}"
        producer.send(topic, b"\0\0\0\0\7tea", key='{"id":1}').result()
        options = {"where": "key.id == 1", "registry": registry.url}
        found = Search(cluster.bootstrap_servers, topic, unwrap=unwrap, **options)
        assert [record.offset for record in found] == [0]


def test_infinite_dates_in_a_snapshot_of_debezium_3_6(filled):
    ends = {"Date": (-622191234, -625821272), "IsoDate": ("+292278994-08-16Z", "+292269055-12-02Z")}
    topic = filled(*(with_schema(logical(name), end) for name in ends for end in ends[name]))
    assert [row["v"] for row in topic.read(unwrap=True)] == ["infinity", "-infinity"] * len(ends)
