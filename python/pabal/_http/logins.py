"""Tokens and passwords: which of them a server accepts, and which one a client presents."""

import hashlib
import hmac
import os
import re
from base64 import b64decode, b64encode
from collections.abc import Callable, Mapping
from typing import Any

from pabal._protocol.properties import read_properties, read_text

__all__ = ["Logins", "basic_header"]


_MAX_FILE_BYTES = 2**20
# The forms of Jetty and htpasswd. Taken as it is, the hash would be the password.
_HASHED = re.compile(r"(MD5|MD|OBF|CRYPT):|\{S?SHA\}|\$(apr1|argon2\w+|2[abxy]|[156y])\$")


class Logins:
    """The logins in checked `HttpSettings`. Files are read at each use, so changes apply at once.

    The constructor and the methods raise a ValueError if a file cannot be used.

    Examples
    --------
    >>> logins = Logins({"http_token": "sesame"})
    >>> logins.accepts(logins.header()), logins.accepts("Bearer rice")
    (True, False)
    """

    def __init__(self, settings: Mapping[str, Any]) -> None:
        self._username: str | None = settings.get("http_username")
        self._tokens: Callable[[], list[str]] = list
        self._passwords: Callable[[], dict[str, str]] = dict
        if "http_token" in settings:
            tokens = [_token(settings["http_token"], "http_token")]
            self._tokens = lambda: tokens
        elif "http_token_file" in settings:
            self._tokens = _reader("http_token_file", settings, _read_tokens)
        if "http_password" in settings:
            passwords = {settings["http_username"]: settings["http_password"]}
            self._passwords = lambda: passwords
        elif "http_password_file" in settings:
            self._passwords = _reader("http_password_file", settings, _read_passwords)
        # For the header WWW-Authenticate. Empty if no login is configured.
        self.schemes = ["Basic"] * bool(self._passwords()) + ["Bearer"] * bool(self._tokens())
        self.header()

    def header(self) -> str | None:
        """Return the value of a client's header ``Authorization``."""
        if self._username is None and (tokens := self._tokens()):
            return f"Bearer {tokens[0]}"
        if not (passwords := self._passwords()):
            return None
        user = self._username or next(iter(passwords))
        if user not in passwords:
            raise ValueError(f"http_password_file has no user {user}")
        return basic_header(f"{user}:{passwords[user]}")

    def accepts(self, header: str | None) -> bool:
        """Return whether that header has one of the logins, in a time that reveals none of them."""
        scheme, _, credentials = (header or "").strip().partition(" ")
        credentials = credentials.strip()
        if scheme.lower() == "bearer":
            known = self._tokens()
        elif scheme.lower() == "basic":
            known = [f"{user}:{password}" for user, password in self._passwords().items()]
            credentials = _decoded(credentials)
        else:
            return False
        given = _digest(credentials)
        return sum(hmac.compare_digest(given, _digest(one)) for one in known) > 0


def basic_header(user_and_password: str) -> str:
    """Return the header ``Authorization`` for ``USER:PASSWORD`` (RFC 7617).

    Examples
    --------
    >>> basic_header("ann:tea")
    'Basic YW5uOnRlYQ=='
    """
    return f"Basic {b64encode(user_and_password.encode()).decode()}"


def _decoded(credentials: str) -> str:
    try:
        data = b64decode(credentials, validate=True)
    except ValueError:
        return ""
    try:
        return data.decode()
    except UnicodeDecodeError:
        return data.decode("latin-1")  # As the library requests sends it.


def _digest(secret: str) -> bytes:
    """Digests have one length, so that a comparison does not reveal that of the secret."""
    return hashlib.sha256(secret.encode(errors="surrogatepass")).digest()


def _reader[T](name: str, settings: Mapping[str, Any], read: Callable[[str], T]) -> Callable[[], T]:
    path = os.path.abspath(settings[name])  # The working directory may change.

    def current() -> T:
        try:
            if os.path.getsize(path) > _MAX_FILE_BYTES:
                raise ValueError(f"it is larger than {_MAX_FILE_BYTES} bytes")
            return read(path)
        except OSError as error:
            raise ValueError(f"cannot read {name} {path}: {error.strerror}") from None
        except ValueError as error:
            raise ValueError(f"cannot use {name} {path}: {error}") from None

    first = current()
    return current if os.path.isfile(path) else lambda: first  # A pipe can be read only once.


def _read_tokens(path: str) -> list[str]:
    lines = enumerate(map(str.strip, read_text(path).split("\n")), 1)
    tokens = [_token(line, f"line {at}") for at, line in lines if line and line[0] != "#"]
    if not tokens:
        raise ValueError("it has no token")
    return tokens


def _token(text: str, place: str) -> str:
    if not re.fullmatch("[!-~]+", token := text.strip()):
        raise ValueError(f"{place} must be one word of printable ASCII characters")
    return token


def _read_passwords(path: str) -> dict[str, str]:
    """Errors name no user, because a malformed line may have a password in that place."""
    try:
        passwords = {user: one.strip() for user, one in read_properties(path).items()}
    except ValueError:
        raise ValueError(r"it has a malformed escape; write a backslash as \\") from None
    if not passwords or not all(user and password for user, password in passwords.items()):
        raise ValueError("expected a line USER=PASSWORD for each user")
    if any(map(_HASHED.match, passwords.values())):
        raise ValueError("hashed passwords are not supported; write them as they are typed")
    return passwords
