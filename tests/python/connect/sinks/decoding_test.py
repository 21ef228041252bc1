"""Records with the schemas of Kafka's JsonConverter."""

from __future__ import annotations

import json

import pytest

from pabal._rows.decoding import decode
from python.connect.sinks.targets import Row, debezium

DECIMAL = {"type": "bytes", "name": "org.apache.kafka.connect.data.Decimal"}
MONEY = DECIMAL | {"parameters": {"scale": "2", "connect.decimal.precision": "8"}}


def named(name: str) -> Row:
    return {"type": "int64", "name": f"io.debezium.{name}"}


def struct(**fields: Row) -> Row:
    return {"type": "struct", "fields": [{**fields[name], "field": name} for name in fields]}


def with_schema(schema: Row, payload: object) -> bytes:
    return json.dumps({"schema": schema, "payload": payload}).encode()


@pytest.mark.parametrize(
    ("schema", "sent", "kind", "value"),
    [
        (MONEY, "zg==", "decimal(8,2)", "-0.50"),
        (MONEY, 0.5, "decimal(8,2)", 0.5),
        (MONEY, None, "decimal(8,2)", None),
        (DECIMAL | {"parameters": {"scale": "0"}}, "AQ" + "A" * 22, "decimal", str(2**136)),
        (
            named("data.VariableScaleDecimal"),
            {"scale": 9, "value": "AQ=="},
            "decimal",
            "0.000000001",
        ),
        (named("time.Date"), -1, "date", "1969-12-31"),
        (named("time.MicroTime"), 86_400_000_000, "time", "24:00:00"),
        (named("time.Timestamp"), 1500, "timestamp", "1970-01-01T00:00:01.500000"),
        (named("time.MicroTimestamp"), 9223372036825200000, "timestamp", "infinity"),
        ({"type": "array", "items": MONEY}, ["Mg==", None], "decimal(8,2)[]", ["0.50", None]),
        (struct(price=MONEY), {"price": "Mg=="}, "variant", {"price": "0.50"}),
    ],
)
def test_a_schema_gives_types_and_values(
    schema: Row, sent: object, kind: str, value: object
) -> None:
    row = struct(x=schema)
    plain = with_schema(row, {"x": sent})
    enveloped = with_schema(struct(before=row, after=row), debezium("c", None, {"x": sent}))
    for change in (decode(plain, plain), decode(plain, enveloped)):
        assert (change.key, change.row, change.types) == ({"x": value}, {"x": value}, {"x": kind})


@pytest.mark.parametrize(
    "value",
    [
        with_schema({"type": "struct", "fields": 3}, {}),
        with_schema(struct(x=DECIMAL), {"x": "AQ=="}),
        with_schema(struct(x=DECIMAL | {"parameters": {"scale": 10**12}}), {"x": "AQ=="}),
        with_schema(struct(x=named("time.Date")), {"x": 10**12}),
        json.dumps(debezium("u", None, None)).encode(),
    ],
)
def test_a_broken_envelope_is_the_records_fault(value: bytes) -> None:
    with pytest.raises(ValueError, match="schema|scale|no row"):
        decode(None, value)


def test_rows_that_only_resemble_envelopes_stay_as_they_are() -> None:
    for row in ({"schema": "public", "payload": 1}, {"op": "add", "source": "web", "after": 3}):
        assert decode(None, json.dumps(row).encode(), [("op", b"add")]).row == row


def test_a_declared_type_cannot_carry_sql() -> None:
    headers = [("op", b"insert"), ("columns", b'{"x":"decimal(1,0)); drop table orders; --"}')]
    assert decode(None, b"{}", headers).types == {"x": "text"}
