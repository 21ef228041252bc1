"""The core reads Protobuf as Google's library does, and refuses damaged messages."""

import json
import math
import pickle
from datetime import UTC, datetime
from random import Random

import pyarrow as pa
import pytest
from google.protobuf import descriptor_pb2, descriptor_pool, message_factory, timestamp_pb2
from google.protobuf.descriptor import FieldDescriptor as Field
from google.protobuf.message import DecodeError

from pabal._rows.json_values import to_json
from pabal._rows.protobuf_types import message_reader
from pabal.schemas import ProtobufDeserializer, ProtobufSerializer
from pabal.serializers import SerializationError
from support.seed import SEED

TIMESTAMP = ".google.protobuf.Timestamp"
KEYS = [3, 4, 5, 6, 7, 8, 9, 13, 15, 16, 17, 18]  # The types that the key of a map may have.
SCALARS = [*KEYS, Field.TYPE_DOUBLE, Field.TYPE_FLOAT, Field.TYPE_BYTES]


def new_file(syntax="proto3"):
    file = descriptor_pb2.FileDescriptorProto(name="shop.proto", syntax=syntax)
    file.dependency.append(timestamp_pb2.DESCRIPTOR.name)
    return file


def class_in(file, name):
    pool = descriptor_pool.DescriptorPool()
    pool.AddSerializedFile(timestamp_pb2.DESCRIPTOR.serialized_pb)
    pool.AddSerializedFile(file.SerializeToString())
    return message_factory.GetMessageClass(pool.FindMessageTypeByName(name))


def random_class(random, *, is_recursive=True):
    file = new_file(random.choice(["proto2", "proto3"]))
    sizes = file.enum_type.add(name="Size")
    for name, number in {"S": 0, "L": 5, "XS": -1}.items():
        sizes.value.add(name=name, number=number)
    for at in range(3):
        message = file.message_type.add(name=f"M{at}")
        inner = [f".M{other}" for other in range(3 if is_recursive else at)]
        kinds = [{"type": kind} for kind in SCALARS]
        kinds += [{"type": Field.TYPE_ENUM, "type_name": ".Size"}] * 2
        kinds += [{"type": Field.TYPE_MESSAGE, "type_name": one} for one in [*inner, TIMESTAMP] * 2]
        numbers = random.sample([*range(1, 20), 2047, 2**29 - 1], 9)
        message.oneof_decl.add(name="choice")
        for number in numbers[:2]:
            message.field.add(
                name=f"f{number}", number=number, oneof_index=0, **random.choice(kinds)
            )
        for number in numbers[2 : random.randrange(3, 10)]:
            kind, shape = random.choice(kinds), random.choice(["one", "one", "list", "map"])
            if shape == "map":
                entry = message.nested_type.add(name=f"F{number}Entry", options={"map_entry": True})
                entry.field.add(name="key", number=1, type=random.choice(KEYS))
                entry.field.add(name="value", number=2, **kind)
                kind = {"type": Field.TYPE_MESSAGE, "type_name": f".M{at}.{entry.name}"}
            label = Field.LABEL_OPTIONAL if shape == "one" else Field.LABEL_REPEATED
            message.field.add(name=f"f{number}", number=number, label=label, **kind)
    return class_in(file, "M2")


def is_map(field):
    return field.message_type and field.message_type.GetOptions().map_entry


