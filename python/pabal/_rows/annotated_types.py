"""Finds the column for an annotation."""

from __future__ import annotations

import collections
import enum
import numbers
import sys
import types
import typing
from collections import abc
from collections.abc import Callable
from dataclasses import replace
from datetime import date, datetime, time, timedelta
from functools import partial
from typing import Any

from pabal._base.plurals import counted
from pabal._rows.checks import checking
from pabal._rows.class_fields import ClassField, ClassFields, class_fields, restored
from pabal._rows.column_types import Kind, Type
from pabal._rows.json_values import from_json, to_json
from pabal._rows.rules import (
    Rule,
    Validator,
    class_rules,
    is_pydantic,
    metadata_rules,
    pydantic_fields,
)
from pabal._rows.type_hints import resolve, shown, without_none
from pabal._rows.value_types import JSON, UUID, FieldError, Member, ValueType, structure

__all__ = ["factory_for", "is_fixed_tuple", "unwrapped", "value_type"]

_SCALARS: dict[object, Kind] = {
    bool: "boolean",
    int: "integer",
    float: "real",
    str: "text",
    bytes: "bytes",
    date: "date",
    time: "time",
    datetime: "timestamp",
    timedelta: "duration",
}
# The containers that are kept as lists, and the classes that are made of those lists.
_SEQUENCES: dict[object, type | None] = {
    list: None,
    abc.Sequence: None,
    abc.MutableSequence: None,
    tuple: tuple,
    set: set,
    abc.Set: set,
    frozenset: frozenset,
    collections.deque: collections.deque,
}
# The containers that are kept as JSON objects, and the classes that are made of those.
_MAPPINGS: dict[object, type] = {
    dict: dict,
    abc.Mapping: dict,
    abc.MutableMapping: dict,
    collections.Counter: collections.Counter,
    collections.OrderedDict: collections.OrderedDict,
    collections.defaultdict: collections.defaultdict,
}
_FACTORIES = (bool, int, float, str, list, set, dict, collections.deque, collections.Counter)
# Parts of a tuple that `to_json` writes as a column of their type reads them.
_WRITTEN_AS_THEY_ARE = (bool, int, float, str, date, datetime)
_WRAPPERS = ("Annotated", "Required", "NotRequired", "ReadOnly")
_SECONDS_OF_30_YEARS = 10**9
# The columns for pydantic's own classes.
_PYDANTIC_TIMES = {
    "AwareDatetime": Type("timestamp"),
    "NaiveDatetime": Type("timestamp", form="local"),
    "PastDatetime": Type("timestamp"),
    "FutureDatetime": Type("timestamp"),
    "PastDate": Type("date"),
    "FutureDate": Type("date"),
}


class _UnsupportedFieldError(TypeError):
    """An error that already names its class and field."""


def value_type(annotation: object, outer: tuple[object, ...] = ()) -> ValueType:
    """Return how values of a type are kept. ``outer`` are the classes that contain it.

    Raises
    ------
    TypeError
        If no column can hold them.

    Examples
    --------
    >>> print(value_type(set[date] | None).type)
    list[date]
    """
    metadata: list[object] = []
    inner, is_optional = without_none(unwrapped(annotation, metadata))
    value = _required(unwrapped(inner, metadata), outer)
    if rules := metadata_rules(metadata):
        validator = Validator(annotation)
        value = replace(value, own_rules=value.own_rules | rules, validator=validator)
        if all(rule.kind != "change" for rule in value.rules):
            value = replace(value, dump=partial(_dump_valid, validator, value.dump))
    return replace(value, is_optional=True) if is_optional else value


def _dump_valid(validator: Validator, dump: Callable[[Any], object] | None, value: Any) -> object:
    value = validator.of_values(value)
    return value if dump is None else dump(value)


