"""A small HTTP server for JSON interfaces, with optional TLS and logins.

It listens on loopback by default. A web page can reach loopback through the user's browser, which
would also add a login that it remembers. Therefore requests from other origins are refused, and
without a login or TLS so are requests for unknown host names (DNS rebinding).

A port shows nobody more than the cluster would: see `lacks_login` and ``serves_private_cluster``.
"""

import contextlib
import ipaddress
import json
import logging
import os
import re
import selectors
import socket
import ssl
import threading
import time
from collections.abc import Callable, Iterable, Mapping
from dataclasses import dataclass, field, replace
from http.server import BaseHTTPRequestHandler
from typing import Any, NamedTuple, Self
from urllib.parse import parse_qs, unquote

from pabal import _core
from pabal._base.arguments import items, text, whole
from pabal._base.real_time import backoff
from pabal._host.forks import keep_from_children
from pabal._http.logins import Logins
from pabal._http.proxies import public_url_of
from pabal._http.settings import demands_login
from pabal._http.tls import server_tls
from pabal.errors import PabalError

__all__ = [
    "ANY_HOST",
    "PROBES",
    "HttpError",
    "HttpServer",
    "Request",
    "Response",
    "Route",
    "is_loopback",
    "lacks_login",
    "without_message",
]

ANY_HOST = "*"
PROBES = ("/health", "/metrics")  # The routes that need no login.

_MAX_BODY_BYTES = 2**21
_MAX_DISCARDED_BYTES = 2**26
_MAX_CONNECTIONS = 512
_IDLE_SECONDS = 60.0
_HANDSHAKE_SECONDS = 10.0
_TLS_HANDSHAKE = b"\x16"  # The first byte that a client with TLS sends.

_log = logging.getLogger("pabal.http")


class HttpError(PabalError):
    """A refused request. The response is ``{"error_code": code, "message": message}``.

    ``code`` is the HTTP status unless it is given.
    """

    def __init__(self, status: int, message: str, code: int | None = None) -> None:
        super().__init__(message)
        self.status = status
        self.code = status if code is None else code


@dataclass(frozen=True)
class Request:
    """The query, body and headers of a request. Its methods raise `HttpError` for malformed input.

    The names of the headers are in lower case. The answer to a probe, which comes without a login,
    must show no records and no texts of errors.
    """

    query: Mapping[str, list[str]]
    body: bytes
    headers: Mapping[str, str] = field(default_factory=dict)
    is_probe: bool = False

    def parameter(self, name: str, default: str = "") -> str:
        """Return a parameter of the query."""
        return self.query.get(name, [default])[0]

    def flag(self, name: str) -> bool:
        """Return whether a parameter of the query is ``true``."""
        given = self.parameter(name, "false")
        if given.lower() not in ("true", "false"):
            raise HttpError(400, f"{name} must be true or false, not {given!r}")
        return given.lower() == "true"

    def json(self) -> dict[str, Any]:
        """Return the JSON object in the body."""
        try:
            value = json.loads(self.body)
        except (ValueError, RecursionError) as error:
            raise HttpError(400, f"the request's body is not valid JSON: {error}") from None
        if not isinstance(value, dict):
            raise HttpError(400, "the request's body must be a JSON object")
        return value


@dataclass(frozen=True)
class Response:
    """A response. A body of bytes is sent as it is, any other as JSON."""

    body: object = b""
    status: int = 200
    headers: Mapping[str, str] = field(default_factory=dict)


class Route(NamedTuple):
    """A method and a path such as ``/subjects/{subject}``, and the function that serves them.

    The handler gets the `Request`, and each ``{name}`` as a keyword argument. It returns a
    `Response` or only its body. Handlers of different connections run concurrently.
    """

    method: str
    path: str
    handler: Callable[..., object]

    def match(self, segments: list[str]) -> dict[str, str] | None:
        """Return the arguments in a request's path, or None if it is not this route's."""
        patterns = _segments(self.path)
        if len(patterns) != len(segments):
            return None
        arguments = {}
        for pattern, segment in zip(patterns, segments, strict=True):
            if pattern.startswith("{") and segment:
                arguments[pattern[1:-1]] = segment
            elif pattern != segment:
                return None
        return arguments


