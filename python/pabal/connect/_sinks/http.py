"""Sends each record of a topic to a web service."""

from __future__ import annotations

import asyncio
import re
from collections.abc import Mapping, Sequence
from contextlib import suppress
from dataclasses import KW_ONLY, dataclass, field
from email.utils import mktime_tz, parsedate_tz
from ipaddress import ip_address
from itertools import groupby
from typing import Literal
from urllib.parse import quote, urlsplit
from urllib.request import getproxies, proxy_bypass

from pabal._base import real_time
from pabal._protocol.records import Record
from pabal.connect._api import ConfigError, Sink, require, secret

_ATTEMPTS = 5  # Of one request, before the worker shows the error and sends the batch again.
_FIRST_PAUSE = 0.1  # Seconds; it doubles with each attempt.
_MAX_PAUSE = 3600.0
_STOP_CHECK_INTERVAL = 0.1
_SHOWN_BYTES = 500  # Of the body of a refusal.
_TRY_AGAIN = (408, 425, 429)
# No record causes these, so they must not move a whole topic to the dead letters.
_WRONG_SETTINGS = (*range(300, 400), 401, 403, 405, 407)


@dataclass
class HttpSink(Sink):
    """Sends each value as the body of a request: at least once, and in order within a partition.

    The header ``Idempotency-Key: TOPIC-PARTITION-OFFSET`` lets the service drop repetitions.

    Parameters
    ----------
    url : str
        ``{topic}`` and ``{key}`` in its path or query stand for the record's topic and key.
    method : {"POST", "PUT", "PATCH"}
        The method of the requests. A tombstone is sent as DELETE if the URL has ``{key}``, and
        otherwise as an empty body.
    headers : mapping
        Further headers, e.g. ``Authorization``. Their values are secrets.
    content_type : str
        The type of the values.
    timeout : float
        Seconds that one request may take.
    batch_records : int
        The most records between two commits. After a crash, that many may be sent again.

    Examples
    --------
    >>> HttpSink("http://localhost:8000/orders/{key}", method="PUT").content_type
    'application/json'
    """

    url: str = field(repr=False)
    _: KW_ONLY
    method: Literal["POST", "PUT", "PATCH"] = "POST"
    headers: Mapping[str, str] = secret(default_factory=dict)
    content_type: str = "application/json"
    timeout: float = 30.0
    batch_records: int = 100

    def __post_init__(self) -> None:
        if not self.timeout > 0:
            raise ConfigError(f"timeout must be more than 0 seconds, not {self.timeout}")
        for name, value in self.headers.items():
            if not re.fullmatch(r"[!#-'*+.^`|~\w-]+", name, re.ASCII) or re.search(
                "[\r\n\0]", value
            ):
                raise ConfigError(
                    f"header {name!r} has an invalid name, or a line break in its value"
                )

    def check(self) -> list[str]:
        require("aiohttp", "aiohttp")
        return [f"would {self.method} each record to {self._service()}; no request was sent"]

    async def open(self) -> None:
        # With aiohttp's trust_env, the passwords in ~/.netrc would be sent as well.
        is_direct = proxy_bypass(self._service()) or _is_loopback(urlsplit(self.url).hostname or "")
        self._proxy = None if is_direct else getproxies().get(urlsplit(self.url).scheme)
        self._aiohttp = require("aiohttp", "aiohttp")
        self._session = self._aiohttp.ClientSession(
            headers={"Content-Type": self.content_type, **self.headers},
            timeout=self._aiohttp.ClientTimeout(total=self.timeout),
        )

    async def close(self) -> None:
        if hasattr(self, "_session"):
            await self._session.close()

    async def write(self, records: Sequence[Record]) -> None:
        partitions: dict[tuple[str, int], list[Record]] = {}
        for record in records:
            partitions.setdefault((record.topic, record.partition), []).append(record)
        senders = [asyncio.create_task(self._send_all(group)) for group in partitions.values()]
        try:
            await asyncio.gather(*senders)
        finally:
            for sender in senders:
                sender.cancel()
            await asyncio.gather(*senders, return_exceptions=True)

    async def _send_all(self, records: Sequence[Record]) -> None:
        for offset, group in groupby(records, lambda record: record.offset):
            for index, record in enumerate(group):  # A transform can make several of one record.
                key = f"{record.topic}-{record.partition}-{offset}"
                if refusal := await self._send(record, f"{key}.{index}" if index else key):
                    self.context.reject(record, refusal)

    async def _send(self, record: Record, idempotency_key: str) -> str | None:
        """Send a record until the service accepts it, or return why it never will."""
        url, method = self.url.replace("{topic}", record.topic), str(self.method)
        if "{key}" in url:
            if record.key in (None, b"", b".", b".."):
                return f"the key {record.key!r} cannot be part of the URL"
            url = url.replace("{key}", quote(record.key, safe=""))
            method = "DELETE" if record.value is None else method
        headers = {"Idempotency-Key": idempotency_key}
        problem = ""
        for attempt in range(1, _ATTEMPTS + 1):
            pause = round(real_time.backoff(attempt, _FIRST_PAUSE, _MAX_PAUSE), 1)  # As logged.
            try:
                async with self._session.request(
                    method,
                    url,
                    data=record.value or b"",  # A stream would be empty when aiohttp retries.
                    proxy=self._proxy,
                    headers=headers,
                    allow_redirects=False,
                ) as response:
                    body = (await response.content.read(_SHOWN_BYTES)).decode(errors="replace")
            except (self._aiohttp.ClientError, TimeoutError) as error:
                # The text of some errors holds the URL.
                reason = getattr(error, "strerror", None) or type(error).__name__
                problem = f"{self._service()} did not answer: {reason}"
            else:
                if response.status < 300 or (method, response.status) == ("DELETE", 404):
                    return None
                problem = f"{self._service()} answered {response.status} {response.reason}"
                if response.status in _WRONG_SETTINGS:
                    raise ConfigError(f"{problem}; check url, method and headers")
                # To a repetition, 409 says that the first request is still being processed.
                is_running = response.status == 409 and attempt > 1
                is_refusal = response.status < 500 and response.status not in _TRY_AGAIN
                if is_refusal and not (is_running and attempt < _ATTEMPTS):
                    return f"{problem}: {body}"
                if is_running:
                    pause = max(pause, self.timeout / _ATTEMPTS)
                pause = retry_after(response.headers.get("Retry-After", ""), pause)
            self.context.log.warning("%s; retrying in %.1f s", problem, pause)
            if not await self._pause(pause):
                break
        raise ConnectionError(problem)

    async def _pause(self, seconds: float) -> bool:
        """Wait, and return whether the task goes on."""
        deadline = real_time.monotonic() + seconds
        while (left := real_time.time_until(deadline)) and not self.context.stopping.is_set():
            await asyncio.sleep(min(left, _STOP_CHECK_INTERVAL))
        return not self.context.stopping.is_set()

    def _service(self) -> str:
        """Return the URL's host and port. The rest may hold a token."""
        with suppress(ValueError):
            parts = urlsplit(self.url)
            is_fixed = parts.hostname and parts.port != 0 and "{" not in parts.netloc
            if is_fixed and parts.scheme in ("http", "https"):
                return parts.netloc.rpartition("@")[2]
        raise ConfigError("invalid url: expected http://host/path or https://host/path")


def _is_loopback(host: str) -> bool:
    with suppress(ValueError):
        return ip_address(host).is_loopback
    return host == "localhost"


def retry_after(header: str, default: float) -> float:
    """Return the seconds that a header ``Retry-After`` asks for, up to an hour.

    Examples
    --------
    >>> retry_after("2", 0.1), retry_after("Wed, 21 Oct 2015 07:28:00 GMT", 0.1), retry_after("", 1)
    (2.0, 0.0, 1)
    """
    with suppress(ValueError, OverflowError):
        date = parsedate_tz(header)
        seconds = mktime_tz(date) - real_time.since_1970() if date else float(header)
        return min(max(0.0, seconds), _MAX_PAUSE)
    return default