def unwrapped(annotation: Any, metadata: list[object]) -> Any:
    """Return the type inside `Annotated` and the like, whose arguments go to ``metadata``."""
    metadata += getattr(annotation, "__metadata__", ())
    origin = typing.get_origin(annotation)
    if (
        getattr(origin, "__name__", None) in _WRAPPERS
        or getattr(origin, "_name", None) in _WRAPPERS
    ):
        return unwrapped(typing.get_args(annotation)[0], metadata)
    if isinstance(annotation, typing.NewType):
        return unwrapped(annotation.__supertype__, metadata)
    if type(annotation).__name__ == "TypeAliasType":
        return unwrapped(annotation.__value__, metadata)
    return annotation


def _required(annotation: Any, outer: tuple[object, ...]) -> ValueType:
    name = shown(annotation)
    origin, arguments = typing.get_origin(annotation) or annotation, typing.get_args(annotation)
    if not isinstance(origin, abc.Hashable):
        raise TypeError(f"{name} is not a type")
    if origin in _SCALARS:
        return ValueType(name, _SCALARS[origin])
    if origin in (Any, object):
        return replace(JSON, is_optional=True)
    if is_fixed_tuple(annotation):
        return _of_fixed_tuple(name, arguments, outer)
    if origin in _SEQUENCES:
        item = Member("item", "item", value_type(arguments[0] if arguments else Any, outer))
        load = _SEQUENCES[origin]
        dump = _sorted_set if load in (set, frozenset) else None
        return ValueType(name, "list", members=(item,), load=load, dump=dump)
    if origin is typing.Literal and any(isinstance(each, enum.Enum) for each in arguments):
        plain = [each.value if isinstance(each, enum.Enum) else each for each in arguments]
        load_choice = partial(_choice, tuple(plain), arguments)
        dump_choice = partial(_choice_value, tuple(plain))
        return replace(_of_choices(name, plain), load=load_choice, dump=dump_choice)
    if origin is typing.Literal:
        check = partial(_one_of, arguments)
        return replace(_of_choices(name, arguments), load=check, dump=check)
    if isinstance(origin, enum.EnumMeta):
        values: list[object] = [each.value for each in annotation]
        value = replace(_of_choices(name, values), load=origin, dump=partial(_value_of, origin))
        if _has_other_values(origin):
            return replace(value, choices=(), own_rules=_checked(name))
        return value
    if _is_class(origin, "decimal", "Decimal"):
        return ValueType(name, "decimal")
    if _is_class(origin, "uuid", "UUID"):
        return UUID
    if str(getattr(origin, "__module__", "")) in ("pydantic.types", "pydantic.networks"):
        return _of_pydantic_type(annotation)
    if (fields := class_fields(annotation)) is not None:
        return _of_class(annotation, fields, outer)
    if set(arguments) == {int, float} and origin is typing.Union:
        return ValueType(name, "real")
    if _is_json(annotation):
        if origin is not typing.Union and arguments[1:] in (
            (),
            (Any,),
            (object,),
        ):
            return replace(JSON, name=name)
        return _of_checked_json(name, annotation)
    if origin in _MAPPINGS:
        return _of_mapping(name, origin, arguments, outer)
    raise TypeError(
        f"the type {name} is not supported: use a number, str, bytes, datetime, list, dict, "
        "dataclass, TypedDict, NamedTuple or pydantic model"
    )


def _checked(name: str) -> frozenset[Rule]:
    return frozenset([Rule("check", name)])


def _of_pydantic_type(cls: type) -> ValueType:
    name, validator = cls.__name__, Validator(cls)
    if column := _PYDANTIC_TIMES.get(name):
        value = ValueType(name, column.kind, exact=column, dump=validator.of_values)
    elif cls.__module__ == "pydantic.networks":  # URLs and addresses.
        dump = partial(_dump_valid, validator, str)
        value = ValueType(name, "text", load=validator.of_values, dump=dump)
    else:
        raise TypeError(f"pydantic's type {name} is not supported: use the type that it holds")
    return replace(value, own_rules=_checked(name), validator=validator)


def _of_checked_json(name: str, annotation: object) -> ValueType:
    load, dump = partial(_load_json, annotation), partial(_dump_json, annotation)
    return ValueType(name, "json", load=load, dump=dump, own_rules=_checked(name))