class HttpServer:
    """Serves routes in the background, with a thread for each connection, until it is closed.

    Parameters
    ----------
    routes : iterable of Route
        The first one that matches serves a request.
    host, port : str, int
        Where to listen; port 0 picks a free one.
    allowed_hosts : iterable of str
        The names that clients may use, besides ``host``, ``localhost`` and IP addresses. By
        default there are none, unless the server has a login or TLS; then any name will do.
    public_url : str, optional
        The address of a reverse proxy, which may pass on its path and host name or replace them.
    settings : mapping, optional
        Checked `HttpSettings`.
    logins : Logins, optional
        In place of those in ``settings``.
    uses_cluster_login : bool
        The routes act with a login at the cluster, so the port needs one even on loopback.
    serves_private_cluster : bool
        The cluster refuses the machine's other users. So does the server then, unless it has a
        login, ``http_open`` or a ``port``.
    start_page : str, optional
        The path that links on other sites may lead to. It must reveal and change nothing.
    content_type : str
        The type of responses that do not name another.

    Examples
    --------
    >>> with HttpServer([Route("GET", "/greet/{name}", lambda request, name: [name])]) as server:
    ...     server.url == f"http://127.0.0.1:{server.port}"
    True
    """

    def __init__(
        self,
        routes: Iterable[Route],
        *,
        host: str = "127.0.0.1",
        port: int = 0,
        allowed_hosts: Iterable[str] = (),
        public_url: str | None = None,
        settings: Mapping[str, Any] | None = None,
        logins: Logins | None = None,
        uses_cluster_login: bool = False,
        serves_private_cluster: bool = False,
        start_page: str | None = None,
        content_type: str = "application/json",
    ) -> None:
        settings = settings or {}
        self._logins, self._tls = logins or Logins(settings), server_tls(settings)
        names = items(allowed_hosts, "allowed_hosts")
        # A rebinding page has neither the login nor the certificate's name.
        self._takes_any_name = not names and bool(self._logins.schemes or self._tls)
        self._names = {_name_in(text(name, "a host")) for name in ("localhost", host, *names)}
        self._routes = list(routes)
        self._start_page = start_page
        self._content_type = content_type
        if public_url is not None:  # A mistake must not leave a port open.
            public_url_of(text(public_url, "public_url"), 0)
        self._listener = _listen(host, whole(port, "port", 0, 65535))
        self.port: int = self._listener.getsockname()[1]
        address = self._listener.getsockname()[0]
        self._is_loopback = is_loopback(address)
        if logins is None and lacks_login(settings, address, uses_cluster_login):
            self._listener.close()
            reason = "its process logs in to the cluster"
            raise ValueError(
                f"the HTTP port on {host} needs a login, because "
                f"{reason if self._is_loopback else 'other machines can reach it'}: set "
                "http_token_file (--http-token-file) or another login, or http_open=True "
                "(--http-open) if the port is meant to be open"
            )
        is_anonymous = logins is None and lacks_login(settings, address, True)
        self._is_private = serves_private_cluster and is_anonymous and port == 0
        self.public_url = None if public_url is None else public_url_of(public_url, self.port)
        self._prefix = self.public_url.prefix if self.public_url else ""
        self._scheme = "https" if self._tls else "http"
        self.url = f"{self._scheme}://{f'[{host}]' if ':' in host else host}:{self.port}"
        if self._logins.schemes and not (self._tls or self._is_loopback):
            _log.warning(
                "%s has no TLS, so logins cross the network unencrypted; set http_certificate_file",
                self.url,
            )
        self._is_closed = False
        self._pid = os.getpid()
        self._lock = threading.Lock()  # Guards _connections.
        self._connections: dict[threading.Thread, socket.socket] = {}
        self._acceptor = threading.Thread(target=self._accept, name="pabal-http", daemon=True)
        with contextlib.ExitStack() as opened:
            opened.enter_context(self._listener).setblocking(False)
            # On macOS, shutting down a listener does not interrupt accept(), so close() rings.
            pair = map(opened.enter_context, socket.socketpair())
            self._bell, ear = map(keep_from_children, pair)
            self._selector = opened.enter_context(selectors.DefaultSelector())
            for each in (self._listener, ear):
                self._selector.register(each, selectors.EVENT_READ)
            self._acceptor.start()
            self._accepting = opened.pop_all()

    def _is_serving(self) -> bool:
        return not self._is_closed and self._pid == os.getpid()

    def close(self) -> None:
        """Stop listening, answer the requests that are being served, and close all connections."""
        if not self._is_serving():
            return
        self._is_closed = True
        self._bell.send(b"!")
        self._acceptor.join()
        with contextlib.suppress(OSError):  # Frees the port even if a new child still has a copy.
            self._listener.shutdown(socket.SHUT_RDWR)
        self._accepting.close()
        with self._lock:
            threads = list(self._connections)
            for connection in self._connections.values():
                with contextlib.suppress(OSError):
                    # The method of SSLSocket would let the rest of a response leave unencrypted.
                    socket.socket.shutdown(connection, socket.SHUT_RD)
        for thread in threads:
            thread.join()

    def __enter__(self) -> Self:
        return self

    def __exit__(self, *_: object) -> None:
        self.close()

    def _accept(self) -> None:
        failures = 0
        while self._is_serving():
            try:
                self._selector.select()
                self._admit(keep_from_children(self._listener.accept()[0]))
            except BlockingIOError:  # The bell has rung, or the client has gone.
                continue
            except (OSError, RuntimeError) as error:
                if self._is_serving():
                    _log.warning("%s cannot accept a connection: %s", self.url, error)
                    failures += 1
                    time.sleep(backoff(failures, 0.1, 1.0))
                continue
            failures = 0
        if self._pid != os.getpid():
            # Under gevent this thread runs in a forked child too, where its end raises KeyError.
            threading.Event().wait()

    def _admit(self, connection: socket.socket) -> None:
        with self._lock:
            if len(self._connections) >= _MAX_CONNECTIONS:
                connection.close()
                return
            thread = threading.Thread(target=self._serve, args=[connection], daemon=True)
            try:
                thread.start()
            except RuntimeError:
                connection.close()
                raise
            self._connections[thread] = connection

    def _serve(self, connection: socket.socket) -> None:
        try:
            with contextlib.suppress(OSError):  # The client has gone.
                _Connection(self._after_handshake(connection), self)
        finally:
            with self._lock:
                self._connections.pop(threading.current_thread()).close()

    def _after_handshake(self, connection: socket.socket) -> socket.socket:
        """A client that sends plain HTTP keeps its socket, and gets a refusal that it can read."""
        connection.settimeout(_HANDSHAKE_SECONDS)
        if self._tls is None or connection.recv(1, socket.MSG_PEEK) != _TLS_HANDSHAKE:
            return connection
        peer, context = connection.getpeername()[0], self._tls.context()
        with self._lock:
            secured = context.wrap_socket(
                connection, server_side=True, do_handshake_on_connect=False
            )
            self._connections[threading.current_thread()] = keep_from_children(secured)
        try:
            secured.do_handshake()
        except ssl.SSLError as error:
            _log.info("%s: the TLS handshake with %s failed: %s", self.url, peer, error.reason)
            _discard_input(secured)
            raise
        return secured

    def _own_path(self, target: str) -> str:
        """Returns a request's path without the query, and without the prefix of a proxy."""
        path = target.partition("?")[0]
        return (
            path.removeprefix(self._prefix) if f"{path}/".startswith(f"{self._prefix}/") else path
        )

    def _dispatch(self, method: str, target: str, request: Request) -> Response:
        path = self._own_path(target) or "/"
        if method == "GET" and target == self._prefix:  # Relative links need the slash.
            return Response(status=307, headers={"Location": f"{self._prefix}/"})
        try:
            segments = [unquote(segment, errors="strict") for segment in _segments(path)]
        except UnicodeDecodeError:
            raise HttpError(400, f"the path {path} is not valid UTF-8") from None
        methods = []
        for route in self._routes:
            if (arguments := route.match(segments)) is None:
                continue
            if route.method == method:
                result = route.handler(request, **arguments)
                return result if isinstance(result, Response) else Response(result)
            methods.append(route.method)
        # These start with the words of Java's servers, which some clients look for.
        if methods:
            hint = f"{path} takes {', '.join(methods)}, not {method}"
            raise HttpError(405, f"HTTP 405 Method Not Allowed: {hint}")
        raise HttpError(404, f"HTTP 404 Not Found: there is nothing at {path}")


