"""All methods of `pabal.Cluster` that set faults, and those that show and end them."""

from __future__ import annotations

import warnings
from collections.abc import Container

from pabal.faults.catalog import request_kind
from pabal.faults.fault import Fault
from pabal.faults.on_coordinators import CoordinatorFaults
from pabal.faults.on_lines import LineFaults
from pabal.faults.on_requests import RequestFaults
from pabal.faults.requests import Requests, read_requests
from pabal.faults.target import is_selected, pattern

__all__ = ["FaultInjection"]


class FaultInjection(RequestFaults, LineFaults, CoordinatorFaults):
    """A base of `pabal.Cluster`, and of the clusters of ``pabal fault``."""

    def faults(self) -> list[Fault]:
        """The faults that have not ended, oldest first.

        Examples
        --------
        >>> _ = cluster.fail("Fetch", error="OffsetOutOfRange", topic="orders")
        >>> cluster.faults()
        [<pabal.Fault fail('Fetch', error='OffsetOutOfRange', topic='orders') fired 0 times>]
        """
        return self._table.active()

    def heal(self) -> None:
        """End all `faults`, cuts and delays. Traffic that was held back arrives now."""
        self._table.end_all()

    def _end_faults(self, keep: Container[Fault] = ()) -> None:
        """As `heal`, when nobody is left to catch the exception of an action."""
        try:
            self._fault_table.end_all(keep)
        except Exception as error:
            message = f"the action of before() has failed: {error!r}"
            warnings.warn(message, RuntimeWarning, stacklevel=2)

    def requests(
        self,
        *names: str,
        topic: str | None = None,
        group: str | None = None,
        transactional_id: str | None = None,
        client_id: str | None = None,
        broker: int | None = None,
    ) -> Requests:
        """The requests of applications that the brokers have answered, in the order of arrival.

        They begin with the cluster or with `clear_requests`, and under pytest with the test. The
        requests of the cluster's own methods and of brokers are left out. About the last 100,000
        are kept; this warns if earlier ones are missing.

        Parameters
        ----------
        *names : str
            Only these requests, such as ``"Produce"``.
        topic, group, transactional_id, client_id : str, optional
            Only those with this name. ``"orders-*"`` selects all that begin like this.
        broker : int, optional
            Only those to this broker.

        Examples
        --------
        >>> _ = producer.send("orders", b"tea").result()
        >>> [(one.topic, one.records, one.outcome) for one in cluster.requests("Produce")]
        [('orders', 1, 'ok')]
        """
        wanted = {request_kind(name).name for name in names}
        topic, group = pattern(topic, "topic"), pattern(group, "group")
        transactional_id = pattern(transactional_id, "transactional_id")
        client_id = pattern(client_id, "client_id")
        broker = None if broker is None else self._broker_id(broker)
        table = self._fault_table  # The log outlives the brokers.
        requests, is_complete = read_requests(table.file, table.file.log_start())
        if not is_complete:
            warnings.warn(
                f"only the last {len(requests)} requests are kept; "
                "call clear_requests() before the part that interests you",
                RuntimeWarning,
                stacklevel=2,
            )
        return Requests(
            one
            for one in requests
            if (not wanted or one.name in wanted)
            and any(is_selected(name, by=topic) for name in one.topics or [None])
            and any(is_selected(name, by=group) for name in one.groups or [None])
            and is_selected(one.transactional_id, by=transactional_id)
            and is_selected(one.client_id, by=client_id)
            and broker in (None, one.broker)
        )

    def clear_requests(self) -> None:
        """Let `requests` begin here.

        Examples
        --------
        >>> _ = producer.send("orders", b"tea").result()
        >>> cluster.clear_requests()
        >>> cluster.requests("Produce")
        no requests
        """
        self._fault_table.file.start_log()