def _load_json(annotation: object, text: str) -> object:
    return _fitting(annotation, from_json(text))


def _dump_json(annotation: object, data: object) -> str:
    text = to_json(data)
    _load_json(annotation, text)
    return text


def _fitting(annotation: object, data: object) -> object:
    if not _fits(annotation, data):
        raise TypeError(f"expected {shown(annotation)}, got {to_json(data)[:80]}")
    return data


def _fits(annotation: Any, data: Any) -> bool:
    """Whether JSON data has a type for which `_is_json` holds."""
    origin, arguments = typing.get_origin(annotation) or annotation, typing.get_args(annotation)
    if origin is typing.Union:
        return any(_fits(each, data) for each in arguments)
    if origin in (Any, object):
        return True
    if origin is float:
        is_number = isinstance(data, numbers.Number) and not isinstance(data, bool)
        return is_number or data in ("NaN", "Infinity", "-Infinity")
    if not isinstance(data, origin) or (origin is int and isinstance(data, bool)):
        return False
    items = data.values() if isinstance(data, dict) else data
    return not arguments or all(_fits(arguments[-1], item) for item in items)


def _is_json(annotation: object) -> bool:
    """Whether values of this type come back unchanged from JSON."""
    origin, arguments = typing.get_origin(annotation) or annotation, typing.get_args(annotation)
    if origin in (dict, abc.Mapping, abc.MutableMapping):
        return not arguments or (arguments[0] in (str, Any) and _is_json(arguments[1]))
    if origin in (list, typing.Union):
        return all(map(_is_json, arguments))
    return origin in (Any, object, types.NoneType, bool, int, float, str)


def _sorted_set(items: Any) -> object:
    """Equal sets give equal lists, so that a replay writes the same bytes."""
    if not isinstance(items, abc.Set):
        return items
    try:
        return sorted(items)
    except TypeError:
        return sorted(items, key=repr)


def _of_choices(name: str, choices: abc.Sequence[object]) -> ValueType:
    kinds: set[Kind] = {_SCALARS.get(type(one), "json") for one in choices if one is not None}
    if len(kinds) != 1 or "json" in kinds:
        raise TypeError(f"the values of {name} must all be of one type, such as str or int")
    kind = kinds.pop()
    is_checked = kind in ("boolean", "integer", "real", "text")
    texts = tuple(to_json(one) for one in choices if is_checked and one is not None)
    rules = frozenset([Rule("native" if is_checked else "check", name)])
    return ValueType(name, kind, is_optional=None in choices, choices=texts, own_rules=rules)


def _has_other_values(cls: Any) -> bool:
    """Whether an Enum takes values that it does not list, as a Flag does."""
    return any("_missing_" in vars(base) for base in cls.__mro__ if base is not enum.Enum)


def _one_of(choices: tuple[object, ...], value: object) -> object:
    if value not in choices:
        raise ValueError(f"expected one of {', '.join(map(repr, choices))}, got {value!r}")
    return value


def _choice(values: tuple[object, ...], choices: tuple[object, ...], value: object) -> object:
    return choices[values.index(_one_of(values, value))]


def _choice_value(values: tuple[object, ...], choice: object) -> object:
    return _one_of(values, choice.value if isinstance(choice, enum.Enum) else choice)


def _value_of(cls: Any, member: object) -> object:
    return cls(member).value


def _is_class(cls: object, module: str, name: str) -> bool:
    """Compare without importing the module, which is slow. Its classes exist only once it is."""
    return module in sys.modules and cls is getattr(sys.modules[module], name, object())


