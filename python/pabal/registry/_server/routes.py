"""The REST interface: turns requests into queries and changes of the catalog."""

from __future__ import annotations

import re
from collections.abc import Callable, Mapping
from functools import partial
from typing import Any, TypeVar

from pabal._base.arguments import INT32, whole
from pabal._http.server import HttpError, Request, Route
from pabal.registry._server import changes, compatibility
from pabal.registry._server.catalog import LATEST, LEVELS, MODES, Catalog, Schema, Version
from pabal.registry._server.changes import Change
from pabal.registry._server.refusals import Code, Refusal
from pabal.registry._server.store import Store

T = TypeVar("T")

_SUBJECT = "/subjects/{subject}"
_VERSION = "/subjects/{subject}/versions/{version}"
_INVALID_CHOICE = {
    Code.INVALID_LEVEL: "Invalid compatibility level. Valid values are none, backward, forward, "
    "full, backward_transitive, forward_transitive, and full_transitive",
    Code.INVALID_MODE: "Invalid mode. Valid values are READWRITE, READONLY, IMPORT and "
    "READONLY_OVERRIDE.",
}


def routes(store: Store) -> list[Route]:
    """Return the routes of a registry."""

    def route(run: Callable[..., object], method: str, path: str, serve: Any) -> Route:
        def handle(request: Request, **names: str) -> object:
            try:
                return run(partial(serve, request, **names))
            except Refusal as error:
                raise _reworded(error, serve) from None

        return Route(method, path, handle)

    read, write = partial(route, store.read), partial(route, store.write)
    table = [
        Route("GET", "/", lambda _: {}),
        Route("GET", "/contexts", lambda _: ["."]),
        Route("GET", "/schemas/types", lambda _: list(compatibility.FORMATS)),
        read("GET", "/schemas", _list_schemas),
        read("GET", "/schemas/guids/{schema_id}", _get_schema),
        read("GET", "/schemas/ids/{schema_id}", _get_schema),
        read("GET", "/schemas/ids/{schema_id}/schema", _text_of(_get_schema)),
        read("GET", "/schemas/ids/{schema_id}/subjects", _list_subjects_of_schema),
        read("GET", "/schemas/ids/{schema_id}/versions", _list_versions_of_schema),
        read("GET", "/subjects", _list_subjects),
        read("POST", _SUBJECT, _look_up),
        write("DELETE", _SUBJECT, _delete_subject),
        read("GET", f"{_SUBJECT}/versions", _list_versions),
        write("POST", f"{_SUBJECT}/versions", _register),
        read("GET", _VERSION, _get_version),
        write("DELETE", _VERSION, _delete_version),
        read("GET", f"{_VERSION}/schema", _text_of(_get_version)),
        read("GET", f"{_VERSION}/referencedby", _list_referrers),
        read("POST", f"/compatibility{_SUBJECT}/versions", _test_compatibility),
        read("POST", f"/compatibility{_VERSION}", _test_compatibility),
    ]
    for scope in ("", "/{subject}"):
        table += [
            read("GET", f"/config{scope}", _get_level),
            write("PUT", f"/config{scope}", _set_level),
            write("DELETE", f"/config{scope}", _reset_level),
            read("GET", f"/mode{scope}", _get_mode),
            write("PUT", f"/mode{scope}", _set_mode),
            write("DELETE", f"/mode{scope}", _reset_mode),
        ]
    return table


def _reworded(error: Refusal, serve: object) -> Refusal:
    """Name the operation in a failure of the store."""
    if error.code == Code.SCHEMA_TOO_LARGE:
        failure = "Register operation failed because schema is too large"
    elif error.code == Code.STORE_FAILED:
        writing = "operation failed while writing to the Kafka store"
        failures: dict[object, str] = {
            _register: f"Register schema {writing}",
            _delete_version: f"Delete Schema Version {writing}",
            _delete_subject: "Error while deleting the subject",
            _set_level: "Failed to update compatibility level",
            _reset_level: "Failed to delete compatibility level",
            _set_mode: "Failed to update mode",
            _reset_mode: "Failed to delete mode",
        }
        failure = failures.get(serve, "Error while retrieving schema from the backend Kafka store")
    else:
        return error
    return Refusal(Code(error.code), f"{failure}; {error}")