class _Connection(BaseHTTPRequestHandler):
    """The requests of one client. The constructor serves all of them."""

    protocol_version = "HTTP/1.1"
    timeout = _IDLE_SECONDS
    disable_nagle_algorithm = True

    def __init__(self, connection: socket.socket, owner: HttpServer) -> None:
        self._owner = owner
        super().__init__(connection, connection.getpeername(), None)  # type: ignore[arg-type]

    def log_message(self, format: str, *args: object) -> None:
        _log.debug(format, *args)

    def _exchange(self) -> None:
        is_probe = self._is_anonymous_probe()
        try:
            self._check_user()
            self._check_sender(is_probe)
            if not is_probe:
                self._check_login()
            body = self._read_body()
        except HttpError as error:
            self.close_connection = True
            self._send(_refusal(error))
            _discard_input(self.connection)
            return
        method = "GET" if self.command == "HEAD" else self.command
        headers = {name.lower(): value for name, value in self.headers.items()}
        try:
            request = Request(parse_qs(self.path.partition("?")[2]), body, headers, is_probe)
            response = self._owner._dispatch(method, self.path, request)
        except HttpError as error:
            response = _refusal(error)
        except Exception:
            _log.exception("%s %r failed", self.command, self.path)
            response = _refusal(HttpError(500, "internal error; see the server's log"))
        self._send(without_message(response) if is_probe else response)

    do_DELETE = do_GET = do_HEAD = do_OPTIONS = do_PATCH = do_POST = do_PUT = _exchange

    def _is_anonymous_probe(self) -> bool:
        """Whether this request is served although it lacks the login that the port demands."""
        if not self._owner._logins.schemes or "Authorization" in self.headers:
            return False
        return self.command in ("GET", "HEAD") and self._owner._own_path(self.path) in PROBES

    def _check_user(self) -> None:
        if not self._owner._is_private:
            return
        ends = self.connection.getsockname()[:2], self.client_address[:2]
        if reason := _core.socket_user_refusal(*ends):
            message = (
                f"refused a connection, because the cluster is private and {reason}; to admit "
                "all users, pass http_open=True"
            )
            _log.warning("%s %s", self._owner.url, message)
            raise HttpError(403, message)

    def _check_sender(self, is_probe: bool) -> None:
        if self._owner._tls and not isinstance(self.connection, ssl.SSLSocket):
            raise HttpError(400, "this port uses TLS: write https:// instead of http://")
        host = self.headers.get("Host", "localhost").lower()
        # A rebinding page can send a probe, which has no login.
        may_be_rebound = is_probe and self._owner._is_loopback and not self._owner._tls
        takes_any_name = self._owner._takes_any_name and not may_be_rebound
        if not takes_any_name and not self._is_known(name := _name_in(host)):
            raise HttpError(
                403, f"unknown host name {name!r}: use an IP address, or add it to allowed hosts"
            )
        path = self._owner._own_path(self.path) or "/"
        if (self.command, path) == ("GET", self._owner._start_page):
            return
        site = self.headers.get("Sec-Fetch-Site", "none")
        origins = [f"{self._owner._scheme}://{host}"]
        # A proxy may have ended TLS. A page of another origin can set neither header.
        if site == "same-origin" or self.headers.get("X-Forwarded-Proto", "").startswith("https"):
            origins.append(f"https://{host}")
        if (public := self._owner.public_url) and public.origin:
            origins.append(public.origin)
        origin = self.headers.get("Origin", origins[0]).lower()
        if origin not in origins or site not in ("none", "same-origin"):
            hint = "; a proxy must pass on the header Host" * (site == "same-origin")
            raise HttpError(403, f"requests from web pages of another origin are refused{hint}")

    def _is_known(self, name: str) -> bool:
        if not self._owner._names.isdisjoint((name, ANY_HOST)) or _is_ip_address(name):
            return True
        if (public := self._owner.public_url) is None:
            return False
        if public.host:
            return name == public.host
        # A rebinding page that knows the path could send this too, so the routes need a token.
        return self.headers.get("X-Forwarded-Prefix", "").rstrip("/") == public.prefix

    def _check_login(self) -> None:
        logins, header = self._owner._logins, self.headers.get("Authorization")
        try:
            if not logins.schemes or logins.accepts(header):
                return
        except ValueError as error:
            _log.error("%s refuses all logins: %s", self._owner.url, error)
            raise HttpError(503, "the logins cannot be read; see the server's log") from None
        if header is None:
            raise HttpError(401, f"Unauthorized: log in with {' or '.join(logins.schemes)}")
        _log.info("%s: wrong token or password from %s", self._owner.url, self.client_address[0])
        raise HttpError(401, "Unauthorized: the token or password is wrong")

    def _read_body(self) -> bytes:
        encoding = self.headers.get("Transfer-Encoding")
        length = ",".join(self.headers.get_all("Content-Length", ["0"])).strip()
        if not re.fullmatch("[0-9]{1,18}", length):
            raise HttpError(400, f"invalid Content-Length {length!r}")
        if encoding is None:
            return self._read(int(length), _MAX_BODY_BYTES)
        if encoding.lower() != "chunked" or "Content-Length" in self.headers:
            raise HttpError(400, "send either Content-Length or Transfer-Encoding: chunked")
        body = bytearray()
        while head := re.fullmatch(rb"([0-9a-fA-F]+)(;.*)?\r\n", self.rfile.readline(256)):
            chunk = self._read(int(head[1], 16), _MAX_BODY_BYTES - len(body))
            if self.rfile.read(2) != b"\r\n":
                break
            if not chunk:
                return bytes(body)
            body += chunk
        raise HttpError(400, "the request's body has a malformed chunk")

    def _read(self, size_bytes: int, limit_bytes: int) -> bytes:
        if size_bytes > limit_bytes:
            raise HttpError(413, f"the request's body is larger than {_MAX_BODY_BYTES} bytes")
        data = self.rfile.read(size_bytes)
        if len(data) < size_bytes:
            raise HttpError(400, "the request's body is truncated")
        return data

    def _send(self, response: Response) -> None:
        body = response.body
        data = body if isinstance(body, bytes) else json.dumps(body).encode()
        headers = {"Content-Type": self._owner._content_type, "X-Content-Type-Options": "nosniff"}
        if response.status != 204:
            headers["Content-Length"] = str(len(data))
        if self.close_connection or self._owner._is_closed:
            headers["Connection"] = "close"
        self.send_response_only(response.status)
        for name, value in {**headers, **response.headers}.items():
            self.send_header(name, value)
        for scheme in self._owner._logins.schemes if response.status == 401 else ():
            self.send_header("WWW-Authenticate", f'{scheme} realm="pabal"')
        self.end_headers()
        if self.command != "HEAD" and response.status != 204:
            self.wfile.write(data)


