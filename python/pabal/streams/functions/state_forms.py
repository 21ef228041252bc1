"""What the annotations and defaults of a state declare beyond its columns.

A column holds the items of a container, but not its class, ``maxlen`` or ``default_factory``. A
`Form` puts these back. It also knows the values that are certain to come back unchanged, so that
most states need not be decoded and compared after each call.
"""

from __future__ import annotations

import contextlib
import copy
import enum
import math
import typing
from collections import Counter, OrderedDict, abc, defaultdict, deque
from collections.abc import Callable
from dataclasses import dataclass, field, is_dataclass, replace
from datetime import date, datetime, time, timedelta
from decimal import Decimal
from functools import partial
from types import NoneType
from typing import Any
from uuid import UUID

from pabal.rows.annotated_types import factory_for, is_fixed_tuple, unwrapped, value_type
from pabal.rows.class_fields import ClassField, ClassFields, class_fields
from pabal.rows.json_values import ExactNumber
from pabal.rows.round_trips import (
    Comparison,
    Path,
    attribute_names,
    is_same_factory,
    is_same_number,
    python_scalar,
    slot_names,
)
from pabal.rows.rules import class_rules, is_pydantic, metadata_rules
from pabal.rows.type_hints import resolve, without_none
from pabal.rows.unions import classes_of

__all__ = ["Form", "Scope", "form_of", "ignore_excess"]

OnExcess = Callable[[str, int], None]  # Takes a field with too many items, and how many would fit.

_ABSENT = object()
_EXACT = (bool, int, str, bytes, date, time, timedelta, UUID)
_MAPPINGS = (dict, defaultdict, OrderedDict, Counter)
_STANDARD = (list, set, deque, *_MAPPINGS)
# The class in which a column's items are decoded, where it is not the annotated one.
_DECODED_AS: dict[object, type] = {
    abc.Sequence: list,
    abc.MutableSequence: list,
    abc.Set: set,
    abc.Mapping: dict,
    abc.MutableMapping: dict,
}
_MUTABLE_BASES: dict[type, type] = {
    list: abc.MutableSequence,
    deque: abc.MutableSequence,
    set: abc.MutableSet,
    dict: abc.MutableMapping,
    Counter: abc.MutableMapping,
    OrderedDict: abc.MutableMapping,
    defaultdict: abc.MutableMapping,
}
_MOST_LEVELS = 12  # Of containers. A `defaultdict` may make itself.


def ignore_excess(field: str, limit: int) -> None:
    """An `OnExcess` for a copy that is compared, since the comparison reports it."""


@dataclass(frozen=True)
class Form:
    """The values of one annotation. Those of ``types`` come back unchanged."""

    types: frozenset[type] = frozenset()
    needs_restoring: bool = False

    def keeps(self, value: Any, ids: list[int]) -> bool:
        """Return whether a value is certain to come back; add the ids of its mutable parts."""
        return type(value) in self.types

    def restore(self, value: Any, on_excess: OnExcess) -> Any:
        """Return a decoded value with the declared containers."""
        return value

    def ignoring(self, name: str) -> Form:
        """Return a form that keeps any value of a field, or any at all if it has no fields."""
        return _Scalar(test=lambda value: True)


@dataclass(frozen=True)
class _Scalar(Form):
    test: Callable[[Any], bool] = lambda value: False

    def keeps(self, value: Any, ids: list[int]) -> bool:
        return type(value) in self.types or self.test(value)


class _JsonFloat(_Scalar):
    """JSON has only texts for NaN and the infinities."""

    def restore(self, value: Any, on_excess: OnExcess) -> Any:
        return float(value) if type(value) is str else value


@dataclass(frozen=True)
class _Json(Form):
    types: frozenset[type] = frozenset({NoneType, bool, int, str, ExactNumber})
    is_exact: bool = True

    def keeps(self, value: Any, ids: list[int]) -> bool:
        if (cls := type(value)) is float:
            return math.isfinite(value)
        if cls is dict and _TEXT.issuperset(map(type, value)):
            items = value.values()
        elif cls is list:
            items = value
        elif self.is_exact or (scalar := python_scalar(value)) is value:
            return cls in self.types
        else:
            return self.keeps(scalar, ids)
        ids.append(id(value))
        return _keeps_all(self, items, ids)


_TEXT: frozenset[type] = frozenset({str})
_FLOATS: frozenset[type] = frozenset({float, ExactNumber})


def _keeps_all(form: Form, values: abc.Collection[Any], ids: list[int]) -> bool:
    types = form.types
    if types.issuperset(map(type, values)):
        return True
    for value in values:  # noqa: SIM110 - this runs for each record, and `all` is slower
        if type(value) not in types and not form.keeps(value, ids):
            return False
    return True


