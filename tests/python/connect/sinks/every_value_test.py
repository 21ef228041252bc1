"""Every type, through every format, into every sink: a value arrives unchanged or is rejected."""

import base64
import json
import random
import re
import struct
import uuid
from collections.abc import Callable
from dataclasses import dataclass
from decimal import Decimal
from functools import cache
from typing import Any

import numpy as np
import pyarrow as pa
import pytest

import pabal
from pabal import _core
from pabal.connect import Rejected
from pabal.connect._converters import AvroDecoder, Encoder
from pabal.connect._transforms import ConnectRecord
from pabal.registry_client import RegistryClient
from python.connect.cases import exhaustive
from python.connect.sinks.targets import COLUMNAR, SQL, TEXT, Row, SqlTarget, Target, record

SEED = 20260131
LONG = "1.234567890123456789012345"
SCHEMAS = ["json_with_schema", "avro"]
SINKS = [*SQL, *COLUMNAR, *TEXT]


@dataclass(frozen=True)
class Case:
    """A value of a type, and the sinks or formats that have no type for it."""

    kind: str
    json: str
    refused_by: tuple[str, ...] = ()


def of(kind: str, *values: object, refused_by: tuple[str, ...] = ()) -> list[Case]:
    """Returns cases. Bytes are JSON that Python would not write."""
    texts = (one.decode() if isinstance(one, bytes) else json.dumps(one) for one in values)
    return [Case(kind, text, refused_by) for text in texts]


def awkward_cases() -> list[Case]:
    texts = ["", "00501", "NULL", "\\N", " a ", '"a,b"\r\n\t\\', "é주문🍵\u2028", "{}", "1e5"]
    documents = [f'{{"n":{LONG},"a":[null,{2**70}]}}', '"1"', "[]", "true", '["\\u0000"]']
    not_finite = ("NaN", "Infinity", "-Infinity")
    beyond_mysql = ("infinity", "-infinity", "0044-03-15{} BC", "-000043-03-15{}", "20000-01-01{}")
    cases = [
        *of("boolean", True, False),
        *of("int16", -(2**15), 0),
        *of("int32", 2**31 - 1),
        *of("int64", -(2**63), 2**63 - 1, 2**53 + 1),
        *of("float32", 0.1, 3.4028235e38, 1e-45, 1.2621775e-29),
        *of("float32", *not_finite, refused_by=("mysql",)),
        *of("float64", 0.1 + 0.2, 5e-324, 1.7976931348623157e308, 1e22, 3, -0.0),
        *of("float64", *not_finite, refused_by=("mysql",)),
        *of("decimal", LONG, "9" * 80, "0." + "0" * 60 + "1", *not_finite),
        *of("decimal(8,2)", "-999999.99", "0.00"),
        *of("decimal(8,2)", "NaN", refused_by=("mysql", "duckdb", *COLUMNAR)),
        *of("decimal(50,10)", "1234567890" * 4 + ".0123456789"),
        *of("text", *texts),
        *of("text", "a\0b", refused_by=("postgres",)),
        *of("bytes", "", "AP9c", "bWlsaw=="),
        *of("time", "00:00:00", "23:59:59.999999", "24:00:00", "838:59:59", "-00:30:00"),
        *of("duration", 0.0, -0.000001, 86400.5, 10**9),
        *of("duration", b"9000000000000.000001", refused_by=("sqlite", *SCHEMAS)),
        *of("json", *documents, "null"),
        *of("variant", *(text.encode() for text in documents)),
        *of("any", 7, 1.5, "00501"),
        *of("text[]", [], [None, *texts]),
        *of("int64[]", [2**63 - 1, None]),
        *of("int64[]", [[1, 2], [3, 4]], refused_by=("duckdb", *COLUMNAR)),
        *of("int64[][]", [[1], [], None, [2, None]], [[]]),
        *of("decimal(8,2)[]", ["0.10", None]),
        *of("date[]", ["2026-01-31", "0001-01-01"]),
    ]
    for kind, time in {"date": "", "timestamp": "T10:00:00", "timestamptz": "T10:00:00Z"}.items():
        cases += of(kind, f"0001-01-01{time}", f"1582-10-10{time}", f"9999-12-31{time}")
        far = (text.format(time) for text in beyond_mysql)
        cases += of(kind, *far, refused_by=("mysql", *COLUMNAR))
    return cases


