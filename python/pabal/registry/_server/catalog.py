"""The contents of a registry, and the records that they are replayed from.

The records have the keys and values that Confluent's registry and Karapace use.
"""

from __future__ import annotations

import contextlib
import hashlib
import json
import uuid
from collections.abc import Iterator, Mapping
from dataclasses import dataclass, field, replace
from functools import cached_property
from typing import Any, NamedTuple

from pabal._base.arguments import INT32, items, mapping_of, text, whole
from pabal.registry._server.refusals import Code, Refusal, subject_not_found

LEVELS = (
    "BACKWARD",
    "BACKWARD_TRANSITIVE",
    "FORWARD",
    "FORWARD_TRANSITIVE",
    "FULL",
    "FULL_TRANSITIVE",
    "NONE",
)
MODES = ("READWRITE", "READONLY", "READONLY_OVERRIDE", "IMPORT")
LATEST = -1
# The subject of a NOOP record, which other registries skip. It outlives deleted schemas, so that
# their ids are not used again.
HIGHEST_ID = "__highest_id"
# The subject of another one, with the topic's leader epoch when the ids last leapt ahead.
LEAP_EPOCH = "__leap_epoch"


class Entry(NamedTuple):
    """A record of the registry's topic. The value None deletes the key."""

    key: dict[str, Any]
    value: dict[str, Any] | None

    @classmethod
    def of(cls, keytype: str, subject: str | None, value: dict[str, Any] | None) -> Entry:
        """Return a record about a subject, or for None about the whole registry."""
        return cls({"keytype": keytype, "subject": subject, "magic": 0}, value)


class Reference(NamedTuple):
    """A version that a schema imports under ``name``."""

    name: str
    subject: str
    version: int


@dataclass(frozen=True)
class Schema:
    """The text of a schema, which need not be valid."""

    format: str
    text: str
    references: tuple[Reference, ...]

    @classmethod
    def from_json(cls, fields: Mapping[str, Any]) -> Schema:
        """Return the schema in a request or record; raises TypeError or ValueError."""
        listed = items(fields.get("references") or (), "references")
        references = tuple(
            Reference(
                text(one.get("name"), "a reference's name"),
                text(one.get("subject"), "a reference's subject"),
                whole(one.get("version"), "a reference's version", LATEST, INT32),
            )
            for one in (mapping_of(given, "name, subject and version") for given in listed)
        )
        kind = text(fields.get("schemaType") or "AVRO", "schemaType")
        return cls(kind, text(fields.get("schema"), "schema"), references)

    def to_json(self) -> dict[str, Any]:
        """Return the fields of a response or record. Old clients expect no type for Avro."""
        fields: dict[str, Any] = {"schema": self.text}
        if self.format != "AVRO":
            fields["schemaType"] = self.format
        if self.references:
            fields["references"] = [reference._asdict() for reference in self.references]
        return fields

    @cached_property
    def fingerprint(self) -> str:
        """A hash in the form of a UUID, which ignores the layout and key order of JSON."""
        content = self.text
        with contextlib.suppress(ValueError, RecursionError):
            content = json.dumps(json.loads(content), sort_keys=True)
        digest = hashlib.sha256(json.dumps([self.format, content, self.references]).encode())
        return str(uuid.UUID(bytes=digest.digest()[:16]))


@dataclass(frozen=True)
class Version:
    """A schema as a version of a subject."""

    subject: str
    number: int
    id: int
    guid: str
    schema: Schema
    is_deleted: bool = False

    def to_json(self) -> dict[str, Any]:
        """Return the fields of a response."""
        place = {"subject": self.subject, "version": self.number}
        return {**place, "id": self.id, "guid": self.guid, **self.schema.to_json()}

    def entry(self) -> Entry:
        """Return the record that stores this version."""
        key = {"keytype": "SCHEMA", "subject": self.subject, "version": self.number, "magic": 1}
        return Entry(key, {**self.to_json(), "deleted": self.is_deleted})

    def __str__(self) -> str:
        return f"version {self.number} of subject {self.subject!r}"


