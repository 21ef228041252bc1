"""Sends requests to an instance in another process; `pabal.streams._live.routes` answers them."""

from __future__ import annotations

import socket
import uuid
from collections.abc import Iterable, Mapping
from concurrent.futures import ThreadPoolExecutor
from typing import Any, cast
from urllib.parse import quote, urlencode, urlsplit

from pabal._http.client import AccessError, HttpClient, LoginError
from pabal._http.server import HttpError
from pabal._http.settings import with_token
from pabal.errors import KafkaError, PabalError
from pabal.streams._live.callers import listed_token
from pabal.streams._live.clients import Clients
from pabal.streams._reports import Report, StreamsError
from pabal._rows.json_values import from_json

_STATUS_SECONDS = 2.0
_LOGIN_SECONDS = 10.0  # For an instance to find a new token in the program's topic.
_NO_PORT = "off://"


def address_without_port() -> str:
    """Return what an instance without a port has in place of its URL, to tell it from others."""
    return f"{_NO_PORT}{socket.gethostname()}/{uuid.uuid4().hex[:8]}"


class Remote:
    """Requests with the login and the certificates of checked `HttpSettings`.

    If an instance refuses that login, a token is listed for it; see `callers`.
    """

    def __init__(self, clients: Clients, program_id: str, settings: Mapping[str, Any]) -> None:
        self._clients, self._program_id, self._settings = clients, program_id, settings
        self._client = HttpClient(settings)
        self._token_clients: dict[str, HttpClient] = {}  # By URL.

    def request(
        self, url: str, method: str, path: Iterable[str], timeout: float, **query: str | int | None
    ) -> Any:
        """Return the JSON of an instance's response.

        Raises
        ------
        HttpError
            If the instance refuses the request; with status 503 if it cannot be reached.
        StreamsError
            If trying again cannot help: the instance has no port, or it denies access.
        """
        if url.startswith(_NO_PORT):
            raise StreamsError(
                f"the instance on {urlsplit(url).netloc} cannot be asked, because it runs with "
                "application_server=off"
            )
        target = "/".join([url, *(quote(segment, safe="") for segment in path)])
        if given := {name: value for name, value in query.items() if value is not None}:
            target += "?" + urlencode(given)
        try:
            status, body = self._send(url, method, target, timeout)
            if status == 200:
                return body
            raise HttpError(status, str(body["message"]))
        except AccessError as error:
            raise StreamsError(f"the instance at {url} cannot be asked: {error}") from None
        except (OSError, ValueError, KeyError, TypeError) as error:
            raise HttpError(503, f"the instance at {url} cannot be reached: {error}") from None

    def _send(self, url: str, method: str, target: str, timeout: float) -> tuple[int, Any]:
        client = self._token_clients.get(url, self._client)
        try:
            return client.request(method, target, timeout=timeout, parse=from_json)
        except LoginError as error:
            refusal = error
        try:
            with listed_token(self._clients, self._program_id, url) as token:
                client = HttpClient(with_token(self._settings, token))
                timeout += _LOGIN_SECONDS
                answer = client.request(method, target, timeout=timeout, parse=from_json)
        except LoginError:
            raise refusal from None
        except PabalError as error:
            may_pass = isinstance(error, KafkaError) and error.retriable
            raise (ConnectionError if may_pass else AccessError)(
                f"{refusal}; unless the program has an http_token, a caller must be allowed to "
                f"write to the topic {self._program_id}-program: {error}"
            ) from None
        self._token_clients[url] = client
        return answer

    def reports_of(
        self, urls: Iterable[str], program_id: str, cluster_id: str
    ) -> tuple[list[Report], list[StreamsError]]:
        """Return the reports of those instances that answer, and that still run this program; and
        an error for each instance that cannot be asked.
        """

        def report_of(url: str) -> Any:
            try:
                return self.request(url, "GET", ["status"], _STATUS_SECONDS)
            except (HttpError, StreamsError) as error:
                return error

        with ThreadPoolExecutor(16) as pool:
            answers = list(pool.map(report_of, urls))
        reports = [
            cast(Report, answer)
            for answer in answers
            if isinstance(answer, dict)
            and (answer.get("id"), answer.get("cluster_id")) == (program_id, cluster_id)
        ]
        return reports, [answer for answer in answers if isinstance(answer, StreamsError)]
