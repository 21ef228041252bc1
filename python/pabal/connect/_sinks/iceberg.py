"""Writes topics to tables of Apache Iceberg.

Offsets are properties of the table, which each commit sets together with its snapshot. Unlike the
properties of a snapshot, they remain when other programs compact the table and expire snapshots.
Those of the snapshots count only after the table has been rolled back.
"""

from __future__ import annotations

from collections.abc import Iterator, Mapping, Sequence
from contextlib import contextmanager
from dataclasses import KW_ONLY, dataclass, field
from pathlib import Path
from typing import Any

from pabal.connect._api import ConfigError, require
from pabal.connect._sinks.lakes import Conflict, ConstraintViolated, LakeSink
from pabal.connect._sinks.targets import COMMENT, table_name

_PACKAGE = "pyiceberg[pyarrow,pyiceberg-core,sql-sqlite]"
_SQLITE = "sqlite:///"
# Without these, each commit leaves a file of metadata, and a manifest that every reader opens.
_NEW_TABLE = {
    "write.metadata.delete-after-commit.enabled": "true",
    "commit.manifest-merge.enabled": "true",
}


@dataclass
class IcebergSink(LakeSink):
    """Writes topics to Iceberg tables, exactly once.

    docs/reference/connector-settings.md lists all its settings.

    Parameters
    ----------
    table : str
        ``namespace.table``. With ``{topic}`` or ``{table}`` in it, each topic has its own.
    catalog : mapping
        The properties of a PyIceberg catalog, e.g. ``uri``, ``warehouse`` and ``s3.endpoint``.
    catalog_name : str
        The catalog's name, under which PyIceberg also looks it up in ``.pyiceberg.yaml``.

    Examples
    --------
    >>> catalog = {"uri": "sqlite:///catalog.db", "warehouse": "file:///srv/lake"}
    >>> IcebergSink("shop.{table}", catalog=catalog).name_of("shop.public.orders")
    'shop.orders'
    """

    table: str
    _: KW_ONLY
    catalog: Mapping[str, str] = field(default_factory=dict, repr=False)
    catalog_name: str = "default"

    _widens_decimals = True

    def __post_init__(self) -> None:
        super().__post_init__()
        if "." not in self.table or not all(self.table.split(".")):
            raise ConfigError(f"invalid table {self.table!r}: expected namespace.table")

    def is_local(self) -> bool:
        places = (self.catalog.get(name, "") for name in ("uri", "warehouse"))
        return any(place.startswith((_SQLITE, "file:", "/")) for place in places)

    def open(self) -> None:
        self._connect(self.catalog)

    def close(self) -> None:
        if hasattr(self, "_catalog"):
            self._catalog.close()

    def check(self) -> list[str]:
        uri = self.catalog.get("uri", "")
        is_new = uri.startswith(_SQLITE) and not Path(uri.removeprefix(_SQLITE)).exists()
        try:
            self._connect({**self.catalog, "uri": f"{_SQLITE}:memory:"} if is_new else self.catalog)
            return super().check()
        finally:
            self.close()

    def _connect(self, properties: Mapping[str, str]) -> None:
        require("pyarrow", "pyarrow")
        self._errors = require("pyiceberg.exceptions", _PACKAGE)
        catalogs = require("pyiceberg.catalog", _PACKAGE)
        try:
            self._catalog = catalogs.load_catalog(self.catalog_name, **properties)
        except (ValueError, self._errors.NotInstalledError) as error:
            raise ConfigError(f"invalid catalog: {error}") from None

    def name_of(self, topic: str) -> str:
        return table_name(self.table, topic)

    def load(self, name: str) -> Any:
        try:
            return self._catalog.load_table(name)
        except (self._errors.NoSuchTableError, self._errors.NoSuchNamespaceError):
            return None

    def create(self, name: str, schema: Any) -> None:
        self._catalog.create_namespace_if_not_exists(name.rpartition(".")[0])
        properties = {**_NEW_TABLE, "comment": COMMENT}
        self._catalog.create_table_if_not_exists(name, schema, properties=properties)

    def schema_of(self, table: Any) -> Any:
        io = require("pyiceberg.io.pyarrow", _PACKAGE)
        return io.schema_to_pyarrow(table.schema(), include_field_ids=False)

    def stored_offset(self, table: Any, key: str) -> int | None:
        if (newest := table.properties.get(key)) is None:
            return None
        ancestors = require("pyiceberg.table.snapshots", _PACKAGE).ancestors_of
        oldest = None
        for oldest in ancestors(table.current_snapshot(), table.metadata):
            if (offset := _property(oldest, key)) is not None:
                return int(offset)
        if all(_property(snapshot, key) != newest for snapshot in table.snapshots()):
            return int(newest)  # Its snapshot has expired.
        if oldest and (oldest.parent_snapshot_id or oldest.sequence_number > 1):
            raise ConfigError(
                f"table {'.'.join(table.name())} was rolled back to a snapshot whose offsets have "
                "expired; set the sink's offsets"
            )
        return None

    def _is_ours(self, table: Any) -> bool:
        return bool(table.properties.get("comment") == COMMENT)

    def _scan(self, table: Any, columns: Sequence[str] | None = None) -> Iterator[Any]:
        names = [name for name in self.schema_of(table).names if name in (columns or ())]
        scan = table.scan(selected_fields=tuple(names) or ("*",))
        reader = require("pyiceberg.io.pyarrow", _PACKAGE).ArrowScan(
            table.metadata, table.io, scan.projection(), scan.row_filter
        )
        for file in scan.plan_files():  # Given all, the library would read them at once.
            yield from reader.to_record_batches([file])

    def _replace(self, table: Any, batches: Any) -> None:
        from pabal.connect._sinks.arrow_rows import in_groups

        arrow, old = require("pyarrow", "pyarrow"), self.schema_of(table)
        changed = [new for new in batches.schema if new != old.field(new.name)]
        with self._transaction(table) as transaction:
            transaction.delete(require("pyiceberg.expressions", _PACKAGE).AlwaysTrue())
            with transaction.update_schema() as update:
                for column in changed:
                    update.delete_column((column.name,))
            with transaction.update_schema() as update:
                update.union_by_name(arrow.schema(changed))
            for group in in_groups(batches, self.batch_bytes):
                transaction.append(arrow.Table.from_batches(group))

    @contextmanager
    def _transaction(self, table: Any) -> Iterator[Any]:
        # PyIceberg would retry on top of the other writer's commit, which may hold the same
        # records. This changes only the copy of the table in memory.
        table.metadata.properties["commit.retry.num-retries"] = "0"
        try:
            with table.transaction() as transaction:
                yield transaction
        except self._errors.CommitFailedException as error:
            raise Conflict(error) from None

    def _local_folder(self, name: str) -> Path | None:
        if (table := self.load(name)) is None:
            return None
        scheme, _, path = require("pyiceberg.io.pyarrow", _PACKAGE).PyArrowFileIO.parse_location(
            table.location()
        )
        return Path(path) if scheme == "file" else None

    def _template(self) -> str:
        return self.table

    def _table_errors(self) -> tuple[type[Exception], ...]:
        errors = self._errors
        return errors.ForbiddenError, errors.NotInstalledError, errors.ValidationError, ValueError

    def append(self, table: Any, rows: Any, offsets: Mapping[str, int]) -> None:
        self._overwrite(table, rows, [], offsets)

    def _merge(self, table: Any, rows: Any, keys: Any, offsets: Mapping[str, int]) -> None:
        # PyIceberg's upsert can neither delete rows nor compare lists.
        is_kept = require("pyarrow.compute", "pyarrow").not_equal(rows["_op"], "delete")
        self._overwrite(table, rows.filter(is_kept.fill_null(True)), keys.to_pylist(), offsets)

    def _overwrite(
        self, table: Any, rows: Any, keys: Sequence[str], offsets: Mapping[str, int]
    ) -> None:
        """Commit rows in place of those with some keys."""
        properties = {key: str(offset) for key, offset in offsets.items()}
        existing = {column.name: column.type for column in self.schema_of(table)}
        changed = [
            column.name
            for column in rows.schema
            if column.name not in existing
            or getattr(column.type, "precision", 0) > getattr(existing[column.name], "precision", 0)
        ]
        try:
            with self._transaction(table) as transaction:
                if keys:
                    transaction.delete(require("pyiceberg.expressions", _PACKAGE).In("_key", keys))
                if changed:
                    with transaction.update_schema() as update:
                        update.union_by_name(rows.select(changed).schema)
                transaction.append(rows, snapshot_properties=properties)
                transaction.set_properties(properties)
        except OverflowError:  # PyIceberg's statistics are Python's dates.
            raise ConstraintViolated("a date or time is not in the years 1 to 9999") from None


def _property(snapshot: Any, key: str) -> str | None:
    return snapshot.summary.additional_properties.get(key) if snapshot.summary else None
