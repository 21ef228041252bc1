"""Stores Python values as JSON from which they come back as they were.

What JSON lacks is an object ``{"$": [TAG, ...]}``. A class or container that the user's code
declares is stored by its place, so that it follows an edit of that code.
"""

import base64
import contextlib
import enum
import functools
import inspect
import itertools
import sys
from collections import Counter, OrderedDict, abc, defaultdict, deque
from collections.abc import Callable
from datetime import date, datetime, time, timedelta
from decimal import Decimal
from types import FunctionType, NoneType
from typing import Any, NamedTuple, get_args
from uuid import UUID
from zoneinfo import ZoneInfo

from pabal._base.loaded import loaded
from pabal._rows.annotated_types import value_type
from pabal._rows.class_fields import ClassField, class_fields
from pabal._rows.json_values import ExactNumber
from pabal._rows.places import Place
from pabal._rows.value_types import FieldError

__all__ = ["Written", "tagged", "untagged"]

Written = dict[Place, dict[int, tuple[object, object]]]  # By its id, each item and its JSON.

_PLAIN = frozenset({NoneType, bool, int, float, str})
_TEXT = frozenset({str})


def _time_parts(value: datetime | time) -> list[object]:
    zone = value.tzinfo
    if type(zone) is ZoneInfo and zone.key:
        return [value.replace(tzinfo=None).isoformat(), value.fold, zone.key]
    if zone is not None and zone.utcoffset(None) is None:
        raise ValueError("a time in a zone other than a ZoneInfo or a fixed offset")
    return [value.isoformat(), 1] if value.fold else [value.isoformat()]


def _time(cls: Any, text: str, fold: int = 0, zone: str = "") -> object:
    value = cls.fromisoformat(text)
    return value.replace(fold=fold, tzinfo=ZoneInfo(zone) if zone else value.tzinfo)


# For each class, the functions that return its parts, and that make it of them.
_SCALARS: dict[type, tuple[Callable[[Any], list[Any]], Callable[..., object]]] = {
    datetime: (_time_parts, functools.partial(_time, datetime)),
    time: (_time_parts, functools.partial(_time, time)),
    date: (lambda value: [value.isoformat()], date.fromisoformat),
    timedelta: (lambda value: [value.days, value.seconds, value.microseconds], timedelta),
    Decimal: (lambda value: [str(value)], Decimal),
    ExactNumber: (lambda value: [value.text], ExactNumber),
    UUID: (lambda value: [str(value)], UUID),
    bytes: (lambda value: [base64.b64encode(value).decode()], base64.b64decode),
}
_SEQUENCES = (tuple, frozenset, set, deque)
_MAPPINGS = (dict, OrderedDict, Counter, defaultdict)
_BY_NAME: dict[str, Any] = {
    cls.__name__: cls for cls in (*_PLAIN, *_SCALARS, list, *_SEQUENCES, *_MAPPINGS)
}


def tagged(value: object, place: Place, written: Written | None = None) -> Any:
    """Return a copy of a value that `json` can write.

    With the same ``written``, later calls need not look at the immutable items of a list again.

    Raises
    ------
    FieldError
        If a part of it would not come back as it is.

    Examples
    --------
    >>> tagged({"at": (1, 2)}, Place("offset"))
    {'at': {'$': ['tuple', [1, 2]]}}
    """
    if type(value) in _PLAIN:
        return value
    try:
        writer = _Writer({}, {} if written is None else written)
        data = writer.write(value, place)
        return _Writer(writer.repeated, {}).write(value, place) if writer.repeated else data
    except RecursionError:
        raise FieldError(place.path, "a value that contains itself cannot be stored") from None