def _of_mapping(
    name: str, origin: object, arguments: tuple[Any, ...], outer: tuple[object, ...]
) -> ValueType:
    """A JSON object whose keys or values need a conversion."""
    if origin is collections.Counter:
        arguments = (arguments[0] if arguments else str, int)
    key, value = (value_type(each, outer) for each in arguments or (str, Any))
    if (
        key.kind not in ("text", "integer", "decimal", "date", "time", "timestamp")
        or key.is_optional
    ):
        raise TypeError(f"the keys of {name} must be texts, integers or times")
    entry = Member("item", "item", structure({"key": key, "value": value}))
    entries = ValueType(name, "list", members=(entry,))
    cls: Callable[..., object] = _MAPPINGS[origin]
    if cls is collections.defaultdict:
        cls = partial(cls, factory_for(arguments[1] if arguments else Any))
    load = partial(_load_mapping, entries, cls, int if key.kind == "integer" else str)
    dump = partial(_dump_mapping, entries)
    rules = _checked(name) | entries.rules
    first_load = partial(_load_mapping, checking(entries), *load.args[1:])
    return ValueType(name, "json", load=load, dump=dump, own_rules=rules, first_load=first_load)


def factory_for(annotation: object) -> type | None:
    """Return the ``default_factory`` of a `defaultdict` with such values, if they imply one."""
    origin: Any = typing.get_origin(annotation) or annotation
    return origin if origin in _FACTORIES else None


def _load_mapping(
    entries: ValueType, cls: Callable[..., object], key_type: type, text: str
) -> object:
    data = [{"key": key_type(key), "value": value} for key, value in from_json(text).items()]
    return cls({each["key"]: each["value"] for each in entries.from_json_data(data)})


def _dump_mapping(entries: ValueType, mapping: object) -> str:
    if not isinstance(mapping, abc.Mapping):
        raise TypeError(f"expected {entries.name}, got {type(mapping).__name__}")
    data = entries.to_json_data([{"key": key, "value": value} for key, value in mapping.items()])
    return to_json({each["key"]: each.get("value") for each in data})


def is_fixed_tuple(annotation: object) -> bool:
    """Return whether an annotation names each part of a tuple, as ``tuple[int, str]`` does."""
    arguments = typing.get_args(annotation)
    return typing.get_origin(annotation) is tuple and arguments[1:] not in ((...,), ())


def _of_fixed_tuple(name: str, arguments: tuple[Any, ...], outer: tuple[object, ...]) -> ValueType:
    """A JSON array. If its parts have one type, expressions see it as a list."""
    parts = [value_type(each, outer) for each in arguments]
    if all(each == arguments[0] for each in arguments):
        item, convert = Member("item", "item", parts[0]), partial(_sized, name, len(parts))
        return ValueType(
            name, "list", members=(item,), load=convert, dump=convert, own_rules=_checked(name)
        )
    fields = replace(structure({str(at): part for at, part in enumerate(parts)}), name=name)
    plain = arguments if all(each in _WRITTEN_AS_THEY_ARE for each in arguments) else None
    return ValueType(
        name,
        "json",
        load=partial(_load_tuple, fields),
        dump=partial(_dump_tuple, fields, plain),
        own_rules=_checked(name) | fields.rules,
        first_load=partial(_load_tuple, checking(fields)),
    )


def _sized(name: str, size: int, parts: object) -> tuple[object, ...]:
    if not isinstance(parts, list | tuple):
        raise TypeError(f"expected {name}, got {type(parts).__name__}")
    if len(parts) != size:
        raise TypeError(f"expected {name}, got {counted(len(parts), 'item')}")
    return tuple(parts)


def _by_index(fields: ValueType, parts: object) -> dict[str, object]:
    return {str(at): x for at, x in enumerate(_sized(fields.name, len(fields.members), parts))}


def _load_tuple(fields: ValueType, text: str) -> object:
    return tuple(fields.from_json_data(_by_index(fields, from_json(text))).values())


def _dump_tuple(fields: ValueType, plain: tuple[type, ...] | None, parts: object) -> str:
    if type(parts) is tuple and tuple(map(type, parts)) == plain:  # Several times as fast.
        return to_json(parts)
    data = fields.to_json_data(_by_index(fields, parts))
    return to_json([data.get(member.column) for member in fields.members])


