"""Config providers, and the hiding of secrets in configurations and messages."""

from __future__ import annotations

import json
import logging
import os
import re
import traceback
from collections.abc import Callable, Collection, Iterable, Mapping
from pathlib import Path
from typing import Any
from urllib.parse import quote, unquote

from pabal._protocol.properties import read_properties, read_text
from pabal.connect._api import ConfigError

HIDDEN = "[hidden]"
ALL_VARIABLES = ".*"

_REFERENCE = re.compile(r"\$\{(\w+):([^{}]*)\}")
# What may stand beside the references in a secret setting without being secret itself.
_FRAME = re.compile(r"(?:(?:Bearer|Basic|Token) )?[\s:'\"]*")
_SECRET_WORD = (
    r"(?:password|passwd|passphrase|pwd|secret|token|credentials?|authorization|signature"
    r"|cookie|user\.info|jaas.config"
    r"|(?:api|access|account|private|secret|sas|master|keystore).?key)"
)
_SECRET_NAME = re.compile(rf"{_SECRET_WORD}$", re.IGNORECASE)
# Up to the next "name=", in case a password with spaces lacks its quotes.
_UNQUOTED = r"(?:\\.|\S)+(?: +[^\s=]+(?!\S| *=))*"
# What follows such a port is a path or a query, even if it has an @.
_WEB_PORT = r"(?:(?<=http)|(?<=https))://[^\s:/]+:\d{1,5}[/?]"
# Passwords within a text: in a URL's query, before its host, in a connection string, in a header.
_PASSWORDS = [
    re.compile(pattern, re.IGNORECASE)
    for pattern in (
        rf"([?&][\w.-]*{_SECRET_WORD}=)([^&\s]+)",
        rf"(?!{_WEB_PORT})(://(?:\$\{{[^{{}}]*\}}|(?!\$\{{)[^\s:/])*:)(.+)(?=@)",
        rf"((?<![?&\w.-])[\w.-]*{_SECRET_WORD}\s*=\s*)('(?:\\.|[^'\\])*'|{_UNQUOTED})",
        r"((?:authorization|api.?key)\s*:\s*)([^|,\n]+)",
    )
]
# An address without a scheme: Oracle's USER/PASSWORD@HOST, or USER:PASSWORD@HOST.
_ADDRESS_NAME = re.compile(r"(?:dsn|ur[il]|registry)$")
_LOGIN = re.compile(r"^((?:jdbc:oracle:\w+:|(?!jdbc:))[\w.-]+[:/])(?!//)(.+)(?=@)")
# A webhook's secret is any part of its URL but the host: a user, a folder or a value of the query.
_WEB_URL = re.compile(
    r"(https?://)([^\s/?#@:]+(?=@))?((?:\$\{[^{}]*\}|[^\s/?#])*)(\S*)", re.IGNORECASE
)
_URL_PART = re.compile(rf"{_REFERENCE.pattern}|(?P<name>[?&;#][\w.-]+=)?(?P<text>[^/?&;#$]+)")
_SECRET_PARAMETER = re.compile(r"(?:^.(?:key|code)|[\W_](?:sig|auth|pass|hmac|jwt))=$", re.I)
_PLACEHOLDER = re.compile(r"\{\w+\}")
# What names are made of, unlike tokens: something short, a number, a version, or words such as
# newOrders2 and getOrderByID. Tokens have no letters beyond ASCII.
_PLAIN = re.compile(
    r".{0,7}|\d+|v\d+(?:alpha|beta)\d*|[A-Z]{1,12}|.*[^\x00-\x7f].*"
    r"|(?:[A-Z]{0,5}[a-z]{2,19}|[a-z]2[a-z])(?:[A-Z][a-z]{1,19})*(?:[A-Z]{2,4}|\d{0,4})"
)
# Shorter secrets are hidden only as whole words, or a port of 1 would garble every number.
_SHORT = 10


def has_reference(value: object) -> bool:
    """Return whether a setting contains a reference such as ``${env:NAME}``."""
    return bool(_mapped(value, lambda text: _REFERENCE.sub("", text)) is not value)


def variables_of(settings: Mapping[str, Any]) -> set[str]:
    """Return the environment variables that settings refer to."""
    names: set[str] = set()

    def note(text: str) -> str:
        names.update(name for provider, name in _REFERENCE.findall(text) if provider == "env")
        return text

    _mapped(settings, note)
    return names


