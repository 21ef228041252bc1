"""Gets a client's OAUTHBEARER tokens from a callback, each before the previous one expires."""

from __future__ import annotations

import base64
import inspect
import json
import logging
import math
import threading
from collections.abc import Awaitable, Callable, Mapping
from concurrent.futures import Future
from contextlib import suppress
from datetime import datetime
from typing import Any
lazy import asyncio

from pabal import _core
from pabal._base.real_time import backoff, since_1970
from pabal._protocol.positions import OTHER_UNITS

__all__ = ["TokenRefresh", "token_of_provider"]

# Connections log in again later in a token's lifetime, so they find the next token.
_LIFETIME_USED = 0.5
# Seconds between two calls of the callback.
_SHORTEST_PAUSE = 0.1
_LONGEST_PAUSE = 86_400.0
_PAUSE_WITHOUT_EXPIRY = 60.0
_PAUSE_AFTER_FAILURE = 1.0
_LONGEST_PAUSE_AFTER_FAILURES = 10.0

_log = logging.getLogger("pabal")


class TokenRefresh:
    """A thread that passes the tokens of a callback to ``credentials`` until it is stopped.

    The constructor waits for the first token, and raises the error of the first call.
    """

    def __init__(self, callback: Callable[[], object], credentials: _core.Credentials) -> None:
        self._callback = callback
        self._credentials = credentials
        self._stopped = threading.Event()
        first: Future[float] = Future()
        threading.Thread(target=self._run, args=(first,), name="pabal-tokens", daemon=True).start()
        try:
            first.result()
        except BaseException:
            self.stop()
            raise

    def stop(self) -> None:
        """End the thread, without waiting for a call that is running."""
        self._stopped.set()

    def _run(self, first: Future[float]) -> None:
        try:
            first.set_result(pause := self._refresh())
        except BaseException as error:  # noqa: BLE001 - the constructor raises it
            first.set_exception(error)
            return
        failures = 0
        while not self._stopped.wait(pause):
            try:
                pause, failures = self._refresh(), 0
            except Exception as error:  # noqa: BLE001 - the current token may still be valid
                # Only the type, because the message may quote a request with a secret.
                problem = f"the token callback raised {type(error).__name__}"
                self._credentials.set_token_problem(problem)
                if not failures:
                    _log.warning("%s; retrying", problem)
                failures += 1
                pause = backoff(failures, _PAUSE_AFTER_FAILURE, _LONGEST_PAUSE_AFTER_FAILURES)

    def _refresh(self) -> float:
        """Get a token, and return the seconds until the next one is due."""
        token, expires, extensions = _parts(_result(self._callback()))
        self._credentials.set_token(token, extensions)
        if expires is None:
            return _PAUSE_WITHOUT_EXPIRY
        if (lifetime := expires - since_1970()) <= 0:
            return _PAUSE_AFTER_FAILURE
        return min(max(lifetime * _LIFETIME_USED, _SHORTEST_PAUSE), _LONGEST_PAUSE)


def token_of_provider(provider: Any) -> tuple[object, ...]:
    """Call a token provider of kafka-python or aiokafka, and return what a callback returns."""
    token = _result(provider.token())
    return token, None, None, provider.extensions() if hasattr(provider, "extensions") else None


def _result(returned: object) -> object:
    """The result of a call, which may have to be awaited."""
    if not inspect.isawaitable(returned):
        return returned
    async def wait(pending: Awaitable[object]) -> object:
        return await pending

    return asyncio.run(wait(returned))


def _parts(returned: object) -> tuple[str, float | None, dict[str, str]]:
    """The token that a callback returned, its expiry in seconds since 1970, and its extensions."""
    given: tuple[Any, ...] = returned if isinstance(returned, tuple) else (returned,)
    token, expires, _, extensions = (*given, None, None, None, None)[:4]
    if not isinstance(token, str):
        raise TypeError(
            f"the token callback must return a str or (str, expiry), not {type(token).__name__}"
        )
    if not (token.strip() and token.isascii()):
        raise ValueError("the token callback returned a token that is empty or not ASCII")
    if isinstance(expires, datetime):
        expires = expires.timestamp()
    elif expires is None:
        expires = _expiry_of(token)
    elif not isinstance(expires, int | float) or math.isnan(expires):
        raise TypeError("the expiry of a token must be a datetime or seconds since 1970")
    elif expires >= OTHER_UNITS["seconds"].stop:  # Amazon's signer for MSK returns milliseconds.
        expires /= 1000
    extensions = extensions or {}
    if not isinstance(extensions, Mapping) or not all(
        isinstance(part, str) and part.isascii() for pair in extensions.items() for part in pair
    ):
        raise TypeError("the extensions of a token must be a mapping of ASCII texts")
    return token.strip(), expires, dict(extensions)


def _expiry_of(token: str) -> float | None:
    """The claim ``exp`` of a JSON Web Token; None for other tokens."""
    with suppress(ValueError, LookupError, TypeError, OverflowError):
        return int(json.loads(base64.urlsafe_b64decode(token.split(".")[1] + "=="))["exp"])
    return None