@dataclass(frozen=True)
class _Container(Form):
    decoded: Any = list
    empty: Any = None  # The declared container, if it is more than a `decoded` one.
    trusted: type | None = None  # None for a class of the user's, whose methods may do anything.
    item: Form = Form()
    key: Form | None = None  # Of a mapping.
    name: str = ""

    def keeps(self, value: Any, ids: list[int]) -> bool:
        if (cls := type(value)) is not self.trusted:
            return cls in self.types
        if cls is deque:
            if value.maxlen != getattr(self.empty, "maxlen", None):
                return False
        elif cls is defaultdict:
            if not is_same_factory(value.default_factory, self.empty.default_factory):
                return False
        elif cls in (OrderedDict, Counter) and vars(value):
            return False
        if cls is not tuple and cls is not frozenset:
            ids.append(id(value))
        if self.key is not None:
            return _keeps_all(self.key, value, ids) and _keeps_all(self.item, value.values(), ids)
        return _keeps_all(self.item, value, ids)

    def restore(self, value: Any, on_excess: OnExcess) -> Any:
        if type(value) is not self.decoded or getattr(value, "maxlen", None) is not None:
            return value  # It is None, or the class's constructor has made it.
        if self.item.needs_restoring and self.key is not None:
            for key, item in value.items():
                value[key] = self.item.restore(item, on_excess)
        elif self.item.needs_restoring:
            value = self.decoded(self.item.restore(item, on_excess) for item in value)
        if self.empty is None:
            return value
        try:
            made = self.empty.copy() if self.trusted else copy.deepcopy(self.empty)
            if self.key is not None:
                made.update(value)
            elif isinstance(made, abc.MutableSet):
                made |= set(value)
            else:
                made.extend(value)
        except Exception:  # The comparison reports the plain container.
            return value
        if len(made) < len(value):  # The function may have chosen a larger container.
            on_excess(self.name, len(made))
            return value
        return made


@dataclass(frozen=True)
class _Tuple(Form):
    parts: tuple[Form, ...] = ()

    def keeps(self, value: Any, ids: list[int]) -> bool:
        if type(value) is not tuple:
            return type(value) in self.types
        return all(form.keeps(part, ids) for form, part in zip(self.parts, value, strict=True))

    def restore(self, value: Any, on_excess: OnExcess) -> Any:
        if type(value) is not tuple:
            return value
        return tuple(form.restore(x, on_excess) for form, x in zip(self.parts, value, strict=True))


@dataclass(frozen=True)
class _Fields(Form):
    cls: type = object  # `dict` for a TypedDict.
    fields: tuple[tuple[str, Form], ...] = ()
    to_restore: tuple[tuple[str, Form], ...] = ()
    names: frozenset[str] = frozenset()  # The attributes that an object may have.
    read: Callable[[Any, str, object], Any] = getattr
    names_of: Callable[[Any], abc.Iterable[str]] | None = None  # None if there can be no others.
    is_mutable: bool = True

    def keeps(self, value: Any, ids: list[int]) -> bool:
        if type(value) is not self.cls:
            return type(value) in self.types
        read = self.read
        for name, form in self.fields:
            member = read(value, name, _ABSENT)
            if type(member) not in form.types and not form.keeps(member, ids):
                return False
        if self.is_mutable:
            ids.append(id(value))
        return self.names_of is None or self.names.issuperset(self.names_of(value))

    def restore(self, value: Any, on_excess: OnExcess) -> Any:
        for name, form in self.to_restore if type(value) is self.cls else ():
            if (member := self.read(value, name, None)) is None:
                continue
            member = form.restore(member, on_excess)
            if isinstance(value, dict):
                value[name] = member
            elif isinstance(value, tuple):
                value = typing.cast("Any", value)._replace(**{name: member})
            else:
                object.__setattr__(value, name, member)
        return value

    def ignoring(self, name: str) -> Form:
        if not name:
            return super().ignoring(name)
        fields = tuple(each for each in self.fields if each[0] != name)
        return replace(self, fields=fields, names=self.names | {name})


@dataclass(frozen=True)
class _Union(Form):
    forms: tuple[Form, ...] = ()

    def keeps(self, value: Any, ids: list[int]) -> bool:
        return any(form.keeps(value, ids) for form in self.forms)

    def restore(self, value: Any, on_excess: OnExcess) -> Any:
        for form in self.forms:
            value = form.restore(value, on_excess)
        return value

    def ignoring(self, name: str) -> Form:
        return replace(self, forms=tuple(form.ignoring(name) for form in self.forms))


