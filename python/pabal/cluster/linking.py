"""The part of `pabal.Cluster` that copies topics from other clusters."""

from __future__ import annotations

from collections.abc import Callable, Collection, Iterable, Mapping, Sequence
from dataclasses import replace
from typing import TYPE_CHECKING, Any

from pabal.cluster.access import ClusterAccess
from pabal.duration import Duration, seconds
from pabal.faults.table import FaultTable
from pabal.faults.target import OWN_CLIENT_ID

if TYPE_CHECKING:
    from pabal.links import Link
    from pabal.links.session import Site

__all__ = ["ClusterLinking"]

# For the faults, the source of a link is one more node. Its number is this plus its lowest port.
_FIRST_SOURCE_NODE = 2**30


class ClusterLinking(ClusterAccess):
    """A base of `pabal.Cluster`."""

    _fault_table: FaultTable

    def link(
        self,
        source: ClusterLinking | str | Sequence[str],
        *,
        topics: str | Iterable[str] = ".*",
        groups: str | Iterable[str] = (),
        name: str = "source",
        source_config: Mapping[str, Any] | None = None,
        throttle: int | None = None,
        timeout: Duration = 30.0,
    ) -> Link:
        """Copy topics from another cluster, continuously, with the same offsets.

        Parameters
        ----------
        source : Cluster, str or list of str
            A cluster of this process, or the addresses of any pabal or Apache Kafka.
        topics, groups, name, source_config, throttle
            As in `pabal.Admin.create_link`.

        Examples
        --------
        >>> import pabal
        >>> _ = producer.send("orders", b"tea").result()
        >>> with pabal.Cluster() as tokyo:
        ...     tokyo.link(cluster, topics="orders.*", groups=".*").wait_until_in_sync()
        ...     tokyo.topic("orders").offsets()
        ((0, 1),)
        """
        from pabal.links.link import create_link
        from pabal.links.session import Site

        if not isinstance(source, ClusterLinking):
            site = Site.of_source(source, source_config)
        elif source_config is None:
            site = source._site()
        else:
            login = Site.of_source(source.bootstrap_servers, source_config)
            site = replace(source._site(), link_settings=login.link_settings)
        return create_link(
            self._site(), site, name, topics, groups, throttle, seconds(timeout, "timeout")
        )

    def links(self, *, timeout: Duration = 30.0) -> dict[str, Link]:
        """The links by which this cluster copies from others, by name.

        Examples
        --------
        >>> cluster.links()
        {}
        """
        from pabal.links.link import list_links

        return list_links(self._site(), seconds(timeout, "timeout"))

    def _site(self) -> Site:
        from pabal.links.session import Site

        def settings() -> dict[str, Any]:
            self._check_open()
            own = {"bootstrap_servers": self._internal_servers(), "client_id": OWN_CLIENT_ID}
            return self._arguments(None, own)

        return Site(settings, self.client_settings, self._disturb_line)

    def _disturb_line(
        self, call: str, ports: Collection[int], delay: float | None
    ) -> Callable[[], None]:
        node = _FIRST_SOURCE_NODE + min(ports)
        for port in ports:
            self._fault_table.file.set_listener(port, node)
        row = {"senders": [node], "receivers": [broker.id for broker in self._brokers]}
        if delay is None:
            return self._fault_table.add("cut_brokers", call, row).end
        return self._fault_table.add("delay_brokers", call, {"delay": delay, **row}).end
