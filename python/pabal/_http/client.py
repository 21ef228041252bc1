"""Sends requests to JSON interfaces: a schema registry, or an instance of a stream program."""

import json
import math
import re
import ssl
from collections.abc import Callable, Mapping
from typing import Any
from urllib.parse import SplitResult, unquote, urlsplit
lazy import urllib.request

lazy import urllib3
lazy from urllib3 import PoolManager

from pabal._http.logins import Logins, basic_header
from pabal._http.tls import TLS_SETTINGS, Tls

__all__ = ["AccessError", "HttpClient", "LoginError"]

_READ_BYTES = 2**20
_ONCE: dict[str, Any] = {"retries": False, "redirect": False, "preload_content": False}


class AccessError(ConnectionError):
    """A request that fails until the settings of the client or of the server change."""


class LoginError(AccessError):
    """The server refuses the token or password, or demands one."""


class HttpClient:
    """A thread-safe client that keeps no connection and follows no redirect.

    So forked processes share no socket, and each request uses the newest certificates.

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
    >>> from pabal._http.server import HttpServer, Route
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
        address = urlsplit(url)
        target = (address.path or "/") + (f"?{address.query}" if address.query else "")
        headers = {"Content-Type": content_type, **self._login(address)}
        origin = f"{address.scheme}://{address.netloc.rpartition('@')[2]}"  # Errors may quote it.
        content = bytearray()
        try:
            with self._pools(address) as pools, pools.connection_from_url(origin) as pool:
                # The manager's own `request` would drop a key or subject ".." from the path.
                response = pool.urlopen(method, target, body, headers, timeout=timeout, **_ONCE)
                with response:
                    for part in response.stream(_READ_BYTES, decode_content=False):
                        content += part
                        if len(content) > max_bytes:
                            raise ConnectionError(f"its response is larger than {max_bytes} bytes")
        except urllib3.exceptions.HTTPError as error:
            raise _explained(error) from None
        status = response.status
        if status == 401:
            raise LoginError(
                "HTTP 401: the token or password is wrong"
                if self.has_login or address.username
                else "HTTP 401: it demands a token or a password"
            )
        try:
            return status, parse(bytes(content))
        except ValueError, RecursionError:
            raise ConnectionError(f"HTTP {status} without JSON") from None

    def _login(self, address: SplitResult) -> dict[str, str]:
        credentials = address.netloc.rpartition("@")[0]
        try:
            login = basic_header(unquote(credentials)) if credentials else self._logins.header()
        except ValueError as error:
            raise AccessError(str(error)) from None
        return {} if login is None else {"Authorization": login}

    def _pools(self, address: SplitResult) -> PoolManager:
        if address.scheme != "https":
            if self.needs_tls:
                raise AccessError("it has no TLS, which the settings of this client demand")
            return urllib3.PoolManager()
        context = self._tls.context() if self._tls else self._ssl_context
        if context is None:
            context = ssl.create_default_context()
            # An authority from a plain `openssl req -x509` lacks extensions that RFC 5280 demands.
            context.verify_flags &= ~ssl.VERIFY_X509_STRICT
        tls: dict[str, Any] = {"ssl_context": context}
        if not context.check_hostname:
            tls["assert_hostname"] = False
        if not (self._uses_proxy and (proxy := _proxy_for(address))):
            return urllib3.PoolManager(**tls)
        credentials, _, host = proxy.netloc.rpartition("@")
        login = {"Proxy-Authorization": basic_header(unquote(credentials))} if credentials else {}
        return urllib3.ProxyManager(f"http://{host}", proxy_headers=login, **tls)


def _proxy_for(address: SplitResult) -> SplitResult | None:
    url = urllib.request.getproxies_environment().get("https")
    is_local = re.fullmatch(r"localhost|127(\.\d+){3}|::1", address.hostname or "")
    if not url or is_local or urllib.request.proxy_bypass(address.netloc.rpartition("@")[2]):
        return None
    proxy = urlsplit(url if "://" in url else f"http://{url}")
    if proxy.scheme != "http":
        raise AccessError("HTTPS_PROXY must start with http://; or list this host in NO_PROXY")
    return proxy


def _explained(error: BaseException) -> ConnectionError:
    """Return the error for callers. urllib3 keeps the system's one in its arguments or cause."""
    for cause in (*error.args, error.__cause__):
        if isinstance(cause, BaseException):
            return _explained(cause)
    if isinstance(error, ssl.SSLCertVerificationError):
        return AccessError(
            f"its certificate is not trusted: {error.verify_message.rstrip('.')}; check the "
            "host name and http_ca_file"
        )
    if isinstance(error, ssl.SSLError) and "ALERT" in (error.reason or ""):
        return AccessError(
            f"it refuses the TLS handshake ({error.reason}); check http_certificate_file"
        )
    return ConnectionError(str(error))
