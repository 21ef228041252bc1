"""Polls a consumer, keeps the records that match, and counts what could not be judged."""

from collections.abc import Callable, Mapping
from itertools import chain
from typing import NamedTuple

from pabal import _core
from pabal._base.plurals import counted
from pabal._client.consuming.consumer import Consumer, poller_of
from pabal._client.serializing.serializers import (
    Deserializer,
    RegistryUnavailableError,
    SerializationError,
)
lazy from pabal._keys.binary_numbers import number_in
lazy from pabal._protocol.records import Record
lazy from pabal._rows.registry_formats import PARTS
lazy from pabal.registry._client import RegistryClient
lazy from pabal.tables._expressions.expr import Expr
lazy from pabal.tables._search import expressions, language
lazy from pabal.tables._search.absent_names import AbsentNames, Unseen
lazy from pabal.tables._search.declarations import HEADERS, Declarations
lazy from pabal.tables._search.decoding import Part, RecordDecoder, decoder_for
lazy from pabal.tables._search.field_paths import paths_into
lazy from pabal.tables._search.part_view import PartView
lazy from pabal.tables._search.terms import VALUE, FilterError, Term, walk

# Records of one poll. Fewer if Python decodes them, so that cancelling stays quick.
_MOST = 16_384
_MOST_DECODED = 5000
_SKIPPING = 'on_error="skip" leaves such records out'
_UNEXPECTED = (
    "an unexpected type, such as text in place of a number, or an invalid or ambiguous time"
)

Rewrite = Callable[[_core.RecordList], _core.RecordList]


class Sifted(NamedTuple):
    """The matches among consecutive records of a partition."""

    partition: int
    first_timestamp: int
    last_timestamp: int
    records: _core.RecordList


class RecordTest(NamedTuple):
    """A filter that Python judges. Unlike a user's function, it gets undecoded records."""

    matches: "Callable[[Record], bool]"


class Findings(NamedTuple):
    """The records that a filter could not judge, and the sentences that tell the user."""

    undecoded_count: int
    incomparable_count: int
    notes: list[str]