class _Writer:
    """Writes one value. ``shared`` numbers the ids of the objects that it has in several places."""

    __slots__ = ("_met", "_mutable_count", "_shared", "_written", "repeated")

    def __init__(self, shared: dict[int, int], written: Written) -> None:
        self._shared = shared
        self._written = written
        self._mutable_count = 0
        self._met: dict[int, object] = {}
        self.repeated: dict[int, int] = {}

    def write(self, value: Any, place: Place) -> Any:
        cls: Any = type(value)
        if cls in _SCALARS:
            try:
                return {"$": [cls.__name__, *_SCALARS[cls][0](value)]}
            except ValueError as error:
                raise FieldError(place.path, f"{error} cannot be stored") from None
        if cls is tuple:
            return {"$": ["tuple", self._items(value, place)]}
        is_met = id(value) in self._met
        if cls is list:
            data: Any = self._items(value, place)
        elif cls is dict:
            data = self._entries(value, place)
        elif cls in _SEQUENCES or cls in _MAPPINGS:
            data = self._container(value, place)
        elif (layout := _layout(cls)) is not None:
            data = self._object(value, layout, place)
            if layout.is_frozen:
                return data
        elif isinstance(value, enum.Enum):
            return {"$": ["enum", _name_of(cls, place), self._one(value.value, Place(place.path))]}
        elif isinstance(value, loaded("numpy", "generic", ())) and value.dtype.kind in "biufU":
            return value.item()
        elif _address_type(place) and cls.__module__.startswith(("pydantic", "ipaddress")):
            return {"$": ["address", str(value)]}
        else:
            data = self._container(value, place)
        if is_met:
            self.repeated.setdefault(id(value), len(self.repeated))
        self._met[id(value)] = value
        self._mutable_count += 1
        if id(value) in self._shared:
            return {"$": ["shared", self._shared[id(value)], data]}
        return data

    def _one(self, value: object, place: Place) -> Any:
        return value if type(value) in _PLAIN else self.write(value, place)

    def _items(self, items: Any, place: Place, *, are_keys: bool = False) -> list[Any]:
        if _PLAIN.issuperset(map(type, items)):
            return list(items)
        inner = place.keys if are_keys else place.items
        if (data := self._flat_objects(items, inner)) is not None:
            return data
        written, data = self._written.setdefault(inner, {}), []
        for item in items:
            if (known := written.get(id(item))) is None:
                count = self._mutable_count
                known = item, self._one(item, inner)
                if count == self._mutable_count:
                    written[id(item)] = known
            data.append(known[1])
        return data

    def _flat_objects(self, items: Any, place: Place) -> list[Any] | None:
        """Write mutable objects of one class with plain fields without a call for each of them."""
        first = next(iter(items))
        cls: Any = type(first)
        layout = _layout(cls) if hasattr(first, "__dict__") else None
        if not layout or layout.is_frozen or layout.has_others or self._shared:
            return None
        met = dict(zip(map(id, items), items, strict=True))
        is_met = len(met) < len(items) or not self._met.keys().isdisjoint(met)
        if is_met or {*map(type, items)} != {cls}:
            return None
        objects, names = [vars(item).copy() for item in items], layout.fields.keys()
        values = itertools.chain.from_iterable(map(dict.values, objects))
        if not _PLAIN.issuperset(map(type, values)) or any(x.keys() != names for x in objects):
            return None
        self._met |= met
        self._mutable_count += 1
        name = _name_of(cls, place)
        return [{"$": ["object", name, fields]} for fields in objects]

    def _entries(self, mapping: Any, place: Place) -> Any:
        if not _TEXT.issuperset(map(type, mapping)) or "$" in mapping:
            keys = self._items(mapping, place, are_keys=True)
            return {"$": ["entries", keys, self._items(mapping.values(), place)]}
        if _PLAIN.issuperset(map(type, mapping.values())):
            return dict(mapping)
        fields = place.fields(dict)
        data = {}
        for key, value in mapping.items():
            try:
                data[key] = self._one(value, fields.get(key) or place.items)
            except FieldError as error:
                field = error.field.replace(place.items.path, f"{place.path}[{key!r}]", 1)
                raise FieldError(field, error.reason) from None
        return data

    def _container(self, value: Any, place: Place) -> Any:
        cls = type(value)
        is_declared = _is_like(value, place.default)
        if not (is_declared or cls in _SEQUENCES or cls in _MAPPINGS):
            raise FieldError(
                place.path,
                f"an object of the class {cls.__name__} cannot be stored; use a dataclass or "
                "Python's own types, or pickle it into bytes",
            )
        if isinstance(value, abc.Mapping):
            items = self._entries(value, place)
        else:
            items = self._items(value, place)
            if isinstance(value, abc.Set):  # A replay then writes the same bytes.
                items.sort(key=None if set(map(type, items)) in ({int}, {str}) else repr)
                items = {"$": ["set", items]} if is_declared else items
        if is_declared:
            return {"$": ["declared", items]}
        if cls is defaultdict:
            return {"$": ["defaultdict", items, _factory_name(value.default_factory, place)]}
        return {"$": [cls.__name__, items, *([value.maxlen] if cls is deque else [])]}

    def _object(self, value: Any, layout: _Layout, place: Place) -> Any:
        fields = {}
        for name, inner in place.fields(type(value)).items():
            part = getattr(value, name)
            fields[name] = part if type(part) in _PLAIN else self.write(part, inner)
        data = ["object", _name_of(type(value), place), fields]
        if layout.has_others or not fields.keys() >= getattr(value, "__dict__", fields).keys():
            others = {
                name: self._one(part, Place(f"{place.path}.{name}".lstrip(".")))
                for name, part in _attributes(value).items()
                if name not in fields
                and (id(part) in self._met or not _is_equal(part, layout.made.get(name, layout)))
            }
            data += [others] if others else []
        return {"$": data}


