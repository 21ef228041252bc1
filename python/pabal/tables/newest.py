"""Finds the offsets for ``latest=True``.

The core compares the values of keys. It reads them once more if a late record changes what earlier
keys mean, for example by declaring their type.
"""

from __future__ import annotations

from collections.abc import Callable, Generator
from contextlib import closing, suppress

from pabal import _core
from pabal._base.notices import warn
from pabal.records import Record
from pabal.registry_client import impatient_client
from pabal.rows.decoding import is_from_source, unwrapped
from pabal.rows.json_values import from_json
from pabal.rows.keys import KeyValues, Recipe, parsed_key, row_identity
from pabal.rows.layout import DESCRIBING, FRAME, Layout
from pabal.rows.python_data import as_data
from pabal.rows.registry_formats import SCHEMA_IDS
from pabal.rows.unwrapping import Unwrapper, debezium_operation
from pabal.search.declarations import layout_if_valid
from pabal.serializers import SerializationError
from pabal.tables.decoding import RowDecoder, text_or_bytes

Read = Callable[[], Generator[_core.RecordList, None, None]]
_Identify = Callable[[Record], bytes | None]

_HEADERS = [*DESCRIBING - {FRAME}, SCHEMA_IDS["key"]]
# The wait for a registry that is asked only in case the values are Debezium's deletes.
_REGISTRY_SECONDS = 5.0
_AMBIGUOUS = (
    'latest=True keeps keys like 1 apart from keys like {"id":1}, because the keys of the topic '
    "name different fields: replace or delete a row with the spelling that it has"
)
_NO_KEY = "is null, so latest=True cannot tell which record it replaces"
_TRUNCATED = (
    "is null, because the table was truncated: latest=True keeps the earlier rows unless since= "
    "is a later time"
)


def newest_records(read: Read, decoder: RowDecoder) -> _core.NewestRecords:
    """Return the core's table of the current rows."""
    registry = decoder.registry
    if registry is not None and decoder.has_deserializer("value") and not decoder.unwraps:
        registry = impatient_client(registry, _REGISTRY_SECONDS)
    unwrap = Unwrapper(registry, is_requested=decoder.unwraps)
    keys = _Keys(decoder, values := KeyValues())
    while True:
        newest = _core.NewestRecords(_HEADERS, keys.identifier)
        decoder.misfits.clear()
        with closing(read()) as lists:
            for records in lists:
                changes = records if decoder.ignores_envelopes else unwrap(records)
                for record in newest.add(records, changes):
                    _refuse_keyless(record, decoder)
        if not keys.revise():
            decoder.misfits.report()
            if values.is_ambiguous:
                warn(_AMBIGUOUS)
            return newest


def newest_offsets(read: Read, decoder: RowDecoder) -> tuple[_core.OffsetSet, int]:
    """Return the offsets of the current rows, and for how many keys the timestamps are tied."""
    return newest_records(read, decoder).result()


def _refuse_keyless(record: Record, decoder: RowDecoder) -> None:
    reason = _NO_KEY
    with suppress(ValueError):
        if b'"t"' in (value := record.value or b"") and debezium_operation(from_json(value)) == "t":
            reason = _TRUNCATED
    decoder.misfits.add(record.topic, record.partition, record.offset, "key", reason)


def _identity(record: Record) -> bytes | None:
    try:
        return row_identity(record.key, record.value, record.headers)
    except (ValueError, LookupError) as error:
        reason = f"does not tell latest=True which row it replaces: {error}"
        position = record.partition, record.offset
        raise SerializationError(record.topic, "value", reason, *position) from None


class _Keys:
    """Tells the core how to compare each kind of record, by those that it has met so far."""

    def __init__(self, decoder: RowDecoder, values: KeyValues) -> None:
        self._decoder = decoder
        self._values = values
        self._is_plain: dict[object, bool] = {}  # For each format, whether the core can read it.
        self._texts: set[object] = set()  # The formats of texts that only look like JSON.
        self._is_outdated = False
        self._has_plain_rows = False
        self._has_compared_bytes = False
        self._decoded: dict[object, bytes | None] = {}

    def identifier(self, record: Record, shape: bytes) -> tuple[_Identify | None, Recipe | None]:
        """Return how to identify such records: by a function, a recipe, or else the key's bytes."""
        layout = layout_if_valid(record)
        if layout.row_key or record.key is None:
            return _identity if layout.row_key else None, None
        key, form = self._key_of(record), (shape, _schema_id(record))
        is_known = form in self._is_plain
        is_plain = self._is_plain.setdefault(form, self._is_spelled_out(key, record.key))
        if isinstance(key, dict | list) and self._is_text_field(record, layout):
            self._is_outdated |= is_known and form not in self._texts
            self._texts.add(form)
        if form in self._texts:
            return None, None
        self._values.learn(key, Layout() if record.value is None else layout)
        if record.value is not None and not self._has_plain_rows:
            self._has_plain_rows = not (layout.is_table or self._is_from_source(record))
        if not self._compares_values():
            self._has_compared_bytes = True
            return None, None
        return (None, self._values.recipe(key)) if is_plain else (self._value_of, None)

    def revise(self) -> bool:
        """End a pass, and return whether it has to be repeated with what is known now."""
        was_wrong = self._is_outdated or (self._has_compared_bytes and self._compares_values())
        self._is_outdated, self._has_compared_bytes, self._decoded = False, False, {}
        return self._values.revise() or was_wrong

    def _compares_values(self) -> bool:
        """Sources and programs delete an old spelling themselves, which must not hit the new.

        Keys of a single schema need no decoding.
        """
        is_one_schema = len(self._is_plain) == 1 and not any(self._is_plain.values())
        return self._has_plain_rows and not is_one_schema

    def _is_spelled_out(self, key: object, data: bytes) -> bool:
        if isinstance(key, dict | list):
            with suppress(ValueError):
                return repr(key) == repr(from_json(data))  # NaN equals nothing.
        return not self._decoder.has_deserializer("key") and key == text_or_bytes(data)

    @staticmethod
    def _is_text_field(record: Record, layout: Layout) -> bool:
        with suppress(ValueError, LookupError, TypeError):
            (name,) = layout.key
            return bool(from_json(record.value or b"")[name] == text_or_bytes(record.key or b""))
        return False

    def _value_of(self, record: Record) -> bytes | None:
        if (encoded := (record.key, _schema_id(record))) not in self._decoded:
            self._decoded[encoded] = None
            if not isinstance(key := self._key_of(record), bytes | None):
                with suppress(ValueError, TypeError):  # A deserializer may return anything.
                    self._decoded[encoded] = self._values.of(key)
        return self._decoded[encoded]

    def _is_from_source(self, record: Record) -> bool:
        document = None
        with suppress(ValueError, LookupError, TypeError):
            document, _ = unwrapped(self._decoder.decode(record, "value"))
        return is_from_source(document, dict(record.headers))

    def _key_of(self, record: Record) -> object:
        with suppress(ValueError):  # The record fails when it is read.
            return parsed_key(as_data(self._decoder.decode(record, "key")))
        return None


def _schema_id(record: Record) -> bytes | None:
    return dict(record.headers).get(SCHEMA_IDS["key"])
