"""Parses schemas of any format, and compares them with the versions of a subject."""

from __future__ import annotations

from collections.abc import Callable, Iterator, Mapping
from contextlib import contextmanager, suppress
from dataclasses import replace
from functools import lru_cache
from typing import Any, Protocol

from pabal.registry._server.avro import AvroSchema
from pabal.registry._server.catalog import Catalog, Reference, Schema, Version
from pabal.registry._server.comparison import Incompatible
from pabal.registry._server.json_schema import JsonSchema
from pabal.registry._server.protobuf import ProtobufSchema
from pabal.registry._server.refusals import Code, Refusal


class Parsed(Protocol):
    """A valid schema."""

    canonical: str  # Equal for all spellings of the schema.

    @property
    def text(self) -> str:
        """The spelling to store."""
        ...

    def check_reads(self, writer: Any) -> None:
        """Raise `Incompatible` unless this schema reads all data of another of its format."""


# Each takes a text and the texts of its imports by name, every import after its own imports.
FORMATS: dict[str, Callable[[str, Mapping[str, str]], Parsed]] = {
    "AVRO": AvroSchema,
    "JSON": JsonSchema,
    "PROTOBUF": ProtobufSchema,
}


@contextmanager
def refusing_invalid(what: str) -> Iterator[None]:
    """Within this, errors of parsers become refusals."""
    try:
        yield
    except RecursionError:
        details = "it is nested too deeply"
    except ImportError as error:
        details = f"the registry lacks a library: {error}"
    except (TypeError, ValueError, Refusal) as error:
        details = str(error)
    else:
        return
    raise Refusal(Code.INVALID_SCHEMA, f"Invalid schema {what}, details: {details}")


def accept(catalog: Catalog, schema: Schema) -> Schema:
    """Validate a client's schema, and return it as it would be stored."""
    if schema.format not in FORMATS:
        raise Refusal(
            Code.INVALID_SCHEMA,
            f"Invalid schema type {schema.format}; schemaType must be one of {', '.join(FORMATS)}",
        )
    with refusing_invalid(f"of type {schema.format}"):
        references = tuple(_resolved(catalog, one) for one in schema.references)
    schema = replace(schema, references=references)
    return replace(schema, text=parse(catalog, schema).text)


def _resolved(catalog: Catalog, reference: Reference) -> Reference:
    """A reference may name the latest version."""
    _, subject, number = reference
    try:
        return reference._replace(version=catalog.version(subject, number).number)
    except Refusal:
        raise ValueError(
            f'No schema reference found for subject "{subject}" and version {number}'
        ) from None


def parse(catalog: Catalog, schema: Schema) -> Parsed:
    """Parse a schema together with all that it imports."""
    imports: dict[str, str] = {}

    def collect(importer: Schema) -> None:
        for name, subject, number in importer.references:
            version = catalog.version(subject, number, deleted=True)
            if version.schema.format != schema.format:
                raise ValueError(f"it refers to {version}, which is {version.schema.format}")
            if name not in imports:
                collect(version.schema)
                imports[name] = version.schema.text

    with refusing_invalid(f"of type {schema.format}"):
        if schema.format not in FORMATS:
            raise ValueError(f"schemaType must be one of {', '.join(FORMATS)}")
        collect(schema)
        return _parse(schema.format, schema.text, tuple(imports.items()))


@lru_cache(maxsize=256)
def _parse(kind: str, text: str, imports: tuple[tuple[str, str], ...]) -> Parsed:
    return FORMATS[kind](text, dict(imports))


def find(catalog: Catalog, schema: Schema, versions: list[Version]) -> Version | None:
    """Return the version that has this schema, however it is spelled."""
    for version in reversed(versions):
        if version.schema.fingerprint == schema.fingerprint:
            return version
    canonical = parse(catalog, schema).canonical
    for version in reversed(versions):
        other = version.schema
        if other.format == schema.format and set(other.references) == set(schema.references):
            with suppress(Refusal):  # Another registry may have stored an invalid schema.
                if parse(catalog, other).canonical == canonical:
                    return version
    return None


def problems(
    catalog: Catalog, subject: str, schema: Schema, against: Version | None = None
) -> list[str]:
    """Return why a schema breaks the subject's compatibility level; nothing if it keeps it."""
    level = catalog.level(subject)
    if level == "NONE":
        return []
    history = [against] if against else catalog.history(subject)
    for version in reversed(history if level.endswith("_TRANSITIVE") else history[-1:]):
        with refusing_invalid(f"in the comparison with {version}"):
            reasons = list(_reasons(catalog, schema, version.schema, level))
        if reasons:
            return [f"the schema is incompatible with {version} at level {level}", *reasons]
    return []


def _reasons(catalog: Catalog, new: Schema, old: Schema, level: str) -> Iterator[str]:
    if new.format != old.format:
        yield f"the type changed from {old.format} to {new.format}"
        return
    for direction, reader, writer, failure in (
        ("BACKWARD", new, old, "the new schema cannot read old data"),
        ("FORWARD", old, new, "the old schema cannot read new data"),
    ):
        if level.startswith((direction, "FULL")):
            try:
                parse(catalog, reader).check_reads(parse(catalog, writer))
            except Incompatible as reason:
                yield f"{failure}: {reason}"
