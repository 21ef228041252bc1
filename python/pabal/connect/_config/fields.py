"""The fields of a dataclass as settings: made from the values of a file, and written as JSON."""

from __future__ import annotations

import dataclasses
import enum
import importlib
import json
import os
import re
import sys
import types
from collections import abc
from collections.abc import Mapping
from contextlib import contextmanager
from contextvars import ContextVar
from datetime import timedelta
from pathlib import Path
from typing import Any, Literal, TypeVar, Union, get_args, get_origin, get_type_hints

from pabal._base.arguments import named
from pabal._base.deferred_annotations import UNRESOLVED
from pabal._base.duration import duration_in
from pabal.connect._api import ConfigError
from pabal.connect._config.kafka_config import comma_separated, suggestion

T = TypeVar("T")

_COLLECTIONS = (list, tuple, set, frozenset, abc.Sequence, abc.Collection, abc.Iterable, abc.Set)
_import_check: ContextVar[abc.Callable[[str], None]] = ContextVar("check", default=lambda _: None)


def settings_of(kind: type) -> dict[str, dataclasses.Field[Any]]:
    """Return the fields that the constructor of a dataclass takes; none for another class."""
    fields = dataclasses.fields(kind) if dataclasses.is_dataclass(kind) else ()
    return {field.name: field for field in fields if field.init}


def secret_names(kind: type) -> list[str]:
    """Return the settings that are declared with `secret`."""
    return [name for name, field in settings_of(kind).items() if field.metadata.get("secret")]


def is_required(field: dataclasses.Field[Any]) -> bool:
    """Return whether a setting has no default."""
    return field.default is dataclasses.MISSING and field.default_factory is dataclasses.MISSING


def given_settings(instance: object) -> dict[str, Any]:
    """Return the settings of an instance that are not their defaults."""
    return {
        name: value
        for name, field in settings_of(type(instance)).items()
        if type(value := getattr(instance, name)) is not type(field.default)
        or value != field.default
    }


def type_of(kind: type, name: str) -> Any:
    """Return the type of a setting; `Any` if it is only imported for type checkers."""
    field = settings_of(kind)[name]
    owner = next(base for base in reversed(kind.__mro__) if settings_of(base).get(name) is field)
    holder = types.SimpleNamespace(__annotations__={name: field.type})
    names = getattr(sys.modules.get(owner.__module__), "__dict__", {})
    try:
        return get_type_hints(holder, names)[name]
    except UNRESOLVED:
        return Any


def build(kind: type[T], settings: Mapping[str, object], others: abc.Iterable[str] = ()) -> T:
    """Return an instance with these settings; ``others`` are further names to suggest.

    Examples
    --------
    >>> @dataclasses.dataclass
    ... class Table:
    ...     columns: list[str]
    ...     limit: int = 0
    >>> build(Table, {"columns": "id, name", "limit": "5"})
    Table(columns=['id', 'name'], limit=5)
    """
    known = settings_of(kind)
    for name in settings:
        if name not in known:
            hint = suggestion(name, [*known, *others]) or f"; it has {', '.join(known) or 'none'}"
            raise ConfigError(f"{kind.__name__} has no setting {name}{hint}")
    for name, field in known.items():
        if is_required(field) and name not in settings:
            raise ConfigError(f"{kind.__name__} needs the setting {name}")
    return kind(**{name: converted(kind, name, value) for name, value in settings.items()})


def converted(kind: type, name: str, value: object) -> Any:
    """Return a value as the type of a setting. Text is parsed, as Kafka's files have only text."""
    try:
        return _convert(value, type_of(kind, name))
    except ConfigError:
        raise
    except (TypeError, ValueError, OverflowError):
        declared = settings_of(kind)[name].type
        expected = declared.__name__ if type(declared) is type else declared
        raise ConfigError(f"invalid {name} {value!r}: expected {expected}") from None


