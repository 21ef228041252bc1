"""The serializers of pabal and of confluent-kafka, with the registry between them."""

from __future__ import annotations

import base64
import json
import socket
from collections.abc import Iterator
from typing import Any

import pytest
from confluent_kafka import schema_registry as confluent
from confluent_kafka.schema_registry import avro, json_schema, protobuf
from confluent_kafka.serialization import SerializationContext
from google.protobuf.message_factory import GetMessageClass

import pabal
from pabal._http.server import HttpServer, Response, Route
from pabal.registry import Registry
from pabal.registry._schemas import serializers as schemas
from pabal.registry._server.protobuf import ProtobufSchema
from pabal.registry_client import RegistryClient, RegistryUnavailableError
from pabal.serializers import SerializationError
from python.registry.server.samples import closed, record, refused
from support.clients_world import fresh

ORDER = {"item": {"name": "green tea"}}
ITEM_PROTO = 'syntax = "proto3"; message Item { string name = 1; }'
ORDER_PROTO = """syntax = "proto3";
import "shop/item.proto";
import "google/protobuf/timestamp.proto";
message Other {}
message Shop { message Order { Item item = 1; google.protobuf.Timestamp paid_at = 2; } }
"""


@pytest.fixture
def theirs(registry: Registry) -> Iterator[confluent.SchemaRegistryClient]:
    with confluent.SchemaRegistryClient({"url": registry.url}) as client:
        yield client


@pytest.fixture(params=["prefix", "header"])
def conf(request: pytest.FixtureRequest) -> dict[str, Any]:
    """The settings of confluent-kafka's serializers for each wire format."""
    return {"schema.id.serializer": getattr(confluent, f"{request.param}_schema_id_serializer")}


@pytest.fixture(scope="module")
def order_type() -> Any:
    order = ProtobufSchema(ORDER_PROTO, {"shop/item.proto": ITEM_PROTO}).canonical
    imports = {"shop/item.proto": ProtobufSchema(ITEM_PROTO, {}).canonical}
    pool = schemas.protobuf_file(order, imports).pool
    return GetMessageClass(pool.FindMessageTypeByName("Shop.Order"))


def check_both_ways(value: Any, write: Any, read: Any, their_write: Any, their_read: Any) -> None:
    context = SerializationContext("orders", "value", [])
    data = their_write(value, context)
    assert read(data, context.headers) == value
    if context.headers:
        data, headers = write.with_headers(value, "orders")
        assert headers == context.headers
    else:
        prefix, data = data[:5], write.for_topic(value, "orders")
        assert data.startswith(prefix)
    assert their_read(data, context) == value


def test_avro(client: RegistryClient, theirs: Any, conf: dict[str, Any]) -> None:
    client.register("item", record("shop.Item", name="string"))
    order = json.dumps(record(item="shop.Item"))
    schema = confluent.Schema(order, "AVRO", [confluent.SchemaReference("shop.Item", "item", 1)])
    check_both_ways(
        ORDER,
        schemas.AvroSerializer(order, registry=client, references={"shop.Item": ("item", 1)}),
        schemas.AvroDeserializer(registry=client),
        avro.AvroSerializer(theirs, schema, conf=conf),
        avro.AvroDeserializer(theirs),
    )


def test_json_schema(client: RegistryClient, theirs: Any, conf: dict[str, Any]) -> None:
    client.register("item", closed(name={"type": "string"}), schema_type="JSON")
    order = json.dumps(closed(item={"$ref": "item.json"}))
    schema = confluent.Schema(order, "JSON", [confluent.SchemaReference("item.json", "item", 1)])
    check_both_ways(
        ORDER,
        schemas.JsonSchemaSerializer(order, registry=client, references={"item.json": ("item", 1)}),
        schemas.JsonSchemaDeserializer(registry=client),
        json_schema.JSONSerializer(schema, theirs, conf=conf),
        json_schema.JSONDeserializer(None, schema_registry_client=theirs),
    )


def test_protobuf(
    client: RegistryClient, theirs: Any, conf: dict[str, Any], order_type: Any
) -> None:
    check_both_ways(
        order_type(**ORDER),
        schemas.ProtobufSerializer(order_type, registry=client),
        schemas.ProtobufDeserializer(order_type, registry=client),
        protobuf.ProtobufSerializer(order_type, theirs, conf),
        protobuf.ProtobufDeserializer(order_type, schema_registry_client=theirs),
    )
    assert "message Order {" in client.version("orders-value").text


