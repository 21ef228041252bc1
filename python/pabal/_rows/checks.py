"""Applies the rules of a class to rows that enter it, from records or from other columns."""

from collections.abc import Callable
from dataclasses import replace
from functools import partial
from typing import Any

from pabal import _core
from pabal._rows.column_types import Format
from pabal._rows.json_values import from_json, to_json
from pabal._rows.value_types import JSON, Member, ValueType, codec, raise_first

__all__ = ["checking", "record_reader", "unchecked"]


def checking(value: ValueType) -> ValueType:
    """Return the type whose objects are made of columns that have not been checked yet."""
    if value.validator is not None:
        plain = _as_dicts(value)
        if value.kind == "structure":  # A codec does not load the row itself, but builds it.
            return replace(plain, build=value.validator.of_columns, by_keyword=True)
        return replace(plain, load=partial(_validated, plain.load, value.validator.of_values))
    return _constructing(_with_members(value, checking))


def unchecked(value: ValueType) -> ValueType:
    """Return the type that writes dicts and objects to columns without validating them."""
    validates = value.validator is not None or value.kind == "structure"
    is_plain = validates and value.load is None
    return replace(_with_members(value, unchecked), dump=None if is_plain else value.dump)


def record_reader(row: ValueType, format: Format) -> Callable[[bytes], object] | None:
    """Return the function that makes an object of a record, or None if the engine can read it."""
    if not any(map(_needs_python, row.parts())):
        return None
    if format == "json" and row.validator is not None and not _has_bytes(row):
        return row.validator.of_json
    reading = checking(row) if format == "plain" else _reading(row)
    fills_defaults = format == "json" and any(map(_has_varying_default, reading.parts()))
    decode = partial(_core.Frame.decode, format, reading.type.fields)
    objects = codec(reading, format == "plain").objects

    def read(record: bytes) -> object:
        if fills_defaults:
            record = to_json(_with_defaults(reading, from_json(record))).encode()
        made, failures = objects(decode([record]))
        raise_first(failures)
        return made[0]

    return read


def _with_members(value: ValueType, change: Callable[[ValueType], ValueType]) -> ValueType:
    members = tuple(replace(each, value=change(each.value)) for each in value.members)
    return replace(value, members=members)


def _constructing(value: ValueType) -> ValueType:
    return replace(value, build=value.construct or value.build, load=value.first_load or value.load)


def _as_dicts(value: ValueType) -> ValueType:
    """Leave it to pydantic to make the objects, since it does not check those that it is given."""
    build = None if value.construct else value.build
    load = from_json if value.first_load else value.load
    return replace(_with_members(value, _as_dicts), build=build, load=load)


def _validated(
    load: Callable[[Any], object] | None, validate: Callable[[Any], object], value: object
) -> object:
    return validate(value if load is None else load(value))


def _reading(value: ValueType) -> ValueType:
    """Like `checking`, but pydantic gets the JSON of its parts as the record has it."""
    if value.validator is None:
        return _constructing(_with_members(value, _reading))
    if _has_bytes(value):
        return checking(value)
    return replace(
        JSON, name=value.name, is_optional=value.is_optional, load=value.validator.of_json
    )


def _has_bytes(value: ValueType) -> bool:
    """Records have bytes in Base64, which pydantic would take for the bytes themselves."""
    return any(part.kind == "bytes" for part in value.parts())


def _needs_python(value: ValueType) -> bool:
    if any(rule.kind != "native" for rule in value.own_rules) or _has_varying_default(value):
        return True
    return value.validator is not None and not _is_read_alike(value)


def _is_read_alike(model: ValueType) -> bool:
    """Whether pydantic agrees with the engine. It converts more, such as "42" to a number."""
    validator = model.validator
    return (
        validator is not None
        and not validator.by_name
        and getattr(validator.annotation, "model_config", None) == {}
        and not validator.annotation.__pydantic_root_model__
        and all(part.kind in ("structure", "list", "text") for part in model.parts())
        and not any(part.load for part in model.parts())
    )


def _has_varying_default(value: ValueType) -> bool:
    return any(each.default_varies for each in value.members)


def _with_defaults(value: ValueType, data: Any) -> Any:
    if value.kind == "list" and isinstance(data, list):
        return [_with_defaults(value.members[0].value, item) for item in data]
    if value.kind == "structure" and isinstance(data, dict):
        for member in value.members:
            if member.column in data:
                data[member.column] = _with_defaults(member.value, data[member.column])
            elif member.default_varies:
                data[member.column] = _default_data(member)
    return data


def _default_data(member: Member) -> object:
    return member.value.to_json_data(member.make_default()) if member.make_default else None
