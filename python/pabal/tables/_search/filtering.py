"""Polls a consumer, keeps the records that match, and counts what could not be judged."""

from __future__ import annotations

from collections.abc import Callable, Mapping
from typing import TYPE_CHECKING, NamedTuple

from pabal import _core
from pabal._base.guesses import nearest
from pabal._base.plurals import counted
from pabal._client.consuming.consumer import Consumer, poller_of
from pabal._client.serializing.serializers import (
    Deserializer,
    RegistryUnavailableError,
    SerializationError,
)
from pabal._keys.binary_numbers import number_in
from pabal._protocol.records import Record
from pabal.tables._search.field_paths import paths_into
from pabal.tables._search.misspellings import meant_name
from pabal.tables._search.terms import VALUE, FilterError, LateFieldError, Term, Word, walk

if TYPE_CHECKING:
    from pabal.registry._client import RegistryClient
    from pabal.tables._expressions.expr import Expr
    from pabal.tables._search.decoding import Part, RecordDecoder
    from pabal.tables._search.part_view import PartView

# Records of one poll. Fewer if Python decodes them, so that cancelling stays quick.
_MOST = 16_384
_MOST_DECODED = 5000
_POSITIONS = ("partition", "offset", "timestamp")
_SKIPPING = 'on_error="skip" leaves such records out'
_UNEXPECTED = (
    "an unexpected type, such as text where it needs a number, or an invalid or ambiguous time"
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

    matches: Callable[[Record], bool]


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
        self._words: list[Word] = []
        self._optional: set[str | bytes] = set()  # The fields that are compared with None.
        if where is None:
            return
        condition = condition_of(where)
        terms = list(walk(condition))
        self._words = [term for term in terms if isinstance(term, Word)]
        self._optional = {one._arguments[0]._value for one in terms if one._function == "is_null"}
        from pabal._rows.registry_formats import PARTS  # They load the formats.
        from pabal.tables._search.declarations import HEADERS, Declarations
        from pabal.tables._search.decoding import decoder_for
        from pabal.tables._search.part_view import PartView

        self._decoder = decoder_for(topic, registry)
        for part in PARTS:
            view = PartView(part, terms, self._decoder, (deserializers or {}).get(part))
            if Term(f"decoded_{part}") in terms:
                self._views[part] = view
                self._is_deserialized |= view.deserializer is not None
            if Term(f"decoded_{part}") in walk(condition, skips_shared=True):
                self._needed.add(part)
        describe = Declarations(terms, topic, self._decoder, self._is_deserialized)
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

    def check_records(self, *, skips: bool = False) -> None:
        """Raise an error if a record was misjudged, or could not be decoded unless it ``skips``."""
        if self._filter is None:
            return
        for name in self._filter.late_fields():
            error = LateFieldError(_ambiguity(name))
            error.name = name
            raise error
        if self._undecoded and isinstance(self._undecoded.__cause__, RegistryUnavailableError):
            raise self._undecoded.__cause__
        if skips:
            return
        if self._undecoded:
            raise self._undecoded
        if place := self._filter.first_undecodable:
            part = " or ".join(sorted(self._needed)) or "value"
            hint = "" if self._decoder else "Avro and Protobuf need registry=, and "
            reason = f"is not JSON that a filter can read; {hint}{_SKIPPING}"
            raise SerializationError(self._topic, part, reason, *place)

    def check_names(self) -> None:
        """Raise a `FilterError` for a name that no record has had, if it is plainly a mistake."""
        if self._filter is None:
            return
        texts = {None, *self._filter.text_fields()}
        words = {word._value for word in self._words if word.beside in texts}
        for kind, name, known in self._unseen():
            lack = f"no record that was read has the {kind} {name!r}"
            others = {*known, *(_POSITIONS if kind == "field" else ())} - {name}
            if name.encode() in self._optional:  # A list `errors` says nothing about `error`.
                others -= {f"{name}s", name.removesuffix("s")}
            if meant := meant_name(name, others):
                raise FilterError(
                    f"{lack}; did you mean {meant!r}? If the name is right, pass a function of a "
                    "row as the filter"
                )
            if kind == "field" and name.encode() in words:
                raise FilterError(
                    f'{lack}: put a text in quotes, as in "{name}", or write value.{name} for '
                    "the field"
                )

    def check(self, *, skips: bool = False) -> None:
        """Raise an error if the matches among all records that were read cannot be trusted."""
        self.check_records(skips=skips)
        self.check_names()
        if (
            self._filter
            and not (skips or self._filter.decided_count)
            and self._filter.findings()[0]
        ):
            raise FilterError(f"it cannot judge any record, because it meets {_UNEXPECTED}")

    def fault(self) -> str | None:
        """Return the error of `check`, for a reader that goes on."""
        try:
            self.check()
        except (ValueError, RegistryUnavailableError) as error:
            return str(error).removesuffix(_SKIPPING).removesuffix(", and ").removesuffix("; ")
        return None

    def findings(self) -> Findings:
        """Return why the filter may have missed a match so far."""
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
        notes += [f"The filter is ambiguous: {_ambiguity(n)}." for n in self._filter.late_fields()]
        return Findings(undecoded_count, incomparable_count, [*notes, *self._unseen_notes()])

    def _unseen(self) -> list[tuple[str, str, list[str]]]:
        """Return the fields and headers that no record has had, with the names in their place."""
        return [
            (
                "header" if is_header else "field",
                name.decode(errors="replace"),
                [one.decode(errors="replace") for one in others],
            )
            for is_header, name, others in (self._filter.findings()[2] if self._filter else ())
        ]

    def _unseen_notes(self) -> list[str]:
        from pabal._rows.decoding import is_envelope  # It loads the formats.

        notes = []
        for kind, name, others in self._unseen():
            known = {one.lower(): one for one in others}
            near = nearest(name.lower(), known)
            hint = f"; did you mean {known[near]!r}?" if near else "."
            if not near and kind == "field" and is_envelope(known):
                hint = "; unwrap=True filters the rows within these envelopes."
            elif not near and any(word._value == name.encode() for word in self._words):
                hint = f'. To compare with text, put it in quotes: "{name}".'
            notes.append(f"No record that was read has the {kind} {name!r}{hint}")
        return list(dict.fromkeys(notes))


def _ambiguity(name: str) -> str:
    return (
        f"only some records have a field {name!r}; write value.{name} for the field, or _{name} "
        f"for the record's {name.lstrip('_')}"
    )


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
        from pabal.tables._search import language

        return language.parse(where)
    from pabal.tables._search import expressions  # It loads all of Streams.

    return expressions.translate(where)


def fields_in(where: str | Expr | Term | None) -> set[str]:
    """Return the names of the value's fields that a filter reads, also of nested ones."""
    paths = [] if where is None else paths_into(VALUE, walk(condition_of(where)))
    return {step for path in paths for step in path if isinstance(step, str)}
