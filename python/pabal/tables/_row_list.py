"""Lists of decoded records, which display as tables and convert to frames."""

from contextlib import suppress
from dataclasses import replace
from typing import TYPE_CHECKING, Any, SupportsIndex, Unpack, overload

from pabal._base.display import html_table, text_table
from pabal._base.guesses import guiding
from pabal._base.plurals import counted
from pabal._protocol.data_files import internal_records
from pabal._protocol.record_codec import Malformed
from pabal._protocol.records import time_text
from pabal._rows.json_values import to_json
from pabal.tables._options import ColumnOptions, check_options
from pabal.tables._row import METADATA, Row, has_row, name_beside
lazy from pabal._protocol.data_files.batches import StoredRecord

if TYPE_CHECKING:
    import polars

    from pabal.tables._reading.frame_reading import FrameReader

__all__ = ["Rows"]

_ROWS_AT_EACH_END = 15
_CELL_LETTERS = 60


@guiding()
class Rows(list[Row]):
    """A list of `Row` that displays as a table, with a column for each field.

    Examples
    --------
    >>> Rows([Row("orders", 0, 7, 1000, "ann", {"cups": 2})])
    partition  offset  timestamp                 key  cups
    0          7       1970-01-01 00:00:01.000Z  ann  2
    (1 record)
    """

    @property
    def keys(self) -> list[Any]:
        """The key of each record."""
        return [row.key for row in self]

    @property
    def values(self) -> list[Any]:
        """The value of each record."""
        return [row.value for row in self]

    def to_polars(self, **options: Unpack[ColumnOptions]) -> "polars.DataFrame":
        """These rows in their order, with the columns and types of `pabal.Topic.to_polars`.

        It does not read the topic again, so an empty list has no columns for fields.

        Examples
        --------
        >>> Rows([Row("orders", 0, 7, 1000, "ann", {"cups": 2})]).to_polars().columns
        ['partition', 'offset', 'timestamp', 'key', 'cups']
        """
        frame: polars.DataFrame = self._frame_reader(options).to_polars()
        return frame

    def to_pandas(self, **options: Unpack[ColumnOptions]) -> Any:
        """Like `to_polars`, as a ``pandas.DataFrame``.

        Examples
        --------
        >>> Rows([Row("orders", 0, 7, 1000, "ann", {"cups": 2})]).to_pandas(metadata=False)
           cups
        0     2
        """
        return self._frame_reader(options).to_pandas()

    def to_arrow(self, **options: Unpack[ColumnOptions]) -> Any:
        """Like `to_polars`, as a ``pyarrow.Table``.

        Examples
        --------
        >>> Rows([Row("orders", 0, 7, 1000, "ann", {"cups": 2})]).to_arrow(metadata=False).schema
        cups: int64
        """
        return self._frame_reader(options).to_arrow()

    def _frame_reader(self, options: ColumnOptions) -> "FrameReader":
        from pabal.tables._reading.frame_reading import FrameReader  # It needs pyarrow.
        from pabal.tables._reading.held_rows import HeldRows

        check_options(options, ColumnOptions)
        held = HeldRows(self, options.get("on_error", "raise"))
        columns, schema = options.get("columns"), options.get("schema")
        return FrameReader(held, (), columns, schema, options.get("metadata", True))

    @overload
    def __getitem__(self, index: SupportsIndex, /) -> Row: ...
    @overload
    def __getitem__(self, index: slice, /) -> Rows: ...
    def __getitem__(self, index: SupportsIndex | slice, /) -> Row | Rows:
        if isinstance(index, slice):
            return Rows(super().__getitem__(index))
        if not hasattr(index, "__index__"):
            raise TypeError(f"rows are a list; for a field, write [row[{index!r}] for row in rows]")
        return super().__getitem__(index)

    def __contains__(self, row: object, /) -> bool:
        return has_row(self, row)

    def __repr__(self) -> str:
        table = text_table(*self._cells(), capitals=False)
        return f"{table}\n({counted(len(self), 'record', commas=True)})"

    def _repr_html_(self) -> str:
        return html_table(counted(len(self), "record", commas=True), *self._cells())

    def _cells(self) -> tuple[list[str], list[list[str]]]:
        is_cut = len(self) > 2 * _ROWS_AT_EACH_END
        ends = self[:_ROWS_AT_EACH_END] + self[-_ROWS_AT_EACH_END:] if is_cut else self
        shown = list(map(_legible, ends))
        names = list({name: 0 for row in shown if _has_fields(row) for name in row.value})
        own = METADATA if all(map(_has_fields, shown)) else (*METADATA, "value")
        lines = []
        for row in shown:
            value = "" if _has_fields(row) else row.value
            cells = [row.partition, row.offset, time_text(row.timestamp), row.key, value]
            fields = [row.value[name] if name in row else "" for name in names]
            lines.append([_cell(one) for one in (*cells[: len(own)], *fields)])
        headings = [*(name_beside(name, map(str, names)) for name in own), *map(str, names)]
        if is_cut:
            lines.insert(_ROWS_AT_EACH_END, ["…"] * len(headings))
        return headings, lines


def _legible(row: Row) -> Row:
    """Decodes a record of the brokers' own topics, such as a commit, for display only."""
    if not (name := internal_records.decoder_of(f"{row.topic}-0", "")):
        return row
    key, value = (part.encode() if isinstance(part, str) else part for part in (row.key, row.value))
    if isinstance(key, bytes) and isinstance(value, bytes | None):
        with suppress(Malformed):
            decoded = internal_records.DECODERS[name](StoredRecord(0, 0, key, value, ()))
            return replace(row, key=decoded.key, value=decoded.value)
    return row


def _has_fields(row: Row) -> bool:
    return isinstance(row.value, dict) and bool(row.value)


def _cell(value: object) -> str:
    is_json = value is None or isinstance(value, dict | list | bool | float)
    text = to_json(value, unknown=str) if is_json else str(value)
    text = text.encode(errors="backslashreplace").decode()  # JSON can hold half a surrogate pair.
    return f"{text[:_CELL_LETTERS]}…" if len(text) > _CELL_LETTERS else text