def _list_schemas(request: Request, catalog: Catalog) -> object:
    versions = []
    for subject in _subjects(request, catalog):
        history = catalog.history(subject, deleted=request.flag("deleted"))
        versions += history[-1:] if request.flag("latestOnly") else history
    return [version.to_json() for version in _page(request, versions)]


def _get_schema(request: Request, catalog: Catalog, schema_id: str) -> dict[str, Any]:
    uses = _uses(catalog, schema_id)
    version = next((one for one in uses if one.subject == request.parameter("subject")), uses[0])
    fields = _describe(request, catalog, version)
    return {**fields, "maxId": catalog.highest_id} if request.flag("fetchMaxId") else fields


def _list_subjects_of_schema(request: Request, catalog: Catalog, schema_id: str) -> object:
    uses = _listed_uses(request, catalog, schema_id)
    return _page(request, sorted({one.subject for one in uses}))


def _list_versions_of_schema(request: Request, catalog: Catalog, schema_id: str) -> object:
    uses = _listed_uses(request, catalog, schema_id)
    return _page(request, [{"subject": one.subject, "version": one.number} for one in uses])


def _list_subjects(request: Request, catalog: Catalog) -> object:
    names = _subjects(request, catalog)
    return _page(request, [one for one in names if _is_listed(request, not catalog.history(one))])


def _look_up(request: Request, catalog: Catalog, subject: str) -> object:
    versions = catalog.versions(subject, deleted=request.flag("deleted"))
    schema = compatibility.accept(catalog, _schema(request.json()))
    if version := compatibility.find(catalog, schema, versions):
        return _describe(request, catalog, version)
    raise Refusal(Code.SCHEMA_NOT_FOUND, "Schema not found")


def _delete_subject(request: Request, catalog: Catalog, subject: str) -> Change:
    return changes.delete_subject(catalog, subject, permanent=request.flag("permanent"))


def _list_versions(request: Request, catalog: Catalog, subject: str) -> object:
    versions = catalog.versions(subject, deleted=_is_listed(request, is_deleted=True))
    return _page(request, [one.number for one in versions if _is_listed(request, one.is_deleted)])


def _register(request: Request, catalog: Catalog, subject: str) -> Change:
    _check_subject(subject)
    body = request.json()
    schema_id, number = _chosen(body, "id"), _chosen(body, "version")
    return changes.register(catalog, subject, _schema(body), schema_id, number)


def _get_version(request: Request, catalog: Catalog, subject: str, version: str) -> dict[str, Any]:
    found = catalog.version(subject, _number(version), deleted=request.flag("deleted"))
    return _describe(request, catalog, found)


def _delete_version(request: Request, catalog: Catalog, subject: str, version: str) -> Change:
    permanent = request.flag("permanent")
    return changes.delete_version(catalog, subject, _number(version), permanent=permanent)


def _list_referrers(request: Request, catalog: Catalog, subject: str, version: str) -> object:
    number = _number(version)
    target = catalog.version(subject, number, deleted=number != LATEST)
    return _page(request, sorted({one.id for one in catalog.referrers(target)}))


def _test_compatibility(
    request: Request, catalog: Catalog, subject: str, version: str | None = None
) -> object:
    schema = compatibility.accept(catalog, _schema(request.json()))
    against = None
    if version is not None and (catalog.history(subject) or _number(version) != LATEST):
        against = catalog.version(subject, _number(version))
    problems = compatibility.problems(catalog, subject, schema, against)
    verdict = {"is_compatible": not problems}
    return {**verdict, "messages": problems} if request.flag("verbose") else verdict


def _get_level(request: Request, catalog: Catalog, subject: str | None = None) -> object:
    if subject and subject not in catalog.levels and not request.flag("defaultToGlobal"):
        raise Refusal(
            Code.LEVEL_NOT_SET,
            f"Subject '{subject}' does not have subject-level compatibility configured",
        )
    return {"compatibilityLevel": catalog.level(subject)}


def _set_level(request: Request, catalog: Catalog, subject: str | None = None) -> Change:
    _check_subject(subject)
    level = _choice(request, "compatibility", LEVELS, Code.INVALID_LEVEL)
    return changes.set_level(catalog, subject, level)


def _reset_level(_: Request, catalog: Catalog, subject: str | None = None) -> Change:
    return changes.reset_level(catalog, subject)


def _get_mode(request: Request, catalog: Catalog, subject: str | None = None) -> object:
    if subject and subject not in catalog.modes and not request.flag("defaultToGlobal"):
        raise Refusal(
            Code.MODE_NOT_SET, f"Subject '{subject}' does not have subject-level mode configured"
        )
    return {"mode": catalog.mode(subject)}


