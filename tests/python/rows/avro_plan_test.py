"""The core reads Avro as fastavro writes it, and refuses damaged values."""

import io
import json
import math
from contextlib import suppress
from datetime import UTC, datetime, timedelta
from decimal import Decimal
from random import Random
from typing import Any

import fastavro
import pyarrow as pa
import pytest

from pabal._rows.avro_plan import AvroPlan
from pabal._rows.json_values import to_json
from support.seed import SEED


def logical(kind: str, name: str, /, **more: object) -> dict[str, object]:
    return {"type": kind, "logicalType": name, **more}


def random_value(random: Random, depth: int = 0) -> tuple[Any, Any]:
    """Returns a schema and a value of it."""
    name = f"n{random.getrandbits(60)}"
    if depth < 3 and random.random() < 0.6:
        parts = {f"f{at}": random_value(random, depth + 1) for at in range(random.randrange(4))}
        fields = [{"name": field, "type": part[0]} for field, part in parts.items()]
        schema = {"type": "record", "name": name, "fields": fields}
        row = {field: part[1] for field, part in parts.items()}
        return random.choice(
            [
                (schema, row),
                (["null", schema], random.choice([None, row])),
                ({"type": "array", "items": schema}, [row] * random.randrange(3)),
                (
                    {"type": "map", "values": schema},
                    dict.fromkeys('a"ß'[: random.randrange(4)], row),
                ),
            ]
        )
    sign, scale = random.choice([1, -1]), random.randrange(12)
    number = Decimal(f"{sign * random.getrandbits(random.randrange(150))}E-{scale}")
    at = datetime(1970, 1, 1) + timedelta(milliseconds=sign * random.getrandbits(45))
    return random.choice(
        [
            ("boolean", sign > 0),
            ("long", sign * random.getrandbits(random.randrange(64))),
            ("float", random.choice([0.1, -3.4e38, 16777216.0, math.inf])),
            ("double", random.choice([random.random(), 1e300, math.nan, -math.inf])),
            ("string", "".join(random.choices('a"\\\n\0서', k=scale))),
            ("bytes", random.randbytes(scale)),
            ({"type": "fixed", "name": name, "size": 3}, random.randbytes(3)),
            ({"type": "enum", "name": name, "symbols": ["A", "B"]}, random.choice("AB")),
            (logical("bytes", "decimal", precision=60, scale=scale), number),
            (logical("int", "date"), at.date()),
            (logical("int", "time-millis"), at.time()),
            (logical("long", "timestamp-millis"), at.replace(tzinfo=UTC)),
            (logical("long", "local-timestamp-micros"), at.replace(microsecond=scale)),
        ]
    )


def test_random_values_and_their_damaged_copies() -> None:
    for seed in range(SEED, SEED + 500):
        schema, value = random_value(random := Random(seed))
        fastavro.schemaless_writer(out := io.BytesIO(), schema, value)
        convert, data = AvroPlan(fastavro.parse_schema(schema)).json.of_value, out.getvalue()
        assert json.loads(convert(data)) == json.loads(to_json(value)), f"seed {seed}"
        with pytest.raises(ValueError, match="followed by"):
            convert(data + b"\0")
        if data:
            with pytest.raises(ValueError, match="truncated"):
                convert(data[: (at := random.randrange(len(data)))])
            text = b"null"
            with suppress(ValueError):
                text = convert(data[:at] + random.randbytes(1) + data[at + 1 :])
            json.loads(text)


def test_blocks_with_their_sizes() -> None:
    plan = AvroPlan({"type": "array", "items": "int"})
    assert plan.json.of_value(bytes([3, 4, 2, 4, 2, 6, 0])) == b"[1,2,3]"


def test_the_values_of_a_batch_share_their_allowance() -> None:
    values = pa.array([b"\x80\x80\x80\x03\0"] * 3, pa.large_binary())  # 15 MiB of JSON each.
    _, _, reasons = AvroPlan({"type": "array", "items": "null"}).json.of_array(values, 0)
    assert list(reasons) == [1, 2]


def test_a_small_value_cannot_fill_the_memory_or_the_stack() -> None:
    with pytest.raises(ValueError, match="too large"):
        AvroPlan({"type": "array", "items": "null"}).json.of_value(b"\xfe" * 8 + b"\1\0")
    endless = {"type": "record", "name": "R", "fields": [{"name": "next", "type": "R"}]}
    with pytest.raises(ValueError, match="nested too deeply"):
        AvroPlan(endless).json.of_value(b"")
