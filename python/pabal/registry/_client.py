"""A client of a schema registry: pabal's, Confluent's, Karapace or another with their interface."""

from __future__ import annotations

import copy
import json
import re
import uuid
from collections.abc import Mapping, Sequence
from contextlib import suppress
from dataclasses import dataclass
from typing import Any, Literal, Unpack
from urllib.parse import SplitResult, parse_qsl, quote, urlsplit
lazy from ssl import SSLContext

from pabal._base.arguments import items, text, whole
from pabal._base.duration import Duration, seconds
from pabal._client.read_only import refusal
from pabal._client.serializing.serializers import RegistryUnavailableError
from pabal._http.client import HttpClient
from pabal._http.settings import HttpSettings, checked
from pabal.errors import PabalError

__all__ = ["RegisteredSchema", "RegistryClient", "RegistryError", "RegistryUnavailableError"]

SchemaType = Literal["AVRO", "JSON", "PROTOBUF"]
References = Mapping[str, tuple[str, int]]  # Subject and version, by the name that is imported.

_MAX_RESPONSE_BYTES = 2**26
_UNKNOWN_SUBJECT = 40401
_UNKNOWN_VERSION = 40402
# Like 5xx, these statuses say nothing about the schema.
_UNAVAILABLE = (403, 408, 429)
# The requests that change nothing. Look-ups and checks of compatibility are posted.
_READING = re.compile(
    r"GET /.*|POST /(compatibility/subjects/[^/]+/versions(/[\w-]+)?|subjects/[^/]+)"
)


class RegistryError(PabalError):
    """A request that the registry refused.

    Attributes
    ----------
    status : int
        The HTTP status: 404 if something is not found, 409 for an incompatible schema.
    code : int
        The registry's own code, such as 40401 for an unknown subject.
    """

    __module__ = "pabal.registry_client"

    def __init__(self, message: str, status: int = 0, code: int = 0) -> None:
        super().__init__(message)
        self.status = status
        self.code = code


class _MissingRouteError(RegistryUnavailableError):
    """A 404 without a registry's error code. It may also mean that the URL is not a registry's."""


@dataclass(frozen=True)
class RegisteredSchema:
    """A schema in a registry. Registries differ in which of id, guid and version they return."""

    text: str
    schema_type: SchemaType
    references: References
    id: int | None
    guid: uuid.UUID | None
    version: int | None


