"""How Debezium writes the values of each type, and the schema that Kafka Connect gives them."""

from __future__ import annotations

import base64
import json
import re
from dataclasses import replace
from functools import partial
from json.encoder import encode_basestring as json_string
from typing import Any

from pabal._base.notices import log_once
from pabal.connect._sources.debezium.options import Options
from pabal.connect._sources.rows import Column, ToJson, array_of, base64_json, to_json
from pabal._rows.integer_encodings import day_count, decimal_bytes, microsecond_count

Schema = dict[str, Any]

_CONNECT = "org.apache.kafka.connect.data."
_TIME = "io.debezium.time."
_DAY = 86_400_000_000  # Microseconds.
# The numbers that stand for infinite times in PostgreSQL's JDBC driver.
_INFINITE_TIMES = {"infinity": "9223372036825200000", "-infinity": "-9223372036832400000"}
_INFINITE_DATES = {"infinity": str(2**31 - 1), "-infinity": str(-(2**31))}
_SPECIAL_DECIMALS = {
    "NaN": "NAN",
    "Infinity": "POSITIVE_INFINITY",
    "-Infinity": "NEGATIVE_INFINITY",
}
_INTERVAL = re.compile(r"P(?:(.+)Y)?(?:([^T]+)M)?(?:(.+)D)?T?(?:(.+)H)?(?:(.+)M)?(?:(.+)S)?")
_INTERVAL_SECONDS = (31_557_600, 2_629_800, 86_400, 3600, 60, 1)  # A month has 30.4375 days.
_HSTORE_PAIR = re.compile(r'("(?:[^"\\]|\\.)*")=>(NULL|"(?:[^"\\]|\\.)*")', re.DOTALL)
_PLAIN = {"float32": "float", "float64": "double", "text": "string"}


def _lost(column: Column, remedy: str, what: str, written: str) -> str:
    """Return what is written for a value that Debezium's format cannot hold, with a warning."""
    log_once(f"column {column.name}: Debezium's format changes {what}; use {remedy}")
    return written


def representation(column: Column, options: Options) -> tuple[Schema, ToJson]:
    """Return a column's schema, and the function that writes its values."""
    kind = column.type
    if kind.endswith("[]"):
        items, convert = representation(replace(column, type=kind[:-2]), options)
        return {"type": "array", "items": items | {"optional": True}}, array_of(convert)
    if column.declared == "bigint unsigned" and options.unsigned_bigints == "long":
        return {"type": "int64"}, partial(_long, column)
    if kind.startswith("decimal"):
        return _decimal(column, options.decimals)
    if kind in ("date", "time", "timestamp", "timestamptz"):
        return _temporal(column, options.times)
    if kind == "bytes":
        return _binary(options.binaries)
    if kind in ("uuid", "json"):
        return _named("string", f"io.debezium.data.{kind.title()}"), json_string
    if column.declared == "interval":
        return _interval(column, options.intervals)
    if column.declared == "hstore":
        return _named("string", "io.debezium.data.Json"), _hstore
    if column.declared == "year":
        return _named("int32", f"{_TIME}Year"), str
    return {"type": _PLAIN.get(kind, kind)}, to_json(kind)


def _named(kind: str, name: str, **more: object) -> Schema:
    return {"type": kind, "name": name, "version": 1, **more}


def _long(column: Column, text: str) -> str:
    if (number := int(text)) < 2**63:
        return str(number)
    remedy = "bigint.unsigned.handling.mode=precise"
    return _lost(column, remedy, "large numbers", str(number - 2**64))


def _decimal(column: Column, mode: str) -> tuple[Schema, ToJson]:
    kind, loss = column.type, partial(_lost, column, "decimal.handling.mode=string")

    def finite(convert: ToJson) -> ToJson:
        return lambda text: (
            loss(f"{text} to null", "null") if text in _SPECIAL_DECIMALS else convert(text)
        )

    if mode == "string":
        return {"type": "string"}, lambda text: f'"{_SPECIAL_DECIMALS.get(text, text)}"'
    if mode == "double":
        return {"type": "double"}, lambda text: to_json("float64")(json.dumps(float(text)))
    if kind == "decimal":
        fields = [
            {"type": "int32", "optional": False, "field": "scale"},
            {"type": "bytes", "optional": False, "field": "value"},
        ]
        schema = _named("struct", "io.debezium.data.VariableScaleDecimal", fields=fields)
        return schema, finite(_scaled)
    precision, scale = re.findall(r"\d+", kind)
    parameters = {"scale": scale, "connect.decimal.precision": precision}
    return _named("bytes", f"{_CONNECT}Decimal", parameters=parameters), finite(_unscaled)


