"""Decides on writes: each function refuses a request, or returns the records that carry it out."""

from __future__ import annotations

from collections.abc import Sequence
from dataclasses import replace
from typing import NamedTuple

from pabal._base.arguments import INT32
from pabal.registry._server import compatibility
from pabal.registry._server.catalog import HIGHEST_ID, LATEST, Catalog, Entry, Schema, Version
from pabal.registry._server.refusals import Code, Refusal, subject_not_found

_SOFT_DELETED = "was soft deleted.Set permanent=true to delete permanently"
_NOT_SOFT_DELETED = "was not deleted first before being permanently deleted"


class Change(NamedTuple):
    """Records to write, and the response once they are written."""

    response: object
    entries: Sequence[Entry] = ()


def register(
    catalog: Catalog, subject: str, schema: Schema, schema_id: int | None, number: int | None
) -> Change:
    """Add a schema to a subject, unless it is there. Only imports choose the id and the number."""
    as_sent = {"schema": schema.text}  # Clients cache the response, and expect their own form.
    schema = compatibility.accept(catalog, schema)
    candidates = [
        version
        for version in catalog.history(subject)
        if schema_id in (None, version.id) and number in (None, version.number)
    ]
    if existing := compatibility.find(catalog, schema, candidates):
        return Change(existing.to_json() | as_sent)
    _check_writable(catalog, subject)
    following = max(catalog.subjects.get(subject, [0])) + 1
    twin = next((one for one in catalog if one.schema.fingerprint == schema.fingerprint), None)
    if catalog.mode(subject) == "IMPORT":
        if schema_id is None:
            raise _wrong_mode(subject, "not in read-write mode; in mode IMPORT, give an id")
        _check_unused(catalog, subject, schema, schema_id, number)
    elif schema_id is not None:
        raise _wrong_mode(subject, "not in import mode; to choose an id, set the mode IMPORT")
    elif number not in (None, following):
        raise Refusal(
            Code.INVALID_SCHEMA,
            f"Version is not one more than previous version; give {following} or none",
        )
    elif problems := compatibility.problems(catalog, subject, schema):
        raise Refusal(
            Code.INCOMPATIBLE,
            "Schema being registered is incompatible with an earlier schema for subject "
            f'"{subject}", details: [{"; ".join(problems)}]',
        )
    else:
        schema_id = twin.id if twin else catalog.highest_id + 1
    guid = twin.guid if twin else schema.fingerprint
    version = Version(subject, number or following, schema_id, guid, schema)
    if max(version.id, version.number) > INT32:
        raise Refusal(Code.NOT_PERMITTED, f"no id or version is left: {INT32} was imported")
    return Change(version.to_json() | as_sent, [version.entry()])


def delete_version(catalog: Catalog, subject: str, number: int, *, permanent: bool) -> Change:
    """Soft-delete a version, or remove one that is soft-deleted."""
    _check_writable(catalog, subject)
    version = catalog.version(subject, number, deleted=permanent or number != LATEST)
    name = f"Subject '{subject}' Version {version.number}"
    if permanent and not version.is_deleted:
        raise Refusal(Code.VERSION_NOT_SOFT_DELETED, f"{name} {_NOT_SOFT_DELETED}")
    if version.is_deleted and not permanent:
        raise Refusal(Code.VERSION_SOFT_DELETED, f"{name} {_SOFT_DELETED}")
    _check_unreferenced(catalog, [version])
    if permanent:
        return Change(version.number, _removal(catalog, [version]))
    return Change(version.number, [replace(version, is_deleted=True).entry()])


