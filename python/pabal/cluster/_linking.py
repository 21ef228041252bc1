"""A cluster as one end of a link."""

from collections.abc import Callable, Collection, Mapping, Sequence
from dataclasses import replace
from functools import partial
from typing import Any

from pabal.admin._links.session import Site
from pabal.cluster._backend import Backend
from pabal.cluster._faults.target import OWN_CLIENT_ID
from pabal.cluster._local_backend import LocalBackend

__all__ = ["site_of", "source_site"]

# For the faults, the source of a link is one more node. Its number is this plus its lowest port.
_FIRST_SOURCE_NODE = 2**30


def site_of(backend: Backend) -> Site:
    """Return how a link reaches the cluster."""
    if not isinstance(backend, LocalBackend):
        arguments = partial(backend.client_arguments, {})
        return Site(arguments, backend.client_settings, is_read_only=backend.is_read_only)

    def settings() -> dict[str, Any]:
        backend.check_open()
        servers = backend.logins.internal_servers()
        return backend.client_arguments({"bootstrap_servers": servers, "client_id": OWN_CLIENT_ID})

    return Site(settings, backend.logins.client_settings, partial(_disturb_line, backend))


def source_site(source: Backend | str | Sequence[str], config: Mapping[str, Any] | None) -> Site:
    """Return how a link reaches its source. The brokers log in there with ``config``."""
    if not isinstance(source, Backend):
        return Site.of_source(source, config)
    if config is None:
        return site_of(source)
    login = Site.of_source(source.bootstrap_servers, config)
    return replace(site_of(source), link_settings=login.link_settings)


def _disturb_line(
    backend: LocalBackend, call: str, ports: Collection[int], delay: float | None
) -> Callable[[], None]:
    node = _FIRST_SOURCE_NODE + min(ports)
    for port in ports:
        backend.fault_table.file.set_listener(port, node)
    row = {"senders": [node], "receivers": [broker.id for broker in backend.brokers]}
    if delay is None:
        return backend.fault_table.add("cut_brokers", call, row).end
    return backend.fault_table.add("delay_brokers", call, {"delay": delay, **row}).end
