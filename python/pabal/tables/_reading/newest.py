"""Finds the offsets for ``latest=True``.

The core compares keys by their values. The topic is read again if a late record changes what
earlier keys mean, for example by declaring their type.
"""

from collections import defaultdict
from collections.abc import Callable, Generator, Iterable
from contextlib import closing, suppress
from functools import partial
from itertools import chain

from pabal import _core
from pabal._base.arguments import flag
from pabal._base.plurals import counted
from pabal._client.producing.partitioners import key_partitioner
from pabal._client.serializing.object_contents import as_data
from pabal._client.serializing.serializers import SerializationError
from pabal._keys.placement import Growth, Place, explain
from pabal._protocol.records import Record
from pabal._rows.json_values import from_json
from pabal._rows.layout import DESCRIBING, FRAME, Layout
from pabal._rows.registry_formats import SCHEMA_IDS
from pabal.errors import PabalError
from pabal.tables._options import Latest
from pabal.tables._reading.decoding import RowDecoder, text_or_bytes
lazy from pabal._keys.schemas import KeyHistory, KeySchema
lazy from pabal._keys.values import KeyValues, Recipe, is_read_by_core, parsed_key, row_identity
lazy from pabal._rows.decoding import is_from_connect, is_from_source, unwrapped
lazy from pabal._rows.unwrapping import Unwrapper, debezium_operation
lazy from pabal.tables._search.declarations import layout_if_valid

Read = Callable[[], Generator[_core.RecordList]]
_Identify = Callable[[Record], bytes | None]

_HEADERS = [*DESCRIBING - {FRAME}, SCHEMA_IDS["key"]]
_AMBIGUOUS = (
    'latest=True cannot tell whether a key like 1 replaces one like {"id":1}, because the keys of '
    'the topic name different fields: pass key_deserializer="bytes" to compare their bytes'
)
_SAMPLE_COUNT = 400
_NO_KEY = "is null, so latest=True cannot tell which record it replaces"
_TRUNCATED = (
    "is null, because the table was truncated: latest=True keeps the earlier rows unless since= "
    "is a later time"
)


def newest_records(read: Read, decoder: RowDecoder, unwrap: Unwrapper) -> _core.NewestRecords:
    """Return the core's table of the current rows."""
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
                raise PabalError(_AMBIGUOUS)
            if doubt := keys.doubt():
                raise PabalError(
                    f"{doubt}. Take a new snapshot, and read from its start with since=; if the "
                    'keys are those of several tables, pass key_deserializer="bytes"'
                )
            return newest


def checked_latest(latest: Latest) -> Latest:
    """Return the option ``latest``, or raise an error that names its values."""
    if isinstance(latest, str) and latest not in ("time", "growth"):
        raise TypeError(f'latest must be True, False, "time" or "growth", not {latest!r}')
    return latest if isinstance(latest, str) else flag(latest, "latest")


def current_offsets(
    newest: _core.NewestRecords,
    topic: str,
    partition_count: int,
    oldest: Callable[[int], Iterable[Record]],
    latest: Latest,
) -> _core.OffsetSet:
    """Return the offsets of the current rows, or raise if nothing orders two versions of one.

    ``oldest`` returns about so many records from the starts of the partitions.
    """
    growth = _growth(newest.spread_keys(_SAMPLE_COUNT), partition_count, oldest)
    if growth and not (growth.is_certain or latest == "growth"):
        growth = None
    if latest == "time":
        newest.trust_timestamps()
    elif growth:
        partitioner = key_partitioner(growth.partitioner)
        newest.set_growth(partitioner, growth.partition_counts, latest == "growth")
    offsets, ties = newest.result()
    if not ties:
        return offsets
    first, first_offset, second, second_offset = ties[0]
    doubt = "have the same timestamp, or times that may not be those of their writing"
    ways = ['pass latest="time" to take the later timestamp'] * (latest != "time")
    if growth and latest != "growth":
        sizes = " to ".join(map(str, growth.partition_counts))
        doubt += f", given that the topic seems to have grown from {sizes} partitions"
        ways.append('pass latest="growth" to take the partition that the key got last')
    raise PabalError(
        f"latest={latest!r} cannot tell the current row of {counted(len(ties), 'key')} in {topic}, "
        f"such as offset {first_offset} of partition {first} or offset {second_offset} of "
        f"partition {second}. Their last records in two partitions {doubt}: "
        f"{', '.join([*ways, 'write these rows again'])}, or choose one with partition="
    )


def _growth(
    places: list[Place], partition_count: int, oldest: Callable[[int], Iterable[Record]]
) -> Growth | None:
    """Return the growth that explains the keys in several partitions, if there is one."""
    growth = explain(places, partition_count).growth
    if growth is None or growth.is_certain:
        return growth
    # A few keys fit by chance, so other keys have to show the growth.
    others = ((one.key, one.partition) for one in oldest(_SAMPLE_COUNT) if one.key)
    shown = explain(sorted({*places, *others}), partition_count).growth
    return shown if shown and shown.is_certain else growth