def random_cases(generator: random.Random) -> list[Case]:
    moment = str(np.datetime64(generator.randrange(-(6 * 10**16), 25 * 10**16), "us"))
    return [
        *of("int64", generator.randrange(-(2**63), 2**63)),
        *of("float64", generator.uniform(-1, 1) * 10.0 ** generator.randrange(-300, 300)),
        *of("decimal(8,2)", f"{Decimal(generator.randrange(-(10**8), 10**8)).scaleb(-2)}"),
        *of("text", "".join(chr(generator.randrange(1, 0xD000)) for _ in range(9))),
        *of("bytes", base64.b64encode(generator.randbytes(generator.randrange(9))).decode()),
        *of("date", moment[:10]),
        *of("time", moment[11:]),
        *of("timestamp", moment),
        *of("timestamptz", f"{moment}Z"),
        *of("duration", generator.randrange(-(10**14), 10**14) / 10**6),
        *of("uuid", str(uuid.UUID(int=generator.getrandbits(128)))),
    ]


GENERATOR = random.Random(SEED)
CASES = awkward_cases() + [case for _ in range(5) for case in random_cases(GENERATOR)]
GENERATOR.shuffle(CASES)
COLUMNS = {kind: f"c{n}" for n, kind in enumerate(sorted({case.kind for case in CASES}))}


def parsed(text: str) -> Any:
    return json.loads(text, parse_float=Decimal)


def seconds_of(value: object) -> Decimal:
    sign, *parts = re.split(r"(?<=^-)|^(?!-)|:", str(value))
    seconds = sum(Decimal(part) * 60**place for place, part in enumerate(reversed(parts)))
    return Decimal(-seconds if sign else seconds)


def moment_of(value: object) -> object:
    if not isinstance(value, str) or "infinity" in value:
        return value
    year, rest = re.fullmatch(r"([+-]?\d+)(.*)", value).groups()
    rest = re.sub(r" \(?BC\)?|Z|\+00", "", rest)
    return np.datetime64(f"{1 - int(year) if 'BC' in value else int(year)}{rest}", "us")


def meaning(kind: str, value: Any) -> object:
    """Returns what is equal for all spellings of a value, in records and in targets."""
    if value is None:
        return None
    if kind.endswith("[]"):
        items = parsed(value) if isinstance(value, str) else value
        inner = kind.replace("[]", "")
        return [meaning(kind if isinstance(one, list) else inner, one) for one in items]
    meanings: dict[str, Callable[[Any], object]] = {
        "boolean": lambda one: {"true": True, "false": False}.get(one, one),
        "float32": lambda one: struct.pack("f", float(one) + 0),
        "float64": lambda one: repr(float(one) + 0),
        "bytes": lambda one: base64.b64decode(one) if isinstance(one, str) else one,
        **dict.fromkeys(("int16", "int32", "int64"), Decimal),
        **dict.fromkeys(("date", "timestamp", "timestamptz"), moment_of),
        **dict.fromkeys(("time", "duration"), seconds_of),
        **dict.fromkeys(("json", "variant"), lambda one: [parsed(one)]),
    }
    if kind.startswith("decimal"):
        return "NaN" if str(value) == "NaN" else Decimal(value)
    return meanings.get(kind, str)(value)


def is_unchanged(case: Case, stored: object, sink: str) -> bool:
    if case.kind == "variant" and sink == "jsonl":
        return stored == parsed(case.json)
    sent = case.json if case.kind == "variant" else parsed(case.json)
    try:
        return meaning(case.kind, stored) == meaning(case.kind, sent)
    except ValueError, TypeError, ArithmeticError:
        return False


