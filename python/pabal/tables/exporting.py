"""Saves the rows of a topic as a Parquet or CSV file, which appears only when it is complete.

The rows wait in a temporary file until their columns and their order are known.
"""

from __future__ import annotations

import codecs
import io
import shutil
from collections.abc import Callable, Iterable
from itertools import chain
from os import PathLike
from pathlib import Path
from tempfile import TemporaryDirectory, TemporaryFile
from typing import Any

from pabal._base.libraries import library
from pabal.rows.arrow_types import pa
from pabal.tables.frame_reading import FrameReader

Writer = Callable[[Path, Any, Iterable[Any]], None]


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
    csv, encoder = library("pyarrow.csv", "pyarrow"), codecs.getincrementalencoder(encoding)()
    with pa.output_stream(path) as file:
        for index, table in enumerate(tables):
            lines = io.BytesIO()
            csv.write_csv(table, lines, csv.WriteOptions(include_header=index == 0))
            try:
                file.write(encoder.encode(lines.getvalue().decode()))
            except UnicodeEncodeError as error:
                raise ValueError(
                    f"cannot write {error.object[error.start]!r} in {encoding}: use "
                    'encoding="utf-8-sig", which Excel reads too'
                ) from None
