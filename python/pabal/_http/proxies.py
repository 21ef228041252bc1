"""The address at which browsers reach a server through a reverse proxy."""

import os
import re
from typing import NamedTuple

__all__ = ["PublicUrl", "hub_url", "public_url_of"]

_URL = re.compile(r"(?:(https?)://([\w.-]+|\[[0-9a-f:]+\])(:\d+)?)?((?:/[^/?#\s\\]+)*)/?", re.I)
_USUAL_PORTS = {"http": ":80", "https": ":443"}


class PublicUrl(NamedTuple):
    """The parts of the address. Origin and host are empty if only the path is known."""

    origin: str  # As a browser writes it.
    host: str
    prefix: str  # Without a slash at its end.

    def __str__(self) -> str:
        return self.origin + self.prefix


def public_url_of(template: str, port: int) -> PublicUrl:
    """Parse a URL or a path, in which ``{port}`` stands for the server's own port.

    Examples
    --------
    >>> public_url_of("https://Hub.example:443/proxy/{port}/", 8080)
    PublicUrl(origin='https://hub.example', host='hub.example', prefix='/proxy/8080')
    """
    found = _URL.fullmatch(template.replace("{port}", str(port)))
    if not found or not any(found.groups()):
        shown = re.sub(r"(?s)//.*@", "//…@", template)  # A password may stand there.
        raise ValueError(
            f"invalid public URL {shown!r}: expected one like https://example.org/kafka/"
        )
    scheme, host, outer_port = (one.lower() for one in found.groups("")[:3])
    origin = scheme and f"{scheme}://{host}{outer_port.removesuffix(_USUAL_PORTS[scheme])}"
    return PublicUrl(origin, host.strip("[]"), found[4])


def hub_url() -> str | None:
    """Return where jupyter-server-proxy serves a port, if JupyterHub has started this process."""
    base = os.environ.get("JUPYTERHUB_PUBLIC_URL") or os.environ.get("JUPYTERHUB_SERVICE_PREFIX")
    return f"{base.rstrip('/')}/proxy/{{port}}/" if base else None
