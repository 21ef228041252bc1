"""Following a topic, schemas, rights, and the ways to call a search."""

from decimal import Decimal

import pytest
from google.protobuf.api_pb2 import Method

import pabal
from pabal._cli.cli import main
from pabal.registry import Registry
from pabal.schemas import AvroSerializer, JsonSchemaSerializer, ProtobufSerializer
from pabal.tables._search.topic_search import search
from python.tables.search.searched_topic import Shelf, numbers

PRICE = {"type": "bytes", "logicalType": "decimal", "precision": 6, "scale": 2}
FIELDS = [{"name": "name", "type": "string"}, {"name": "price", "type": PRICE}]
ORDER = {"type": "record", "name": "Order", "fields": FIELDS}


def test_a_live_search_follows_new_records_and_partitions(any_shelf, monkeypatch):
    monkeypatch.setattr("pabal.tables._search.following.METADATA_INTERVAL", 0.05)
    any_shelf.create().fill([b"2", b"3"])
    search = any_shelf.open("value % 2 == 0", order="live", start=0, limit=3)
    records = iter(search)
    assert next(records).value == b"2"
    any_shelf.fill([b"5", b"4"])
    assert next(records).value == b"4"
    any_shelf.admin.create_partitions(any_shelf.topic, 2)
    with pabal.Producer(any_shelf.servers) as producer:
        producer.send(any_shelf.topic, b"6", partition=1).result()
    assert numbers(records) == [6]
    assert str(search.report) == "3 matches in 5 records; stopped at the limit"


def test_since_bounds_a_live_search_in_a_partition_that_has_not_reached_it(shelf):
    shelf.create().fill([b"0"])
    steps = shelf.open(order="live", since=3, limit=2).steps()
    next(steps)
    shelf.fill([b"1", b"2", b"3", b"4"])
    assert numbers(one for one in steps if one is not None) == [3, 4]


def test_a_live_search_outlasts_a_restart(monkeypatch):
    monkeypatch.setattr("pabal.tables._search.following.METADATA_INTERVAL", 0.05)
    with pabal.Cluster() as cluster, Shelf(cluster.bootstrap_servers) as shelf:
        search = shelf.create().open(order="live", limit=1, timeout=0.5)
        steps = search.steps()
        next(steps)
        cluster.broker(0).kill()
        while "Waiting for the brokers" not in str(search.report):
            next(steps)
        cluster.broker(0).start()
        shelf.send(b"1").result()
        assert numbers(one for one in steps if one is not None) == [1]


def test_records_with_schemas_are_decoded_for_the_filter(shelf):
    with Registry(shelf.servers, topic=f"{shelf.topic}-schemas") as registry:
        avro = AvroSerializer(ORDER, registry=registry.url, subject="a")
        protobuf = ProtobufSerializer(Method, registry=registry.url, subject="p")
        checked = JsonSchemaSerializer({"type": "object"}, registry=registry.url, subject="j")
        tea = avro({"name": "tea", "price": Decimal("1.10")})
        shelf.create().fill(
            [tea, protobuf(Method(name="tea")), checked({"name": "tea"}), b'{"name": "tea"}']
        )
        shelf.fill([tea[:7], b"\0\0\0\0\x63tea"])
        shelf.send(tea[5:], headers=[("__value_schema_id", tea[:5])]).result()

        def offsets(where):
            return [one.offset for one in shelf.search(where, registry=registry.url)]

        assert offsets('name == "tea"') == [6, 3, 2, 1, 0]
        assert offsets("price == 1.1") == [6, 0]
        assert offsets("request_streaming == false") == [1]
        report = shelf.search("price > 0", registry=registry.url).report
        assert report.undecoded_count == 2
        assert report.notes[1].startswith("Cannot decode 2 keys or values; the first: schema 1:")
    assert "cannot use the schema registry" in str(
        shelf.search("a > 0", registry=registry.url).report
    )
    assert "need a schema registry" in str(shelf.search("price > 0").report)


def test_a_topic_is_searched_with_the_right_to_read_it(caplog):
    with pabal.Cluster(security=pabal.Security(users=["ann"])) as cluster:
        with cluster.producer() as producer:
            producer.send_many("orders", [b'{"cups": 2}', b"tea"]).result()
        assert [one.offset for one in cluster.topic("orders").search("cups > 1")] == [0]
        assert "search in orders: Skipped 1 record without valid JSON." in caplog.text
        login = cluster.client_settings("ann")
        with pytest.raises(pabal.errors.TopicAuthorizationFailedError):
            search(topic="orders", **login)
        cluster.allow("ann", "describe", topic="orders")
        with pytest.raises(pabal.errors.TopicAuthorizationFailedError, match="READ"):
            search(topic="orders", **login)
        cluster.allow("ann", "read", topic="orders")
        assert len(search(topic="orders", **login)) == 2
        with cluster.admin() as admin:
            assert not admin.list_groups()


def test_consume_prints_only_matches(shelf, capsys):
    shelf.create().fill([b'{"n": %d}' % number for number in range(6)] + [b"tea"])

    def consume(*arguments, status=0):
        assert main(["consume", shelf.topic, "-b", shelf.servers, *arguments]) == status
        printed = capsys.readouterr()
        return printed.out.split("\n")[:-1], printed.err

    lines, warnings = consume("--where", "n > 3", status=1)
    assert lines == ['{"n": 4}', '{"n": 5}']
    assert warnings.startswith("pabal: warning: Skipped 1 record without valid JSON.")
    assert "the result is incomplete" in warnings
    assert consume("--where", "n > 1", "-n", "1", status=1)[0] == ['{"n": 2}']
    for number in (1, 3):
        in_group = consume("--where", "n % 2 == 1", "-n", "1", "-g", shelf.topic)
        assert in_group[0] == [f'{{"n": {number}}}']
    assert "character 3: compare with ==" in consume("--where", "n = 1", status=1)[1]
