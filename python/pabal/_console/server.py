"""Serves a site to browsers that have its token.

The token is sent as a header, never as a cookie, which other ports of the host would receive too.
The script uses a header of its own, because a proxy may need ``Authorization`` for its login.
"""

import hmac
import logging
import math
import secrets
from collections.abc import Callable, Iterable
from typing import Any

from pabal._base.arguments import items
from pabal._base.real_time import monotonic
from pabal._console.assets import static_file, style_sheet
from pabal._console.page_request import Screen
from pabal._console.site import Site
from pabal._http.server import (
    ANY_HOST,
    HttpError,
    HttpServer,
    Request,
    Response,
    Route,
    is_loopback,
)

__all__ = ["Server"]

_HEADERS = {
    "Content-Security-Policy": (
        "default-src 'none'; script-src 'self'; style-src 'self'; img-src 'self'; "
        "connect-src 'self'; base-uri 'none'; form-action 'none'; frame-ancestors 'none'"
    ),
    "Cache-Control": "no-store",
    "Referrer-Policy": "no-referrer",
}
_CODE_SECONDS = 120.0  # Enough for a browser to start, and over before a saved notebook is shared.
_NOT_LOGGED_IN = (
    "open the whole address that the console printed, with its token, or call open() for a new link"
)

_log = logging.getLogger("pabal.console")


class Server:
    """The console's HTTP port. Its files are open to all; they hold nothing of the cluster."""

    def __init__(
        self, site: Site, host: str, port: int, allowed_hosts: Iterable[str], public_url: str | None
    ) -> None:
        self._site = site
        self._token = secrets.token_urlsafe(24)
        self._codes: dict[str, float] = {}  # With the time at which each expires.
        files = {
            "/": (static_file("index.html"), "text/html"),
            "/browser.js": (static_file("browser.js"), "text/javascript"),
            "/page.js": (static_file("page.js"), "text/javascript"),
            "/icon.svg": (static_file("icon.svg"), "image/svg+xml"),
            "/style.css": (style_sheet(), "text/css"),
        }
        routes = [
            *(Route("GET", path, _file(*content)) for path, content in files.items()),
            Route("POST", "/token", self._redeem),
            Route("POST", "/page", self._page),
            Route("POST", "/action", self._action),
        ]
        names = items(allowed_hosts, "allowed_hosts")
        if not (names or public_url or is_loopback(host)):
            names = [ANY_HOST]  # A rebinding page lacks the token.
        self._http = HttpServer(
            routes,
            host=host,
            port=port,
            allowed_hosts=names,
            public_url=public_url,
            settings={"http_open": True},  # The routes with data check the token themselves.
            start_page="/",
        )
        self.origin = self._http.url
        self.is_behind_proxy = public_url is not None
        self._start = f"{self._http.public_url or self.origin}/"
        self.url = f"{self._start}#token={self._token}"
        if not is_loopback(host):
            _log.warning(
                "%s has no TLS, so its token and records cross the network unencrypted; "
                "prefer an SSH tunnel to the loopback address",
                self.origin,
            )

    def url_for_one_use(self) -> str:
        """Return an address that may stand in a command line or in a notebook that is shared."""
        code = secrets.token_urlsafe(24)
        self._codes[code] = monotonic() + _CODE_SECONDS
        return f"{self._start}#code={code}"

    def close(self) -> None:
        """Stop listening."""
        self._http.close()

    def _redeem(self, request: Request) -> dict[str, str]:
        if monotonic() > self._codes.pop(_text(request.json(), "code"), -math.inf):
            raise HttpError(403, "this link was used or has expired; call open() for a new one")
        return {"token": self._token}

    def _page(self, request: Request) -> dict[str, Any]:
        message = self._admitted(request)
        screen = Screen(_text({"tab": "", **message}, "tab"), follows=False)
        return self._site.page_message(_text(message, "address"), _text(message, "version"), screen)

    def _action(self, request: Request) -> dict[str, Any]:
        message = self._admitted(request)
        fields = message.get("fields")
        if not isinstance(fields, dict):
            raise HttpError(400, "fields must be a JSON object")
        return self._site.act(_text(message, "name"), {key: _text(fields, key) for key in fields})

    def _admitted(self, request: Request) -> dict[str, Any]:
        token = request.headers.get("pabal-token")
        given = f"Bearer {token}" if token else request.headers.get("authorization", "")
        if not hmac.compare_digest(
            given.encode(errors="replace"), f"Bearer {self._token}".encode()
        ):
            raise HttpError(403, _NOT_LOGGED_IN)
        return request.json()


def _file(text: str, content_type: str) -> Callable[[Request], Response]:
    headers = {"Content-Type": f"{content_type}; charset=utf-8", **_HEADERS}
    return lambda _: Response(text.encode(), headers=headers)


def _text(message: dict[str, Any], name: str) -> str:
    if not isinstance(value := message.get(name), str):
        raise HttpError(400, f"{name} must be a string")
    return value
