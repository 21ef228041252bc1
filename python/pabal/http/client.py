"""Sends requests to JSON interfaces: a schema registry, or an instance of a stream program."""

from __future__ import annotations

import json
import math
import re
import ssl
from collections.abc import Callable, Mapping
from contextlib import closing
from http.client import HTTPConnection, HTTPException, HTTPResponse, HTTPSConnection
from typing import Any
from urllib.parse import unquote, urlsplit

from pabal.http.logins import Logins, basic_header
from pabal.http.tls import TLS_SETTINGS, Tls

__all__ = ["AccessError", "HttpClient", "LoginError"]

_READ_BYTES = 2**20


class AccessError(ConnectionError):
    """A request that fails until the settings of the client or of the server change."""


class LoginError(AccessError):
    """The server refuses the token or password, or demands one."""


class HttpClient:
    """A thread-safe client that keeps no connection and follows no redirect.

    Parameters
    ----------
    settings : mapping
        Checked `HttpSettings`. With one of those for TLS, it refuses URLs without TLS.
    ssl_context : ssl.SSLContext, optional
        Takes the place of the settings for TLS.
    uses_proxy : bool
        Whether ``https`` to another machine follows ``HTTPS_PROXY`` and ``NO_PROXY``.

    Examples
    --------
    >>> from pabal.http.server import HttpServer, Route
    >>> login = {"http_token": "sesame"}
    >>> with HttpServer([Route("GET", "/cups", lambda request: 3)], settings=login) as server:
    ...     HttpClient(login).request("GET", f"{server.url}/cups", timeout=60)
    (200, 3)
    """

    def __init__(
        self,
        settings: Mapping[str, Any],
        ssl_context: ssl.SSLContext | None = None,
        uses_proxy: bool = False,
    ) -> None:
        self._uses_proxy = uses_proxy
        self._settings = settings
        self._ssl_context = ssl_context
        self._logins = Logins(settings)
        self.has_login = bool(self._logins.schemes)
        self.needs_tls = not settings.keys().isdisjoint(TLS_SETTINGS)
        if self.needs_tls and ssl_context is not None:
            raise TypeError("give either ssl_context or the http_ settings for TLS, not both")
        self._tls = Tls(settings, is_server=False) if self.needs_tls else None

    def __reduce__(self) -> tuple[object, ...]:
        """Serializers hold a client, and are copied to other processes."""
        return HttpClient, (self._settings, self._ssl_context, self._uses_proxy)

    def request(
        self,
        method: str,
        url: str,
        *,
        timeout: float,
        body: bytes | None = None,
        content_type: str = "application/json",
        max_bytes: float = math.inf,
        parse: Callable[[bytes], Any] = json.loads,
    ) -> tuple[int, Any]:
        """Return the status and the JSON of the response. The URL may have a user and password.

        Raises
        ------
        AccessError
            If the server refuses the login, or one side refuses the other's certificate.
        ConnectionError
            If there is no response with JSON of at most ``max_bytes``.
        """
        try:
            status, content = self._exchange(method, url, timeout, body, content_type, max_bytes)
        except AccessError:
            raise
        except ssl.SSLCertVerificationError as error:
            raise AccessError(
                f"its certificate is not trusted: {error.verify_message.rstrip('.')}; check the "
                "host name and http_ca_file"
            ) from None
        except (OSError, HTTPException, UnicodeError) as error:
            if isinstance(error, ssl.SSLError) and "ALERT" in (error.reason or ""):
                raise AccessError(
                    f"it refuses the TLS handshake ({error.reason}); check http_certificate_file"
                ) from None
            raise ConnectionError(str(error)) from None
        if status == 401:
            raise LoginError(
                "HTTP 401: the token or password is wrong"
                if self.has_login or urlsplit(url).username
                else "HTTP 401: it demands a token or a password"
            )
        try:
            return status, parse(bytes(content))
        except (ValueError, RecursionError):
            raise ConnectionError(f"HTTP {status} without JSON") from None

    def _exchange(
        self,
        method: str,
        url: str,
        timeout: float,
        body: bytes | None,
        content_type: str,
        max_bytes: float,
    ) -> tuple[int, bytearray]:
        address = urlsplit(url)
        credentials, _, host = address.netloc.rpartition("@")
        headers = {"Content-Type": content_type}
        try:
            login = basic_header(unquote(credentials)) if credentials else self._logins.header()
        except ValueError as error:
            raise AccessError(str(error)) from None
        if login is not None:
            headers["Authorization"] = login
        connection: HTTPConnection
        if address.scheme == "https":
            context = self._tls.context() if self._tls else self._ssl_context
            proxy = _proxy_for(address.hostname or "", host) if self._uses_proxy else None
            peer = proxy[0] if proxy else host
            connection = HTTPSConnection(peer, timeout=timeout, context=context)
            if proxy:
                connection.set_tunnel(host, headers=proxy[1])
        elif self.needs_tls:
            raise AccessError("it has no TLS, which the settings of this client demand")
        else:
            connection = HTTPConnection(host, timeout=timeout)
        with closing(connection):
            target = address.path + (f"?{address.query}" if address.query else "")
            connection.request(method, target, body, headers)
            with connection.getresponse() as response:
                return response.status, _content(response, max_bytes)


def _proxy_for(name: str, host: str) -> tuple[str, dict[str, str]] | None:
    """Return the address of the proxy for a host, and the headers of its login."""
    from urllib.request import getproxies_environment, proxy_bypass

    url = getproxies_environment().get("https")
    if not url or re.fullmatch(r"localhost|127(\.\d+){3}|::1", name) or proxy_bypass(host):
        return None
    proxy = urlsplit(url if "://" in url else f"http://{url}")
    if proxy.scheme != "http":
        raise AccessError("HTTPS_PROXY must start with http://; or list this host in NO_PROXY")
    credentials, _, address = proxy.netloc.rpartition("@")
    login = {"Proxy-Authorization": basic_header(unquote(credentials))} if credentials else {}
    return address if re.search(r":\d+$", address) else f"{address}:80", login


def _content(response: HTTPResponse, max_bytes: float) -> bytearray:
    content = bytearray()
    while part := response.read(_READ_BYTES):
        content += part
        if len(content) > max_bytes:
            raise ConnectionError(f"its response is larger than {max_bytes} bytes")
    return content
