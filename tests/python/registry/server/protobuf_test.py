"""Which Protobuf schemas are compatible, and how descriptors become text."""

from __future__ import annotations

import base64

import pytest
from google.protobuf.descriptor_pb2 import FileDescriptorProto

from pabal.registry._server.protobuf import ProtobufSchema
from python.registry.server.samples import verdict

PROTO_3 = """
syntax = "proto3";
package shop.v1;
import "google/protobuf/timestamp.proto";
import public "google/type/date.proto";
import "confluent/type/decimal.proto";
option java_package = "café";
option optimize_for = CODE_SIZE;
message Order {
  reserved 20, 30 to max;
  reserved "old";
  message Before {}
  map<string, Before> by_name = 1;
  message After { enum Size { option allow_alias = true; S = 0; SMALL = 0; reserved 5; } }
  optional int32 cup_count = 2 [json_name = "cups", deprecated = true];
  oneof time { google.protobuf.Timestamp at = 3; google.type.Date day = 4; }
  repeated confluent.type.Decimal prices = 5;
}
service Till { rpc Pay(stream Order) returns (Order) {} rpc Ask(Order) returns (Order); }
"""
PROTO_2 = (
    'message M { required string a = 1 [default = "\\""]; optional int32 b = 2 [default = -1]; }'
)


def message(body: str, syntax: str = "proto3") -> ProtobufSchema:
    return ProtobufSchema(f'syntax = "{syntax}"; message M {{ {body} }}', {})


@pytest.mark.parametrize(
    ("reader", "writer", "expected"),
    [
        ("optional uint64 renamed = 1; M added = 3;", "int32 a = 1; string b = 2;", "compatible"),
        (
            "enum E { Z = 0; } E a = 1; repeated bytes b = 2;",
            "int32 a = 1; string b = 2;",
            "compatible",
        ),
        ("sint32 a = 1;", "int32 a = 1;", "M.a: int32 cannot be read as sint32"),
        ("repeated int32 a = 1;", "int32 a = 1;", "M.a: single and repeated"),
        ("map<string, int64> b = 1;", "map<string, int32> a = 1;", "compatible"),
        ("map<string, M> a = 1;", "map<string, int32> a = 1;", "M.a.value: int32 cannot"),
        ("int32 a = 1;", "message N {}", "M.N: the reader lacks this message"),
        ("oneof o { int32 a = 1; string b = 2; }", "int32 a = 1;", "compatible"),
        ("oneof o { int32 a = 1; string b = 2; }", "int32 a = 1; string b = 2;", "M.b: the writer"),
        ("oneof o { int32 a = 1; }", "oneof o { int32 a = 1; string b = 2; }", "M.b: the reader's"),
        ("oneof n { int32 a = 1; }", "oneof o { int32 a = 1; string b = 2; }", "M.b: the reader's"),
        ("oneof n { int32 a = 1; }", "oneof o { int32 a = 1; }", "compatible"),
    ],
)
def test_changes_of_fields(reader: str, writer: str, expected: str) -> None:
    assert verdict(message(reader), message(writer)).startswith(expected)


def test_required_fields_and_the_package_have_to_stay() -> None:
    required, empty = message("required int32 a = 1;", "proto2"), message("", "proto2")
    assert verdict(required, empty) == "M.a: only the reader requires this field"
    assert verdict(empty, required) == "M.a: the reader lacks this required field"
    assert verdict(ProtobufSchema(PROTO_3, {}), empty) == "package: '' is not 'shop.v1'"


def test_a_change_in_an_imported_file_is_found() -> None:
    order = 'syntax = "proto3"; import "m.proto"; message Order { M item = 1; }'
    reader, writer = (
        ProtobufSchema(order, {"m.proto": message(body).text})
        for body in ("sint32 a = 1;", "int32 a = 1;")
    )
    assert verdict(reader, writer).startswith("Order.item.a: int32")


@pytest.mark.parametrize("source", [PROTO_2, PROTO_3], ids=["proto2", "proto3"])
def test_a_descriptor_is_printed_as_an_equal_file(source: str) -> None:
    descriptor = ProtobufSchema(source, {}).canonical
    printed = ProtobufSchema(descriptor, {}).text
    assert printed.startswith("syntax = ")
    assert ProtobufSchema(printed, {}).canonical == descriptor


def test_a_descriptor_that_printing_would_change_is_kept() -> None:
    source = """import "confluent/meta.proto";
        message M { optional int32 a = 1 [(confluent.field_meta).doc = "cups"]; }"""
    descriptor = ProtobufSchema(source, {}).canonical
    assert ProtobufSchema(descriptor, {}).text == descriptor


ENTRY = "message TagsEntry { option map_entry = true; string key = 1; string value = 2; }"


@pytest.mark.parametrize(
    ("body", "expected"),
    [
        ("map<string, string> tags = 1; message Paid {}", ["Paid", "TagsEntry"]),
        (f"repeated .M.TagsEntry tags = 1; {ENTRY} message Paid {{}}", ["TagsEntry", "Paid"]),
    ],
)
def test_nested_messages_are_numbered_as_java_does(body: str, expected: list[str]) -> None:
    descriptor = message(body).canonical
    file = FileDescriptorProto.FromString(base64.b64decode(descriptor))
    nested = file.message_type[0].nested_type
    assert [one.name for one in nested] == expected
    assert nested[expected.index("TagsEntry")].options.map_entry
    assert ProtobufSchema(descriptor, {}).text.startswith("syntax = ")
    assert verdict(message(body), message("map<string, string> tags = 1;")) == "compatible"
