"""The rows of a file, which are written as JSON objects with types; and those of JSON lines.

A file is read twice: `FileRows.observe` gets all rows before the first one is written, so the types
fit the whole file.
"""

import json
import re
from abc import ABC, abstractmethod
from collections import Counter
from collections.abc import Callable, Iterator, Mapping, Sequence
from typing import Any, NamedTuple

from pabal._rows.column_types import type_named
from pabal._rows.json_values import from_json, to_json
from pabal._rows.layout import MAX_COLUMNS
from pabal._rows.type_names import inferred_type, is_real, widened
from pabal.tables._files.json_documents import opens_document
from pabal.tables._files.text_lines import LineReader, Place, UnreadableText

__all__ = ["BadRow", "FileRows", "JsonRows", "check_types", "strict_json", "written"]

Writer = Callable[[Sequence[Any]], list[str]]  # Gets one row or more.


class BadRow(NamedTuple):
    """A row that cannot be read, while those after it can."""

    line: int
    data: bytes
    reason: str


class BadRowError(UnreadableText):
    """A `BadRow` in a file that is read whole or not at all."""

    def __init__(self, row: BadRow) -> None:
        super().__init__(f"line {row.line}: {row.reason}")


def check_types(types: Mapping[str, str]) -> None:
    """Raise a `ValueError` unless the user's types of columns are known."""
    for name, kind in types.items():
        try:
            type_named(kind if isinstance(kind, str) else repr(kind))
        except ValueError as error:
            raise ValueError(f"column {name} has the {error}") from None


class FileRows(ABC):
    """The rows of one file, and what is known about their types."""

    header: Sequence[str] = ()  # The names as the file has them.

    @abstractmethod
    def rows(self, reader: LineReader, *, is_complete: bool) -> Iterator[Any]:
        """Yield each row or `BadRow`, while the reader stands right after it."""

    def all_rows(self, reader: LineReader) -> Iterator[Any]:
        """Yield the rows of a whole file from its start, or raise a `BadRowError`."""
        reader.seek(Place())
        for row in self.rows(reader, is_complete=True):
            if isinstance(row, BadRow):
                raise BadRowError(row)
            yield row

    @abstractmethod
    def observe(self, rows: Sequence[Any]) -> None:
        """Make the types fit these rows too."""

    @abstractmethod
    def kinds(self) -> dict[str, str | None]:
        """Return the type of each column; None if it has had no value."""

    @abstractmethod
    def writer(self, types: Mapping[str, str], names: Sequence[str] = ()) -> Writer:
        """Return what writes rows, or their keys with these columns, or raises a `ValueError`."""

    def notes(self) -> list[str]:
        """Return what was guessed, skipped or renamed."""
        return []


def written(
    writers: Sequence[Writer], rows: Sequence[tuple[int, Any]], bad: list[BadRow]
) -> list[list[bytes]]:
    """Return what each writer makes of numbered rows. Those that one refuses go to ``bad``."""
    try:
        bare = [row for _, row in rows]
        return [list(map(str.encode, write(bare))) if bare else [] for write in writers]
    except ValueError as error:
        if len(rows) == 1:
            bad.append(BadRow(rows[0][0], to_json(rows[0][1]).encode(), str(error)))
            return [[] for _ in writers]
    half = len(rows) // 2
    first, second = written(writers, rows[:half], bad), written(writers, rows[half:], bad)
    return [start + end for start, end in zip(first, second, strict=True)]


class JsonRows(FileRows):
    """The rows of a file with a JSON object in each line.

    Examples
    --------
    >>> table = JsonRows({})
    >>> table.observe([{"zip": 10115}, {"zip": "00501"}])
    >>> table.kinds()
    {'zip': 'variant'}
    """

    def __init__(self, types: Mapping[str, str]) -> None:
        self._declared = types
        self._kinds: dict[str, str | None] = {}
        self._has_long_integers: set[str] = set()

    def rows(self, reader: LineReader, *, is_complete: bool) -> Iterator[dict[str, Any] | BadRow]:
        for line in reader.lines(is_complete=is_complete):
            try:
                if not (text := reader.text(line).strip(" \t\r\n\x1a\N{BYTE ORDER MARK}")):
                    continue
                if reader.line == 1 and (opens_document(text) or re.match(r"\[\s*\{", text)):
                    raise UnreadableText(
                        "the file is one JSON document: expected an object in each line"
                    )
                if not isinstance(row := strict_json(text), dict):
                    raise ValueError("expected a JSON object")
                if "\\ud" in text.lower():
                    to_json(row).encode()  # Refuses half a surrogate pair.
                yield row
            except UnreadableText:
                raise
            except ValueError as error:
                yield BadRow(reader.line, line, str(error))

    def observe(self, rows: Sequence[dict[str, Any]]) -> None:
        kinds = self._kinds
        for row in rows:
            for name, value in row.items():
                kind, old = _PLAIN_KINDS.get(type(value)), kinds.get(name)
                if kind is None or (kind == "int64" and abs(value) > 2**53):
                    kind = inferred_type([value])
                    if kind == "int64" and not is_real(value):
                        self._has_long_integers.add(name)
                if kind != old or kind is None:
                    kinds[name] = self.wider(old, kind)
            if len(kinds) > MAX_COLUMNS:
                raise UnreadableText(f"the objects have more than {MAX_COLUMNS} different fields")

    @staticmethod
    def wider(old: str | None, new: str | None) -> str | None:
        """Return a type for the values of both; one that keeps 1 and "1" apart."""
        if old is None or new is None or old == new:
            return old or new
        return kind if (kind := widened(old, new)) != "text" else "variant"

    def kinds(self) -> dict[str, str | None]:
        long = [name for name in self._has_long_integers if self._kinds[name] == "float64"]
        return {**self._kinds, **dict.fromkeys(long, "decimal"), **self._declared}

    def writer(self, types: Mapping[str, str], names: Sequence[str] = ()) -> Writer:
        def write_key(row: dict[str, Any]) -> str:
            if missing := [name for name in names if row.get(name) is None]:
                raise ValueError(f"the key's field {missing[0]} is missing or null")
            return to_json({name: row[name] for name in names})

        return lambda rows: list(map(write_key if names else to_json, rows))


def _refuse(constant: str) -> None:
    raise ValueError("JSON has no NaN or infinite numbers: write null or a string")


def _without_repeats(pairs: list[tuple[str, Any]]) -> dict[str, Any]:
    if len(fields := dict(pairs)) < len(pairs):
        [(name, _)] = Counter(name for name, _ in pairs).most_common(1)
        raise ValueError(f'the field "{name}" is given twice')
    return fields


_PLAIN_KINDS: dict[type, str] = {str: "text", bool: "boolean", int: "int64", float: "float64"}
_DECODER = json.JSONDecoder(
    object_pairs_hook=_without_repeats, parse_float=from_json, parse_constant=_refuse
)


def strict_json(line: str) -> Any:
    """Return the JSON of a line with all its digits and fields, or raise a `ValueError`."""
    try:
        return _DECODER.decode(line)
    except json.JSONDecodeError as error:
        raise ValueError(
            f"invalid JSON at column {error.colno} ({error.msg}): expected one object per line"
        ) from error
    except RecursionError:
        raise ValueError("the JSON is nested too deeply") from None