class RegistryClient:
    """Sends requests to a schema registry. It is thread-safe, and follows ``HTTPS_PROXY``.

    Methods raise `RegistryError` for a refusal, and `RegistryUnavailableError` without an answer.

    Parameters
    ----------
    urls : str or sequence of str
        Addresses such as ``https://user:password@host:8081``, which are tried in turn. A str may
        list several, with commas between them.
    timeout : float or timedelta
        How long to wait for each address.
    ssl_context : ssl.SSLContext, optional
        The certificates for ``https``; by default those of the system.
    **settings
        The login and certificates, such as ``http_token`` and ``http_ca_file``: see
        `pabal.settings.HttpSettings`. None of them is taken from the environment, which may hold
        the secrets of another service.

    Examples
    --------
    >>> from pabal.registry import Registry
    >>> with Registry(cluster.bootstrap_servers) as registry:
    ...     client = RegistryClient(registry.url)
    ...     client.register("cups-value", "int").id
    ...     client.version("cups-value").text
    ...     client.request("GET", "/subjects")
    1
    '"int"'
    ['cups-value']
    """

    _is_read_only = False

    def __init__(
        self,
        urls: str | Sequence[str],
        *,
        timeout: Duration = 60.0,
        ssl_context: SSLContext | None = None,
        **settings: Unpack[HttpSettings],
    ) -> None:
        listed = urls.split(",") if isinstance(urls, str) else items(urls, "urls")
        self._addresses = [_address(text(url, "a URL")) for url in listed or [""]]
        self._bytes_have_length = _bytes_have_length(self._addresses[-1])
        self._timeout = seconds(timeout, "timeout")
        if settings.get("http_client_auth") is not None:
            raise TypeError("http_client_auth is a setting of servers")
        self._http = HttpClient(checked(settings), ssl_context, uses_proxy=True)
        for address in self._addresses:
            if self._http.has_login and "@" in address.netloc:
                raise ValueError("give the registry's login either in its URL or as a setting")
            if self._http.needs_tls and address.scheme != "https":
                raise ValueError("settings for TLS need a URL that starts with https://")

    def register(
        self,
        subject: str,
        schema: object,
        *,
        schema_type: SchemaType = "AVRO",
        references: References | None = None,
    ) -> RegisteredSchema:
        """Add a schema, as text or parsed JSON, to a subject that does not have it yet."""
        body = _body(schema, schema_type, references)
        return _registered(body | self.request("POST", f"{_path(subject)}/versions", body))

    def look_up(
        self,
        subject: str,
        schema: object,
        *,
        schema_type: SchemaType = "AVRO",
        references: References | None = None,
    ) -> RegisteredSchema:
        """Return the version of a subject that has this schema."""
        body = _body(schema, schema_type, references)
        return _registered(self.request("POST", _path(subject), body))

    def is_compatible(
        self,
        subject: str,
        schema: object,
        *,
        schema_type: SchemaType = "AVRO",
        references: References | None = None,
    ) -> bool:
        """Return whether the subject would accept a schema as its next version."""
        path = f"/compatibility{_path(subject)}/versions"
        body = _body(schema, schema_type, references)
        try:
            try:
                answer = self.request("POST", path, body)
            except _MissingRouteError:
                # Karapace needs a version, and checks all of them if the level is transitive.
                answer = self.request("POST", f"{path}/latest", body)
        except RegistryError as error:
            if error.code not in (_UNKNOWN_SUBJECT, _UNKNOWN_VERSION):
                raise
            return True
        return bool(answer["is_compatible"])

    def schema(self, schema_id: int | uuid.UUID, *, serialized: bool = False) -> RegisteredSchema:
        """Return a schema by id or GUID; with ``serialized``, Protobuf as a base64 descriptor."""
        query = "?format=serialized" if serialized else ""
        if isinstance(schema_id, uuid.UUID):
            return _registered(self.request("GET", f"/schemas/guids/{schema_id}{query}"))
        return _registered(self.request("GET", f"/schemas/ids/{whole(schema_id, 'an id')}{query}"))

    def version(
        self, subject: str, version: int | None = None, *, serialized: bool = False
    ) -> RegisteredSchema:
        """Return the latest version of a subject, or the given one even if it is soft-deleted."""
        which = "latest" if version is None else whole(version, "version", 1)
        query = f"deleted={json.dumps(version is not None)}"
        query += "&format=serialized" if serialized else ""
        return _registered(self.request("GET", f"{_path(subject)}/versions/{which}?{query}"))

    def imports(self, references: References, *, serialized: bool = False) -> dict[str, str]:
        """Return the texts of referenced schemas by name, each after those that it refers to."""
        texts: dict[str, str] = {}

        def collect(wanted: References) -> None:
            for name, (subject, version) in wanted.items():
                if name not in texts:
                    schema = self.version(subject, version, serialized=serialized)
                    collect(schema.references)
                    texts[name] = schema.text

        collect(references)
        return texts

    def request(self, method: str, path: str, body: object = None) -> Any:
        """Send any request of the REST interface, and return the JSON of its response."""
        path = f"/{path.removeprefix('/')}"  # Or it would become a part of the host name.
        if self._is_read_only and not _READING.fullmatch(f"{method} {path.partition('?')[0]}"):
            raise refusal(f"{method} {path} at the schema registry")
        data = None if body is None else json.dumps(body).encode()
        failures, kind = [], RegistryUnavailableError
        for address in self._addresses:
            try:
                return self._exchange(address, method, path, data)
            except ConnectionError as error:
                failures.append(f"{address.netloc.rpartition('@')[2]}: {error}")
                if isinstance(error, _MissingRouteError):
                    kind = _MissingRouteError
        raise kind(f"cannot use the schema registry at {'; '.join(failures)}")

    def _exchange(self, address: SplitResult, method: str, path: str, data: bytes | None) -> Any:
        status, answer = self._http.request(
            method,
            f"{address.scheme}://{address.netloc}{address.path.rstrip('/')}{path}",
            timeout=self._timeout,
            body=data,
            content_type="application/vnd.schemaregistry.v1+json",
            max_bytes=_MAX_RESPONSE_BYTES,
        )
        if status == 200:
            return answer
        try:
            message, code = answer["message"], answer["error_code"]
        except (TypeError, KeyError):
            kind = _MissingRouteError if status == 404 else ConnectionError
            raise kind(f"HTTP {status} without a schema registry's JSON") from None
        if status >= 500 or status in _UNAVAILABLE:
            raise ConnectionError(f"HTTP {status}: {message}")
        raise RegistryError(message, status, code)