def _unscaled(text: str) -> str:
    """Return the digits of a decimal as the bytes of Java's BigInteger."""
    return base64_json(decimal_bytes(text))


def _scaled(text: str) -> str:
    return f'{{"scale":{len(text.partition(".")[2])},"value":{_unscaled(text)}}}'


def _binary(mode: str) -> tuple[Schema, ToJson]:
    def url_safe(text: str) -> str:
        return f'"{base64.urlsafe_b64encode(bytes.fromhex(text[2:])).decode()}"'

    if mode == "hex":
        return {"type": "string"}, lambda text: f'"{text[2:]}"'
    convert = url_safe if mode == "base64-url-safe" else to_json("bytes")
    return {"type": "bytes" if mode == "bytes" else "string"}, convert


def _temporal(column: Column, mode: str) -> tuple[Schema, ToJson]:
    package = _CONNECT if mode == "connect" else _TIME
    in_millis = mode == "connect" or column.precision <= 3
    if column.type == "time" and mode == "adaptive_time_microseconds":
        in_millis = False
    unit, micro = (1000, "") if in_millis else (1, "Micro")

    def existing(convert: ToJson, text: str) -> str:
        try:
            return convert(text)
        except ValueError:  # MySQL allows dates such as 2026-00-00.
            return _lost(column, "format=row", "invalid dates", "null" if column.nullable else "0")

    def day(text: str) -> str:
        return _INFINITE_DATES.get(text) or str(day_count(text))

    def timestamp(text: str) -> str:
        if text in _INFINITE_TIMES:
            return _INFINITE_TIMES[text]
        return str((day_count(text) * _DAY + microsecond_count(text.split()[1])) // unit)

    def zoned(text: str) -> str:
        if not text.endswith("+00"):
            return to_json("timestamptz")(text)
        seconds, _, fraction = text[:-3].replace(" ", "T").partition(".")
        digits = fraction.ljust(column.precision, "0")
        return f'"{seconds}.{digits}Z"' if digits else f'"{seconds}Z"'

    match column.type:
        case "date":
            return _named("int32", f"{package}Date"), partial(existing, day)
        case "time":
            schema = _named("int32" if in_millis else "int64", f"{package}{micro}Time")
            return schema, lambda text: str(microsecond_count(text) // unit)
        case "timestamp":
            return _named("int64", f"{package}{micro}Timestamp"), partial(existing, timestamp)
        case _:
            return _named("string", f"{_TIME}ZonedTimestamp"), zoned


def _interval(column: Column, mode: str) -> tuple[Schema, ToJson]:
    loss = partial(_lost, column, "interval.handling.mode=string")

    def convert(text: str) -> str:
        match = _INTERVAL.fullmatch(text)
        if match is None:
            return _lost(column, 'format="row"', f"{text} to null", "null")
        parts = match.groups("0")
        if mode == "string":
            return '"P{}Y{}M{}DT{}H{}M{}S"'.format(*parts)
        units = zip(parts, _INTERVAL_SECONDS, strict=True)
        count = str(sum(round(float(part) * 1e6) * seconds for part, seconds in units))
        return loss("months to 30.4375 days", count) if match[1] or match[2] else count

    if mode == "string":
        return _named("string", f"{_TIME}Interval"), convert
    return _named("int64", f"{_TIME}MicroDuration"), convert


def _hstore(text: str) -> str:
    pairs = {
        json.loads(key, strict=False): None if value == "NULL" else json.loads(value, strict=False)
        for key, value in _HSTORE_PAIR.findall(text)
    }
    return json_string(json.dumps(pairs, ensure_ascii=False, separators=(",", ":")))
