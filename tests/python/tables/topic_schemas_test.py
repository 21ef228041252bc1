"""A topic with a registered schema is written, copied and read without naming that schema."""

import json
import random
from datetime import UTC, date, datetime
from decimal import Decimal

import polars as pl
import pytest
from google.protobuf.source_context_pb2 import SourceContext

from pabal import Cluster, Topic
from pabal._cli.cli import main
from pabal._http.server import HttpError, HttpServer, Response, Route
from pabal.registry_client import RegistryClient, RegistryError, RegistryUnavailableError
from pabal.schemas import AvroDeserializer, AvroSerializer, ProtobufSerializer
from pabal.serializers import SerializationError
from support.seed import SEED


def record(name, *fields, **types):
    listed = [{"name": field, "type": kind} for field, kind in types.items()]
    return {"type": "record", "name": name, "fields": [*fields, *listed]}


SALE = record(
    "Sale",
    cups="int",
    day=["null", {"type": "int", "logicalType": "date"}],
    at={"type": "long", "logicalType": "timestamp-millis"},
    price={"type": "bytes", "logicalType": "decimal", "precision": 6, "scale": 2},
)
ROW = {
    "cups": 2,
    "day": date(2026, 1, 31),
    "at": datetime(2026, 1, 31, 9, tzinfo=UTC),
    "price": Decimal("9.50"),
}
LINE = '{"cups":2,"day":"2026-01-31","at":"2026-01-31T09:00:00Z","price":"9.50"}'


@pytest.fixture(scope="module")
def url(cluster):
    return cluster.registry().url


@pytest.fixture
def registry(url):
    return RegistryClient(url)


@pytest.fixture
def sales(topic, registry):
    registry.register(f"{topic.name}-value", SALE)
    return topic


@pytest.fixture(scope="module")
def other():
    with Cluster() as running:
        people = RegistryClient(running.registry().url)
        for number in range(30):  # So that the same ids mean something else.
            people.register(f"people{number}", record(f"Person{number}", age="int"))
        yield running


def consumed(topic, url):
    return topic.read(value_deserializer=AvroDeserializer(registry=url)).values


def test_all_kinds_of_rows_get_the_schema(sales, url, tmp_path):
    (tmp_path / "a.jsonl").write_text(LINE)
    (tmp_path / "a.csv").write_text("cups,day,at,price\n2,2026-01-31,2026-01-31T09:00:00Z,9.50\n")
    encoded = AvroSerializer(SALE, registry=url).for_topic(ROW, sales.name)
    inputs = [ROW, iter([ROW]), pl.DataFrame([ROW]), [LINE], [encoded], *tmp_path.iterdir()]
    for rows in inputs:
        sales.write(rows)
    sales.write([None], keys=["gone"])
    assert consumed(sales, url) == [*[ROW] * len(inputs), None]


@pytest.mark.parametrize("row", [{"cups": 2}, {**ROW, "more": 1}, {**ROW, "cups": 2.5}, "tea"])
def test_a_row_that_does_not_fit_is_refused(sales, row):
    with pytest.raises(ValueError, match=r"index 1 .*does not fit schema.*value_serializer="):
        sales.write([ROW, row])
    assert len(sales) == 0


def test_keys_protobuf_and_json_schema(topic, wide, registry, url):
    registry.register(f"{topic.name}-key", record("Key", file_name="string"))
    topic.write([SourceContext()], value_serializer=ProtobufSerializer(SourceContext, registry=url))
    topic.write([{"file_name": "a"}], key="file_name")
    assert (topic.read()[1].key, topic.read()[1].value) == ({"file_name": "a"},) * 2
    registry.register(f"{wide.name}-value", {"required": ["n"]}, schema_type="JSON")
    with pytest.raises(ValueError, match="required"):
        wide.write({"m": 1})
    wide.write({"n": 1})
    assert wide.read(value_deserializer="bytes").values[0][5:] == b'{"n":1}'


