"""The two views of Debezium's records: the rows that they change, and their envelopes.

A table, its filter and its export all take their records from the same `Lens`.
"""

from collections.abc import Callable
from contextlib import suppress
from functools import partial
from typing import Any

from pabal._core import RecordList
from pabal._protocol.records import Record
from pabal._rows.changes import DELETE, OPERATION, Message
from pabal._rows.connect_json import has_schema
from pabal._rows.decoding import is_debezium
from pabal._rows.json_values import from_json, to_json
from pabal._rows.unwrapping import Unwrapper, replaced, with_message
from pabal.registry._client import RegistryClient, RegistryError
from pabal.tables._search.decoding import decoder_for
from pabal.tables._search.filled_deletes import DELETE_MARK, with_marks
from pabal.tables._search.language import parse
from pabal.tables._search.terms import paths_in
from pabal.tables._search.topic_search import Rewritten

__all__ = ["CHANGES", "Lens"]

CHANGES = {"": "Rows", "envelopes": "Envelopes"}


class Lens:
    """Shows the records of a topic as one of the `CHANGES`, for one thread.

    Records that are not from Debezium or Kafka Connect look the same in both.
    """

    def __init__(self, topic: str, registry: RegistryClient | None, changes: str = "") -> None:
        self.decoder = decoder_for(topic, registry)
        self._unwrapper = None if changes else Unwrapper(registry)

    def shown(self, record: Record) -> Record:
        """Return a record as a table shows it."""
        if self._unwrapper is None:
            message = _without_schemas(record)
            return with_message(record, message) if message else record
        if record.value == b"null":  # That may be a text instead of a delete.
            return record
        with suppress(ValueError, OSError, RegistryError):  # The record's view tells the problem.
            if self.decoder:
                self.decoder.decode(record, "value")  # It asks a registry that is down only once.
            return self._unwrapper.record(record)
        return record

    def search_options(self, condition: str | None) -> dict[str, Any]:
        """Return the arguments with which a `Search` judges the records as they are `shown`."""
        term = None if condition is None else parse(condition)
        if self._unwrapper is None:
            return {"where": Rewritten(term, partial(_rewritten, _without_schemas))}
        if term is None or not paths_in(term):
            return {"where": condition, "unwrap": True}
        return {"where": Rewritten(with_marks(term), self._fill_deletes), "unwrap": True}

    def _fill_deletes(self, records: RecordList) -> RecordList:
        """Give each delete the fields of its key, so that ``id == 3`` finds a row's end too."""
        return _rewritten(self._filled, records) if records.has_tombstones() else records

    def _filled(self, record: Record) -> Message | None:
        if record.value is not None:
            return None
        fields = b"{}" if dict(record.headers).get(OPERATION) == DELETE else None
        with suppress(ValueError):  # Then the key has no fields.
            decoded = self.decoder.decode(record, "key") if self.decoder else None
            key = decoded.json if decoded else record.key or b""
            fields = key if key.startswith(b"{") and from_json(key) else fields
        return (record.key, fields, [*record.headers, (DELETE_MARK, b"")]) if fields else None


def _rewritten(change: Callable[[Record], Message | None], records: RecordList) -> RecordList:
    messages = {index: new for index, record in enumerate(records) if (new := change(record))}
    return replaced(records, messages) if messages else records


def _without_schemas(record: Record) -> Message | None:
    """Return a key and Debezium's envelope without the schemas of JsonConverter, if any."""
    key = _payload(record.key, lambda _: True)
    value = _payload(record.value, is_debezium)
    if key is None and value is None:
        return None
    return key or record.key, value or record.value, record.headers


def _payload(data: bytes | None, is_wanted: Callable[[object], bool]) -> bytes | None:
    if data and b'"payload"' in data:
        with suppress(ValueError):
            if has_schema(document := from_json(data)) and is_wanted(document["payload"]):
                return to_json(document["payload"]).encode()
    return None
