"""Reads the partitions of a table from the instances that run their tasks."""

from __future__ import annotations

from base64 import b64decode, b64encode
from collections.abc import Callable
from typing import Any

from pabal import _core
from pabal._base.real_time import retry
from pabal._http.server import HttpError
from pabal.streams._live.remote import Remote
from pabal.streams._queries import Page, TableLayout
from pabal._rows.column_types import Schema, Type

_ATTEMPT_SECONDS = 5.0
_REASONS = {
    "moving": "its task is moving between instances",
    "restoring": "its task is restoring its state",
    "busy": "the thread of its task is busy",
}


class Router:
    """Finds the owner of a partition, and tries again while tasks move or restore.

    ``check_running`` raises an error if this instance has ended.
    """

    def __init__(
        self,
        core: _core.Application,
        remote: Remote,
        program_id: str,
        url: str,
        timeout: float,
        check_running: Callable[[], None],
    ) -> None:
        self._core = core
        self._remote = remote
        self._program_id = program_id
        self._url = url
        self._timeout = timeout
        self._check_running = check_running

    def read(self, table: TableLayout, partition: int, key: bytes, limit: int | None) -> Page:
        """Return a page of any instance, as `ReadPage` describes."""

        def read_from_owner(left: float) -> Page:
            self._check_running()
            timeout = min(left, _ATTEMPT_SECONDS)
            owner = self._core.owner_of(table.part, partition)
            if owner is None or owner == self._url:
                return self.read_here(table, partition, key, limit, timeout)
            path = ["partitions", self._program_id, table.name, str(partition)]
            sent = self._remote.request(owner, "GET", path, timeout, key=key.hex(), limit=limit)
            return _unpacked(table, sent)

        failure = f"partition {partition} of the table {table.name} was not available"
        return retry(read_from_owner, HttpError, failure, self._timeout)

    def read_here(
        self,
        table: TableLayout,
        partition: int,
        key: bytes,
        limit: int | None,
        timeout: float = _ATTEMPT_SECONDS,
    ) -> Page:
        """Return a page of this instance, or raise an `HttpError` with the reason."""
        page = self._core.read(table.store, partition, key, limit, timeout)
        if isinstance(page, str):
            raise HttpError(503, _REASONS[page])
        return page


def packed(page: Page) -> dict[str, Any]:
    """Return a page as JSON, with the columns in the binary form in which a frame is copied."""
    keys, rows = page
    schema, _, columns = rows.__getstate__()
    return {
        "schema": _schema_text(schema),
        "keys": [key.hex() for key in keys],
        "columns": [b64encode(column).decode() for column in columns],
    }


def _unpacked(table: TableLayout, sent: dict[str, Any]) -> Page:
    if sent.get("schema") != _schema_text(table.page):
        raise HttpError(503, "its instance runs another version of the program")
    keys = [bytes.fromhex(key) for key in sent["keys"]]
    rows = _core.Frame.__new__(_core.Frame)
    rows.__setstate__((table.page, len(keys), [b64decode(column) for column in sent["columns"]]))
    return keys, rows


def _schema_text(schema: Schema) -> str:
    return str(Type("structure", schema))
