"""The option ``key`` of every reader: finds a key by its value, however its writer spelled it."""

import re
from collections.abc import Mapping
from contextlib import suppress
from typing import Any
from uuid import UUID

from pabal._base.notices import log_once
from pabal._client.serializing.key_bytes import key_bytes, key_data
from pabal._client.serializing.object_contents import as_data
from pabal._client.serializing.serializers import Deserializer
from pabal._core import RecordList
from pabal._keys.binary_numbers import forms_of
from pabal._keys.values import is_key, parsed_key
from pabal._protocol.records import Record
from pabal._rows.decoding import decode, key_text
from pabal._rows.json_values import NUMBER
from pabal._rows.protobuf_types import message_fields
from pabal._rows.registry_formats import SCHEMA_IDS, Part
from pabal.registry._client import RegistryClient, RegistryUnavailableError
from pabal.tables._search.declarations import layout_if_valid
from pabal.tables._search.filtering import Findings, Sieve, condition_of
from pabal.tables._search.terms import KEY, Term, all_of, any_of, call, constant
lazy from pabal.tables._expressions.expr import Expr


class KeySieve(Sieve):
    """The core drops the keys that cannot have the value, and Python compares the others.

    ``ignores_names`` also takes the keys that may replace a match, for ``latest=True``. With
    ``needs_registry``, an outage of the registry is an error instead of a finding.
    """

    def __init__(
        self,
        key: object,
        where: str | Expr | Term | None,
        registry: str | RegistryClient | None,
        topic: str,
        deserializers: Mapping[Part, Deserializer | None] | None = None,
        *,
        ignores_names: bool = False,
        needs_registry: bool = False,
    ) -> None:
        self._key = key_data(key)
        self._sought = [self._key]
        if ignores_names and isinstance(self._key, dict) and len(self._key) == 1:
            self._sought += self._key.values()  # Its tombstone may not name the field.
        # A NumPy time that was the field of a dict is spelled in its own unit.
        self._forms = set().union(*map(_bytes_of, [*self._sought, as_data(key)]))
        self._topic = topic
        self._deserializer = (deserializers or {}).get("key")
        self._ignores_names = ignores_names
        self._needs_registry = needs_registry
        # For each matching key: the names of its fields, or else whether it has quotes.
        self._found_shapes: set[frozenset[str] | bool] = set()
        ways = [*_tests("equal", *self._forms), *map(_may_spell, self._sought)]
        if registry is not None or topic.startswith("__"):
            has_id = call("maybe", call("has_header", value=SCHEMA_IDS["key"]))
            ways += [*_tests("starts_with", b"\0", b"\1"), has_id]
        conditions = [] if self._deserializer else [any_of(ways)]
        conditions += [] if where is None else [condition_of(where)]
        super().__init__(all_of(conditions), registry, topic, deserializers)

    def matches(self, record: Record) -> bool:
        return super().matches(record) and self._has_key(record)

    def findings(self) -> Findings:
        findings = super().findings()
        if isinstance(self._key, list) and not self._found_shapes:
            findings.notes.append(
                'No match has the list as its key: for several keys, filter by key in ["a", "b"].'
            )
        return findings

    def confirmed(self, taken: RecordList) -> RecordList:
        return taken.select(list(map(self._has_key, taken)))

    def _has_key(self, record: Record) -> bool:
        if record.key is None:
            return False
        if record.key in self._forms:
            self._found_shapes.add(False)
            has_key = True
        elif (key := self._key_if_equal(record, record.key)) is None:
            return False
        else:
            self._found_shapes.add(
                frozenset(key) if isinstance(key, dict) else record.key[:1] == b'"'
            )
            has_key = not self._is_number_outside_row(key, record)
        if self._ignores_names or isinstance(self._key, dict):
            return True
        if len(self._found_shapes) > 1 or not has_key:
            log_once(
                f"key= is ambiguous in {self._topic}, where this key has quotes or a named "
                'field: pass a dict such as {"id": 1} for that field, or bytes such as b"1" for '
                "exactly that key"
            )
        return has_key

    def _key_if_equal(self, record: Record, data: bytes) -> object:
        """Return the parsed key if it has the sought value, and otherwise None."""
        shown: Any = key_text(data)
        text = shown if shown.startswith('"') or "\\" in shown else None  # JSON's own spelling.
        try:
            if self._deserializer:
                shown, text = as_data(message_fields(self._deserializer(data))), None
            elif self._decoder and (decoded := self._decoder.decode(record, "key")):
                shown, text = as_data(decoded.shown), key_text(decoded.json)
        except Exception as error:  # A deserializer may raise anything.
            for cause in (error, error.__cause__) if self._needs_registry else ():
                if isinstance(cause, RegistryUnavailableError | ImportError):
                    raise cause from None
            self.note_failure(error, None if self._deserializer else data)
            return None
        are_texts = text and isinstance(self._key, str)
        if are_texts and parsed_key(text, keeps_quotes=False) == parsed_key(self._key):
            return text
        layout = layout_if_valid(record)
        is_equal = any(is_key(sought, shown, layout) for sought in self._sought)
        return parsed_key(shown) if is_equal else None

    def _is_number_outside_row(self, key: object, record: Record) -> bool:
        """The text "7" stands for ``{"id":7}`` only where ``id`` is a column, as in change data."""
        if not (isinstance(self._key, str) and isinstance(key, dict) and len(key) == 1):
            return False
        ((name, value),) = key.items()
        if not isinstance(value, int | float) or not (record.key or b"").startswith(b"{"):
            return False
        with suppress(ValueError):
            decoded = self._decoder.decode(record, "value") if self._decoder else None
            change = decode(None, decoded.json if decoded else record.value, record.headers)
            return not (change.row is None or name in change.row or name in change.layout.key)
        return True


def _bytes_of(key: object) -> set[bytes]:
    """Return a key as `pabal.Topic.write` spells it, and a number also as Java does."""
    forms = set() if (written := key_bytes(key)) is None else {written}
    if isinstance(key, int | UUID) and not isinstance(key, bool):
        forms.update(forms_of(key).values())
    return forms


def _tests(function: str, *texts: str | bytes) -> list[Term]:
    return [call(function, KEY, constant(text)) for text in texts]


def _may_spell(key: object) -> Term:
    """Return a condition that holds for each other text with the value of a key."""
    parts = key.values() if isinstance(key, dict) else key if isinstance(key, list) else [key]
    plain = " ".join(str(part) for part in parts if type(part) in (int, str))
    plain = re.sub(r"\.(\d*?)0+\b", r".\1", plain)  # A decimal may have fewer zeros.
    words = re.findall("[A-Za-z0-9]+", plain)  # No writer escapes these.
    words = sorted(words, key=len, reverse=True)[:3]
    spelled = _tests("contains", *words)
    for word in words:
        if re.fullmatch(r"\d{1,6}", word) and "." not in plain:  # 7 is also part of 170.
            spelled.append(call("matches", KEY, value=rf"(^|\D|\\u....){word}(\D|$)"))
    if type(key) in (int, str, bytes):
        spelled.insert(0, any_of(_tests("starts_with", "{", "[", '"')))
    ways = [all_of(spelled)]
    if NUMBER.fullmatch(number := plain.removesuffix(".")):
        ways += _tests("equal", number)
        ways += _tests("starts_with", number + ("0" if "." in number else ".0"))
    return any_of(ways)
