"""Lets a source without a class read records whose columns differ from those that it knows."""

import contextlib
from collections.abc import Iterator, Mapping
from dataclasses import dataclass, field
from typing import Any

from pabal import _core
from pabal._base.notices import log_once
from pabal._rows import changes
from pabal._rows.column_types import Field, Type, type_named
from pabal._rows.json_values import from_json, to_json, to_text
from pabal._rows.layout import layout_of
from pabal.streams._building.used_columns import ROW
from pabal.streams._functions.calls import ChangedTableError

__all__ = ["KnownColumns"]

# The types of these kinds differ only in how much they hold.
_SIZED = ("integer", "decimal", "real", "text")

_NESTED = ("structure", "list")  # The header does not have all that a schema says about these.


@dataclass(frozen=True)
class KnownColumns:
    """The columns that a topic had when the program was defined.

    Older records are converted to them. Newer ones are too, as long as that keeps the results
    right; otherwise they stop the program, which takes the new columns when it is defined again.
    """

    topic: str
    types: Mapping[str, Type]
    key: frozenset[str]
    # Otherwise only change records are compared, as events may have several schemas at a time.
    is_own_format: bool
    # By partition, the offset of the newest record at that time, or -1.
    newest: Mapping[int, int] = field(repr=False)
    used: frozenset[str] | None = None  # The columns on which results depend; by default all.

    def followed(self, message: changes.Message, partition: int, offset: int) -> changes.Message:
        """Return a change record with the known columns. If it fits, its header stays the same.

        Raises
        ------
        ChangedTableError
            If a column that the program uses is gone, or has a type that it cannot follow.
        """
        key, value, headers = message
        if not (declared := layout_of(headers).listed):
            return message
        # A repair deletes rows with the columns that they were written with.
        is_new = value is not None and offset > self.newest.get(partition, -1)
        if is_new and self._is_used(ROW):
            for name in declared.keys() - self.types.keys():
                raise ChangedTableError(
                    f"{self.topic} has the new column {name!r}, which the program's results would "
                    "lack; define and start the program again, or select the columns that it needs"
                )
        if not (self.is_own_format or changes.OPERATION in dict(headers)):
            return message
        if is_new:
            self._require_columns(declared)
        differing = {
            name: type_named(declared[name])
            for name, known in self.types.items()
            if name in declared
            and declared[name] != known.name
            and (self.is_own_format or known.kind not in _NESTED)
        }
        if not differing:
            return message
        key, value = (self._converted(part, differing, is_new=is_new) for part in (key, value))
        known = changes.encode_columns({name: kind.name for name, kind in self.types.items()})
        return key, value, changes.with_headers(headers, {changes.COLUMNS: known})

    def _require_columns(self, declared: Mapping[str, str]) -> None:
        for name in self.types:
            if name not in declared:
                self._refuse_if_used(name, "is gone")

    def _converted(
        self, data: bytes | None, differing: Mapping[str, Type], *, is_new: bool
    ) -> bytes | None:
        if data is None or not data.startswith(b"{"):
            return data
        row: dict[str, Any] = from_json(data)
        for name in differing.keys() & row.keys():
            known, given = self.types[name], differing[name]
            fitting = [one for one in _spellings(row[name]) if _fits(one, known)]
            is_alike = known.kind == given.kind and known.kind in _SIZED
            if name in self.key and len(self.newest) > 1 and given.precision:
                is_alike &= given.scale == known.scale  # Other digits go to another partition.
            if is_new and not (is_alike and fitting):
                self._refuse_if_used(name, f"is now {given.name} instead of {known.name}")
            if fitting or not self._is_used(name):  # Otherwise the record fails.
                row[name] = fitting[0] if fitting else None
        return to_json(row).encode()

    def _is_used(self, name: str) -> bool:
        return self.used is None or name in self.used or name in self.key

    def _refuse_if_used(self, name: str, change: str) -> None:
        cause = f"the column {name!r} of {self.topic} {change}"
        if self._is_used(name):
            raise ChangedTableError(
                f"{cause}, and the program uses it; define and start the program again, after an "
                "edit if it needs one, and it goes on with the new columns"
            )
        log_once(f"{cause}; no result uses it, but queries of the table may show nulls")


def _spellings(value: object) -> Iterator[object]:
    """Yield a value as it is, then a number as text or a text as a number."""
    yield value
    if isinstance(value, str):
        with contextlib.suppress(ValueError):
            yield from_json(value)
    elif value is not None:
        yield to_text(value)


def _fits(value: object, kind: Type) -> bool:
    try:
        _core.Frame.decode("json", (Field("v", kind),), [to_json({"v": value}).encode()])
    except TypeError, ValueError:
        return False
    return True
