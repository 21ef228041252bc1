"""Connections to PostgreSQL.

Functions import psycopg themselves, so that a connector's class can be imported without it.
"""

import re
from typing import TYPE_CHECKING, Any

from pabal.connect._api import ConfigError

if TYPE_CHECKING:
    import psycopg

type Connection = psycopg.Connection[Any]

# With these, a server that vanishes without closing the connection is noticed within a minute.
_DEFAULTS = {
    "fallback_application_name": "pabal",
    "connect_timeout": 10,
    "keepalives_idle": 20,
    "keepalives_interval": 10,
    "tcp_user_timeout": 60_000,
}
# The text of a value must not depend on the settings of the database or the role.
_SESSION = """
    set datestyle = iso; set intervalstyle = iso_8601; set timezone = utc; set bytea_output = hex;
    set extra_float_digits = 3; set row_security = off;
    select set_config(name, '0', false) from pg_settings where name in ('statement_timeout',
        'transaction_timeout', 'idle_in_transaction_session_timeout', 'idle_session_timeout')
"""
# libpq reports no error code for a failed connection.
_REFUSALS = re.compile(
    "authentication failed|no password supplied|no pg_hba.conf entry"
    "|to start (walsender|WAL sender)"
)


def parse_dsn(dsn: str) -> dict[str, Any]:
    """Return the parameters of a URL or a connection string."""
    import psycopg.conninfo

    try:
        return psycopg.conninfo.conninfo_to_dict(dsn)
    except psycopg.ProgrammingError:  # Its message may quote the password.
        raise ConfigError("invalid dsn: expected postgresql://USER@HOST:PORT/DATABASE") from None


def connect(dsn: str, **parameters: str) -> Connection:
    """Open a connection that commits each statement."""
    import psycopg

    settings: dict[str, Any] = _DEFAULTS | parse_dsn(dsn) | parameters | {"client_encoding": "UTF8"}
    if "," in settings.get("host", ""):
        settings.setdefault("target_session_attrs", "primary")
    try:
        connection = psycopg.connect(autocommit=True, **settings)
    except psycopg.OperationalError as error:
        if _REFUSALS.search(str(error)):
            raise ConfigError(f"PostgreSQL refused the login: {error}") from None
        raise
    try:
        connection.execute(_SESSION)
    except BaseException:
        connection.close()
        raise
    return connection