def is_loopback(host: str) -> bool:
    """Return whether only this machine can connect to a host name or address.

    Examples
    --------
    >>> is_loopback("::1"), is_loopback("0.0.0.0")
    (True, False)
    """
    return ipaddress.ip_address(host).is_loopback if _is_ip_address(host) else host == "localhost"


def lacks_login(settings: Mapping[str, Any], host: str, uses_cluster_login: bool) -> bool:
    """Return whether a port with these checked `HttpSettings` needs a login, and has none.

    Examples
    --------
    >>> lacks_login({}, "127.0.0.1", False), lacks_login({}, "127.0.0.1", True)
    (False, True)
    >>> lacks_login({}, "0.0.0.0", False), lacks_login({"http_open": True}, "0.0.0.0", False)
    (True, False)
    """
    needs_login = uses_cluster_login or not is_loopback(host)
    return needs_login and not (demands_login(settings) or settings.get("http_open"))


def without_message(response: Response) -> Response:
    """Return a response without the text of its error, which may quote records."""
    if not isinstance(response.body, dict):
        return response
    body = {name: value for name, value in response.body.items() if name != "message"}
    return replace(response, body=body)


def _discard_input(connection: socket.socket) -> None:
    """Closing with unread input would reset the connection and lose the response."""
    connection.shutdown(socket.SHUT_WR)
    left_bytes = _MAX_DISCARDED_BYTES
    while left_bytes > 0 and (data := connection.recv(2**16)):
        left_bytes -= len(data)


def _listen(host: str, port: int) -> socket.socket:
    if not host:
        raise ValueError("host must not be empty; 0.0.0.0 listens on all interfaces")
    family = socket.AF_INET6 if ":" in host else socket.AF_INET
    try:
        return keep_from_children(socket.create_server((host, port), family=family))
    except OSError as error:
        reason = str(error.strerror).partition(" (while")[0]
        raise OSError(error.errno, f"cannot listen on {host}:{port}: {reason}") from None


def _name_in(host: str) -> str:
    """Returns a host's name without a scheme and a port."""
    name = host.lower()
    return name if _is_ip_address(name) else re.sub(r"^https?://|(:\d*)?/?$", "", name).strip("[]")


def _segments(path: str) -> list[str]:
    return path.strip("/").split("/")


def _refusal(error: HttpError) -> Response:
    return Response({"error_code": error.code, "message": str(error)}, error.status)


def _is_ip_address(name: str) -> bool:
    try:
        ipaddress.ip_address(name)
    except ValueError:
        return False
    return True