def refuse_marked(current: Iterable[_core.RecordList], decoder: RowDecoder) -> None:
    """Raise if a current row is a delete, in case it is from Debezium."""
    for record in chain.from_iterable(map(Unwrapper(decoder.registry), current)):
        if record.value is None:
            raise PabalError(
                f"latest=True cannot tell whether Debezium has deleted the row at offset "
                f"{record.offset} of {record.topic}-{record.partition}, or whether __deleted is "
                "your own field: pass unwrap=True to leave such rows out, or unwrap=False"
            )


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
    """Tells the core how to compare each kind of record, judging by the records read so far."""

    def __init__(self, decoder: RowDecoder, values: KeyValues) -> None:
        self._decoder = decoder
        self._values = values
        self._is_plain: dict[object, bool] = {}  # For each format, whether the core can read it.
        self._texts: set[object] = set()  # The formats of texts that only look like JSON.
        self._histories: defaultdict[str, KeyHistory] = defaultdict(KeyHistory)  # By table.
        self._is_outdated = False
        self._has_plain_rows = False
        self._has_compared_bytes = False
        self._decoded: dict[object, bytes | None] = {}

    def identifier(
        self, record: Record, shape: bytes
    ) -> tuple[_Identify | None, Recipe | None, bool]:
        """Return how to identify such records, and whether they are change records.

        They are identified by the function, by the recipe, or else by the bytes of the key.
        """
        is_change = self._is_change(record)
        return *self._comparison(record, shape, is_change=is_change), is_change

    def doubt(self) -> str:
        """Return how the keys of change records differ, unless their source repairs old rows."""
        doubts = (one.doubt(self._decoder.topic, "latest=True") for one in self._histories.values())
        return next(filter(None, doubts), "") if self._has_plain_rows else ""

    def _comparison(
        self, record: Record, shape: bytes, *, is_change: bool
    ) -> tuple[_Identify | None, Recipe | None]:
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
        schema = KeySchema.of(record.key)
        if is_change and not isinstance(key, bytes):
            self._histories[schema.name].add(key, schema)
        self._values.learn(key, Layout() if record.value is None else layout, schema)
        if record.value is not None and not self._has_plain_rows:
            self._has_plain_rows = not (layout.is_table or self._is_from_source(record))
        if not self._compares_values():
            self._has_compared_bytes = True
            return None, None
        if not is_plain:
            return partial(self._value_of, schema), None
        return None, self._values.recipe(key, schema)

    def revise(self) -> bool:
        """End a pass, and return whether it has to be repeated with what is known now."""
        was_wrong = self._is_outdated or (self._has_compared_bytes and self._compares_values())
        self._is_outdated, self._has_compared_bytes, self._decoded = False, False, {}
        return self._values.revise() or was_wrong

    def _compares_values(self) -> bool:
        """Return whether keys are compared by their values, and not by their bytes.

        When pabal's sources and programs respell a key, they delete the old spelling, and that
        tombstone must not delete the new row. Keys of a single schema need no decoding.
        """
        is_one_schema = len(self._is_plain) == 1 and not any(self._is_plain.values())
        return self._has_plain_rows and not is_one_schema

    def _is_spelled_out(self, key: object, data: bytes) -> bool:
        if isinstance(key, dict | list):
            return is_read_by_core(key, data)
        return not self._decoder.has_deserializer("key") and key == text_or_bytes(data)

    @staticmethod
    def _is_text_field(record: Record, layout: Layout) -> bool:
        with suppress(ValueError, LookupError, TypeError):
            (name,) = layout.key
            return bool(from_json(record.value or b"")[name] == text_or_bytes(record.key or b""))
        return False

    def _value_of(self, schema: KeySchema, record: Record) -> bytes | None:
        if (encoded := (record.key, _schema_id(record))) not in self._decoded:
            self._decoded[encoded] = None
            if not isinstance(key := self._key_of(record), bytes | None):
                with suppress(ValueError, TypeError):  # A deserializer may return anything.
                    self._decoded[encoded] = self._values.of(key, schema)
        return self._decoded[encoded]

    def _is_change(self, record: Record) -> bool:
        document = None
        with suppress(ValueError):
            document = from_json(record.value or b"")
        return self._decoder.unwraps or is_from_connect(document, record.headers)

    def _is_from_source(self, record: Record) -> bool:
        document = None
        with suppress(ValueError, LookupError, TypeError):
            document, _ = unwrapped(self._decoder.decode(record, "value"))
        return is_from_source(document, dict(record.headers))

    def _key_of(self, record: Record) -> object:
        with suppress(ValueError):  # The record fails when it is read.
            key = as_data(self._decoder.decode(record, "key"))
            with suppress(ValueError, LookupError, TypeError):
                key, _ = unwrapped(key, reads_iso=True)  # A deserializer has parsed the envelope.
            return parsed_key(key, reads_iso=True)
        return None


def _schema_id(record: Record) -> bytes | None:
    return dict(record.headers).get(SCHEMA_IDS["key"])
