"""Writes topics to tables of Delta Lake."""

from __future__ import annotations

import re
from collections.abc import Iterator, Mapping, Sequence
from contextlib import contextmanager
from dataclasses import dataclass
from pathlib import Path
from typing import Any

from pabal._host.stores import overriding_endpoint, token_owner
from pabal.connect._api import ConfigError, require
from pabal.connect._sinks.lakes import Conflict, ConstraintViolated, LakeSink
from pabal.connect._sinks.stores import Location, check_spelling
from pabal.connect._sinks.targets import COMMENT, table_name

_LARGE_ROW_BYTES = 16 << 10
_ROW_GROUP_BYTES = 4 << 20


@dataclass
class DeltaSink(Location, LakeSink):
    """Writes topics to Delta tables, exactly once.

    docs/reference/connector-settings.md lists all its settings.

    ``path`` is the table. With ``{topic}`` or ``{table}`` in it, each topic has its own.

    Examples
    --------
    >>> DeltaSink("s3://lake/{table}", region="eu-west-1").name_of("shop.public.orders")
    's3://lake/orders'
    """

    def __post_init__(self) -> None:
        Location.__post_init__(self)
        LakeSink.__post_init__(self)
        if re.search("%[0-9A-Fa-f]{2}", str(self.path)):  # The library could not read the table.
            raise ConfigError(f"invalid path {self.path}: Delta takes % for the start of an escape")

    def open(self) -> None:
        _library()

    def name_of(self, topic: str) -> str:
        return table_name(str(self.path), topic)

    def load(self, name: str) -> Any:
        delta = _library()
        if self.is_local():
            if not (path := Path(name)).exists():
                return None
            for folder in (path, *path.parents):
                if folder.name not in Path(self.path).parts:  # It is named after the topic.
                    check_spelling(folder)
        try:
            return delta.DeltaTable(name, storage_options=self._storage_options())
        except delta.exceptions.TableNotFoundError:
            return None

    def create(self, name: str, schema: Any) -> None:
        delta = _library()
        try:
            delta.DeltaTable.create(
                name,
                schema,
                description=COMMENT,
                storage_options=self._storage_options(),
                commit_properties=delta.CommitProperties(max_commit_retries=0),
            )
        except delta.exceptions.DeltaError:
            if self.load(name) is None:
                raise

    def schema_of(self, table: Any) -> Any:
        return require("pyarrow", "pyarrow").schema(table.schema().to_arrow())

    def stored_offset(self, table: Any, key: str) -> int | None:
        offset: int | None = table.transaction_version(key)
        return offset

    def append(self, table: Any, rows: Any, offsets: Mapping[str, int]) -> None:
        with _committing(offsets) as properties:
            _library().write_deltalake(
                table,
                rows,
                mode="append",
                schema_mode="merge",
                writer_properties=_writer_properties(rows),
                commit_properties=properties,
            )

    def _merge(self, table: Any, rows: Any, keys: Any, offsets: Mapping[str, int]) -> None:
        # A merge that adds columns itself takes the rows that it does not match for nulls.
        if set(rows.schema.names) - set(self.schema_of(table).names):
            self.append(table, rows.schema.empty_table(), {})
            raise Conflict("the table has got new columns")
        names = (f"`{name.replace('`', '``')}`" for name in rows.schema.names)
        values = {name: f"new.{name}" for name in names}
        with _committing(offsets) as properties:
            merge = table.merge(
                rows,
                "old._key = new._key",
                source_alias="new",
                target_alias="old",
                writer_properties=_writer_properties(rows),
                commit_properties=properties,
            )
            merge = merge.when_matched_delete("new._op = 'delete'").when_matched_update(values)
            merge.when_not_matched_insert(values).execute()

    def _is_ours(self, table: Any) -> bool:
        return bool(table.metadata().description == COMMENT)

    def _scan(self, table: Any, columns: Sequence[str] | None = None) -> Iterator[Any]:
        dataset = table.to_pyarrow_dataset()
        names = [name for name in dataset.schema.names if columns is None or name in columns]
        for file in dataset.get_fragments():  # Given all, the library would read far ahead.
            yield from file.to_batches(dataset.schema, columns=names)

    def _replace(self, table: Any, batches: Any) -> None:
        delta = _library()
        try:
            delta.write_deltalake(
                table,
                batches,
                mode="overwrite",
                schema_mode="overwrite",
                target_file_size=self.batch_bytes,  # The library holds a file in memory.
                commit_properties=delta.CommitProperties(max_commit_retries=0),
            )
        except delta.exceptions.CommitFailedError as error:
            raise Conflict(error) from None

    def _local_folder(self, name: str) -> Path | None:
        return Path(name) if self.is_local() else None

    def _template(self) -> str:
        return str(self.path)

    def _table_errors(self) -> tuple[type[Exception], ...]:
        errors = _library().exceptions
        return errors.DeltaProtocolError, errors.SchemaMismatchError

    def _storage_options(self) -> dict[str, str]:
        settings = self.s3_options()
        options = {f"aws_{name}": value for name, value in settings.items()}
        options |= overriding_endpoint(settings)
        if token_owner(settings) == "other keys":
            options["aws_session_token"] = ""  # The library cannot be told to send none.
        if self.is_plain_http():
            options["allow_http"] = "true"
        return options


@contextmanager
def _committing(offsets: Mapping[str, int]) -> Iterator[Any]:
    """Yield the properties of a commit with offsets, and translate its errors."""
    delta = _library()
    # The library refuses a commit if a version after the loaded one has one of these transactions.
    transactions = [delta.Transaction(key, offset) for key, offset in offsets.items()]
    try:
        yield delta.CommitProperties(app_transactions=transactions)
    except delta.exceptions.CommitFailedError as error:
        raise Conflict(error) from None
    except delta.exceptions.DeltaError as error:
        if re.search("failed validation check|Invariant violations", str(error)):
            raise ConstraintViolated(error) from None
        raise


def _writer_properties(rows: Any) -> Any:
    """Return small row groups for large rows, of which the library would hold several copies."""
    row_bytes = rows.nbytes // max(len(rows), 1)
    if row_bytes < _LARGE_ROW_BYTES:
        return None
    group_rows = max(_ROW_GROUP_BYTES // row_bytes, 1)
    return _library().WriterProperties(
        max_row_group_size=group_rows, write_batch_size=1, compression="SNAPPY"
    )


def _library() -> Any:
    require("pyarrow", "pyarrow")
    return require("deltalake", "deltalake")
