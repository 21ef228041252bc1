"""Finds the offsets for ``latest=True``.

The core compares the bytes of keys. Only if a topic spells its keys in several ways, Python then
compares the values of those that are left.
"""

from __future__ import annotations

from collections.abc import Callable, Generator
from contextlib import closing, suppress

from pabal import _core
from pabal.records import Record
from pabal.rows.decoding import is_from_source, unwrapped
from pabal.rows.keys import KeyValues, row_identity
from pabal.rows.layout import DESCRIBING
from pabal.search.declarations import layout_if_valid
from pabal.serializers import SerializationError
from pabal.tables.decoding import RowDecoder
from pabal.tables.encoding import as_data

Read = Callable[[_core.OffsetSet | None], Generator[_core.RecordList, None, None]]

_NO_KEY = "is null, so latest=True cannot tell which record it replaces"


def newest_offsets(read: Read, decoder: RowDecoder) -> tuple[_core.OffsetSet, int]:
    """Return the offsets of the current rows, and for how many keys timestamps could not decide.

    ``read`` yields the records at some offsets, or with None all.
    """
    newest, spellings = _newest_by(None), _Spellings(decoder)
    with closing(read(None)) as lists:
        for records in lists:
            spellings.observe(records)
            for record in newest.add(records):
                decoder.misfits.add(record.topic, record.partition, record.offset, "key", _NO_KEY)
    decoder.misfits.report()
    offsets, tie_count = newest.result(keeps_tombstones=spellings.may_differ)
    if not spellings.may_differ:
        return offsets, tie_count
    newest = _newest_by(spellings.value_of)
    with closing(read(offsets)) as lists:
        for records in lists:
            newest.add(records)
    offsets, more_ties = newest.result(keeps_tombstones=False)
    return offsets, tie_count + more_ties


def _newest_by(value_of: Callable[[Record], bytes | None] | None) -> _core.NewestRecords:
    return _core.NewestRecords(
        list(DESCRIBING), lambda record: _identity if layout_if_valid(record).row_key else value_of
    )


def _identity(record: Record) -> bytes | None:
    try:
        return row_identity(record.key, record.value, record.headers)
    except (ValueError, LookupError) as error:
        reason = f"does not tell latest=True which row it replaces: {error}"
        position = record.partition, record.offset
        raise SerializationError(record.topic, "value", reason, *position) from None


class _Spellings:
    """The ways in which the records so far have spelled their keys."""

    def __init__(self, decoder: RowDecoder) -> None:
        self._decoder = decoder
        self._picker = _core.RecordExamples(list(DESCRIBING), 1)
        self._values = KeyValues()
        self._has_plain_rows = False

    @property
    def may_differ(self) -> bool:
        """Sources and programs delete an old spelling themselves, which must not hit the new."""
        return self._has_plain_rows and not self._values.has_one_spelling

    def observe(self, records: _core.RecordList) -> None:
        for record in self._picker.among(records):
            if (key := self._key_of(record)) is not None:
                layout = layout_if_valid(record)
                with suppress(ValueError, TypeError):  # A deserializer may return anything.
                    self._values.learn(record.key, key, layout)
                is_of_table = layout.is_table or self._is_from_source(record)
                self._has_plain_rows |= record.value is not None and not is_of_table

    def value_of(self, record: Record) -> bytes | None:
        """Return what is equal in all spellings of a key; None if only its bytes are known."""
        with suppress(ValueError, TypeError):
            if (key := self._key_of(record)) is not None:
                return self._values.of(key, layout_if_valid(record))
        return None

    def _is_from_source(self, record: Record) -> bool:
        document = None
        with suppress(ValueError, LookupError, TypeError):
            document, _ = unwrapped(self._decoder.decode(record, "value"))
        return is_from_source(document, dict(record.headers))

    def _key_of(self, record: Record) -> object:
        with suppress(ValueError):  # The record fails when it is read.
            if not isinstance(key := as_data(self._decoder.decode(record, "key")), bytes):
                return key
        return None
