"""The port for Prometheus and for probes, which has no controls and needs no login."""

from collections.abc import Iterable
from dataclasses import replace

from pabal._http.server import (
    ANY_HOST,
    PROBES,
    HttpError,
    HttpServer,
    Request,
    Response,
    Route,
    is_loopback,
    without_message,
)

__all__ = ["monitoring_server"]


def monitoring_server(routes: Iterable[Route], host: str, port: int) -> HttpServer:
    """Serve only ``/metrics`` and ``/health`` of these routes.

    The texts of errors are left out, because they may quote records.

    Examples
    --------
    >>> with monitoring_server([Route("GET", "/metrics", lambda _: b"")], "127.0.0.1", 0) as server:
    ...     server.url
    'http://127.0.0.1:...'
    """
    served = [_without_messages(route) for route in routes if route.path in PROBES]
    # Prometheus uses whichever name its service discovery has found.
    names = () if is_loopback(host) else [ANY_HOST]
    return HttpServer(
        served, host=host, port=port, allowed_hosts=names, settings={"http_open": True}
    )


def _without_messages(route: Route) -> Route:
    def handle(request: Request) -> object:
        try:
            result = route.handler(replace(request, is_probe=True))
        except HttpError as error:
            raise HttpError(error.status, f"{route.path} is not available now") from None
        return without_message(result if isinstance(result, Response) else Response(result))

    return route._replace(handler=handle)