class Secrets:
    """The secrets of one connector. It learns them from settings, and hides them in messages.

    Examples
    --------
    >>> secrets = Secrets()
    >>> secrets.conceal({"dsn": "postgresql://ann:s3cr3t@db/shop"})
    {'dsn': 'postgresql://ann:[hidden]@db/shop'}
    >>> secrets.scrub("password s3cr3t was refused")
    'password [hidden] was refused'
    """

    def __init__(
        self, folders: Iterable[str | os.PathLike[str]] = (), variables: str | None = None
    ) -> None:
        try:
            self._variables = None if variables is None else re.compile(variables)
        except re.error as error:
            raise ConfigError(f"invalid secret_variables {variables!r}: {error}") from None
        self._folders = [Path(folder).resolve() for folder in folders]
        self._values: frozenset[str] = frozenset()  # Replaced, as other threads read it.

    def resolve(self, value: object) -> Any:
        """Return a setting with its references replaced, as by Kafka's providers (KIP-297)."""
        return _mapped(value, lambda text: _REFERENCE.sub(self._provide, text))

    def conceal(self, settings: Mapping[str, Any], names: Collection[str] = ()) -> dict[str, Any]:
        """Return settings without their secrets; ``names`` are those that are declared secret."""
        concealed = {}
        for name, value in settings.items():
            if name in names or _SECRET_NAME.search(str(name)):
                is_number = type(value) in (int, float)
                concealed[name] = _mapped(str(value) if is_number else value, self._hide)
            elif _ADDRESS_NAME.search(str(name)) and isinstance(value, str):
                text = _LOGIN.sub(lambda match: match[1] + self._hide(match[2]), value)
                concealed[name] = self._hide_passwords(text)
            elif isinstance(value, Mapping):
                concealed[name] = self.conceal(value)
            elif isinstance(value, list | tuple):
                concealed[name] = [self.conceal({name: item})[name] for item in value]
            else:
                concealed[name] = _mapped(value, self._hide_passwords)
        return concealed

    def scrub(self, text: str) -> str:
        """Return a message without the secrets that were learned so far."""
        for value in sorted(self._values, key=len, reverse=True):
            pattern = re.escape(value)
            text = re.sub(
                rf"(?<![^\W_]){pattern}(?![^\W_])" if len(value) < _SHORT else pattern, HIDDEN, text
            )
        return text

    def scrub_all(self, value: object) -> Any:
        """Like `scrub`, for all texts within lists and mappings."""
        return _mapped(value, self.scrub)

    def describe(self, error: BaseException) -> str:
        """Return an error as a message without secrets."""
        kind = "" if isinstance(error, ConfigError) else f"{type(error).__name__}: "
        return self.scrub(f"{kind}{error}".strip())

    def _learn(self, value: str) -> None:
        # Libraries quote values in their messages in several ways.
        forms = {value, value.strip("'"), unquote(value), repr(value)[1:-1]}
        forms |= {json.dumps(value)[1:-1], quote(value, safe="", errors="replace")}
        forms.add(_FRAME.sub("", value, count=1))
        self._values |= {form for form in forms if form.strip()}

    def _hide(self, text: str) -> str:
        if _FRAME.fullmatch(_REFERENCE.sub("", text)):
            return text
        self._learn(text)
        return HIDDEN

    def _hide_passwords(self, text: str) -> str:
        for pattern in _PASSWORDS:
            text = pattern.sub(lambda match: match[1] + self._hide(match[2]), text)
        return _WEB_URL.sub(self._hide_tokens, text)

    def _hide_tokens(self, url: re.Match[str]) -> str:
        scheme, user, host, rest = url.groups("")
        return scheme + self._hide(user) + host + _URL_PART.sub(self._hide_token, rest)

    def _hide_token(self, part: re.Match[str]) -> str:
        name, text = part["name"] or "", part["text"]
        if text is None or HIDDEN in text:
            return part[0]
        is_named = _SECRET_PARAMETER.search(name) and not _PLACEHOLDER.search(text)
        is_plain = all(map(_PLAIN.fullmatch, re.split(r"[\W_]+", unquote(text))))
        return name + self._hide(text) if is_named or not is_plain else part[0]

    def _provide(self, match: re.Match[str]) -> str:
        reference, provider, argument = match[0], match[1], match[2]
        if provider == "env":
            if self._variables is not None and not self._variables.fullmatch(argument):
                raise ConfigError(
                    f"{reference}: the variable is not allowed; it must match "
                    f"{self._variables.pattern} (secret_variables, or allowlist.pattern)"
                )
            if (value := os.environ.get(argument)) is None:
                raise ConfigError(f"{reference}: the environment variable {argument} is not set")
        elif provider == "file":
            value = self._read(reference, argument)
        else:
            raise ConfigError(f"{reference}: unknown config provider {provider}; use env or file")
        self._learn(value)
        self._hide_passwords(value)
        return value

    def _read(self, reference: str, argument: str) -> str:
        name, _, key = argument.partition(":")
        path = Path(name).resolve()
        if not any(path.is_relative_to(folder) for folder in self._folders):
            raise ConfigError(
                f"{reference}: the file is not in an allowed folder; name its folder in "
                "secret_folders, or with --secret-folder"
            )
        try:
            return read_properties(path)[key] if key else read_text(path).removesuffix("\n")
        except OSError as error:
            raise ConfigError(f"{reference}: {error.strerror}") from None
        except KeyError:
            raise ConfigError(f"{reference}: the file has no property {key}") from None


class ScrubbingLogger(logging.Logger):
    """The logger of a task. It passes messages to ``pabal.connect``, without secrets."""

    def __init__(self, prefix: str, scrub: Callable[[str], str]) -> None:
        super().__init__("pabal.connect")
        self._target = logging.getLogger(self.name)
        self._prefix = prefix
        self._scrub = scrub

    def isEnabledFor(self, level: int) -> bool:
        return self._target.isEnabledFor(level)

    def handle(self, record: logging.LogRecord) -> None:
        message = record.getMessage()
        if record.exc_info:
            message += "\n" + "".join(traceback.format_exception(*record.exc_info)).rstrip()
        record.msg, record.args = f"{self._prefix}: {self._scrub(message)}", ()
        record.exc_info = None
        self._target.handle(record)


def _mapped(value: Any, change: Callable[[str], str]) -> Any:
    """Apply ``change`` to all texts within a value. Returns the same object if none changes."""
    if isinstance(value, str):
        text = change(value)
        return value if text == value else text
    if isinstance(value, Mapping):
        items = list(value.values())
        changed = _mapped(items, change)
        return value if changed is items else dict(zip(value, changed, strict=True))
    if isinstance(value, list | tuple):
        changed = [_mapped(item, change) for item in value]
        is_same = all(new is old for new, old in zip(changed, value, strict=True))
        return value if is_same else changed
    return value
