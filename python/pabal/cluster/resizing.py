"""The part of `pabal.Cluster` that balances its brokers, and removes them."""

from __future__ import annotations

import shutil
from abc import abstractmethod
from collections.abc import Mapping, Sequence

from pabal import _core
from pabal.arguments import flag
from pabal.balancing.plan import DEFAULT_THROTTLE, Plan
from pabal.cluster.access import ClusterAccess
from pabal.cluster.broker import Broker
from pabal.cluster.defaults import REPLICATION_FACTORS
from pabal.cluster.layout import Layout
from pabal.cluster.quorum import MetadataQuorum
from pabal.cluster.roster import Roster
from pabal.cluster.waiting import wait_until
from pabal.duration import Duration
from pabal.errors import InvalidUpdateVersionError
from pabal.real_time import monotonic

__all__ = ["ClusterResizing"]

_TIMEOUT = 30.0


class ClusterResizing(ClusterAccess):
    """A base of `pabal.Cluster`, which starts the brokers and changes the voters."""

    _layout: Layout
    _properties: dict[str, str]
    _quorum: MetadataQuorum
    _roster: Roster

    @abstractmethod
    def broker(self, broker_id: int) -> Broker:
        """The broker with this id."""

    @abstractmethod
    def controllers(self) -> tuple[Broker, ...]:
        """The voters."""

    @abstractmethod
    def add_controller(self, broker_id: int) -> Broker:
        """Make a broker a voter."""

    @abstractmethod
    def remove_controller(self, broker_id: int) -> None:
        """Take a voter out of the quorum."""

    @abstractmethod
    def _make_voters_dynamic(self, deadline: float) -> None: ...

    @abstractmethod
    def _admin(self) -> _core.Admin: ...

    @abstractmethod
    def _forget_admin(self) -> None: ...

    def balance(
        self,
        *,
        replication_factors: Mapping[str, int] | None = None,
        throttle: int | None = DEFAULT_THROTTLE,
        dry_run: bool = False,
        timeout: Duration | None = None,
    ) -> Plan:
        """Spread replicas, bytes and leaders evenly over brokers and racks, with few moves.

        Parameters
        ----------
        replication_factors : mapping of str to int, optional
            The topics that are to get more or fewer replicas.
        dry_run : bool
            Only return the plan, which shows the moves and has a method ``run``.
        throttle, timeout
            As in `pabal.balancing.Plan.run`.

        Raises
        ------
        ValueError
            If a topic is unknown, or there are too few brokers for it.

        Examples
        --------
        >>> orders = cluster.create_topic("orders", partitions=2)
        >>> _ = cluster.add_broker()
        >>> len(cluster.balance().moves)
        1
        >>> [partition.leader for partition in orders.describe()]
        [1, 0]
        """
        plan = self._plan((), replication_factors)
        if not flag(dry_run, "dry_run"):
            plan.run(throttle=throttle, timeout=timeout)
        return plan

    def remove_broker(
        self,
        broker_id: int,
        *,
        throttle: int | None = DEFAULT_THROTTLE,
        timeout: Duration | None = None,
    ) -> None:
        """Move a broker's replicas to the others, stop it, and delete it with its directory.

        It may be down. Its id is not used again. If it votes in the metadata quorum, a broker
        without a vote restarts to take its place, if there is one. The first change of the voters
        needs all of them, so one that is down runs again for a moment. If fewer than three brokers
        are left, they restart with lower default replication factors.

        Parameters
        ----------
        throttle, timeout
            For the moves, as in `pabal.balancing.Plan.run`.

        Raises
        ------
        ValueError
            If a topic has more replicas than brokers would be left. Nothing has changed then.
        pabal.errors.InvalidUpdateVersionError
            If another voter is down at that first change. Nothing has moved then.

        Examples
        --------
        >>> orders = cluster.create_topic("orders")
        >>> _ = cluster.add_broker()
        >>> cluster.remove_broker(0)
        >>> orders.leader(0).id
        1
        """
        broker = self.broker(broker_id)
        plan = self._plan([broker.id], None)
        voters = self.controllers()
        if broker in voters and not self._quorum.has_dynamic_voters:
            self._prepare_to_remove_voter(broker, voters)
            plan = self._plan([broker.id], None)
        plan.run(throttle=throttle, timeout=timeout)
        if broker in voters:
            heirs = [one for one in self._running() if one not in voters]
            if heirs:
                self.add_controller(max(heirs, key=lambda one: one.rack == broker.rack).id)
            self.remove_controller(broker.id)
        self._roster.removed.add(broker.id)
        self._discard([broker])
        self._lower_defaults()

    def _lower_defaults(self) -> None:
        """Let new topics, also those of groups, have no more replicas than there are brokers."""
        count = len(self._brokers)
        lower = {
            name: str(count)
            for name in REPLICATION_FACTORS
            if name not in self._layout.properties and int(self._properties.get(name, 1)) > count
        }
        self._properties |= lower
        for broker in self._brokers if lower else ():
            broker._config |= lower
            if broker in self._running():
                broker.restart()

    def _prepare_to_remove_voter(self, broker: Broker, voters: Sequence[Broker]) -> None:
        """Make the voters dynamic, for which the controller has to hear from each of them."""
        down = [one for one in voters if one not in self._running()]
        if others := [one.id for one in down if one is not broker]:
            raise InvalidUpdateVersionError(
                f"the first change of the voters needs all of them: start broker {others[0]}"
            )
        if down:
            broker.kill()
            broker.start()
        self._make_voters_dynamic(monotonic() + _TIMEOUT)
        if down:
            broker.stop()

    def _running(self) -> list[Broker]:
        return [one for one in self._brokers if one.is_running and not one.is_paused]

    def _plan(self, leaving: Sequence[int], factors: Mapping[str, int] | None) -> Plan:
        """Plan once the controller knows which brokers run."""
        self._check_open()
        running = {one.id for one in self._running()}
        if not self._network.is_cut:
            wait_until(
                lambda: {node[0] for node in self._admin().describe_cluster()[2]} == running,
                self._brokers,
                what="the controller's list of running brokers",
                timeout=_TIMEOUT,
            )
        return Plan(lambda: self._own_admin(monotonic() + _TIMEOUT), leaving, factors)

    def _discard(self, brokers: Sequence[Broker]) -> None:
        """Stop brokers that have neither replicas nor votes, and delete them."""
        from pabal import admin_requests  # Slow to import.

        for broker in brokers:
            broker.stop()
            broker._listeners.release()
            self._roster.added.pop(broker.id, None)
        self._roster.save()
        self._brokers = tuple(one for one in self._brokers if one not in brokers)
        self._quorum.configure(self._brokers)
        self._forget_admin()
        for broker in brokers:
            shutil.rmtree(broker.directory)
            admin_requests.send(
                self._admin(), "UnregisterBroker", {"brokerId": broker.id}, _TIMEOUT
            )