def untagged(data: Any, place: Place, shared: dict[int, object] | None = None) -> Any:
    """Reverse `tagged`.

    Raises
    ------
    FieldError
        If the user's code has lost a class of the value.
    """
    if type(data) in _PLAIN:
        return data
    shared = {} if shared is None else shared
    if type(data) is list:
        if _PLAIN.issuperset(map(type, data)):
            return list(data)
        return [untagged(item, place.items, shared) for item in data]
    if "$" not in data:
        if _PLAIN.issuperset(map(type, data.values())):
            return dict(data)
        fields = place.fields(dict)
        return {key: untagged(x, fields.get(key) or place.items, shared) for key, x in data.items()}
    match data["$"]:
        case "object", name, fields, *others:
            return _object(_class_named(name, place), fields, dict(*others), place, shared)
        case "entries", keys, values:
            keys = [untagged(key, place.keys, shared) for key in keys]
            return dict(zip(keys, untagged(values, place, shared), strict=True))
        case "declared", items:
            return place.like_default(untagged(items, place, shared))
        case "enum", name, value:
            return _class_named(name, place)(untagged(value, Place(place.path), shared))
        case "address", text:
            return value_type(_address_type(place) or str).from_json_data(text)
        case "shared", number, value:
            return shared.setdefault(number, untagged(value, place, shared))
        case "defaultdict", items, name:
            factory = name and (_BY_NAME.get(name) or _class_named(name, place.items))
            return defaultdict(factory, untagged(items, place, shared))
        case name, *parts if _BY_NAME.get(name) in _SCALARS:
            return _SCALARS[_BY_NAME[name]][1](*parts)
        case name, items, *options if name in _BY_NAME:
            return _BY_NAME[name](untagged(items, place, shared), *options)
    raise FieldError(
        place.path, "its stored form is not known; a later release may have written it"
    )


def _object(
    cls: Any, stored: dict[str, Any], others: dict[str, Any], place: Place, shared: dict[int, Any]
) -> object:
    """Make an object of its stored values, which no constructor or validator may change."""
    layout, places = _layout(cls), place.fields(cls)
    assert layout is not None
    values = {
        name: untagged(stored[name], places[name], shared)
        if name in stored
        else field.make_default and field.make_default()
        for name, field in layout.fields.items()
    }
    if issubclass(cls, tuple):
        return cls._make(values.values())
    is_model = hasattr(cls, "model_construct")
    made = cls.model_construct(**values) if is_model else cls() if layout.made else cls.__new__(cls)
    for name, value in values.items():
        object.__setattr__(made, name, value)
    for name, data in others.items():
        value = untagged(data, Place(name), shared)
        (setattr if is_model else object.__setattr__)(made, name, value)
    return made


class _Layout(NamedTuple):
    """The attributes of a dataclass, NamedTuple or pydantic model."""

    fields: dict[str, ClassField]
    made: dict[str, object]  # The other attributes that its constructor sets, such as a pattern.
    has_others: bool  # Whether its objects may have other attributes outside their `__dict__`.
    is_frozen: bool