@dataclass(frozen=True)
class Scope:
    """What surrounds an annotation. `form_of` fills the collections, which inner scopes share."""

    name: str  # Of the innermost field.
    shared: list[object] = field(default_factory=list)  # What two calls of a factory both return.
    # The types with validators or a `__post_init__`, whose effect no form can foresee.
    with_code: list[object] = field(default_factory=list)
    class_variables: dict[str, object] = field(default_factory=dict)  # Such as "Cart.items".
    is_json: bool = False  # The values are written without regard to their annotation.
    is_coerced: bool = False  # Pydantic converts the decoded values.
    is_exact: bool = True  # Otherwise a number may come back as an equal one of another class.
    level: int = 0


def form_of(annotation: object, default: object, scope: Scope) -> Form:
    """Return the form for an annotation that `value_type` accepts, and its default or None.

    Examples
    --------
    >>> form = form_of(deque[int], deque(maxlen=2), Scope("recent"))
    >>> form.restore(deque([7]), print), form.keeps(deque([7.0], maxlen=2), [])
    (deque([7], maxlen=2), False)
    """
    metadata: list[object] = []
    inner, is_optional = without_none(unwrapped(annotation, metadata))
    form = _required(unwrapped(inner, metadata), default, scope)
    if metadata_rules(metadata):
        scope.with_code.append(annotation)
    may_be_none = is_optional or not scope.is_coerced  # Otherwise a None is refused aloud.
    return replace(form, types=form.types | {NoneType}) if may_be_none else form


def _required(annotation: Any, default: Any, scope: Scope) -> Form:
    origin, arguments = typing.get_origin(annotation) or annotation, typing.get_args(annotation)
    if len(classes_of(annotation)) > 1:
        forms = [_required(cls, default, scope) for cls in classes_of(annotation)]
        needs_restoring = any(form.needs_restoring for form in forms)
        return _Union(needs_restoring=needs_restoring, forms=tuple(forms))
    if (found := class_fields(annotation)) is not None:
        return _of_class(annotation, found, default, scope)
    if origin in (Any, object):
        if isinstance(default, list | dict) and type(default) not in (list, dict):
            origin = list if isinstance(default, list) else dict
            return _of_container(origin, (), default, replace(scope, is_json=True))
        return _Json(is_exact=scope.is_exact)
    if is_fixed_tuple(annotation):
        defaults = default if type(default) is tuple else [None] * len(arguments)
        parts = tuple(map(partial(form_of, scope=scope), arguments, defaults))
        return _Tuple(needs_restoring=any(part.needs_restoring for part in parts), parts=parts)
    decoded = _DECODED_AS.get(origin, origin)
    if decoded in (tuple, frozenset, *_STANDARD):
        is_json = scope.is_json or _is_plain_json(annotation)
        return _of_container(decoded, arguments, default, replace(scope, is_json=is_json))
    if origin is typing.Literal:
        return Form(frozenset(map(type, arguments)))
    if arguments:  # A union of other types.
        if not (scope.is_json or _is_plain_json(annotation)):
            return _of_scalar(float, scope)
        return Form() if scope.is_coerced else _Json(is_exact=scope.is_exact)
    return _of_scalar(origin, scope)


def _is_plain_json(annotation: object) -> bool:
    value = value_type(annotation)
    return value.kind == "json" and value.first_load is None


def _of_scalar(cls: type, scope: Scope) -> Form:
    is_lenient = cls in (bool, int, float, str, Decimal) and not scope.is_exact
    test = partial(_stays_equal, cls) if is_lenient else _Scalar.test
    if cls is float and scope.is_json:
        types = _FLOATS if scope.is_coerced else _FLOATS | {int}
        return _JsonFloat(types, needs_restoring=True, test=test)
    if cls is float:
        return _Scalar(_FLOATS, test=test)
    if cls is datetime:
        return _Scalar(test=_is_in_utc)
    if cls is Decimal:
        return _Scalar(test=lambda value: _has_plain_digits(value) or test(value))
    is_plain = cls in _EXACT or isinstance(cls, enum.EnumMeta)
    return _Scalar(frozenset([cls] if is_plain else []), test=test)


def _stays_equal(cls: type, value: object) -> bool:
    return type(value) is not cls and is_same_number(value, cls(python_scalar(value)))


def _is_in_utc(value: Any) -> bool:
    zone = value.tzinfo if type(value) is datetime else None
    return zone is not None and zone.utcoffset(None) == timedelta()


