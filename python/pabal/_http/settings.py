"""The settings that protect an HTTP port, and with which clients reach it."""

import os
import re
from collections.abc import Mapping
from os import PathLike
from typing import Annotated, Any, Literal, TypedDict

from pabal._base.guesses import did_you_mean, nearest
from pabal._client.client_config import checked_value
from pabal._client.settings import Setting, table_of

__all__ = [
    "HTTP",
    "HttpSettings",
    "checked",
    "demands_login",
    "of_server",
    "with_environment",
    "with_token",
]

_Secret = Annotated[str | None, Setting("secret", None)]
_Path = Annotated[str | PathLike[str] | None, Setting("path", None)]


class HttpSettings(TypedDict, total=False):
    """The login and TLS of a registry, of a worker's REST interface, or of a stream program.

    A server demands the login, and a client presents it. Every login has all rights. Files are
    read again when they change. A port needs a login if it is not on loopback, or if its process
    logs in to the cluster.

    ``http_token`` is ``http.token`` in a properties file. Servers and ``pabal streams`` take a
    setting that is not given from the environment, here ``PABAL_HTTP_TOKEN``.

    Attributes
    ----------
    http_token : None
        A secret that clients send as ``Authorization: Bearer TOKEN``.
    http_token_file : None
        A file with a token on each line. A server accepts all of them; a client sends the first.
    http_username, http_password : None
        A login for HTTP's Basic authentication.
    http_password_file : None
        A properties file with a line ``USER=PASSWORD`` for each user. A client logs in as
        ``http_username``, or else as the first user.
    http_certificate_file : None
        A PEM file with the certificate of this server or client, followed by those of its issuers.
        It turns on TLS in a server.
    http_key_file, http_key_password : None
        The PEM file with the private key for ``http_certificate_file``, unless that file contains
        the key; and the key's password.
    http_ca_file : None
        A PEM file with the authorities that the other side's certificate must come from. None for
        those of the system, which only clients trust.
    http_client_auth : None
        With ``"required"``, a server admits only clients with a certificate of ``http_ca_file``.
    http_min_tls_version : None
        ``"TLSv1.3"`` refuses TLS 1.2. Older versions are always refused.
    http_open : None
        True if the port is meant to be open: it then needs no login, and everyone who can reach
        it has all rights. A login that is given is still demanded.

    Examples
    --------
    >>> guarded: HttpSettings = {"http_token_file": "token", "http_certificate_file": "host.pem"}
    """

    http_token: _Secret
    http_token_file: _Path
    http_username: Annotated[str | None, Setting("str", None)]
    http_password: _Secret
    http_password_file: _Path
    http_certificate_file: _Path
    http_key_file: _Path
    http_key_password: _Secret
    http_ca_file: _Path
    http_client_auth: Annotated[
        Literal["none", "required"] | None, Setting("choice", None, choices=("none", "required"))
    ]
    http_min_tls_version: Annotated[
        Literal["TLSv1.2", "TLSv1.3"] | None,
        Setting("choice", None, choices=("TLSv1.2", "TLSv1.3")),
    ]
    http_open: Annotated[bool | None, Setting("bool", None)]


HTTP: Mapping[str, Setting] = table_of(HttpSettings)

_VARIABLE = "PABAL_HTTP_"
_ALTERNATIVES = ({"http_token", "http_token_file"}, {"http_password", "http_password_file"})
# A setting, and others of which it needs one.
_NEEDS = {
    "http_username": ("http_password", "http_password_file"),
    "http_password": ("http_username",),
    "http_key_file": ("http_certificate_file",),
    "http_key_password": ("http_certificate_file",),
}


def checked(given: Mapping[str, object]) -> dict[str, Any]:
    """Return the settings that have a value. Raises a TypeError or ValueError, without secrets.

    Examples
    --------
    >>> checked({"http_password": "sesame"})
    Traceback (most recent call last):
      ...
    ValueError: http_password needs http_username
    """
    settings = _values(given)
    for names in _ALTERNATIVES:
        if names <= settings.keys():
            raise TypeError(f"{' and '.join(sorted(names))} exclude each other; give one of them")
    for name, needed in _NEEDS.items():
        if name in settings and settings.keys().isdisjoint(needed):
            raise ValueError(f"{name} needs {' or '.join(needed)}")
    if ":" in settings.get("http_username", ""):
        raise ValueError("http_username must not contain a colon; give http_password separately")
    return settings


def with_environment(given: Mapping[str, object]) -> dict[str, Any]:
    """Like `checked`, after adding what the environment has and ``given`` does not replace.

    Examples
    --------
    >>> with_environment({"http_client_auth": "none", "http_token": None})
    {'http_client_auth': 'none'}
    """
    settings = _values(given)
    replaced = set(settings).union(*(names for names in _ALTERNATIVES if names & settings.keys()))
    endings = [name.removeprefix("http_").upper() for name in HTTP]
    for variable, value in os.environ.items():
        if not variable.startswith(_VARIABLE):
            continue
        name = variable.removeprefix("PABAL_").lower()
        if name in HTTP:
            if name not in replaced:
                settings[name] = _value(variable, HTTP[name], value)
        # Not every unknown name is a mistake: Kubernetes sets PABAL_HTTP_PORT for a service.
        elif near := nearest(variable.removeprefix(_VARIABLE), endings, 0.8):
            raise ValueError(f"unknown variable {variable}; did you mean {_VARIABLE}{near}?")
    return checked(settings)


def of_server(given: Mapping[str, object]) -> dict[str, Any]:
    """Like `with_environment`, for a server that sends no requests itself.

    Examples
    --------
    >>> of_server({"http_ca_file": "ca.pem"})
    Traceback (most recent call last):
      ...
    ValueError: http_ca_file has no effect on this server without http_client_auth=required
    """
    settings = with_environment(given)
    if given.get("http_ca_file") is not None and settings.get("http_client_auth") != "required":
        raise ValueError(
            "http_ca_file has no effect on this server without http_client_auth=required"
        )
    return settings


def demands_login(settings: Mapping[str, Any]) -> bool:
    """Return whether checked settings make a server ask for a token, password or certificate."""
    has_secret = any(names & settings.keys() for names in _ALTERNATIVES)
    return has_secret or settings.get("http_client_auth") == "required"


def with_token(settings: Mapping[str, Any], token: str) -> dict[str, Any]:
    """Return checked settings with this token in place of their login."""
    logins = {"http_username"}.union(*_ALTERNATIVES)
    return {name: settings[name] for name in settings.keys() - logins} | {"http_token": token}


def _values(given: Mapping[str, object]) -> dict[str, Any]:
    for name in given.keys() - HTTP.keys():
        raise TypeError(f"there is no setting {name!r} for HTTP{did_you_mean(name, HTTP, 0.5)}")
    return {name: _value(name, HTTP[name], one) for name, one in given.items() if one is not None}


def _value(name: str, setting: Setting, given: object) -> object:
    if setting.kind == "bool" and isinstance(given, str):  # From a file or the environment.
        given = {"true": True, "false": False}.get(given.strip().lower(), given)
    value = checked_value(name, setting, given)
    # A secret that failed to arrive must not leave the port open, or easy to guess.
    if not str(value).strip():
        raise ValueError(f"{name} is empty: give it a value, or remove it")
    if setting.kind == "secret" and re.fullmatch(r"\$\{.*\}", str(value).strip()):
        raise ValueError(
            f"{name} is a reference, which is not resolved here: use a file or the environment"
        )
    return value