def random_item(random, field, depth):
    if field.message_type and field.message_type.name == "Timestamp":
        nanos = random.choice([0, 5000, 999_999_000, 7])
        kind = message_factory.GetMessageClass(field.message_type)
        return kind(seconds=random.randrange(-(2**32), 2**32), nanos=nanos)
    if field.message_type:
        return random_message(random, field.message_type, depth + 1)
    if field.type == Field.TYPE_BYTES:
        return random.randbytes(random.randrange(4))
    choices = {
        Field.CPPTYPE_INT32: [0, 1, -1, 300, -(2**31), 2**31 - 1],
        Field.CPPTYPE_INT64: [0, 1, -1, 300, -(2**63), 2**63 - 1],
        Field.CPPTYPE_UINT32: [0, 1, 2**32 - 1],
        Field.CPPTYPE_UINT64: [0, 1, 2**64 - 1],
        Field.CPPTYPE_DOUBLE: [0.0, 0.1, 1e300, math.nan, -math.inf],
        Field.CPPTYPE_FLOAT: [0.0, 0.1, -3e38, math.inf],
        Field.CPPTYPE_BOOL: [False, True],
        Field.CPPTYPE_ENUM: [0, 5, -1],
        Field.CPPTYPE_STRING: ["", "tea", 'a"\\\n\0', "서울", "\N{TEACUP WITHOUT HANDLE}"],
    }
    return random.choice(choices[field.cpp_type])


def random_message(random, descriptor, depth=0):
    fields = {}
    for field in descriptor.fields:
        count = range(random.randrange(4))
        if depth > 2 or random.random() < 0.4:
            continue
        if is_map(field):
            key, value = field.message_type.fields
            fields[field.name] = {
                random_item(random, key, depth): random_item(random, value, depth) for _ in count
            }
        elif field.default_value == []:
            fields[field.name] = [random_item(random, field, depth) for _ in count]
        else:
            fields[field.name] = random_item(random, field, depth)
    return message_factory.GetMessageClass(descriptor)(**fields)


def expected(message, lists_entries=False):
    """Returns the fields that Google's library has read."""
    if message.DESCRIPTOR.name == "Timestamp":
        text = message.ToJsonString()
        return text if message.nanos % 1000 else message.ToDatetime(UTC)

    def item(field, value):
        if field.enum_type:
            known = field.enum_type.values_by_number
            return known[value].name if value in known else str(value)
        return expected(value, lists_entries) if field.message_type else value

    def whole(field, value):
        if is_map(field):
            pairs = [(key, item(field.message_type.fields[1], value[key])) for key in sorted(value)]
            return [{"key": k, "value": v} for k, v in pairs] if lists_entries else dict(pairs)
        if field.default_value == []:
            return [item(field, one) for one in value]
        is_absent = field.has_presence and not message.HasField(field.name)
        return None if is_absent else item(field, value)

    return {one.name: whole(one, getattr(message, one.name)) for one in message.DESCRIPTOR.fields}