class Sieve:
    """A filter with its counts, for one thread. ``deserializers`` are those of its reader."""

    def __init__(
        self,
        where: str | Expr | Term | None = None,
        registry: str | RegistryClient | None = None,
        topic: str = "",
        deserializers: Mapping[Part, Deserializer | None] | None = None,
    ) -> None:
        self.read_count = 0
        self.read_bytes = 0
        self.test: RecordTest | None = None  # `poll` applies it last.
        self._filter: _core.FilteringSieve | None = None
        self._decoder: RecordDecoder | None = None
        self._views: dict[Part, PartView] = {}
        self._is_deserialized = False  # Then each record passes through Python.
        self._topic = topic
        self._needed: set[Part] = set()  # The parts that the filter cannot do without.
        self._undecoded: ValueError | None = None  # The first of these that failed.
        self._failure_count = 0
        self._failure = ""
        self._core = _core.RecordSieve()
        self._admission: _core.RecordSieve | None = None  # It comes before the rewrites, if any.
        self._rewrites: list[Rewrite] = []
        self._returns_stored = False
        if where is None:
            return
        condition = condition_of(where)
        terms = list(walk(condition))
        self._decoder = decoder_for(topic, registry)
        for part in PARTS:
            view = PartView(part, terms, self._decoder, (deserializers or {}).get(part))
            if Term(f"decoded_{part}") in terms:
                self._views[part] = view
                self._is_deserialized |= view.deserializer is not None
            if Term(f"decoded_{part}") in walk(condition, skips_shared=True):
                self._needed.add(part)
        describe = Declarations(terms, topic, self._decoder, self._is_deserialized)
        self._names = AbsentNames(condition, describe.known_fields)
        is_decoded = self._decoder is not None or self._is_deserialized
        try:
            self._filter = _core.FilteringSieve(condition, is_decoded, HEADERS, describe)
        except ValueError as error:
            raise FilterError(str(error)) from None
        if not self._is_deserialized:
            self._core = self._filter

    def rewrite(self, step: Rewrite, *, returns_stored: bool = False) -> None:
        """Let `poll` judge what a further step makes of the records. Call it before `restrict`."""
        self._admission = _core.RecordSieve()
        self._rewrites.append(step)
        self._returns_stored = returns_stored

    def restrict(self, times: range, offsets: _core.OffsetSet | None = None) -> None:
        """Let `poll` judge only the records with these timestamps and offsets."""
        (self._admission or self._core).restrict(times.start, times.stop - 1, offsets)

    @property
    def admitted_count(self) -> int:
        """How many records were within these restrictions."""
        return (self._admission or self._core).admitted_count

    def poll(self, consumer: Consumer, timeout: float) -> list[Sifted]:
        """Return the next matches. The consumer has no group."""
        most = _MOST if self._decoder is None and self.test is None else _MOST_DECODED
        runs = poller_of(consumer).core.sift(timeout, most, self._admission or self._core)
        found = []
        for partition, count, size, first_timestamp, last_timestamp, stored in runs:
            taken = self._rewritten(stored) if self._rewrites else stored
            self.read_count += count
            self.read_bytes += size
            if self._is_deserialized or (self._filter and self._filter.encoded_count):
                records = taken.select(list(map(self.matches, taken)))
            else:
                records = self.confirmed(taken)
            if self.test is not None:
                records = records.select(list(map(self.test.matches, records)))
            if self._returns_stored:
                records = _at_offsets_of(records, stored)
            found.append(Sifted(partition, first_timestamp, last_timestamp, records))
        return found

    def _rewritten(self, records: _core.RecordList) -> _core.RecordList:
        for step in self._rewrites:
            records = step(records)
        return self._core.among(records) if self._filter else records

    def confirmed(self, taken: _core.RecordList) -> _core.RecordList:
        """Return those that match, of the records that meet the condition in the core."""
        return taken

    def matches(self, record: Record) -> bool:
        """Return whether a record matches."""
        return self._filter is None or self._filter.matches(
            record, self._decoded(record, "key"), self._decoded(record, "value")
        )

    def _decoded(self, record: Record, part: Part) -> bytes | None:
        try:
            return self._views[part].json(record) if part in self._views else None
        except ValueError as error:
            is_number = part == "key" and _is_number(record.key, error)
            if part in self._needed and not is_number:
                self.note_failure(error)
                self._undecoded = self._undecoded or self._refusal(record, part, error)
        data: bytes | None = getattr(record, part)
        return data

    def _refusal(self, record: Record, part: Part, error: ValueError) -> SerializationError:
        reason = f"cannot be deserialized: {error}; {_SKIPPING}"
        refusal = SerializationError(record.topic, part, reason, record.partition, record.offset)
        refusal.__cause__ = error.__cause__
        return refusal

    def note_failure(self, error: Exception, key: bytes | None = None) -> None:
        """Count what could not be decoded, unless it is a ``key`` with a number in binary form."""
        if not _is_number(key, error):
            self._failure_count += 1
            self._failure = self._failure or str(error)

    def check_registry(self) -> None:
        """Raise the error of a registry that could not be reached."""
        if self._undecoded and isinstance(self._undecoded.__cause__, RegistryUnavailableError):
            raise self._undecoded.__cause__

    def check_records(self, *, skips: bool = False) -> None:
        """Raise an error if a record was misjudged, or could not be judged unless it ``skips``."""
        self.check_registry()
        for reason in self._ambiguities():
            raise FilterError(reason)
        if self._filter is None or skips:
            return
        if self._undecoded:
            raise self._undecoded
        if place := self._filter.first_undecodable:
            part = " or ".join(sorted(self._needed)) or "value"
            hint = "" if self._decoder else "Avro and Protobuf need registry=, and "
            reason = f"is not JSON that a filter can read; {hint}{_SKIPPING}"
            raise SerializationError(self._topic, part, reason, *place)
        if place := self._filter.first_incomparable:
            record = f"offset {place[1]} of partition {place[0]}"
            raise FilterError(f"it cannot judge {record}, which has {_UNEXPECTED}; {_SKIPPING}")

    def check_names(self) -> None:
        """Raise a `FilterError` for a name that none of the records has had."""
        for absent in self.absent_names():
            raise FilterError(self._names.describe(absent))

    def check(self, *, skips: bool = False) -> None:
        """Raise an error if the filter may have missed or misjudged a record that was read."""
        self.check_records(skips=skips)
        self.check_names()

    def doubt(self) -> FilterError | None:
        """Return the error of `check` if it also means that a match so far may be wrong."""
        causes = (one for one in self._unseen() if self._names.causes_matches(one))
        absent = (self._names.describe(one) for one in causes if self._names.is_mistake(one))
        return next(map(FilterError, chain(self._ambiguities(), absent)), None)

    def absent_names(self) -> list[Unseen]:
        """Return the names that no record has had so far, although one has to."""
        return [one for one in self._unseen() if self._names.is_mistake(one)]

    def fault(self, *, skips: bool = False, has_read_all: bool = True) -> str | None:
        """Return the error of `check`, for a reader that goes on."""
        try:
            self.check_records(skips=skips)
            if has_read_all or self.doubt():
                self.check_names()
        except (ValueError, RegistryUnavailableError) as error:
            return str(error).removesuffix(_SKIPPING).removesuffix(", and ").removesuffix("; ")
        return None

    def findings(self) -> Findings:
        """Return the records that the filter has skipped so far."""
        if self._filter is None:
            return Findings(0, 0, [])
        incomparable_count, undecoded_count, _ = self._filter.findings()
        notes = []
        if undecoded_count:
            hint = "" if self._decoder else " Avro and Protobuf need a schema registry."
            notes.append(f"Skipped {_records(undecoded_count)} without valid JSON.{hint}")
        if self._failure_count:
            parts = counted(self._failure_count, "key or value", "keys or values", commas=True)
            notes.append(f"Cannot decode {parts}; the first: {self._failure}")
        if incomparable_count:
            skipped = _records(incomparable_count)
            notes.append(f"Skipped {skipped} in which the filter met {_UNEXPECTED}.")
        return Findings(undecoded_count, incomparable_count, notes)

    def name_notes(self) -> list[str]:
        """Return a sentence for each name that is ambiguous or absent so far."""
        reasons = self._ambiguities() + [self._names.describe(one) for one in self.absent_names()]
        return [f"{reason[0].upper()}{reason[1:]}." for reason in dict.fromkeys(reasons)]

    def _unseen(self) -> list[Unseen]:
        return [
            Unseen(
                "header" if is_header else "field",
                name.decode(errors="replace"),
                [one.decode(errors="replace") for one in others],
            )
            for is_header, name, others in (self._filter.findings()[2] if self._filter else ())
        ]

    def _ambiguities(self) -> list[str]:
        return [
            f"only some records have a field {name!r}; write value.{name} for the field, or "
            f"_{name} for the record's {name.lstrip('_')}"
            for name in (self._filter.ambiguous_names() if self._filter else ())
        ]


def _is_number(key: bytes | None, error: Exception) -> bool:
    """Return whether a key is a number in binary form, which may start like a schema's id."""
    is_outage = isinstance(error.__cause__, RegistryUnavailableError)
    return number_in(key or b"") is not None and not is_outage


def _at_offsets_of(matches: _core.RecordList, stored: _core.RecordList) -> _core.RecordList:
    """Return copies of the stored records of one partition that have become these matches."""
    if not (offsets := {record.offset for record in matches}):
        return matches
    return _core.RecordSieve().among(stored.select([record.offset in offsets for record in stored]))


def _records(count: int) -> str:
    return counted(count, "record", commas=True)


def condition_of(where: str | Expr | Term) -> Term:
    """Return the condition of a filter, or raise a `FilterError`."""
    if isinstance(where, Term):
        return where
    if isinstance(where, str):
        return language.parse(where)
    return expressions.translate(where)


def fields_in(where: str | Expr | Term | None) -> set[str]:
    """Return the names of the value's fields that a filter reads, also of nested ones."""
    paths = [] if where is None else paths_into(VALUE, walk(condition_of(where)))
    return {step for path in paths for step in path if isinstance(step, str)}
