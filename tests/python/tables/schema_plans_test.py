"""What is planned once for a schema or a message type holds for each of its values."""

import io
from datetime import UTC, datetime
from random import Random

import fastavro
import pyarrow as pa
import pytest
from google.protobuf import descriptor_pb2, descriptor_pool, message_factory, timestamp_pb2
from google.protobuf.wrappers_pb2 import BoolValue, DoubleValue, Int64Value

from pabal.schemas import AvroSerializer, ProtobufSerializer
from pabal.serializers import SerializationError
from python.rows.avro_plan_test import random_value
from support.seed import SEED

TREE = {
    "type": "record",
    "name": "Tree",
    "fields": [
        {"name": "sizes", "type": {"type": "map", "values": "int"}, "default": {}},
        {"name": "twigs", "type": ["null", {"type": "array", "items": "Tree"}], "default": None},
    ],
}


@pytest.mark.parametrize("size", [2**31, -(2**31) - 1, 0.5])
def test_a_misfit_has_its_whole_path_in_a_record_that_contains_itself(size):
    tree = {"twigs": [{}, {"twigs": [{"sizes": {"a": -(2**31), "b": size}}]}]}
    with pytest.raises(ValueError, match="does not fit") as raised:
        AvroSerializer(TREE)(tree)
    assert str(raised.value).startswith(f"$.twigs[1].twigs[0].sizes.b: {size} does not fit")


def test_random_avro_keys_and_values_are_read_as_by_fastavro(cluster, topic, wide):
    url, random, parts = cluster.registry().url, Random(SEED), [(None, None), (b"ann", "ann")]
    for number in range(20):
        schema, value = random_value(random)
        serializer = AvroSerializer(schema, registry=url, subject=f"{topic.name}-{number}")
        if (data := serializer(value)) and schema != "bytes":  # That type has no length there.
            parts.append((data, fastavro.schemaless_reader(io.BytesIO(data[5:]), schema)))
    pairs = [random.choices(parts, k=2) for _ in range(300)]
    with cluster.producer() as producer:
        for at, ((key, _), (value, _)) in enumerate(pairs):
            producer.send(topic.name, value, key=key, headers=[("try", b"1")] * (at % 2))
    rows = topic.read()
    expected = [(key, value) for (_, key), (_, value) in pairs]
    assert repr([(row.key, row.value) for row in rows]) == repr(expected)

    wide.write(rows, partition=0)
    copies = wide.read(key_deserializer="bytes", value_deserializer="bytes")
    assert [(row.key, row.value) for row in copies] == [
        (key, value) for (key, _), (value, _) in pairs
    ]
    assert [row.headers for row in copies] == [row.headers for row in rows]


def test_damaged_avro_is_refused_after_valid_values_of_its_schema(cluster, topic):
    data = AvroSerializer(TREE, registry=cluster.registry().url).for_topic({}, topic.name)
    topic.write([data, data, data + b"\0"], value_serializer="bytes")
    with pytest.raises(SerializationError, match=r"offset 2 .* followed by 1 byte"):
        topic.read()


def test_a_whole_value_of_avro_bytes_has_no_length_in_any_row(cluster, topic):
    serializer = AvroSerializer("bytes", registry=cluster.registry().url)
    topic.write([b"tea", b"\4hi"], value_serializer=serializer)
    with pytest.raises(SerializationError, match=r"offset 1 .* may be their length"):
        topic.read()


def test_messages_of_one_file_take_turns_in_a_topic(cluster, topic):
    url = cluster.registry().url
    messages = [DoubleValue(value=0.5), Int64Value(value=7), BoolValue(value=True)] * 2
    data = [ProtobufSerializer(type(m), registry=url).for_topic(m, topic.name) for m in messages]
    topic.write(data, value_serializer="bytes")
    assert topic.read().values == [{"value": message.value} for message in messages]
    topic.write([data[0][:-1]], value_serializer="bytes")
    with pytest.raises(SerializationError, match="offset 6 cannot be deserialized"):
        topic.read()


def test_one_time_with_nanoseconds_widens_its_column(cluster, topic):
    file = descriptor_pb2.FileDescriptorProto(
        name="schema_plans_test.proto", dependency=[timestamp_pb2.DESCRIPTOR.name]
    )
    file.message_type.add(name="Visit").field.add(
        name="at", number=1, type="TYPE_MESSAGE", type_name=".google.protobuf.Timestamp"
    )
    added = descriptor_pool.Default().AddSerializedFile(file.SerializeToString())
    visit = message_factory.GetMessageClass(added.message_types_by_name["Visit"])
    serializer = ProtobufSerializer(visit, registry=cluster.registry().url)
    topic.write([visit(at={"seconds": -1, "nanos": 5000}), visit()], value_serializer=serializer)
    moment = datetime(1969, 12, 31, 23, 59, 59, 5, UTC)
    assert topic.read().values == [{"at": moment}, {"at": None}]
    assert topic.to_arrow()["at"].type == pa.timestamp("us", "UTC")
    topic.write([visit(at={"nanos": 7})], value_serializer=serializer)
    assert topic.to_arrow()["at"].cast(pa.int64()).to_pylist() == [-999_995_000, None, 7]