def _has_plain_digits(value: object) -> bool:
    if type(value) is not Decimal or not value.is_finite():
        return False
    return "E+" not in str(value) and (bool(value) or not value.is_signed())


def _of_container(decoded: type, arguments: tuple[Any, ...], default: Any, scope: Scope) -> Form:
    is_mapping = decoded in _MAPPINGS
    empty = _declared(decoded, default)
    inner = replace(scope, level=scope.level + 1)
    first = arguments[0] if arguments else str if is_mapping else Any
    key = None
    if is_mapping:
        key = Form(_TEXT) if scope.is_json else form_of(first, None, inner)
        first = int if decoded is Counter else arguments[1] if arguments else Any
    if decoded is defaultdict and empty is None:
        empty = defaultdict(factory_for(first))
    item_default = None
    factory = empty.default_factory if isinstance(empty, defaultdict) else None
    # A factory of numbers or texts declares nothing, and may hand out ids.
    if factory and first not in (*_EXACT, float) and scope.level < _MOST_LEVELS:
        with contextlib.suppress(Exception):
            item_default = factory()
    item = form_of(first, item_default, inner)
    cls = decoded if empty is None else type(empty)
    return _Container(
        needs_restoring=empty is not None or item.needs_restoring,
        decoded=decoded,
        empty=empty,
        trusted=cls if empty is None or cls in _STANDARD else None,
        item=item,
        key=key,
        name=scope.name,
    )


def _declared(decoded: type, default: Any) -> Any:
    """Return an empty container like ``default``, unless the decoded one is as good.

    A tuple declares nothing: it often stands for a list, which a dataclass refuses as a default.
    """
    options = (getattr(default, name, None) for name in ("maxlen", "default_factory"))
    is_plain = type(default) in (list, dict, decoded) and all(each is None for each in options)
    if is_plain or not isinstance(default, _MUTABLE_BASES.get(decoded, ())):
        return None
    try:
        empty: Any = copy.copy(default) if type(default) in _STANDARD else copy.deepcopy(default)
        if empty:
            empty.clear()
    except Exception:  # The comparison reports the plain container.
        return None
    return empty


def _of_class(cls: Any, found: ClassFields, default: object, scope: Scope) -> Form:
    is_dict = issubclass(cls, dict)
    config = _pydantic_config(cls)
    if is_dataclass(cls):
        scope.class_variables.update(_class_variables(cls))
    if class_rules(cls) or config.get("use_enum_values"):
        scope.with_code.append(cls)
    read: Any = dict.get if is_dict else getattr
    inner = replace(scope, is_coerced=scope.is_coerced or is_pydantic(cls))
    fields = []
    for each in found.fields:
        own = _default_of(each, scope.shared)
        has_default = type(default) is (dict if is_dict else cls)
        given = read(default, each.attribute, own) if has_default else own
        name = f"{cls.__name__}.{each.attribute}"
        form = form_of(resolve(each.annotation, each.owner), given, replace(inner, name=name))
        if each.may_be_absent:  # A None comes back as an absent key.
            form = replace(form, types=form.types - {NoneType} | {type(_ABSENT)})
        fields.append((each.attribute, form))
    names = frozenset(name for name, _ in fields)
    names_of: Any = iter if is_dict else vars if cls.__dictoffset__ else None
    to_restore = tuple(each for each in fields if each[1].needs_restoring)
    is_frozen = getattr(getattr(cls, "__dataclass_params__", None), "frozen", config.get("frozen"))
    return _Fields(
        needs_restoring=bool(to_restore),
        cls=dict if is_dict else cls,
        fields=tuple(fields),
        to_restore=to_restore,
        names=names,
        read=read,
        names_of=names_of if slot_names(cls) <= names else attribute_names,
        is_mutable=not is_frozen and not issubclass(cls, tuple),
    )


def _pydantic_config(cls: Any) -> Any:
    if not is_pydantic(cls):
        return {}
    return getattr(cls, "model_config", None) or getattr(cls, "__pydantic_config__", {})


def _class_variables(cls: Any) -> dict[str, object]:
    """Return the containers that look like fields, but lack an annotation."""
    return {
        f"{cls.__name__}.{name}": value
        for base in reversed(cls.__mro__)
        for name, value in vars(base).items()
        if type(value) in _STANDARD
        and not name.startswith("__")
        and name not in cls.__dataclass_fields__
    }


def _default_of(member: ClassField, shared: list[object]) -> object:
    if member.make_default is None:
        return None
    default, comparison = member.make_default(), Comparison()
    with contextlib.suppress(Exception):  # The check must not stop a program.
        list(comparison.differences(default, member.make_default(), Path("")))
    shared += comparison.common_parts()
    return default
