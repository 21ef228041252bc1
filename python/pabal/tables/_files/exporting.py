"""Saves the rows of a topic as a Parquet or CSV file, which appears only when it is complete.

The rows wait in a temporary file until their columns and their order are known.
"""

import codecs
import shutil
from collections.abc import Callable, Iterable
from itertools import chain
from os import PathLike
from pathlib import Path
from tempfile import TemporaryDirectory, TemporaryFile
from typing import Any

from pabal._base.libraries import library
from pabal._rows.arrow_types import pa, pc
from pabal.tables._files.working_ahead import map_ahead
from pabal.tables._reading.frame_reading import FrameReader

Writer = Callable[[Path, Any, Iterable[Any]], None]

_ZONE_MARK = b"\xff"  # No text in UTF-8 has this byte.


def export(reader: FrameReader, path: str | PathLike[str], write: Writer) -> None:
    """Create or replace a file with `write_parquet` or `write_csv`."""
    target = Path(path).expanduser().resolve()
    if not target.parent.is_dir():
        raise FileNotFoundError(f"cannot write {path}: there is no directory {target.parent}")
    if target.exists() and not target.is_file():
        raise ValueError(f"cannot write {path}: it is not a regular file")
    with (
        TemporaryDirectory(prefix=".pabal-", dir=target.parent) as folder,
        TemporaryFile(dir=folder) as spool,
    ):

        def store(batch: Any) -> int:
            position = spool.tell()
            with pa.ipc.new_stream(spool, batch.schema) as stream:
                stream.write_batch(batch)
            return position

        def load(position: int) -> Any:
            spool.seek(position)
            return pa.ipc.open_stream(spool).read_all()

        draft, tables = Path(folder, target.name), reader.spooled(store, load)
        first = next(tables)
        write(draft, first.schema, chain([first], filter(len, tables)))
        if target.exists():
            shutil.copymode(target, draft)
        draft.replace(target)


def write_parquet(path: Path, schema: Any, tables: Iterable[Any]) -> None:
    """Write a row group for each table."""
    with library("pyarrow.parquet", "pyarrow").ParquetWriter(path, schema) as writer:
        for table in tables:
            writer.write_table(table)


def write_csv(path: Path, schema: Any, tables: Iterable[Any], encoding: str = "utf-8") -> None:
    """Write a header line and the rows, compressed if the name ends in ``.gz``, for example."""
    unfit = pa.types.is_nested, pa.types.is_binary, pa.types.is_large_binary, pa.types.is_duration
    for column in schema:
        if any(test(column.type) for test in unfit):
            raise ValueError(
                f"CSV cannot hold the column {column.name!r} of type {column.type}: use "
                "to_parquet(), choose columns=[...], or make a field text with schema={name: str}"
            )
    encoder = codecs.getincrementalencoder(encoding)()
    with pa.output_stream(path) as file:
        for lines in chain(
            [_csv(schema.empty_table(), has_header=True)], map_ahead(_lines, tables)
        ):
            try:
                file.write(lines if encoding == "utf-8" else encoder.encode(lines.decode()))
            except UnicodeEncodeError as error:
                raise ValueError(
                    f"cannot write {error.object[error.start]!r} in {encoding}: use "
                    'encoding="utf-8-sig", which Excel reads too'
                ) from None


def _csv(table: Any, *, has_header: bool = False) -> bytes:
    csv, lines = library("pyarrow.csv", "pyarrow"), pa.BufferOutputStream()
    csv.write_csv(table, lines, csv.WriteOptions(include_header=has_header, batch_size=4096))
    return bytes(lines.getvalue())


def _lines(table: Any) -> bytes:
    """Return the rows as CSV.

    Arrow takes fifteen times as long for a time with a zone as for one without, and would quote a
    text. So the zone gets a cell of its own, which is then joined to the time.
    """
    columns, zones = [], set()
    for column in table.columns:
        if not (pa.types.is_timestamp(kind := column.type) and kind.tz):
            columns.append(column)
            continue
        local = utc = column.combine_chunks().view(pa.timestamp(kind.unit))
        if kind.tz != "UTC":
            local = pc.local_timestamp(column.combine_chunks())
        shifts = pc.seconds_between(utc, local).dictionary_encode("encode")
        cells = [_ZONE_MARK + _zone(shift, kind.tz) for shift in shifts.dictionary.to_pylist()]
        columns += [local, pa.array(cells, pa.binary()).view(pa.string()).take(shifts.indices)]
        zones.update(cells)
    lines = _csv(pa.table(columns, [""] * len(columns)))
    for cell in zones:
        lines = lines.replace(b',"%b"' % cell, cell.removeprefix(_ZONE_MARK))
    return lines


def _zone(seconds: int | None, name: str) -> bytes:
    if seconds is None or name == "UTC":
        return b"" if seconds is None else b"Z"
    return b"%b%02d%02d" % (b"-" if seconds < 0 else b"+", *divmod(abs(seconds) // 60, 60))
