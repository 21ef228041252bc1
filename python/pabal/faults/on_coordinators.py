"""The methods of `pabal.Cluster` that cause what groups and transactions suffer.

Nothing here is imitated: the coordinators really rebalance, move and abort.
"""

from __future__ import annotations

from collections.abc import Mapping
from contextlib import closing
from typing import Any

from pabal import errors
from pabal.arguments import INT32, text, topic_name, whole
from pabal.descriptions import GroupDescription
from pabal.duration import Duration, seconds
from pabal.faults.fault import call_text
from pabal.faults.target import FaultTarget, is_selected, pattern
from pabal.group import describe_group
from pabal.real_time import attempts, monotonic, time_until

__all__ = ["CoordinatorFaults"]

_GROUPS, _TRANSACTIONS = "__consumer_offsets", "__transaction_state"


class CoordinatorFaults(FaultTarget):
    """A base of `pabal.Cluster`. A name that ends in ``*`` stands for all that begin like it."""

    def rebalance(self, group: str, *, timeout: Duration = 30.0) -> None:
        """Start a rebalance: the members give up their partitions, and are assigned them again.

        Each member learns of it by its next heartbeat, which a classic one may send only after
        ``heartbeat.interval.ms``. Those with a cooperative assignor keep their partitions.

        Raises
        ------
        ValueError
            If the group has no members, or is a share group or a streams group (KIP-1071).

        Examples
        --------
        >>> _ = producer.send("orders", b"tea").result()
        >>> with cluster.consumer("orders", group="kitchen", auto_offset_reset="earliest") as cook:
        ...     _ = cook.poll(timeout=10)
        ...     cluster.rebalance("kitchen")
        """
        deadline = monotonic() + seconds(timeout, "timeout")
        for found in self._groups(group, deadline):
            if found.type in ("share", "streams"):
                raise ValueError(f"cannot rebalance the {found.type} group {found.id}: use expel()")
            call, row = call_text("rebalance", found.id), {"group": found.id}
            if not self._table.carry_out("rebalance", call, row, time_until(deadline)):
                raise ValueError(f"group {found.id} has lost its members or its coordinator")

    def expel(self, group: str, *, client_id: str | None = None, timeout: Duration = 30.0) -> int:
        """Throw members out of a group, as if their sessions had timed out, and return how many.

        Their commits fail from now on. They lose their partitions, and have to join again.

        Parameters
        ----------
        client_id : str, optional
            Only the members with this ``client.id``; by default all.

        Raises
        ------
        ValueError
            If there is no such member.

        Examples
        --------
        >>> _ = producer.send("orders", b"tea").result()
        >>> with cluster.consumer("orders", group="kitchen", auto_offset_reset="earliest") as cook:
        ...     _ = cook.poll(timeout=10)
        ...     cluster.expel("kitchen")
        1
        """
        from pabal.admin_requests import removals  # Slow to import.

        deadline = monotonic() + seconds(timeout, "timeout")
        wanted, groups = pattern(client_id, "client_id"), self._groups(group, deadline)
        count = 0
        for found in groups:
            members = [one for one in found.members if is_selected(one.client_id, by=wanted)]
            count += len(members)
            for api, request in removals(found, members):
                self._send(found.coordinator, api, request, deadline)
        if not count:
            known = sorted({one.client_id for found in groups for one in found.members})
            raise ValueError(
                f"group {group} has no member with the client id {client_id}, "
                f"only {', '.join(known)}"
            )
        self._table.note(call_text("expel", group, client_id=client_id))
        return count

    def fence(self, transactional_id: str, *, timeout: Duration = 30.0) -> None:
        """Fence a producer, as a second one with its id does. Its open transaction is aborted.

        Raises
        ------
        ValueError
            If no producer has used this id.

        Examples
        --------
        >>> with cluster.producer(transactional_id="billing") as biller, biller.transaction():
        ...     _ = biller.send("bills", b"3.50").result()
        ...     cluster.fence("billing")
        Traceback (most recent call last):
          ...
        pabal.errors.ProducerFencedError: ...
        """
        deadline = monotonic() + seconds(timeout, "timeout")
        for name, coordinator in self._transactions(transactional_id, None, deadline).items():
            request = {"transactionalId": name, "transactionTimeoutMs": 1}
            self._send(coordinator, "InitProducerId", request, deadline)
        self._table.note(call_text("fence", transactional_id))

    def time_out_transaction(self, transactional_id: str, *, timeout: Duration = 30.0) -> None:
        """Let the coordinator abort an open transaction, as after ``transaction.timeout.ms``.

        Raises
        ------
        ValueError
            If no transaction with this id is open. One opens with its first record.

        Examples
        --------
        >>> with cluster.producer(transactional_id="billing") as biller, biller.transaction():
        ...     _ = biller.send("bills", b"3.50").result()
        ...     cluster.time_out_transaction("billing")
        Traceback (most recent call last):
          ...
        pabal.errors...
        """
        deadline = monotonic() + seconds(timeout, "timeout")
        for name in self._transactions(transactional_id, "Ongoing", deadline):
            call, row = call_text("time_out_transaction", name), {"transactional_id": name}
            if not self._table.carry_out("time_out_transaction", call, row, time_until(deadline)):
                raise ValueError(f"the transaction of {name} has just ended")

    def move_coordinator(
        self,
        group: str | None = None,
        *,
        transactional_id: str | None = None,
        timeout: Duration = 30.0,
    ) -> int:
        """Move the coordinator of a group or a transactional id to another broker; return its id.

        Raises
        ------
        ValueError
            If the group has no members or the id is unknown, or no other broker can take over.

        Examples
        --------
        >>> import pabal
        >>> with pabal.Cluster(brokers=3) as cluster:
        ...     orders = cluster.create_topic("orders")
        ...     _ = cluster.group("kitchen").reset("orders", to="earliest")
        ...     cluster.move_coordinator("kitchen") == cluster.group("kitchen").coordinator
        True
        """
        deadline = monotonic() + seconds(timeout, "timeout")
        if group is not None and transactional_id is None:
            topic, names = _GROUPS, [one.id for one in self._groups(group, deadline, is_live=False)]
        elif group is None and transactional_id is not None:
            topic, names = _TRANSACTIONS, [*self._transactions(transactional_id, None, deadline)]
        else:
            raise TypeError("move_coordinator() needs either a group or a transactional_id")
        count = len(self._admin().describe_topic(topic, time_until(deadline)).partitions)
        indexes = sorted({_coordinating_partition(name, count) for name in names})
        leaders = [self._move(topic, index, deadline) for index in indexes]
        self._table.note(
            call_text("move_coordinator", group=group, transactional_id=transactional_id)
        )
        return leaders[0]

    def move_leader(self, topic: str, partition: int = 0, *, timeout: Duration = 30.0) -> int:
        """Make another in-sync replica the preferred leader of a partition; return its id.

        Raises
        ------
        ValueError
            If there is no such partition, or no other replica is in sync.

        Examples
        --------
        >>> import pabal
        >>> with pabal.Cluster(brokers=3) as cluster:
        ...     orders = cluster.create_topic("orders")
        ...     orders.leader(0).id == cluster.move_leader("orders")
        False
        """
        deadline = monotonic() + seconds(timeout, "timeout")
        leader = self._move(topic_name(topic), whole(partition, "partition", 0, INT32), deadline)
        self._table.note(call_text("move_leader", topic, partition))
        return leader

    def _move(self, topic: str, index: int, deadline: float) -> int:
        admin = self._admin()
        partitions = {one[0]: one for one in admin.describe_topic(topic).partitions}
        if index not in partitions:
            raise ValueError(f"topic {topic} has the partitions 0 to {len(partitions) - 1}")
        _, leader, _, replicas, isr = partitions[index]
        answering = [one for one in self.brokers if one.is_running and not one.is_paused]
        start = replicas.index(leader) + 1 if leader in replicas else 0
        in_turn = replicas[start:] + replicas[:start]
        eligible = {one.id for one in answering}.intersection(isr) - {leader}
        successor = next((one for one in in_turn if one in eligible), None)
        if successor is None:
            raise ValueError(
                f"cannot move {topic}-{index}: no other broker has a replica in sync; start the "
                "cluster with several brokers, or use fail() with NotCoordinator or "
                "NotLeaderOrFollower"
            )
        order = [successor, *(one for one in in_turn if one != successor)]
        for _, _, code, message in (
            *admin.alter_reassignments([(topic, index, order)], time_until(deadline)),
            *admin.elect_leaders(False, [(topic, index)], time_until(deadline)),
        ):
            if code not in (0, errors.ElectionNotNeededError.code):
                raise errors.error_class(code)(message)
        for broker in (one for one in answering if one.id in (leader, successor)):
            for left in attempts(deadline):
                with closing(self._connect(broker._internal_address)) as asked:
                    known = asked.describe_topic(topic, left).partitions
                if any(one[:2] == (index, successor) for one in known):
                    break
            else:
                raise TimeoutError(f"broker {broker.id} has not learned of the new leader in time")
        return successor

    def _groups(
        self, name: str, deadline: float, *, is_live: bool = True
    ) -> list[GroupDescription]:
        """The groups that a pattern selects; with ``is_live``, those with members."""
        admin, wanted = self._admin(), pattern(text(name, "group"), "group")
        listed = admin.list_groups(time_until(deadline))
        known = sorted(one[0] for one in listed if not is_live or "Empty" not in one[1:])
        found = [
            describe_group(admin, one, time_until(deadline))
            for one in known
            if is_selected(one, by=wanted)
        ]
        if not found:
            what = "has members" if is_live else "exists"
            raise ValueError(f"no group {name} {what}{_only(known)}")
        return found

    def _transactions(self, name: str, state: str | None, deadline: float) -> dict[str, int]:
        """The transactional ids that a pattern selects, each with its coordinator."""
        wanted = pattern(text(name, "transactional_id"), "transactional_id")
        request = {"stateFilters": [state] if state else [], "durationFilter": -1}
        known = {
            one["transactionalId"]: broker.id
            for broker in self.brokers
            if broker.is_running and not broker.is_paused
            for one in self._send(broker.id, "ListTransactions", request, deadline)[
                "transactionStates"
            ]
        }
        found = {one: broker for one, broker in known.items() if is_selected(one, by=wanted)}
        if not found:
            what = "has an open transaction" if state else "is known"
            raise ValueError(
                f"no producer with the transactional id {name} {what}{_only([*known])}"
            )
        return found

    def _send(
        self, broker: int, name: str, request: Mapping[str, Any], deadline: float
    ) -> dict[str, Any]:
        address = next(one._internal_address for one in self.brokers if one.id == broker)
        from pabal import admin_requests  # Slow to import.

        busy = (errors.ConcurrentTransactionsError, errors.CoordinatorLoadInProgressError)
        with closing(self._connect(address)) as admin:
            for left in attempts(deadline):
                try:
                    return admin_requests.send(admin, name, request, left)
                except busy:
                    continue
        raise TimeoutError(f"the coordinator on broker {broker} stayed busy")


def _only(names: list[str]) -> str:
    shown = 10
    return f", only {', '.join(names[:shown])}{'…' * (len(names) > shown)}" if names else ""


def _coordinating_partition(name: str, count: int) -> int:
    """The partition of a coordinator's topic for an id, by Java's hash of a string."""
    units, code = name.encode("utf-16-be"), 0
    for high, low in zip(units[::2], units[1::2], strict=True):
        code = (31 * code + (high << 8 | low)) % 2**32
    return min(code, 2**32 - code) % 2**31 % count
