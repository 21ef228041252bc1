"""Connections to MySQL and MariaDB."""

import ssl
from functools import cache
from typing import Any
from urllib.parse import parse_qsl, unquote, urlsplit

from pabal.connect._api import ConfigError, require

# Access to a database, the server, a table, a column, an operation.
DENIED = {1044, 1045, 1142, 1143, 1227}
_SSL_MODES = ("disabled", "preferred", "required", "verify_ca", "verify_identity")
_OPTIONS = ("ssl-mode", "ssl-ca", "ssl-cert", "ssl-key", "socket")


def pymysql() -> Any:
    """Return the driver's module, or say how to install it."""
    return require("pymysql", "PyMySQL[rsa]")


def connect(**settings: Any) -> Any:
    """Return a connection of PyMySQL that commits each statement."""
    try:
        return _connection_class()(**settings, charset="utf8mb4", autocommit=True)
    except pymysql().OperationalError as error:
        if error.args[0] in DENIED:
            raise ConfigError(f"the database refused the login: {error.args[1]}") from None
        raise


@cache
def _connection_class() -> Any:
    """Return PyMySQL's class, with two corrections for TLS."""
    base = pymysql().Connection

    def create_context(_: object, given: object) -> object:
        # For the ssl-mode preferred, PyMySQL would load all of the system's certificates for each
        # connection, which takes up to 0.1 s, and use none of them.
        return given or _unverified_context()

    def force_close(connection: object) -> None:
        base._force_close(connection)
        # With OpenSSL 3.4, a failed write leaves an error with the thread, which would break its
        # next read from any connection (CPython's issue 148594). A new TLS object clears it.
        _unverified_context().wrap_bio(ssl.MemoryBIO(), ssl.MemoryBIO())

    methods = {"_create_ssl_ctx": create_context, "_force_close": force_close}
    return type("Connection", (base,), methods)


def _unverified_context() -> ssl.SSLContext:
    context = ssl.SSLContext(ssl.PROTOCOL_TLS_CLIENT)
    context.check_hostname = False
    context.verify_mode = ssl.CERT_NONE
    return context


def parse_dsn(dsn: str) -> dict[str, Any]:
    """Return the arguments of ``pymysql.connect`` for a URL."""
    invalid = ConfigError(
        "invalid dsn: expected mysql://USER@HOST:PORT/DATABASE, "
        f"with the optional parameters {', '.join(_OPTIONS)}"
    )
    try:
        url = urlsplit(dsn)
        port = url.port
    except ValueError:  # Its message may quote the password.
        raise invalid from None
    options = dict(parse_qsl(url.query))
    if url.scheme not in ("mysql", "mariadb") or options.keys() - _OPTIONS or url.fragment:
        raise invalid
    return {
        "host": url.hostname,
        "port": port or 3306,
        "unix_socket": options.get("socket"),
        "user": unquote(url.username or ""),
        "password": unquote(url.password or "").encode(),
        "database": unquote(url.path[1:]) or None,
        **_tls(options),
    }


def _tls(options: dict[str, str]) -> dict[str, Any]:
    mode = options.get("ssl-mode", "verify_ca" if "ssl-ca" in options else "preferred").lower()
    if mode not in _SSL_MODES:
        raise ConfigError(f"invalid ssl-mode {mode}: use one of {', '.join(_SSL_MODES)}")
    if mode == "disabled" or (mode == "preferred" and "ssl-cert" not in options):
        return {"ssl_disabled": mode == "disabled"}
    try:
        if mode.startswith("verify") or "ssl-ca" in options:
            context = ssl.create_default_context(cafile=options.get("ssl-ca"))
            # The certificates that MySQL makes for itself lack extensions that RFC 5280 demands.
            context.verify_flags &= ~ssl.VERIFY_X509_STRICT
        else:
            context = _unverified_context()
        if "ssl-cert" in options:
            context.load_cert_chain(options["ssl-cert"], options.get("ssl-key"))
    except OSError as error:
        raise ConfigError(f"cannot load ssl-ca, ssl-cert or ssl-key: {error}") from None
    context.check_hostname = mode == "verify_identity"
    if not mode.startswith("verify"):
        context.verify_mode = ssl.CERT_NONE
    return {"ssl": context}