def delete_subject(catalog: Catalog, subject: str, *, permanent: bool) -> Change:
    """Soft-delete a subject, or remove one that is soft-deleted. Both drop its settings."""
    _check_writable(catalog, subject)
    versions, live = catalog.versions(subject, deleted=True), catalog.history(subject)
    if permanent and live:
        raise Refusal(Code.SUBJECT_NOT_SOFT_DELETED, f"Subject '{subject}' {_NOT_SOFT_DELETED}")
    if not permanent and not live:
        raise Refusal(Code.SUBJECT_SOFT_DELETED, f"Subject '{subject}' {_SOFT_DELETED}")
    affected = versions if permanent else live
    _check_unreferenced(catalog, affected)
    entries = [
        Entry.of(keytype, subject, None)
        for keytype, settings in (("CONFIG", catalog.levels), ("MODE", catalog.modes))
        if subject in settings
    ]
    if permanent:
        entries += _removal(catalog, versions)
    else:
        up_to = {"subject": subject, "version": versions[-1].number}
        entries.append(Entry.of("DELETE_SUBJECT", subject, up_to))
    return Change([version.number for version in affected], entries)


def set_level(catalog: Catalog, subject: str | None, level: str) -> Change:
    """Set the compatibility level of a subject, or of the registry."""
    _check_writable(catalog, subject)
    entry = Entry.of("CONFIG", subject, {"compatibilityLevel": level})
    return Change({"compatibility": level}, [entry])


def reset_level(catalog: Catalog, subject: str | None) -> Change:
    """Remove a compatibility level, and respond with it."""
    _check_writable(catalog, subject)
    if subject is not None and subject not in catalog.levels:
        raise subject_not_found(subject)
    entry = Entry.of("CONFIG", subject, None)
    return Change({"compatibilityLevel": catalog.level(subject)}, [entry])


def set_mode(catalog: Catalog, subject: str | None, mode: str, *, force: bool) -> Change:
    """Set the mode of a subject, or of the registry."""
    has_schemas = any(subject in (None, one.subject) and not one.is_deleted for one in catalog)
    if mode == "IMPORT" and catalog.mode(subject) != mode and has_schemas and not force:
        raise Refusal(
            Code.NOT_PERMITTED,
            "Cannot import since found existing subjects; force=true imports all the same",
        )
    return Change({"mode": mode}, [Entry.of("MODE", subject, {"mode": mode})])


def reset_mode(catalog: Catalog, subject: str | None) -> Change:
    """Remove a mode, and respond with it."""
    if subject is not None and subject not in catalog.modes:
        raise subject_not_found(subject)
    return Change({"mode": catalog.mode(subject)}, [Entry.of("MODE", subject, None)])


def _removal(catalog: Catalog, versions: list[Version]) -> list[Entry]:
    tombstones = [Entry(version.entry().key, None) for version in versions]
    return [Entry.of("NOOP", HIGHEST_ID, {"id": catalog.highest_id}), *tombstones]


def _check_writable(catalog: Catalog, subject: str | None) -> None:
    if (mode := catalog.mode(subject)).startswith("READONLY"):
        raise _wrong_mode(subject, f"in read-only mode; it is {mode}")


def _check_unused(
    catalog: Catalog, subject: str, schema: Schema, schema_id: int, number: int | None
) -> None:
    for other in catalog:
        if other.id == schema_id and other.schema.fingerprint != schema.fingerprint:
            raise Refusal(
                Code.NOT_PERMITTED,
                f"Overwrite new schema with id {schema_id} in context . is not permitted. The id "
                f"belongs to {other}",
            )
        if other.id != schema_id and (other.subject, other.number) == (subject, number):
            raise Refusal(Code.NOT_PERMITTED, f"{other} exists with id {other.id}")


def _check_unreferenced(catalog: Catalog, versions: list[Version]) -> None:
    for version in versions:
        # A soft-deleted schema is still served by id, so its references must not be removed.
        for referrer in catalog.referrers(version, deleted=version.is_deleted):
            if referrer not in versions:
                key = f"magic=1,keytype=SCHEMA,subject={version.subject},version={version.number}"
                raise Refusal(
                    Code.REFERENCE_EXISTS,
                    f"One or more references exist to the schema {{{key}}}. "
                    f"Delete {referrer} first.",
                )


def _wrong_mode(subject: str | None, state: str) -> Refusal:
    scope = "The registry" if subject is None else f"Subject {subject} in context ."
    return Refusal(Code.NOT_PERMITTED, f"{scope} is {state}")
