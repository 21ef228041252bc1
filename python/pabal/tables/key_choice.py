"""The option ``key``: finds a key by its bytes, and by the value that a row shows for it."""

from __future__ import annotations

from typing import TYPE_CHECKING, Any
from uuid import UUID

from pabal._base.plurals import counted
from pabal._base.positions import ALL_TIMES
from pabal.consumer import Consumer
from pabal.records import Record
from pabal.search.filtering import Sieve, Sifted
from pabal.search.number_keys import forms_of, number_in
from pabal.tables.decoding import RowDecoder, parsed
from pabal.tables.encoding import as_data, key_bytes
from pabal.tables.options import ReadOptions, WaitOptions

if TYPE_CHECKING:
    from pabal.streams import Expr


def sieve_for(
    where: str | Expr | None, options: ReadOptions | WaitOptions, times: range = ALL_TIMES
) -> Sieve:
    """Return the sieve for a filter and the options. The core compares the keys if it can."""
    key, registry = as_data(options.get("key")), options.get("registry")
    is_decoded = registry or options.get("key_deserializer") or isinstance(key, dict | list)
    if key is not None and is_decoded:
        return _KeySieve(key, RowDecoder(options), Sieve(where, None, registry), times)
    wanted: Any = key if type(key) in (int, UUID) else key_bytes(key)
    return Sieve(where, wanted, registry, times=times)


class _KeySieve(Sieve):
    """Passes the records with one key on to another sieve."""

    def __init__(self, key: object, decoder: RowDecoder, rest: Sieve, times: range) -> None:
        super().__init__(times=times)
        self._key = key
        self._forms = {key_bytes(key)}
        if isinstance(key, int | UUID) and not isinstance(key, bool):
            self._forms.update(forms_of(key).values())
        self._rows = decoder
        self._rest = rest
        self._seems_several = False  # Records were seen, but none with the list as its key.
        self._is_found = False

    def poll(self, consumer: Consumer, timeout: float, stops: dict[int, int]) -> list[Sifted]:
        runs = super().poll(consumer, timeout, stops)
        return [run._replace(records=[*filter(self.matches, run.records)]) for run in runs]

    def matches(self, record: Record) -> bool:
        has_key = record.key in self._forms or self._shows_key(record)
        self._is_found |= has_key
        self._seems_several = isinstance(self._key, list) and not self._is_found
        return has_key and self._rest.matches(record)

    def findings(self) -> tuple[int, int, list[str]]:
        undecoded_count, incomparable_count, notes = self._rest.findings()
        if self._failure_count:
            keys = counted(self._failure_count, "key", commas=True)
            notes.append(f"Cannot decode {keys}; the first: {self._failure}")
        if self._seems_several:
            notes.append(
                'No record has the list as its key: for several keys, filter by key in ["a", "b"].'
            )
        return undecoded_count, incomparable_count, notes

    def misspellings(self) -> list[str]:
        return self._rest.misspellings()

    def _shows_key(self, record: Record) -> bool:
        try:
            shown = as_data(self._rows.decode(record, "key"))
        except ValueError as error:
            # A large number starts like the id of a schema.
            if self._rows.has_deserializer("key") or number_in(record.key or b"") is None:
                self._failure_count += 1
                self._failure = self._failure or str(error)
            return False
        if not isinstance(shown, str):
            return bool(shown == self._key)
        if isinstance(self._key, dict | list):
            return parsed(shown) == self._key
        return shown.encode(errors="surrogatepass") in self._forms
