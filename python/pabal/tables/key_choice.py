"""The option ``key``: finds a key by its value, however its writer has spelled it."""

from __future__ import annotations

import re
from typing import TYPE_CHECKING
from uuid import UUID

from pabal._core import RecordList
from pabal.records import Record
from pabal.rows.json_values import NUMBER
from pabal.rows.keys import is_key
from pabal.rows.registry_formats import SCHEMA_IDS
from pabal.search.declarations import layout_if_valid
from pabal.search.filtering import Sieve, condition_of
from pabal.search.number_keys import forms_of, number_in
from pabal.search.terms import KEY, Term, all_of, any_of, call, constant
from pabal.tables.decoding import RowDecoder
from pabal.tables.encoding import as_data, key_bytes
from pabal.tables.options import ReadOptions, WaitOptions

if TYPE_CHECKING:
    from pabal.streams import Expr


def sieve_for(
    topic: str, where: str | Expr | Term | None, options: ReadOptions | WaitOptions
) -> Sieve:
    """Return the sieve for a filter and the options."""
    if (key := as_data(options.get("key"))) is None:
        return Sieve(where, None, options.get("registry"), topic)
    return _KeySieve(topic, where, key, options)


class _KeySieve(Sieve):
    """The core drops the keys that cannot have the value, and Python compares the others."""

    def __init__(
        self,
        topic: str,
        where: str | Expr | Term | None,
        key: object,
        options: ReadOptions | WaitOptions,
    ) -> None:
        self._key = key
        self._forms = {key_bytes(key)}
        if isinstance(key, int | UUID) and not isinstance(key, bool):
            self._forms.update(forms_of(key).values())
        self._rows = RowDecoder(options)
        self._is_found = False
        conditions = [] if self._rows.has_deserializer("key") else [self._may_have_key()]
        conditions += [] if where is None else [condition_of(where)]
        super().__init__(all_of(conditions), None, options.get("registry"), topic)

    def matches(self, record: Record) -> bool:
        return super().matches(record) and self._has_key(record)

    def findings(self) -> tuple[int, int, list[str]]:
        undecoded_count, incomparable_count, notes = super().findings()
        if isinstance(self._key, list) and not self._is_found:
            notes.append(
                'No match has the list as its key: for several keys, filter by key in ["a", "b"].'
            )
        return undecoded_count, incomparable_count, notes

    def confirmed(self, taken: RecordList) -> RecordList:
        return taken.select(list(map(self._has_key, taken)))

    def _may_have_key(self) -> Term:
        def tests(function: str, *texts: str | bytes | None) -> list[Term]:
            return [call(function, KEY, constant(text)) for text in texts]

        key = self._key
        parts = key.values() if isinstance(key, dict) else key if isinstance(key, list) else [key]
        plain = " ".join(str(part) for part in parts if type(part) in (int, str))
        plain = re.sub(r"\.(\d*?)0+\b", r".\1", plain)  # A decimal may have fewer zeros.
        words = re.findall("[A-Za-z0-9]+", plain)  # No writer escapes these.
        spelled = tests("contains", *sorted(words, key=len, reverse=True)[:3])
        if type(key) in (int, str, bytes):
            spelled.insert(0, any_of(tests("starts_with", "{", "[", '"')))
        ways = [*tests("equal", *self._forms), all_of(spelled)]
        if NUMBER.fullmatch(number := plain.removesuffix(".")):
            ways += tests("equal", number)
            ways += tests("starts_with", number + ("0" if "." in number else ".0"))
        if self._rows.has_registry:
            has_id = call("maybe", call("has_header", value=SCHEMA_IDS["key"]))
            ways += [*tests("starts_with", b"\0", b"\1"), has_id]
        return any_of(ways)

    def _has_key(self, record: Record) -> bool:
        try:
            has_key = record.key in self._forms or is_key(
                self._key, as_data(self._rows.decode(record, "key")), layout_if_valid(record)
            )
        except ValueError as error:
            # A large number starts like the id of a schema.
            if self._rows.has_deserializer("key") or number_in(record.key or b"") is None:
                self.note_failure(error)
            return False
        self._is_found |= has_key
        return has_key