def _convert(value: Any, hint: Any) -> Any:
    value = named(value)
    origin, arguments = get_origin(hint) or hint, get_args(hint)
    if origin is Union:
        return _convert_to_any_of(value, arguments)
    if origin is Literal:
        return arguments[[str(choice) for choice in arguments].index(str(value))]
    if origin in _COLLECTIONS:
        items = comma_separated(value) if isinstance(value, str) else value
        if isinstance(items, Mapping):
            raise TypeError
        is_uniform = len(arguments) == 1 or ... in arguments
        items = [_convert(item, arguments[0] if is_uniform else Any) for item in items]
        return origin(items) if origin in (tuple, set, frozenset) else items
    if origin in (dict, abc.Mapping) and isinstance(value, str):
        value = json.loads(value)
    if origin in (dict, abc.Mapping) and isinstance(value, Mapping):
        keys, values = arguments or (Any, Any)
        return {_convert(key, keys): _convert(item, values) for key, item in value.items()}
    if origin is Any or not isinstance(origin, type):
        return value
    return _convert_single(value, origin)


def _convert_to_any_of(value: object, choices: tuple[Any, ...]) -> Any:
    if timedelta in choices and isinstance(value, str):
        return _convert_single(value, timedelta)
    if type(value) in choices and not (bool in choices and value in ("true", "false")):
        return value
    for choice in choices:
        try:
            return _convert(value, choice)
        except (TypeError, ValueError) as error:
            if isinstance(error, ConfigError):
                raise
    raise TypeError


def _convert_single(value: Any, kind: Any) -> Any:
    is_text, is_number = isinstance(value, str), type(value) in (int, float)
    if kind is bool and is_text:
        return bool(("false", "true").index(value.strip().lower()))
    if kind in (int, float) and is_text or kind is float and is_number:
        return kind(value)
    if kind is timedelta and (is_text or is_number):
        written = duration_in(value) if is_text else None
        return timedelta(seconds=float(value)) if written is None else written
    if kind in (Path, os.PathLike):
        return Path(value)
    if issubclass(kind, enum.Enum):
        return kind(value)
    if kind is abc.Callable and is_text:
        value = imported(value)
    if not isinstance(value, kind) or (kind is int and isinstance(value, bool)):
        raise TypeError
    return value


@contextmanager
def checking_imports(check: abc.Callable[[str], None]) -> abc.Iterator[None]:
    """Within this, `imported` first passes each name to ``check``, wherever in a setting it is."""
    token = _import_check.set(check)
    try:
        yield
    finally:
        _import_check.reset(token)


def imported(name: str) -> Any:
    """Return the class or function that is named as ``module:name``."""
    # Stored configurations may name a class of pabal with the module that then defined it.
    name = re.sub(r"^pabal\.connect\.[\w.]+:", "pabal.connect:", name)
    module, _, attributes = name.partition(":")
    if not all(word.isidentifier() for word in (*module.split("."), *attributes.split("."))):
        raise ConfigError(f"invalid name {name!r}: expected module:name")
    try:
        _import_check.get()(name)
        found = importlib.import_module(module)
        for attribute in attributes.split("."):
            found = getattr(found, attribute)
    except (ImportError, AttributeError) as error:
        raise ConfigError(f"cannot import {name}: {error}") from None
    return found


def as_json(value: Any, opaque: list[str]) -> Any:
    """Return a setting as JSON holds it. Adds to ``opaque`` what `build` cannot make of that."""
    value = named(value)
    if isinstance(value, enum.Enum):
        return as_json(value.value, opaque)
    if value is None or isinstance(value, str | int | float):
        return value
    if isinstance(value, os.PathLike):
        return os.fspath(value)
    if isinstance(value, timedelta):
        return value.total_seconds()
    if isinstance(value, Mapping):
        return {str(key): as_json(item, opaque) for key, item in value.items()}
    if isinstance(value, list | tuple):
        return [as_json(item, opaque) for item in value]
    if isinstance(value, set | frozenset):
        return as_json(sorted(value, key=str), opaque)
    if isinstance(value, type | types.FunctionType):
        name = f"{value.__module__}:{value.__qualname__}"
    else:
        name = f"<{type(value).__name__}>"
    if "<" in name:  # Also a lambda, or what was defined within a function.
        opaque.append(name)
    return name
