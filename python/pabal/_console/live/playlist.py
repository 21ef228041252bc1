"""The user's own rows, as the records that the picture's producer sends one after the other."""

import json
import os
from collections.abc import Iterable, Iterator, Mapping, Sequence
from contextlib import suppress
from itertools import islice
from typing import Any

from pabal._base.guesses import did_you_mean
from pabal._base.libraries import library
from pabal._console.variables import variable_of
from pabal.tables._options import FileOptions
from pabal.tables._playing.records import Outgoing, encoded
from pabal.tables._writing import writing
from pabal.tables._writing.chunks import Key, Recipe

__all__ = ["Playlist", "playlist_of"]

# At the highest rate, these rows last for 40 minutes.
_MOST_ROWS, _MOST_BYTES = 50_000, 64 << 20
_INSPECTED_ROWS = 100


class Playlist:
    """The first rows of some data, encoded as by `pabal.Topic.write`.

    Attributes
    ----------
    key : str, list of str, callable or None
        What the records are keyed by.
    records : list of Outgoing
        Another key replaces the list, so any thread may read it.
    is_cut : bool
        Whether the data has further rows.
    columns : list of str
        The fields that can be the key.
    """

    def __init__(self, topic: str, data: Any, key: Key, options: Mapping[str, Any]) -> None:
        self._topic, self._options = topic, dict(options)
        self._python = _python_for(data)
        self._data = _repeatable(data)
        self.key = key
        self.records: list[Outgoing] = []
        self.is_cut = False
        self.choose(key)
        self.columns = _columns(self.records[:_INSPECTED_ROWS])

    @property
    def key_name(self) -> str:
        """The key in words; empty if none was chosen."""
        if callable(self.key):
            return f"{getattr(self.key, '__name__', 'function')}()"
        return self.key if isinstance(self.key, str) else " + ".join(self.key or ())

    def choose(self, key: Key) -> None:
        """Encode the rows with another key. If that fails, the present one stays."""
        records, size_bytes, is_cut = list[Outgoing](), 0, False
        for record in encoded(self._data, Recipe(self._topic, key), self._options):
            if is_cut := len(records) == _MOST_ROWS or size_bytes > _MOST_BYTES:
                break
            records.append(record)
            size_bytes += len(record.value or b"")
        if not records:
            raise ValueError("data has no rows to send")
        self.key, self.records, self.is_cut = key, records, is_cut

    def python(self, cluster: str) -> str:
        """Return the Python that writes the rows at once."""
        rows, remark = self._python, "All rows at once."
        if not rows:
            rows, remark = repr([_shown(self.records[0].value)]), "The first row."
        key = f", key={self.key!r}" * (self.key is not None)
        if callable(self.key):
            key = f", key={name}" if (name := _python_for(self.key)) else ""
        options = "".join(f", {name}={value!r}" for name, value in self._options.items())
        return f"{cluster}.topic({self._topic!r}).write({rows}{key}{options})  # {remark}"


def playlist_of(topic: str, data: object, key: Key, options: Mapping[str, Any]) -> Playlist | None:
    """Check these arguments of `pabal.Topic.live`, and return the rows if there are any."""
    for name in options.keys() - FileOptions.__annotations__.keys():
        known = ["groups", "partitions", "data", "key", *FileOptions.__annotations__]
        raise TypeError(f"live() has no argument {name!r}{did_you_mean(name, known)}")
    if data is None and (key is not None or options):
        raise TypeError(f"{min(options, default='key')} needs the rows to send: pass data= too")
    return None if data is None else Playlist(topic, data, key, options)


def _repeatable(data: Any) -> Any:
    """Returns data that can be read again for each key. An iterator may be endless."""
    if writing.is_frame(data):
        return _first_batches(data) if isinstance(data, Iterator) else data
    is_stream = isinstance(data, Iterator) and not hasattr(data, "read")  # write() refuses a file.
    return (
        list(islice(data, _MOST_ROWS + 1)) if is_stream or isinstance(data, list | range) else data
    )


def _first_batches(stream: Any) -> Any:
    pyarrow, batches, row_count = library("pyarrow", "pyarrow"), [], 0
    reader = pyarrow.RecordBatchReader.from_stream(stream)
    for batch in reader:
        batches.append(batch)
        if (row_count := row_count + len(batch)) > _MOST_ROWS:
            break
    return pyarrow.Table.from_batches(batches, reader.schema)


def _python_for(value: object) -> str:
    """Returns a path, or the name of the notebook's variable with this value; or else nothing."""
    if isinstance(value, str | os.PathLike):
        return repr(os.fspath(value))
    return "" if isinstance(value, Iterator) else variable_of(value)


def _shown(value: str | bytes | None) -> object:
    with suppress(TypeError, ValueError):
        return json.loads(value or "", parse_constant=lambda _: None)
    return value


def _columns(records: Sequence[Outgoing]) -> list[str]:
    rows = [row for record in records if isinstance(row := _shown(record.value), dict)]
    fields: Iterable[tuple[str, object]] = [field for row in rows for field in row.items()]
    nested = {name for name, item in fields if isinstance(item, dict | list)}
    return [name for name in dict(fields) if name not in nested]