@dataclass
class Catalog:
    """The subjects and settings at one offset of the topic.

    Records are applied to a new `copy`, so requests read a catalog without a lock. Soft-deleted
    versions are found only with ``deleted=True``, and by id.
    """

    default_level: str
    subjects: dict[str, Mapping[int, Version]] = field(default_factory=dict)
    levels: dict[str | None, str] = field(default_factory=dict)  # None is the whole registry.
    modes: dict[str | None, str] = field(default_factory=dict)
    highest_id: int = 0
    leap_epoch: int = 0

    def copy(self) -> Catalog:
        """Return a catalog to which records can be applied."""
        return replace(
            self, subjects=dict(self.subjects), levels=dict(self.levels), modes=dict(self.modes)
        )

    def apply(self, entry: Entry) -> None:
        """Replay a record. A malformed one raises KeyError, TypeError or ValueError."""
        key = mapping_of(entry.key, "a key's fields")
        value = mapping_of(entry.value or {}, "a value's fields")
        subject = key.get("subject")
        match key["keytype"]:
            case "SCHEMA":
                self._put(text(subject, "subject"), whole(key["version"], "version"), value)
            case "DELETE_SUBJECT" if value and subject in self.subjects:
                self.subjects[subject] = {
                    number: replace(one, is_deleted=True) if number <= value["version"] else one
                    for number, one in self.subjects[subject].items()
                }
            case "CONFIG":
                _set(self.levels, subject, value.get("compatibilityLevel"), LEVELS)
            case "MODE":
                _set(self.modes, subject, value.get("mode"), MODES)
            case "NOOP" if value and subject == HIGHEST_ID:
                self.highest_id = max(self.highest_id, whole(value["id"], "id"))
            case "NOOP" if value and subject == LEAP_EPOCH:
                self.leap_epoch = max(self.leap_epoch, whole(value["epoch"], "epoch"))

    def _put(self, subject: str, number: int, value: Mapping[str, Any]) -> None:
        versions = dict(self.subjects.get(subject, {}))
        versions.pop(number, None)
        if value:
            schema_id = whole(value["id"], "id", 0, INT32)
            self.highest_id = max(self.highest_id, schema_id)
            schema = Schema.from_json(value)
            guid = text(value.get("guid") or schema.fingerprint, "guid")
            is_deleted = bool(value.get("deleted"))
            versions[number] = Version(subject, number, schema_id, guid, schema, is_deleted)
        if versions:
            self.subjects[subject] = versions
        else:
            self.subjects.pop(subject, None)

    def __iter__(self) -> Iterator[Version]:
        for versions in self.subjects.values():
            yield from versions.values()

    def history(self, subject: str, *, deleted: bool = False) -> list[Version]:
        """Return the versions of a subject, if any, oldest first."""
        versions = sorted(self.subjects.get(subject, {}).items())
        return [one for _, one in versions if deleted or not one.is_deleted]

    def versions(self, subject: str, *, deleted: bool = False) -> list[Version]:
        """Return the history of a subject that has to exist."""
        if versions := self.history(subject, deleted=deleted):
            return versions
        raise subject_not_found(subject)

    def version(self, subject: str, number: int, *, deleted: bool = False) -> Version:
        """Return the version with this number, or the `LATEST`."""
        for version in reversed(self.versions(subject, deleted=deleted)):
            if number in (version.number, LATEST):
                return version
        raise Refusal(Code.VERSION_NOT_FOUND, f"Version {number} not found.")

    def uses(self, schema_id: int | str) -> list[Version]:
        """Return the versions that have the schema with this id or GUID."""
        if versions := self._by_id.get(schema_id):
            return versions
        raise Refusal(Code.SCHEMA_NOT_FOUND, f"Schema {schema_id} not found")

    @cached_property
    def _by_id(self) -> dict[int | str, list[Version]]:
        index: dict[int | str, list[Version]] = {}
        for version in self:
            index.setdefault(version.id, []).append(version)
            index.setdefault(version.guid, []).append(version)
        return index

    def referrers(self, target: Version, *, deleted: bool = False) -> list[Version]:
        """Return the versions that import ``target``."""
        return [
            version
            for version in self
            if deleted or not version.is_deleted
            for _, subject, number in version.schema.references
            if (subject, number) == (target.subject, target.number)
        ]

    def level(self, subject: str | None) -> str:
        """Return the compatibility level that applies to a subject."""
        return self.levels.get(subject) or self.levels.get(None, self.default_level)

    def mode(self, subject: str | None) -> str:
        """Return the mode that applies to a subject."""
        overall = self.modes.get(None, "READWRITE")
        return overall if overall == "READONLY_OVERRIDE" else self.modes.get(subject, overall)


def _set(
    settings: dict[str | None, str], subject: str | None, value: Any, choices: tuple[str, ...]
) -> None:
    if value is None:
        settings.pop(subject, None)
    elif value in choices:
        settings[subject] = value
    else:
        raise ValueError(f"{value!r} is none of {', '.join(choices)}")
