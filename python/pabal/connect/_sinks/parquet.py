"""Writes topics into Parquet files."""

from __future__ import annotations

import io
import json
from collections.abc import Mapping
from dataclasses import dataclass, field
from typing import Any, Literal

from pabal._protocol.records import TopicPartition
from pabal.connect._api import ConfigError, require
from pabal.connect._sinks.files import FileSink
from pabal.connect._sinks.targets import blocking
from pabal.connect._sinks.values import check_choices, check_types
from pabal._rows.type_names import widened

# Keys in the footer.
_NEXT_OFFSET = b"pabal.next_offset"
_TOPIC_ID = b"pabal.topic_id"
_TYPES = b"pabal.types"
_TRAILER_BYTES = 8  # The footer's length, and "PAR1".
# A column of unique values gives up its dictionary at this size. The default doubles the time.
_DICTIONARY_BYTES = 64 << 10
# The writer checks the size of a page after a number of rows, which must be small if they are long.
_PAGE_BYTES, _PAGE_CHECK_ROWS = 1 << 20, 1024


@dataclass(kw_only=True)
class ParquetSink(FileSink):
    """Writes topics into Parquet files, exactly once.

    docs/reference/connector-settings.md lists all its settings.

    Parameters
    ----------
    format : {"rows", "raw"}
        "rows" gives each field of the JSON values a column. "raw" takes any bytes, and has the
        columns of `Consumer.poll_arrow`.
    types : mapping
        The types of columns, e.g. ``{"price": "decimal(8,2)", "at": "timestamptz"}``.
    compression : {"snappy", "zstd", "gzip", "lz4", "none"}
        The codec within the files.

    Examples
    --------
    >>> ParquetSink("s3://archive/shop", region="eu-west-1").is_local()
    False
    """

    format: Literal["rows", "raw"] = "rows"
    types: Mapping[str, str] = field(default_factory=dict)
    compression: Literal["snappy", "zstd", "gzip", "lz4", "none"] = "snappy"

    suffix = ".parquet"

    def __post_init__(self) -> None:
        super().__post_init__()
        check_types(self.types)
        check_choices(self, "format", "compression")

    def open(self) -> None:
        self._arrow = require("pyarrow", "pyarrow")
        self._parquet = require("pyarrow.parquet", "pyarrow")
        self._learned: dict[str, dict[str, str]] = {}  # The types of each topic's columns.
        super().open()

    def resume(self, partition: TopicPartition, name: str) -> int:
        footer_bytes = int.from_bytes(self.store.read(name, _TRAILER_BYTES)[:4], "little")
        end = self._arrow.BufferReader(self.store.read(name, footer_bytes + _TRAILER_BYTES))
        try:
            footer = self._parquet.read_metadata(end).metadata or {}
            next_offset, types = int(footer[_NEXT_OFFSET]), json.loads(footer[_TYPES])
        except (ValueError, KeyError, OSError):
            raise ConfigError(
                f"{name} in {self.path} is damaged or was not written by this sink; "
                "delete it to have its records written again"
            ) from None
        self.stored_ids[partition] = footer.get(_TOPIC_ID, b"").decode()
        learned = self._learned.setdefault(partition.topic, {})
        for column, kind in types.items():
            learned[column] = self.types.get(column) or widened(learned.get(column) or kind, kind)
        return next_offset

    def write_arrow(self, batch: Any) -> None:
        from pabal.connect._sinks.arrow_rows import RowReader, by_partition, next_offset

        for partition, records in by_partition(batch):
            reader = RowReader(self.types, self.context.reject)
            reader.learned = self._learned.get(partition.topic, {})
            table = records if self.format == "raw" else reader.read(records)
            self._learned[partition.topic] = reader.learned
            if table is not None:
                with blocking([partition]):
                    for warning in reader.warnings(table) if self.format == "rows" else ():
                        self.context._warn(f"{partition.topic}: {warning}")
                end = next_offset(records)
                footer = {_NEXT_OFFSET: str(end), _TYPES: json.dumps(reader.learned)}
                footer[_TOPIC_ID] = self.context.topic_ids.get(partition.topic, "")
                data = self._encoded(table.replace_schema_metadata(footer))
                self.add_file(partition, data, end)

    def _encoded(self, table: Any) -> bytes:
        buffer = io.BytesIO()  # It grows in place, and gives its bytes away without a copy.
        offsets = "offset" if self.format == "raw" else "_offset"
        self._parquet.write_table(
            table,
            buffer,
            compression=self.compression,
            use_dictionary=[name for name in table.column_names if name != offsets],
            dictionary_pagesize_limit=_DICTIONARY_BYTES,
            write_batch_size=min(len(table) * _PAGE_BYTES // table.nbytes + 1, _PAGE_CHECK_ROWS),
            store_decimal_as_integer=True,
        )
        return buffer.getvalue()