@functools.lru_cache(maxsize=256)
def _layout(cls: Any) -> _Layout | None:
    if issubclass(cls, dict) or (found := class_fields(cls)) is None:
        return None
    fields, made = {one.attribute: one for one in found.fields}, {}
    is_model, slots = hasattr(cls, "model_construct"), _slots(cls)
    if not is_model:  # `model_construct` may make others of other values.
        with contextlib.suppress(Exception):  # It needs arguments.
            made = {name: x for name, x in _attributes(cls()).items() if name not in fields}
    options = getattr(cls, "__dataclass_params__", None)
    is_frozen = issubclass(cls, tuple) or getattr(options, "frozen", False)
    return _Layout(fields, made, is_model or not fields.keys() >= set(slots), is_frozen)


def _slots(cls: type) -> list[str]:
    return [name for name, _ in inspect.getmembers(cls, inspect.ismemberdescriptor)]


def _attributes(value: Any) -> dict[str, Any]:
    if hasattr(value, "model_construct"):
        return {**(value.__pydantic_private__ or {}), **(value.model_extra or {})}
    slots = {name: getattr(value, name) for name in _slots(type(value)) if hasattr(value, name)}
    return {**slots, **getattr(value, "__dict__", {})}


def _name_of(cls: type, place: Place) -> str:
    if cls in place.annotations:
        return cls.__name__
    name = f"{cls.__module__}:{cls.__qualname__}"
    if _imported(name) is not cls:
        raise FieldError(
            place.path,
            f"a later run would not find the class {cls.__name__}; name it in the annotation, or "
            "define it at the top level of a module",
        )
    return name


def _class_named(name: str, place: Place) -> Any:
    if ":" in name:
        classes = list(filter(_is_users_class, [_imported(name)]))
    else:
        classes = list(filter(_is_users_class, place.annotations))
        classes = classes if len(classes) == 1 else [x for x in classes if x.__name__ == name]
    if not classes:
        raise FieldError(place.path, f"the program no longer has the class {name}")
    return classes[0]


def _imported(name: str) -> Any:
    module, _, path = name.partition(":")
    found = sys.modules.get(module)
    return functools.reduce(lambda owner, part: getattr(owner, part, None), path.split("."), found)


def _is_users_class(cls: Any) -> bool:
    is_class = isinstance(cls, type) and not get_args(cls)
    return is_class and (isinstance(cls, enum.EnumMeta) or _layout(cls) is not None)


def _address_type(place: Place) -> object:
    """Return the annotation for one of pydantic's URLs or addresses, if the place has one."""
    modules = ((getattr(one, "__module__", ""), one) for one in place.annotations)
    return next((one for module, one in modules if module == "pydantic.networks"), None)


def _factory_name(factory: Any, place: Place) -> str | None:
    if factory is None or factory in _BY_NAME.values():
        return getattr(factory, "__name__", None)
    if _is_users_class(factory):
        return _name_of(factory, place.items)
    raise FieldError(
        place.path,
        "the function of this defaultdict cannot be stored; use a class such as int, or make the "
        "defaultdict in the field's default_factory",
    )


def _is_like(value: Any, default: Any) -> bool:
    """Return whether a container differs from its declared default only in its items."""
    cls = type(value)
    if cls is not type(default) or cls in (set, frozenset):
        return False
    if isinstance(value, defaultdict) and value.default_factory is not default.default_factory:
        return _is_equal(_recipe(value.default_factory), _recipe(default.default_factory))
    if isinstance(value, deque) and value.maxlen != default.maxlen:
        return False
    own, declared = ({**getattr(x, "__dict__", {}), "data": None} for x in (value, default))
    is_container = isinstance(value, abc.MutableSequence | abc.MutableSet | abc.MutableMapping)
    return is_container and cls is not bytearray and _is_equal(own, declared)


def _recipe(function: Any) -> object:
    """Each call of a ``default_factory`` makes its lambdas anew."""
    if isinstance(function, functools.partial):
        return _recipe(function.func), function.args, function.keywords
    if not isinstance(function, FunctionType):
        return function
    code = function.__code__
    cells = [cell for cell in function.__closure__ or () if cell.cell_contents is not function]
    return code.co_code, code.co_consts, code.co_names, function.__defaults__, cells


def _is_equal(first: object, second: object) -> bool:
    try:
        return first is second or (type(first) is type(second) and bool(first == second))
    except TypeError, ValueError:  # An array has no truth value.
        return False
