"""Polls a consumer, keeps the records that match, and counts what could not be judged."""

from __future__ import annotations

from typing import TYPE_CHECKING, NamedTuple
from uuid import UUID

from pabal import _core
from pabal._base.guesses import nearest
from pabal._base.plurals import counted
from pabal._base.positions import ALL_TIMES
from pabal.consumer import Consumer, poller_of
from pabal.records import Record
from pabal.search.number_keys import forms_of, number_in
from pabal.search.terms import KEY, FilterError, Term, call, constant
from pabal.serializers import RegistryUnavailableError

if TYPE_CHECKING:
    from pabal.registry_client import RegistryClient
    from pabal.search.decoding import Part, RecordDecoder
    from pabal.streams import Expr

# Records of one poll. Fewer if Python decodes them, so that cancelling stays quick.
_MOST = 50_000
_MOST_DECODED = 5000


class Sifted(NamedTuple):
    """The matches among consecutive records of a partition."""

    partition: int
    first_timestamp: int
    last_timestamp: int
    records: list[Record]


class Sieve:
    """A filter with its counts, for one thread."""

    def __init__(
        self,
        where: str | Expr | None = None,
        key: str | bytes | int | UUID | None = None,
        registry: str | RegistryClient | None = None,
        topic: str = "",
        times: range = ALL_TIMES,
    ) -> None:
        self._times = times
        self.read_count = 0
        self.read_bytes = 0
        self._filter: _core.FilteringSieve | None = None
        self._decoder: RecordDecoder | None = None
        self._failure_count = 0
        self._failure = ""
        if where is None and key is None:
            return
        condition = _condition(where, key)
        if registry is not None or topic.startswith("__"):
            from pabal.search.decoding import decoder_for

            self._decoder, self._parts = decoder_for(topic, registry), _decoded_parts(condition)
        try:
            self._filter = _core.FilteringSieve(condition, self._decoder is not None)
        except ValueError as error:
            raise FilterError(str(error)) from None

    def poll(self, consumer: Consumer, timeout: float, stops: dict[int, int]) -> list[Sifted]:
        """Return the next matches below the offsets in ``stops``. The consumer has no group."""
        most = _MOST if self._decoder is None else _MOST_DECODED
        sieve = self._filter or _core.RecordSieve()
        runs = poller_of(consumer).core.sift(timeout, most, sieve, stops)
        found = []
        for partition, count, size, first_timestamp, last_timestamp, taken in runs:
            self.read_count += count
            self.read_bytes += size
            records = taken if self._decoder is None else [*filter(self.matches, taken)]
            if self._times != ALL_TIMES:
                records = [one for one in records if one.timestamp in self._times]
            found.append(Sifted(partition, first_timestamp, last_timestamp, records))
        return found

    def matches(self, record: Record) -> bool:
        """Return whether a record matches."""
        return self._filter is None or self._filter.matches(
            record, self._decoded(record, "key"), self._decoded(record, "value")
        )

    def _decoded(self, record: Record, part: Part) -> bytes | None:
        if self._decoder is None or part not in self._parts:
            return None
        try:
            if decoded := self._decoder.decode(record, part):
                return decoded.json
        except ValueError as error:
            # A large number starts like the id of a schema.
            is_number = part == "key" and number_in(record.key or b"") is not None
            if not is_number or isinstance(error.__cause__, RegistryUnavailableError):
                self._failure_count += 1
                self._failure = self._failure or str(error)
        data: bytes | None = getattr(record, part)
        return data

    def findings(self) -> tuple[int, int, list[str]]:
        """Return the numbers of undecoded and incomparable records, and sentences about them."""
        if self._filter is None:
            return 0, 0, []
        incomparable_count, undecoded_count, _ = self._filter.findings()
        notes = []
        if undecoded_count:
            hint = "" if self._decoder else " Avro and Protobuf need a schema registry."
            notes.append(f"Skipped {_records(undecoded_count)} without valid JSON.{hint}")
        if self._failure_count:
            parts = counted(self._failure_count, "key or value", "keys or values", commas=True)
            notes.append(f"Cannot decode {parts}; the first: {self._failure}")
        if incomparable_count:
            notes.append(
                f"Skipped {_records(incomparable_count)} in which the filter met an unexpected "
                "type, such as text where it needs a number."
            )
        return undecoded_count, incomparable_count, [*notes, *self._unseen()]

    def misspellings(self) -> list[str]:
        """Return the findings about names that no record has, though some have a similar one."""
        return [note for note, has_similar in self._unseen().items() if has_similar]

    def _unseen(self) -> dict[str, bool]:
        if self._filter is None:
            return {}
        notes = {}
        for is_header, name, others in self._filter.findings()[2]:
            sought = name.decode(errors="replace")
            known = {one.decode(errors="replace").lower(): one for one in others}
            near = nearest(sought.lower(), known)
            hint = f"; did you mean {known[near].decode(errors='replace')!r}?" if near else "."
            kind = "header" if is_header else "field"
            notes[f"No record that was read has the {kind} {sought!r}{hint}"] = bool(near)
        return notes


def _records(count: int) -> str:
    return counted(count, "record", commas=True)


def _condition(where: str | Expr | None, key: str | bytes | int | UUID | None) -> Term:
    from pabal.search import language, terms

    conditions = []
    if isinstance(key, str):
        conditions.append(terms.compare("equal", KEY, constant(key)))
    elif isinstance(key, bytes):
        conditions.append(call("equal", KEY, constant(key)))
    elif isinstance(key, int | UUID) and not isinstance(key, bool):
        binary = (call("equal", KEY, constant(one)) for one in forms_of(key).values())
        conditions.append(call("any", *binary, terms.compare("equal", KEY, constant(str(key)))))
    elif key is not None:
        raise TypeError(f"key must be a str, bytes, an int or a UUID, not {type(key).__name__}")
    if isinstance(where, str):
        conditions.append(language.parse(where))
    elif where is not None:
        from pabal.search import expressions  # It loads all of Streams.

        conditions.append(expressions.translate(where))
    return call("all", *conditions)


def _decoded_parts(term: Term) -> set[str]:
    if term._function.startswith("decoded_"):
        return {term._function.removeprefix("decoded_")}
    return {part for operand in term._arguments for part in _decoded_parts(operand)}
