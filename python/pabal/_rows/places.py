"""What the annotations and defaults of a user's classes declare about each part of a value."""

import copy
import types
import typing
from collections import abc, defaultdict
from collections.abc import Iterable, Iterator
from functools import cached_property
from typing import Any

from pabal._rows.annotated_types import unwrapped
from pabal._rows.class_fields import class_fields
from pabal._rows.type_hints import resolve

__all__ = ["Place"]

_CONTAINERS = (abc.MutableSequence, abc.MutableSet, abc.MutableMapping)


class Place:
    """A value, a field of it, or the items of one. Its inner places are made when they are needed.

    Examples
    --------
    >>> from collections import deque
    >>> Place("recent", [deque[int]], deque(maxlen=2)).like_default([1, 2])
    deque([1, 2], maxlen=2)
    """

    def __init__(self, path: str, annotations: Iterable[object] = (), default: Any = None) -> None:
        self.path = path
        self.annotations = [one for annotation in annotations for one in _choices(annotation)]
        self.default = default
        self._fields: dict[type, dict[str, Place]] = {}

    @cached_property
    def items(self) -> Place:
        """The place of a container's items, and of a mapping's values."""
        factory = getattr(self.default, "default_factory", None)
        default = factory() if isinstance(self.default, defaultdict) and factory else None
        inner = (typing.get_args(one)[_is_mapping(one) :] for one in self.annotations)
        return Place(f"{self.path}[...]", (one for each in inner for one in each), default)

    @cached_property
    def keys(self) -> Place:
        """The place of a mapping's keys."""
        inner = (typing.get_args(one)[:1] for one in self.annotations)
        return Place(f"{self.path}[...]", (one for each in inner for one in each))

    def fields(self, cls: type) -> dict[str, Place]:
        """Return the places of the fields of an object. Those of a dict are a TypedDict's."""
        if cls not in self._fields:
            owners = filter(typing.is_typeddict, self.annotations) if cls is dict else [cls]
            found = filter(None, map(class_fields, owners))
            read: Any = dict.get if cls is dict else getattr
            places = {}
            for field in (field for one in found for field in one.fields):
                name, default = field.attribute, field.make_default and field.make_default()
                if type(self.default) is cls:
                    default = read(self.default, name, default)
                annotation = resolve(field.annotation, field.owner)
                places[name] = Place(f"{self.path}.{name}".lstrip("."), [annotation], default)
            self._fields[cls] = places
        return self._fields[cls]

    def like_default(self, items: Any) -> Any:
        """Return the items in a container like the default, if that is one of their kind."""
        default = self.default
        if not any(isinstance(items, base) and isinstance(default, base) for base in _CONTAINERS):
            return items
        made = copy.copy(default)
        made.clear()
        if isinstance(made, abc.MutableSet):
            made |= items
        elif isinstance(made, abc.MutableMapping):
            made.update(items)
        else:
            made.extend(items)
        return made

    def completed(self, value: Any) -> Any:
        """Give a value that was read from columns what they do not hold: containers, and NaN."""
        cls = type(value)
        if cls is str:
            return float(value) if self.annotations == [float] else value
        if fields := self.fields(cls):
            own = value if cls is dict else {name: getattr(value, name) for name in fields}
            parts = {name: fields[name].completed(part) for name, part in own.items()}
            if isinstance(value, dict | tuple):
                return cls(**parts)
            for name, part in parts.items():
                object.__setattr__(value, name, part)
            return value
        if isinstance(value, dict):
            for key, item in value.items():
                value[key] = self.of_item(item).completed(item)
        elif isinstance(value, abc.MutableSequence):
            for index, item in enumerate(list(value)):
                value[index] = self.items.completed(item)
        elif cls is tuple and type(self.default) is tuple and len(value) == len(self.default):
            places = (Place(self.path, (), default) for default in self.default)
            return tuple(map(Place.completed, places, value, strict=False))
        if type(self.default) in (list, set, dict):  # The annotation says more.
            return value
        made = self.like_default(value)
        return made if made is value or len(made) == len(value) else value

    def of_item(self, item: object) -> Place:
        """Return `items`, but call no factory of numbers, which may hand out ids."""
        return self if type(item) in (int, float, bool) else self.items


def _choices(annotation: object) -> Iterator[Any]:
    annotation = unwrapped(annotation, [])
    origin = typing.get_origin(annotation)
    if origin is typing.Union:
        for one in typing.get_args(annotation):
            yield from _choices(one)
    elif origin is typing.Literal:
        yield from dict.fromkeys(map(type, typing.get_args(annotation)))
    elif annotation not in (types.NoneType, ...):
        yield annotation


def _is_mapping(annotation: object) -> bool:
    origin = typing.get_origin(annotation)
    return isinstance(origin, type) and issubclass(origin, abc.Mapping)
