"""What the annotations of a user's function say about its argument and its results."""

from __future__ import annotations

import inspect
import typing
from collections import abc
from collections.abc import Callable
from dataclasses import replace
from typing import Any

from pabal._base.deferred_annotations import signature_of
from pabal.streams._functions.context import Context
from pabal._rows.class_fields import class_fields
from pabal._rows.row_types import RowType, row_type, typed
from pabal._rows.type_hints import name_of, resolve, shown, without_none
from pabal._rows.unions import classes_of, kinds_of

__all__ = ["UNKNOWN", "Signature", "item_of"]

UNKNOWN: Any = inspect.Parameter.empty

_ITERABLES = (abc.Iterator, abc.Iterable, abc.Generator, abc.Sequence, abc.Collection, list, tuple)


class Signature:
    """The signature of the function that a step such as ``map`` was given.

    Its methods raise `TypeError`, with the step's label, if the function does not fit.
    """

    def __init__(self, step: str, function: Callable[..., Any], name: str | None = None) -> None:
        if not callable(function):
            raise TypeError(f"{step}() needs a function, not {type(function).__name__}")
        self.function = function
        self.label = f"{step}({name or name_of(function)})"
        try:
            self._signature: inspect.Signature | None = signature_of(function)
        except ValueError:  # Many built-in functions have none.
            self._signature = None
        self._parameters = list(self._signature.parameters.values()) if self._signature else []

    @property
    def is_async(self) -> bool:
        """Whether it was defined with ``async def``."""
        functions = (self.function, type(self.function).__call__)
        return any(map(inspect.iscoroutinefunction, functions)) or any(
            map(inspect.isasyncgenfunction, functions)
        )

    def check_not_async(self) -> None:
        """Check that its results need not be awaited."""
        if self.is_async:
            raise TypeError(f"{self.label}: the function is async, which only map_async() allows")

    def accepts(self, *arguments: str) -> bool:
        """Return whether it can be called with this many arguments, by position."""
        try:
            return self._signature is None or self._signature.bind(*arguments) is not None
        except TypeError:
            return False

    def check_arguments(self, *arguments: str) -> None:
        """Check that it `accepts` these arguments."""
        if not self.accepts(*arguments):
            has = ", ".join(each.name for each in self._parameters)
            raise TypeError(
                f"{self.label}: the function must take ({', '.join(arguments)}), not ({has})"
            )

    def parameter(self, index: int) -> Any:
        """Return the annotation of a parameter; `UNKNOWN` if it cannot be resolved."""
        if index >= len(self._parameters) or isinstance(self.function, type):
            return UNKNOWN
        try:
            return resolve(self._parameters[index].annotation, self.function)
        except TypeError:
            return UNKNOWN

    @property
    def takes_context(self) -> bool:
        """Whether its second parameter is annotated with `Context`."""
        if (annotation := self.parameter(1)) is not UNKNOWN:
            return without_none(annotation)[0] is Context
        # The class may be imported for type checkers only.
        return any(str(each.annotation).endswith("Context") for each in self._parameters[1:2])

    def rows(self, stream: RowType, index: int = 0) -> RowType:
        """Return the type in which a parameter gets the rows of a stream."""
        annotation = self.parameter(index)
        wanted, _ = without_none(annotation)
        classes = classes_of(wanted)
        if stream.kinds is not None and classes:
            fitting = [x for x in stream.kinds.classes if not set(classes).isdisjoint(x.__mro__)]
            if fitting:  # The others fail, unless a filter has removed them.
                return replace(stream, kinds=stream.kinds.only(fitting))
        if len(classes) > 1:
            is_own = not set(classes).isdisjoint(getattr(stream.annotation, "__mro__", ()))
            is_other = not is_own and _has_columns_of(stream, wanted)
        elif class_fields(wanted) is not None:
            is_other = wanted not in getattr(stream.annotation, "__mro__", ())
        elif stream.format == "plain":
            is_other = wanted is stream.annotation and annotation is not wanted  # Also takes None.
        else:
            is_other = (typing.get_origin(wanted) or wanted) in (dict, str, bytes, int, float)
        if not is_other:
            return stream
        return typed(annotation, stream.schema, f"the input of {self.label}", stream.applied)

    def returned(self) -> Any:
        """Return the annotation of the result, or `UNKNOWN`."""
        if isinstance(self.function, type):
            return self.function
        try:
            annotation = self._signature.return_annotation if self._signature else UNKNOWN
            return resolve(annotation, self.function)
        except TypeError as error:
            raise TypeError(f"{self.label}: {error}") from None

    def result(self, annotation: object) -> RowType:
        """Return the row type of the results."""
        if annotation is UNKNOWN:
            raise TypeError(
                f"{self.label}: the type of the results is unknown; annotate the function's "
                "result, or pass a type such as returns=dict"
            )
        if annotation is type(None):
            raise TypeError(f"{self.label}: the function returns None; for its effects, use peek()")
        if typing.get_origin(annotation) in _ITERABLES[:3]:
            raise TypeError(
                f"{self.label}: the function returns {shown(annotation)}; "
                "for several results of a row, use flat_map()"
            )
        try:
            return row_type(annotation)
        except TypeError as error:
            raise TypeError(f"{self.label}: {error}") from None


def _has_columns_of(stream: RowType, union: object) -> bool:
    """Whether the rows can be those of a union. Otherwise it only says what a function accepts."""
    try:
        kinds = kinds_of(union)
    except TypeError:
        return False
    names = {field.name for field in stream.schema}
    return kinds is not None and all(field.name in names for field in kinds.schema)


def item_of(annotation: object) -> Any:
    """Return the type of the items of an iterable, or None if the annotation is of another kind.

    Examples
    --------
    >>> item_of(list[str]), item_of(str)
    (<class 'str'>, None)
    """
    if (typing.get_origin(annotation) or annotation) not in _ITERABLES:
        return None
    return next(iter(typing.get_args(annotation)), UNKNOWN)
