"""The subjects of the schema registry that the console was given, and their versions."""

from collections.abc import Iterator
from contextlib import contextmanager
from typing import NamedTuple
from urllib.parse import quote

from pabal._console.markup.elements import Child, tag
from pabal._console.markup.forms import copy_button
from pabal._console.markup.parts import badge, empty, facts, link, muted, notice
from pabal._console.markup.record_views import MOST_SHOWN, view_of_bytes
from pabal._console.markup.tables import Column, table
from pabal._console.page_request import Visit, address
from pabal._console.pages.frame import Page
from pabal._console.watch import Reading, subject
from pabal.errors import PabalError
from pabal.registry._client import RegisteredSchema, RegistryClient, RegistryError

__all__ = ["ROUTES"]

_FORMATS = {"AVRO": "Avro", "JSON": "JSON Schema", "PROTOBUF": "Protobuf"}
_LEVELS = {
    "BACKWARD": "readers with a new version can read the records of {}",
    "FORWARD": "the records of a new version can be read with {}",
    "FULL": "a new version and {} can read each other's records",
    "NONE": "new versions are not checked",
}


class _Latest(NamedTuple):
    format: str | None = None
    version: int | None = None
    id: int | None = None


@contextmanager
def _registry(reading: Reading) -> Iterator[RegistryClient]:
    assert reading.source.registry is not None
    try:
        yield reading.source.registry
    except (KeyError, TypeError, AttributeError) as error:
        raise PabalError(f"the schema registry's response is not as expected: {error!r}") from None


@subject(every=5.0)
def _subjects(reading: Reading) -> list[str]:
    with _registry(reading) as registry:
        return sorted(map(str.__str__, registry.request("GET", "/subjects")))


@subject(every=20.0)
def _latest(reading: Reading) -> dict[str, _Latest]:
    """One request for all subjects, which not every registry serves."""
    with _registry(reading) as registry:
        return {
            one["subject"]: _Latest(
                _format(one.get("schemaType") or "AVRO"), int(one["version"]), int(one["id"])
            )
            for one in registry.request("GET", "/schemas?latestOnly=true")
        }


@subject(every=5.0)
def _versions(reading: Reading, name: str) -> list[int]:
    with _registry(reading) as registry:
        return sorted(map(int, registry.request("GET", f"/subjects/{quote(name, '')}/versions")))


@subject(every=30.0)
def _schema(reading: Reading, name: str, version: int) -> RegisteredSchema:
    with _registry(reading) as registry:
        return registry.version(name, version)


@subject(every=20.0)
def _level(reading: Reading, name: str) -> str:
    with _registry(reading) as registry:
        try:
            found = registry.request("GET", f"/config/{quote(name, '')}?defaultToGlobal=true")
        except RegistryError as error:
            if error.status != 404:
                raise
            found = registry.request("GET", "/config")  # Older registries ignore that parameter.
        return str(found["compatibilityLevel"])


def schemas(visit: Visit) -> Page:
    """Return the list of subjects."""
    return Page("Schemas", [_without_registry(visit) or visit.panel("", lambda: _list(visit))])


def _without_registry(visit: Visit) -> list[Child]:
    if visit.source.registry is not None:
        return []
    advice = empty(
        "This console has no schema registry. To see subjects and to decode Avro and Protobuf, ",
        ("start it with ", tag("code", "--registry URL"), ", or in Python with "),
        (tag("code", "registry=URL"), "."),
    )
    return [visit.panel("", lambda: advice)]


def _list(visit: Visit) -> Child:
    names, seen = visit.get(_subjects), visit.peek(_latest)

    def latest(name: str) -> _Latest:
        return (seen.value or {}).get(name, _Latest())

    columns: list[Column[str]] = [
        Column("Subject", lambda name: name, lambda name: link(name, address("schemas", name))),
        Column("Format", lambda name: latest(name).format),
        Column("Latest version", lambda name: latest(name).version, is_number=True),
        Column("Id", lambda name: latest(name).id, is_number=True),
    ]
    none = "The registry has no subjects. A serializer adds one when it sends its first record."
    return [
        table(visit, "subjects", names, columns, if_empty=none, find=str),
        bool(names and seen.error)
        and empty(f"Formats and versions are on each subject's page only: {seen.error}"),
    ]


def one_subject(visit: Visit, name: str) -> Page:
    """Return the page of a subject, with its latest version or the one in the address."""
    if missing := _without_registry(visit):
        return Page(name, missing)
    text = visit.panel("", lambda: _text(visit, name), kind="main record")
    has_versions = visit.peek(_versions, name).value
    about = [visit.panel("Subject", lambda: _about(visit, name), kind="side")]
    return Page(name, [text, about if has_versions else None])


def _chosen(visit: Visit, name: str) -> int:
    versions = visit.get(_versions, name)
    if not versions:
        raise ValueError(f"subject {name} has no versions")
    asked = visit.query.get("version", str(versions[-1]))
    if asked not in map(str, versions):
        raise ValueError(f"subject {name} has no version {asked}; the latest is {versions[-1]}")
    return int(asked)


def _text(visit: Visit, name: str) -> Child:
    version = _chosen(visit, name)
    schema = visit.get(_schema, name, version)
    data = schema.text.encode(errors="backslashreplace")
    imports = {
        path: link(f"{other}, version {number}", address("schemas", other, version=number))
        for path, (other, number) in schema.references.items()
    }
    return [
        tag(
            "div",
            tag("h2", f"Version {version}"),
            badge("plain", _format(schema.schema_type)),
            schema.id is not None and badge("plain", f"id {schema.id}"),
            copy_button("Copy", schema.text),
            class_="row heading",
        ),
        view_of_bytes(data).block(),
        len(data) > MOST_SHOWN and notice("info", "This is the first 64 KiB. Copy takes all."),
        [tag("h3", "References"), facts(imports)] if imports else None,
    ]


def _about(visit: Visit, name: str) -> Child:
    versions = visit.get(_versions, name)
    shown = visit.query.get("version") or "".join(map(str, versions[-1:]))
    choices = (
        tag("a", one, href=visit.here(version=one), aria_current=str(one) == shown and "page")
        for one in versions
    )
    level = visit.peek(_level, name)
    return facts(
        {
            "Versions": tag("nav", choices, class_="versions", aria_label="Versions"),
            "Compatibility": _level_text(level.value)
            if level.value
            else muted(str(level.error or "Reading…")),
        }
    )


def _level_text(level: str) -> Child:
    others = "all earlier ones" if level.endswith("_TRANSITIVE") else "the one before"
    meaning = _LEVELS.get(level.removesuffix("_TRANSITIVE"))
    return [level, meaning and tag("p", meaning.format(others).capitalize() + ".", class_="muted")]


def _format(schema_type: str) -> str:
    return _FORMATS.get(schema_type, schema_type)


ROUTES = {"schemas": schemas, "schemas/{name}": one_subject}