def stored_rows(target: Target) -> list[Row]:
    """Returns the rows, with text or numbers where Python's classes do not hold all values."""
    if isinstance(target, SqlTarget):
        text = "char" if target.kind == "mysql" else "text"
        selected = ["id"]
        for kind, name in COLUMNS.items():
            value = f"to_json({name})" if kind.endswith("[]") else name
            value = value if target.kind in ("postgres", "duckdb") else name
            is_native = (
                kind in ("bytes", "boolean", "float32", "float64") or target.kind == "sqlite"
            )
            selected.append(name if is_native else f"cast({value} as {text}) as {name}")
        return target.execute(f"select {', '.join(selected)} from orders")
    if target.kind == "jsonl":
        files = [data for name, data in target.files().items() if name.endswith(".jsonl")]
        return [parsed(line) for data in files for line in data.splitlines()]
    if target.kind == "csv":
        return target.read()
    table = target.arrow()
    rows = table.select(["id"]).to_pylist()
    for name in COLUMNS.values():
        for row, value in zip(rows, table[name], strict=True):
            row[name] = from_arrow(value)
    if "_replaced" in table.column_names:  # The values that have a substitute in their columns.
        for row, replaced in zip(rows, table["_replaced"].to_pylist(), strict=True):
            row.update(parsed(replaced or "{}"))
    return rows


def from_arrow(value: Any) -> object:
    if not value.is_valid:
        return None
    if isinstance(value, pa.ListScalar):
        return list(map(from_arrow, value.values))
    if isinstance(value, pa.Date32Scalar | pa.TimestampScalar):
        unit, last = ("D", 2**31 - 1) if value.type == pa.date32() else ("us", 2**63 - 1)
        infinities = {last: "infinity", -last: "-infinity"}
        return infinities.get(value.value) or str(np.datetime64(value.value, unit))
    if isinstance(value, pa.DurationScalar | pa.Time64Scalar):
        return Decimal(value.value).scaleb(-6)
    return value.as_py()


def record_of(number: int, case: Case) -> ConnectRecord:
    types = {"id": "int64"} | {name: kind for kind, name in COLUMNS.items()}
    row = dict.fromkeys(types, "null") | {"id": str(number), COLUMNS[case.kind]: case.json}
    value = "{" + ",".join(f'"{name}":{text}' for name, text in row.items()) + "}"
    return record(value, {"id": number}, op="insert", columns=types)


@cache
def records_in(form: str) -> dict[int, ConnectRecord]:
    """Returns the cases by number, as a sink gets them after a source has written a format."""
    records = {number: record_of(number, case) for number, case in enumerate(CASES)}
    if form == "json":
        return records
    with pabal.Cluster() as cluster, cluster.registry() as registry:
        client = RegistryClient(registry.url)
        encode = Encoder("value", form, client, is_text=False)
        decode = AvroDecoder("value", client) if form == "avro" else lambda same: same
        for number, case in enumerate(CASES):
            try:
                records[number] = decode(encode(records.pop(number)))
            except Rejected as error:
                assert form in case.refused_by, error
    return records


def test_the_cases_have_every_type() -> None:
    assert set(_core.type_names()) <= COLUMNS.keys()


@pytest.mark.parametrize(
    ("form", "kind"),
    [
        # Iceberg needs dozens of commits to single out the dates that it refuses.
        exhaustive(form, kind) if kind == "iceberg" else (form, kind)
        for form in ("json", *SCHEMAS)
        for kind in SINKS
    ],
)
def test_a_value_arrives_unchanged_or_is_rejected(form: str, target: Target) -> None:
    assert_unchanged_or_rejected(records_in(form), target)


@pytest.mark.parametrize("kind", ["iceberg"])
def test_the_same_holds_in_iceberg_with_the_doubtful_values_last(target: Target) -> None:
    records = records_in("json")
    numbers = sorted(records, key=lambda number: target.kind in CASES[number].refused_by)
    assert_unchanged_or_rejected({number: records[number] for number in numbers}, target)


def assert_unchanged_or_rejected(records: dict[int, ConnectRecord], target: Target) -> None:
    task = target.task()
    task.write(*records.values())
    rows = {int(row["id"]): row for row in stored_rows(target)}
    wrong = []
    for offset, number in enumerate(records):
        case = CASES[number]
        if offset in task.rejected:
            if number in rows or target.kind not in case.refused_by:
                wrong.append((case, task.rejected[offset]))
        elif not is_unchanged(case, stored := rows[number][COLUMNS[case.kind]], target.kind):
            wrong.append((case, stored))
    assert wrong == [], "\n".join(map(repr, wrong))