def _of_class(cls: type, found: ClassFields, outer: tuple[object, ...]) -> ValueType:
    if cls in outer:
        raise TypeError(f"{cls.__name__} contains itself, which columns cannot hold: use dict")
    members = []
    for field in found.fields:
        try:
            members.append(_member(field, (*outer, cls)))
        except _UnsupportedFieldError:
            raise
        except TypeError as error:
            raise _UnsupportedFieldError(f"{cls.__name__}.{field.attribute}: {error}") from None
    value = ValueType(
        cls.__name__,
        "structure",
        members=tuple(members),
        build=found.build,
        by_keyword=found.by_keyword,
        own_rules=class_rules(cls),
        construct=None if issubclass(cls, dict) else found.build,
    )
    if not value.own_rules and not is_pydantic(cls):
        return value
    build: Callable[..., object] = partial(restored, cls, found)
    if not is_pydantic(cls):
        dump = partial(_as_dataclass, cls, found)
        return replace(value, build=build, by_keyword=True, dump=dump)
    aliases = [info.validation_alias for info in pydantic_fields(cls).values()]
    validator = Validator(cls, by_name=not all(isinstance(x, str | None) for x in aliases))
    kinds = {rule.kind for rule in value.rules}
    if "change" not in kinds:
        build = validator.of_columns
    # An object may have been changed since it was made, but only checks can be repeated.
    dump = partial(_as_model, validator, found, "check" in kinds and "change" not in kinds)
    return replace(value, build=build, validator=validator, dump=dump)


def _given_columns(found: ClassFields, value: object) -> dict[str, object]:
    """The values of a dict, or of an object of another class, that stands for an object."""
    if isinstance(value, dict):
        return {each.column: value[each.column] for each in found.fields if each.column in value}
    fields = [each for each in found.fields if hasattr(value, each.attribute)]
    if found.fields and not fields:
        raise TypeError(f"expected {found.fields[0].owner.__name__}, got {type(value).__name__}")
    return {each.column: getattr(value, each.attribute) for each in fields}


def _as_dataclass(cls: Any, found: ClassFields, value: object) -> object:
    if isinstance(value, cls):
        return value
    given = _given_columns(found, value)
    return cls(**{name: x for name, x in given.items() if cls.__dataclass_fields__[name].init})


def _as_model(validator: Validator, found: ClassFields, rechecks: bool, value: object) -> object:
    if isinstance(value, validator.annotation) and not rechecks:
        return value
    return validator.of_values(_given_columns(found, value))


def _member(field: ClassField, outer: tuple[object, ...]) -> Member:
    value = value_type(resolve(field.annotation, field.owner), outer)
    if is_pydantic(field.owner):
        _refuse_plain_enums(field.annotation)
    default = field.make_default() if field.make_default else None
    varies = False
    if field.may_be_absent or (field.make_default and default is None):
        value = replace(value, is_optional=True)
    default_json = None
    if field.make_default and default is not None:
        try:
            data = value.to_json_data(default)
        except FieldError as error:
            raise TypeError(f"its default is invalid: {error}") from None
        # The engine can fill in a constant only, which the result of uuid4 or now is not.
        varies = data != value.to_json_data(field.make_default()) or _reads_clock(field, default)
        default_json = None if varies else to_json(data)
    return Member(field.column, field.attribute, value, field.make_default, default_json, varies)


def _refuse_plain_enums(annotation: object) -> None:
    """Pydantic compares a Literal's member with the JSON value, so no record would be valid."""
    for each in typing.get_args(annotation) if typing.get_origin(annotation) else ():
        if isinstance(each, enum.Enum) and each != each.value:
            raise TypeError(
                f"pydantic cannot read Literal[{each}] from JSON; "
                f"derive {type(each).__name__} from str and Enum"
            )
        _refuse_plain_enums(each)


def _reads_clock(field: ClassField, default: object) -> bool:
    """Whether a factory may be one like `date.today`, whose results differ only after a while."""
    is_time = isinstance(default, date | time) or (
        isinstance(default, int | float) and abs(default) > _SECONDS_OF_30_YEARS
    )
    return is_time and field.make_default is not None and field.make_default() is not default
