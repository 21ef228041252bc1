"""Carries a schema to another registry, with its earlier versions and its references."""

from contextlib import suppress
from uuid import UUID

from pabal.registry._client import RegisteredSchema, RegistryClient, RegistryError

__all__ = ["carried"]


def carried(
    schema_id: int | UUID, source: RegistryClient, target: RegistryClient, old: str, new: str
) -> int:
    """Register a schema of one registry in another, and return its id there.

    A version of the subject ``old`` goes to the subject ``new``. Other subjects keep their names.
    """
    schema = source.schema(schema_id)
    subjects: list[str] = []
    with suppress(RegistryError):  # The user may have the right to look up ids only.
        if isinstance(schema_id, int):
            # Karapace lacks the route that lists only the subjects.
            versions = source.request("GET", f"/schemas/ids/{schema_id}/versions")
            subjects = [one["subject"] for one in versions]
    if subjects and old not in subjects:
        old = new = subjects[0]
    with suppress(RegistryError):
        # Records may come in any order, but the newest schema must end up as the latest.
        for version in range(1, _looked_up(schema, source, old).version or 1):
            with suppress(RegistryError):
                _registered(source.version(old, version), source, target, new)
    registered = _registered(schema, source, target, new)
    assert registered.id is not None
    return registered.id


def _looked_up(
    schema: RegisteredSchema, registry: RegistryClient, subject: str
) -> RegisteredSchema:
    kind, references = schema.schema_type, schema.references
    return registry.look_up(subject, schema.text, schema_type=kind, references=references)


def _registered(
    schema: RegisteredSchema, source: RegistryClient, target: RegistryClient, subject: str
) -> RegisteredSchema:
    references = {
        name: (own, _registered(source.version(own, at), source, target, own).version or -1)
        for name, (own, at) in schema.references.items()
    }
    kind = schema.schema_type
    target.register(subject, schema.text, schema_type=kind, references=references)
    # Not every registry responds to that with the version.
    return target.look_up(subject, schema.text, schema_type=kind, references=references)
