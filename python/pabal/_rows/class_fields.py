"""The fields of dataclasses, TypedDicts, NamedTuples and pydantic models, in one form."""

from __future__ import annotations

import contextlib
import copy
import dataclasses
import typing
from collections.abc import Callable
from functools import partial
from typing import Any, NamedTuple

from pabal._base.deferred_annotations import annotations_of, signature_of
from pabal._rows.rules import is_pydantic, pydantic_fields

__all__ = ["ClassField", "ClassFields", "class_fields", "restored"]


class ClassField(NamedTuple):
    """One field. Callables here and in `ClassFields` can be pickled if the class can."""

    attribute: str
    column: str  # Differs from the attribute for an alias of pydantic.
    annotation: object  # May be a string.
    owner: type  # The class that has the annotation.
    make_default: Callable[[], object] | None = None
    may_be_absent: bool = False  # A key of a TypedDict that is not required.


class ClassFields(NamedTuple):
    """The fields of a class, and the callable that makes an object of their values."""

    fields: list[ClassField]
    build: Callable[..., object] | None  # None if the object is a dict of all values.
    by_keyword: bool = False


def class_fields(cls: object) -> ClassFields | None:
    """Return the fields of a class, or None if it is not of one of the four kinds."""
    if not isinstance(cls, type) or typing.get_args(cls):
        return None
    if is_pydantic(cls):
        return _of_model(cls)
    if dataclasses.is_dataclass(cls):
        return _of_dataclass(cls)
    if issubclass(cls, dict) and hasattr(cls, "__required_keys__"):
        return _of_typed_dict(cls)
    if issubclass(cls, tuple) and hasattr(cls, "_fields"):
        return _of_named_tuple(cls)
    return None


def _annotation(cls: type, name: str) -> tuple[object, type]:
    for base in cls.__mro__:
        if name in (annotations := annotations_of(base)):
            return annotations[name], base
    return Any, cls


def _of_dataclass(cls: Any) -> ClassFields:
    fields = []
    for each in dataclasses.fields(cls):
        has_default = any(
            x is not dataclasses.MISSING for x in (each.default, each.default_factory)
        )
        make_default = partial(_dataclass_default, cls, each.name) if has_default else None
        fields.append(ClassField(each.name, each.name, *_annotation(cls, each.name), make_default))
    if later := [each.name for each in dataclasses.fields(cls) if not each.init]:
        return ClassFields(fields, partial(_build_and_set, cls, later), by_keyword=True)
    parameters = signature_of(cls).parameters.values()
    positional = [each.name for each in parameters if each.kind is each.POSITIONAL_OR_KEYWORD]
    return ClassFields(fields, cls, by_keyword=positional != [each.column for each in fields])


def _dataclass_default(cls: Any, name: str) -> object:
    field = cls.__dataclass_fields__[name]
    return field.default_factory() if field.default is dataclasses.MISSING else field.default


def _build_and_set(cls: type, later: list[str], /, **values: object) -> object:
    """Make an object of a dataclass whose constructor does not take the fields ``later``."""
    others = {name: values.pop(name) for name in later}
    made = cls(**values)
    for name, value in others.items():
        object.__setattr__(made, name, value)
    return made


def _of_typed_dict(cls: Any) -> ClassFields:
    fields = []
    for name, annotation in annotations_of(cls).items():
        # In an annotation that is a string, Python does not see NotRequired.
        may_be_absent = name in cls.__optional_keys__ or "NotRequired[" in str(annotation)
        fields.append(ClassField(name, name, annotation, cls, may_be_absent=may_be_absent))
    optional = {each.column for each in fields if each.may_be_absent}
    return ClassFields(fields, partial(_without_absent, optional) if optional else None, True)


def _without_absent(optional: set[str], /, **values: object) -> dict[str, object]:
    return {key: value for key, value in values.items() if value is not None or key not in optional}


def _of_named_tuple(cls: Any) -> ClassFields:
    defaults = {name: partial(cls._field_defaults.get, name) for name in cls._field_defaults}
    fields = [
        ClassField(name, name, *_annotation(cls, name), defaults.get(name)) for name in cls._fields
    ]
    return ClassFields(fields, cls)


def _of_model(cls: Any) -> ClassFields:
    fields = []
    for name, info in pydantic_fields(cls).items():
        column = info.validation_alias if isinstance(info.validation_alias, str) else name
        make_default = None if info.is_required() else partial(_model_default, cls, name)
        fields.append(ClassField(name, column, info.annotation, cls, make_default))
    return ClassFields(fields, cls, by_keyword=True)


def _model_default(cls: Any, name: str) -> object:
    return pydantic_fields(cls)[name].get_default(call_default_factory=True)


def restored(cls: Any, found: ClassFields, /, **columns: object) -> object:
    """Make an object of values that its validators have already given, without changing them."""
    values = {each.attribute: columns[each.column] for each in found.fields}
    is_model = hasattr(cls, "model_construct")
    if found.build and (cls.__private_attributes__ if is_model else not is_pydantic(cls)):
        # Only the constructor can set the attributes that are not fields.
        with contextlib.suppress(Exception):
            made = found.build(**{name: copy.copy(value) for name, value in columns.items()})
            if all(getattr(made, name) == value for name, value in values.items()):
                return made
    made = object.__new__(cls)
    if is_model:
        private: object = {} if cls.__private_attributes__ else None
        extra: object = {} if cls.model_config.get("extra") == "allow" else None
        state = {"__pydantic_private__": private, "__pydantic_extra__": extra}
        made.__setstate__({"__dict__": values, "__pydantic_fields_set__": set(values), **state})
        return made
    for name, value in values.items():
        object.__setattr__(made, name, value)
    return made