def _set_mode(request: Request, catalog: Catalog, subject: str | None = None) -> Change:
    _check_subject(subject)
    mode = _choice(request, "mode", MODES, Code.INVALID_MODE)
    return changes.set_mode(catalog, subject, mode, force=request.flag("force"))


def _reset_mode(_: Request, catalog: Catalog, subject: str | None = None) -> Change:
    return changes.reset_mode(catalog, subject)


def _text_of(get: Callable[..., dict[str, Any]]) -> Callable[..., object]:
    return lambda request, catalog, **names: get(request, catalog, **names)["schema"].encode()


def _describe(request: Request, catalog: Catalog, version: Version) -> dict[str, Any]:
    fields = version.to_json()
    if version.schema.format == "PROTOBUF" and request.parameter("format") == "serialized":
        fields["schema"] = compatibility.parse(catalog, version.schema).canonical
    return fields


def _uses(catalog: Catalog, schema_id: str) -> list[Version]:
    return catalog.uses(int(schema_id) if _is_integer(schema_id) else schema_id.lower())


def _listed_uses(request: Request, catalog: Catalog, schema_id: str) -> list[Version]:
    try:
        uses = _uses(catalog, schema_id)
    except Refusal:
        raise Refusal(Code.SCHEMA_NOT_FOUND, "Schema not found") from None
    return [one for one in uses if _is_listed(request, one.is_deleted)]


def _subjects(request: Request, catalog: Catalog) -> list[str]:
    # Clients put :*: for all contexts, or :.: for the default one, before the prefix.
    prefix = re.sub(r"^:[*.]:", "", request.parameter("subjectPrefix"))
    return sorted(subject for subject in catalog.subjects if subject.startswith(prefix))


def _is_listed(request: Request, is_deleted: bool) -> bool:
    if request.flag("deletedOnly") or request.flag("deleted_only"):  # The latter: confluent-kafka.
        return is_deleted
    return request.flag("deleted") or not is_deleted


def _page(request: Request, values: list[T]) -> list[T]:
    offset, limit = request.parameter("offset", "0"), request.parameter("limit", "-1")
    if not _is_integer(offset) or not _is_integer(limit):
        raise HttpError(400, f"offset and limit must be integers, not {offset!r} and {limit!r}")
    rest = values[max(0, int(offset)) :]
    return rest if int(limit) < 0 else rest[: int(limit)]


def _is_integer(text: str) -> bool:
    return re.fullmatch("-?[0-9]{1,10}", text) is not None


def _number(version: str) -> int:
    if version in ("latest", "-1"):
        return LATEST
    if _is_integer(version) and 1 <= int(version) <= INT32:
        return int(version)
    raise Refusal(
        Code.INVALID_VERSION,
        f"The specified version '{version}' is not a valid version id. Allowed values are between "
        '[1, 2^31-1] and the string "latest"',
    )


def _schema(body: Mapping[str, Any]) -> Schema:
    for name in ("metadata", "ruleSet"):
        if body.get(name):
            raise Refusal(Code.INVALID_SCHEMA, f"data contracts are not supported: remove {name}")
    if body.get("schema") in (None, ""):
        raise Refusal(Code.INVALID_SCHEMA, "Empty schema")
    with compatibility.refusing_invalid("request"):
        return Schema.from_json(body)


def _chosen(body: Mapping[str, Any], name: str) -> int | None:
    if body.get(name) in (None, 0, -1):
        return None
    with compatibility.refusing_invalid("request"):
        return whole(body[name], name, 1, INT32)


def _choice(request: Request, name: str, choices: tuple[str, ...], code: Code) -> str:
    body = request.json()
    if others := [key for key, value in body.items() if value and key != name]:
        raise Refusal(code, f"{', '.join(others)} cannot be set; the only setting is {name}")
    given = body.get(name)
    if not isinstance(given, str) or given.upper() not in choices:
        raise Refusal(code, _INVALID_CHOICE[code])
    return given.upper()


def _check_subject(subject: str | None) -> None:
    if subject and re.search(r"^:[.*]|[\x00-\x1f\x7f]", subject):
        raise Refusal(
            Code.INVALID_SUBJECT,
            f"The specified subject '{subject}' is not a valid. "
            "Contexts and control characters are not supported.",
        )