def test_protobuf_that_was_registered_as_text(client: RegistryClient, order_type: Any) -> None:
    write = schemas.ProtobufSerializer(
        order_type, registry=client, subject="order", auto_register=False
    )
    with refused(40401):
        write(order_type())
    client.register("shop/item.proto", ITEM_PROTO, schema_type="PROTOBUF")
    references = {"shop/item.proto": ("shop/item.proto", 1)}
    client.register("order", ORDER_PROTO, schema_type="PROTOBUF", references=references)
    data = write(order_type(**ORDER))
    assert schemas.ProtobufDeserializer(registry=client)(data).item.name == "green tea"
    with pytest.raises(ValueError, match="schema 2 is PROTOBUF, not AVRO"):
        schemas.AvroDeserializer(registry=client)(data)


def test_a_union_of_references_puts_several_types_into_a_topic(client: RegistryClient) -> None:
    client.register("item", record("Item", name="string"))
    client.register("order", record(item="Item"), references={"Item": ("item", 1)})
    references = {"Order": ("order", 1), "Item": ("item", 1)}
    write = schemas.AvroSerializer(list(references), registry=client, references=references)
    for event in (ORDER, ORDER["item"]):
        assert schemas.AvroDeserializer(registry=client)(write.for_topic(event, "events")) == event


def test_a_reference_is_relative_to_the_id_of_its_schema(
    registry: Registry, client: RegistryClient
) -> None:
    client.register("cups", {"type": "integer"}, schema_type="JSON")
    order = closed(cups={"$ref": "cups.json"}) | {"$id": f"{registry.url}/order.json"}
    references = {"cups.json": ("cups", 1)}
    write = schemas.JsonSchemaSerializer(order, registry=client, subject="a", references=references)
    assert write({"cups": 2}) == b'\0\0\0\0\2{"cups":2}'
    with pytest.raises(ValueError, match="not of type 'integer'"):
        write({"cups": "two"})


def test_a_producer_registers_by_topic_and_field(
    cluster: pabal.Cluster, client: RegistryClient
) -> None:
    client.register("c-value", "string")
    write = schemas.AvroSerializer("int", registry=client)
    with cluster.producer(key_serializer=write, value_serializer=write) as producer:
        producer.send("a", None, key=1)
        producer.send_many("b", [1, 2])
        with pytest.raises(SerializationError, match="string cannot be read as int"):
            producer.send("c", 1)
    assert client.request("GET", "/schemas/ids/2/subjects") == ["a-key", "b-value"]
    with pytest.raises(TypeError, match="subject="):
        write(1)


def test_a_consumer_skips_nothing_while_the_registry_fails(cluster: pabal.Cluster) -> None:
    responses = [Response(status=503), {"schema": '"int"'}]
    name = fresh()
    with cluster.producer(value_serializer=schemas.AvroSerializer("int", 1)) as producer:
        producer.send(name, 7)
    with HttpServer([Route("GET", "/schemas/ids/1", lambda _: responses.pop(0))]) as flaky:
        read = schemas.AvroDeserializer(registry=flaky.url)
        with cluster.consumer(
            name, auto_offset_reset="earliest", value_deserializer=read
        ) as consumer:
            with pytest.raises(RegistryUnavailableError, match="503"):
                consumer.poll(60)
            assert consumer.poll(60)[0].value == 7


def test_the_next_url_is_tried_and_no_password_shown(registry: Registry) -> None:
    with socket.socket() as deaf:
        deaf.bind(("127.0.0.1", 0))
        url = f"http://me:sesame@127.0.0.1:{deaf.getsockname()[1]}"
        assert RegistryClient(f"{url},{registry.url}").request("GET", "/subjects") == []
        for wrong in (url, url.replace("sesame", "sesame/"), url.removeprefix("http://")):
            with pytest.raises((RegistryUnavailableError, ValueError)) as caught:
                RegistryClient(wrong).schema(1)
            assert "sesame" not in str(caught.value)


def test_credentials_in_the_url_are_sent() -> None:
    with socket.create_server(("127.0.0.1", 0)) as silent:
        url = f"http://me:a%2Fb@127.0.0.1:{silent.getsockname()[1]}/api"
        with pytest.raises(RegistryUnavailableError, match="timed out"):
            RegistryClient(url, timeout=0.3).schema(1)
        with silent.accept()[0] as connection:
            request = connection.recv(4096)
    assert request.startswith(b"GET /api/schemas/ids/1 ")
    assert b"Authorization: Basic " + base64.b64encode(b"me:a/b") in request