def test_random_messages_and_their_damaged_copies():
    for seed in range(SEED, SEED + 150):
        kind = random_class(random := Random(seed))
        reader = message_reader(kind.DESCRIPTOR)
        # Messages that follow each other are merged.
        parts = [random_message(random, kind.DESCRIPTOR) for _ in range(seed % 3 + 1)]
        data = b"".join(part.SerializeToString(deterministic=True) for part in parts)
        message = kind.FromString(data)
        assert repr(reader.of_value(data)) == repr(expected(message)), f"seed {seed}"

        _, text, reasons = reader.of_array(pa.array([data] * 2, pa.large_binary()), 0)
        last = text[4:] if reasons else text[len(text) // 2 :]
        assert json.loads(last) == json.loads(to_json(expected(message, True))), f"seed {seed}"

        for at in random.sample(range(len(data)), min(len(data), 10)):
            for damaged in (data[:at], data[:at] + random.randbytes(1) + data[at + 1 :]):
                try:
                    kind.FromString(damaged)
                except DecodeError:
                    with pytest.raises(ValueError, match=r"truncated|invalid|UTF-8"):
                        reader.of_value(damaged)


@pytest.mark.parametrize("seed", range(SEED, SEED + 4))
def test_rows_and_frames_of_a_topic(cluster, topic, seed):
    kind = random_class(random := Random(seed), is_recursive=False)
    messages = [random_message(random, kind.DESCRIPTOR) for _ in range(20)]
    url = cluster.registry().url
    serializer = ProtobufSerializer(kind, registry=url)
    keys = [*messages[:10], *[None] * 10]
    topic.write(messages, keys=keys, key_serializer=serializer, value_serializer=serializer)
    rows = topic.read()
    assert repr([row.key for row in rows[:10]]) == repr(list(map(expected, keys[:10])))
    assert repr(rows.values) == repr(list(map(expected, messages)))
    assert repr(pickle.loads(pickle.dumps(rows[-1]))) == repr(rows[-1])
    singly = topic.to_arrow(value_deserializer=ProtobufDeserializer(registry=url))
    frame = topic.to_arrow()
    assert frame.schema == singly.schema
    assert frame.to_string(preview_cols=99) == singly.to_string(preview_cols=99)


def one_field(syntax="proto3", **field):
    file = new_file(syntax)
    file.message_type.add(name="M").field.add(name="m", number=1, **field)
    return class_in(file, "M")


def test_a_damaged_record_is_named_or_skipped(cluster, topic):
    kind = one_field(type=Field.TYPE_MESSAGE, type_name=TIMESTAMP)
    serializer = ProtobufSerializer(kind, registry=cluster.registry().url)
    good, late = (serializer.for_topic(kind(m={"seconds": n}), topic.name) for n in (60, 2**40))
    topic.write([good, None, good[:-1], late, good], value_serializer="bytes")
    for read in (topic.read, topic.to_arrow):
        with pytest.raises(SerializationError, match="offset 2 cannot be deserialized"):
            read()
    minute = datetime.fromtimestamp(60, UTC)
    with pytest.warns(RuntimeWarning, match="skipped 2 records"):
        assert topic.read(on_error="skip").values == [{"m": minute}, None, {"m": minute}]
    with pytest.warns(RuntimeWarning, match="skipped 2 records"):
        assert topic.to_arrow(on_error="skip")["m"].drop_null().to_pylist() == [minute] * 2


def test_groups_unknown_fields_and_both_forms_of_lists():
    groups = one_field("proto2", type=Field.TYPE_GROUP, type_name=".M")
    unknown = b"\x10\x01" + b"\x1b\x0a\x00\x1c" + b"\x0d1234"
    data = b"\x0b" + unknown + b"\x0b\x0c\x0c"
    assert message_reader(groups.DESCRIPTOR).of_value(data) == {"m": {"m": {"m": None}}}
    sizes = one_field(type=Field.TYPE_SINT32, label=Field.LABEL_REPEATED)
    assert message_reader(sizes.DESCRIPTOR).of_value(b"\x08\x01\x0a\x02\x02\x03") == {
        "m": [-1, 1, -2]
    }


def test_a_timestamp_that_an_edition_writes_as_a_group():
    file = new_file("editions")
    file.edition = descriptor_pb2.EDITION_2023
    file.options.features.message_encoding = descriptor_pb2.FeatureSet.DELIMITED
    file.message_type.add(name="M").field.add(
        name="m", number=1, type=Field.TYPE_MESSAGE, type_name=TIMESTAMP
    )
    message = class_in(file, "M")(m={"seconds": 60})
    assert message_reader(message.DESCRIPTOR).of_value(message.SerializeToString()) == {
        "m": datetime.fromtimestamp(60, UTC)
    }


def test_a_small_message_cannot_fill_the_memory_or_the_stack():
    with pytest.raises(ValueError, match="nested too deeply"):
        message_reader(one_field(type=Field.TYPE_BOOL).DESCRIPTOR).of_value(b"\x13" * 100_000)
    file = new_file()
    wide = file.message_type.add(name="Wide")
    for number in range(1, 1001):
        wide.field.add(name=f"f{number}", number=number, type_name=".Wide", label="LABEL_REPEATED")
    with pytest.raises(ValueError, match="too many fields"):
        message_reader(class_in(file, "Wide").DESCRIPTOR).of_value(b"\x0a\x00" * 100_000)