def test_only_a_topic_of_json_is_written_while_the_registry_is_down(cluster, sales, wide):
    sales.write(ROW)
    with Cluster() as gone:
        down = gone.registry().url
    with Cluster.connect(cluster.bootstrap_servers, registry=down) as connected:
        assert connected.topic(wide.name).write(ROW) == 1
        with pytest.raises(RegistryUnavailableError):
            connected.topic(sales.name).write(ROW)


@pytest.mark.parametrize(
    "rows_of",
    [lambda topic: topic, Topic.read, lambda topic: topic.read(value_deserializer="bytes")],
)
def test_a_copy_carries_its_schemas(topic, other, registry, url, rows_of):
    old, new = record("Cup", n="int"), record("Cup", {"name": "m", "type": "int", "default": 0})
    registry.register(f"{topic.name}-value", old)
    topic.write(
        {"m": 2},
        keys=[7],
        key_serializer=AvroSerializer("int", registry=url),
        value_serializer=AvroSerializer(new, registry=url),
    )
    topic.write({"n": 1}, value_serializer=AvroSerializer(old, registry=url))
    (copy := other.create_topic(topic.name)).write(rows_of(topic))
    copy.write({"m": 3})  # The newer schema is the latest there too.
    assert [(row.key, row.value) for row in copy] == [
        (7, {"m": 2}),
        (None, {"n": 1}),
        (None, {"m": 3}),
    ]


def test_a_renamed_field_is_read_through_its_alias(topic, url):
    old = record("Order", amount="long")
    new = record("Order", {"name": "cents", "aliases": ["amount"], "type": "long"})
    topic.write({"amount": 500}, value_serializer=AvroSerializer(old, registry=url))
    topic.write({"cents": 700}, value_serializer=AvroSerializer(new, registry=url))
    rows = [{"cents": 500}, {"cents": 700}]
    assert topic.read().values == topic.to_polars(metadata=False).to_dicts() == rows
    assert topic.count("cents > 0") == len(topic.wait_for(2, where="cents > 0")) == 2


@pytest.mark.parametrize("read", [Topic.read, Topic.to_polars])
def test_a_record_in_another_format_is_an_error(sales, read):
    sales.write(ROW)
    sales.write(ROW, value_serializer="json")
    with pytest.raises(SerializationError, match=r"offset 1 .*not in Avro"):
        read(sales)
    with pytest.warns(RuntimeWarning, match="skipped 1 record"):
        assert len(read(sales, on_error="skip")) == 1


def test_a_filter_does_not_count_a_record_in_another_format(sales):
    sales.write(ROW)
    sales.write(ROW, value_serializer="json")
    with pytest.raises(SerializationError, match=r"offset 1 .*not in Avro"):
        sales.count("cups > 1")
    assert len(sales) == 2


def test_json_stays_out_of_avro_although_no_registry_is_known(cluster, topic, url):
    with Cluster.connect(cluster.bootstrap_servers) as plain:
        sales = plain.topic(topic.name)
        sales.write(ROW, value_serializer=AvroSerializer(SALE, registry=url))
        for rows in (ROW, iter([ROW]), pl.DataFrame([ROW])):
            with pytest.raises(ValueError, match="have a schema: pass registry="):
                sales.write(rows)
        sales.write(sales.tail(1))
        sales.write([None], keys=["ann"])
        sales.write(ROW, value_serializer="json")
    assert len(topic) == 4


def test_bytes_that_may_begin_with_their_length_need_an_argument(topic, registry, url):
    prefix = b"\0" + registry.register(f"{topic.name}-value", "bytes").id.to_bytes(4, "big")
    values = [b"hello", b"", b"\x04hi"]
    topic.write(values)
    assert topic.read(value_deserializer="bytes").values == [prefix + one for one in values]
    assert topic.head(2).values == values[:2]
    for read in (topic.read, topic.to_polars):
        with pytest.raises(ValueError, match="bytes_have_length=False or True"):
            read()
    for said, expected in ((False, values), (True, [b"hello", b"", b"hi"])):
        avro = AvroDeserializer(registry=url, bytes_have_length=said)
        assert topic.read(value_deserializer=avro).values == expected
        frame = topic.to_polars(registry=f"{url}?bytes_have_length={said}")
        assert frame["value"].to_list() == expected