def latest_schema(registry: RegistryClient, subject: str) -> RegisteredSchema | None:
    """Return the latest schema of a subject; None if it has none."""
    try:
        return registry.version(subject)
    except RegistryError as error:
        if error.status != 404:
            raise
        return None


def client_of(registry: str | RegistryClient, timeout: Duration = 60.0) -> RegistryClient:
    """Return a client as it is, or one for a URL."""
    return RegistryClient(registry, timeout=timeout) if isinstance(registry, str) else registry


def read_only_client(registry: str | RegistryClient) -> RegistryClient:
    """Return a client of the same registry that refuses to change it."""
    client = RegistryClient(registry) if isinstance(registry, str) else copy.copy(registry)
    client._is_read_only = True
    return client


def urls_of(registry: str | RegistryClient | None) -> str | None:
    """Return the URLs of a registry without their logins, so that they can be compared and kept."""
    if registry is None:
        return None
    addresses = (
        map(_address, registry.split(",")) if isinstance(registry, str) else registry._addresses
    )
    return ",".join(
        f"{at.scheme}://{at.netloc.rpartition('@')[2]}{at.path.rstrip('/')}" for at in addresses
    )


def length_setting_of(registry: RegistryClient) -> bool | None:
    """Return what the end of a registry's URL says of Avro's bytes; see `AvroDeserializer`."""
    return registry._bytes_have_length


def _bytes_have_length(address: SplitResult) -> bool | None:
    said = dict(parse_qsl(address.query.lower())).get("bytes_have_length")
    if said not in (None, "true", "false"):
        raise ValueError(f"bytes_have_length must be true or false, not {said!r}")
    return None if said is None else said == "true"


def _address(url: str) -> SplitResult:
    with suppress(ValueError):  # Its text could quote a password.
        address = urlsplit(url.strip())
        is_whole = "@" not in address.path + address.query + address.fragment
        if (
            address.scheme in ("http", "https")
            and address.hostname
            and address.port != 0
            and is_whole
        ):
            return address
    raise ValueError(
        "invalid URL of a schema registry: expected http[s]://[USER:PASSWORD@]HOST[:PORT], with "
        "special characters in the password percent-encoded"
    )


def _path(subject: str) -> str:
    if not text(subject, "subject"):
        raise ValueError("subject must not be empty")
    return f"/subjects/{quote(subject, safe='')}"


def _body(schema: object, schema_type: SchemaType, references: References | None) -> dict[str, Any]:
    is_text = isinstance(schema, str) and (schema_type != "AVRO" or is_json_text(schema))
    body: dict[str, Any] = {"schema": schema if is_text else json.dumps(schema)}
    body["schemaType"] = schema_type
    if references:
        body["references"] = [
            {"name": name, "subject": subject, "version": version}
            for name, (subject, version) in references.items()
        ]
    return body


def is_json_text(avro_schema: str) -> bool:
    """Return whether a str is the JSON of an Avro schema, rather than the name of a type."""
    return avro_schema.lstrip().startswith(('"', "{", "["))


def _registered(fields: Mapping[str, Any]) -> RegisteredSchema:
    return RegisteredSchema(
        fields["schema"],
        fields.get("schemaType") or "AVRO",
        {one["name"]: (one["subject"], one["version"]) for one in fields.get("references") or ()},
        fields.get("id"),
        uuid.UUID(fields["guid"]) if fields.get("guid") else None,
        fields.get("version"),
    )