@pytest.mark.parametrize("said", [False, True])
def test_all_bytes_come_back_once_the_length_is_settled(said):
    dice = random.Random(SEED)
    write = AvroSerializer("bytes", 1, bytes_have_length=said)
    read = AvroDeserializer(schemas={1: "bytes"}, bytes_have_length=said)
    values = [dice.randbytes(dice.randrange(4)) for _ in range(2000)]
    assert [read(write(value)) for value in values] == values


def test_a_decimal_has_no_length_either():
    money = {"type": "bytes", "logicalType": "decimal", "precision": 9, "scale": 2}
    assert AvroSerializer(money, 1)(Decimal("12.50")) == b"\0\0\0\0\1" + (1250).to_bytes(2)
    assert AvroDeserializer(schemas={1: money})(AvroSerializer(money, 1)(Decimal(0))) == 0
    read = AvroDeserializer(schemas={1: money}, bytes_have_length=False)
    assert read(b"\0\0\0\0\1" + (600).to_bytes(2)) == Decimal("6.00")


def test_the_client_asks_whether_a_schema_is_compatible(registry, sales):
    subject = f"{sales.name}-value"
    assert registry.is_compatible(subject, record("Sale", cups="long"))
    assert not registry.is_compatible(subject, record("Sale", cups="string"))
    assert registry.is_compatible("unknown", "int")
    assert registry.version(subject).version == 1


def test_the_shell_writes_and_prints_json(cluster, sales, url, tmp_path, capsys, monkeypatch):
    monkeypatch.setenv("PABAL_BOOTSTRAP_SERVER", cluster.bootstrap_servers)
    (path := tmp_path / "a.txt").write_text(LINE)
    assert main(["produce", sales.name, str(path), "--registry", url]) == 0
    assert main(["produce", sales.name, str(path)]) == 1
    assert "--registry" in capsys.readouterr().err
    monkeypatch.setenv("SCHEMA_REGISTRY_URL", url)
    assert main(["consume", sales.name]) == 0
    assert json.loads(capsys.readouterr().out) == json.loads(LINE)
    assert consumed(sales, url) == [ROW]


@pytest.fixture
def karapace(registry):
    """A stand-in with Karapace's routes and answers, in front of the real registry."""

    def forward(method, path):
        def handle(request, **names):
            body = request.json() if request.body else None
            try:
                return registry.request(method, path.format(**names), body)
            except RegistryError as error:
                code = 40402 if path.startswith("/compatibility") else error.code
                raise HttpError(error.status, str(error), code) from None

        return Route(method, path, handle)

    def not_found(request, **names):
        return Response("Not Found", 404)

    routes = [
        forward("GET", "/schemas/ids/{id}"),
        forward("GET", "/schemas/ids/{id}/versions"),
        forward("GET", "/subjects/{subject}/versions/{version}"),
        forward("POST", "/subjects/{subject}"),
        forward("POST", "/compatibility/subjects/{subject}/versions/{version}"),
        Route("GET", "/schemas/ids/{id}/subjects", not_found),
        Route("POST", "/compatibility/subjects/{subject}/versions", not_found),
        Route("GET", "/wrong/schemas/ids/{id}", not_found),
    ]
    with HttpServer(routes) as server:
        yield server.url


def test_karapace_is_asked_by_the_routes_that_it_has(cluster, topic, other, url, karapace):
    cup, subject = record("Cup", n="int"), f"{topic.name}-value"
    topic.write({"n": 1}, value_serializer=AvroSerializer(cup, registry=url))
    with Cluster.connect(cluster.bootstrap_servers, registry=karapace) as old:
        (copy := other.create_topic(topic.name)).write(old.topic(topic.name).read())
    assert copy.read().values == [{"n": 1}]
    client = RegistryClient(karapace)
    assert client.is_compatible(subject, record("Cup", n="long"))
    assert not client.is_compatible(subject, record("Cup", n="string"))
    assert client.is_compatible("unknown", "int")
    with pytest.raises(RegistryUnavailableError):  # A wrong URL says nothing about the schema.
        RegistryClient(f"{karapace}/wrong").schema(1)
