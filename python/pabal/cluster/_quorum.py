"""The metadata quorum of a cluster: its controllers, and how they are added and removed."""

from __future__ import annotations

import logging
from collections.abc import Callable, Sequence
from contextlib import suppress
from typing import NamedTuple

from pabal._base.real_time import attempts, time_until
from pabal.cluster._broker import Broker
from pabal.errors import (
    BrokerNotAvailableError,
    DuplicateVoterError,
    InvalidUpdateVersionError,
    PabalError,
    RetriableError,
    VoterNotFoundError,
)
lazy from pabal._client import requests
lazy from pabal._client.requests import Client

__all__ = ["MetadataQuorum", "QuorumState"]


class QuorumState(NamedTuple):
    """The state of the metadata quorum.

    Attributes
    ----------
    leader : int
        Id of the active controller.
    voters, observers : dict of int to str
        Their directory ids, by node id.
    """

    leader: int
    voters: dict[int, str]
    observers: dict[int, str]


class MetadataQuorum:
    """The metadata quorum of a cluster.

    Its voters are static (``controller.quorum.voters``) until the first change. From then on they
    are dynamic: the metadata log names them (KIP-853).
    """

    def __init__(self, admin: Callable[[], Client], *, has_dynamic_voters: bool) -> None:
        self._admin = admin
        self._has_dynamic_voters = has_dynamic_voters
        self._last_voters: set[int] = set()  # As of the last `describe`.

    @property
    def has_dynamic_voters(self) -> bool:
        """Whether a majority of the voters can change them."""
        return self._has_dynamic_voters

    def configure(self, brokers: Sequence[Broker]) -> None:
        """Set the controllers' addresses in the configuration that each broker starts with next."""
        addresses = {
            broker.id: broker.controller_address for broker in brokers if broker._is_controller
        }
        voters = ",".join(f"{voter}@{address}" for voter, address in addresses.items())
        servers = ",".join(addresses.values())
        for broker in brokers:
            if self._has_dynamic_voters:
                broker._joins = True
                broker._config.pop("controller.quorum.voters", None)
                broker._config["controller.quorum.bootstrap.servers"] = servers
            elif len(brokers) > 1:
                broker._config.setdefault("controller.quorum.voters", voters)

    def warn_of_lost_majority(self, lost: Broker, brokers: Sequence[Broker]) -> None:
        """Say so if the loss of this broker leaves the others without a majority of the voters."""
        controllers = {broker.id for broker in brokers if broker.is_controller}
        voters = self._last_voters if self._has_dynamic_voters else controllers
        serving = {broker.id for broker in brokers if broker.is_running and not broker.is_paused}
        majority = len(voters) // 2 + 1
        if serving and lost.id in voters and len(serving & voters) == majority - 1:
            logging.getLogger("pabal").warning(
                "without broker %d, the controllers have no majority (%d of %d are needed): no "
                "leader can be elected and writes stop until one returns%s",
                *(lost.id, majority, len(voters)),
                "; Cluster(brokers=3) survives the loss of one" if majority == len(voters) else "",
            )

    def leader(self, timeout: float) -> int:
        """Id of the active controller; -1 if there is none, or no broker answers in time."""
        try:
            return requests.quorum.describe(self._admin().within(timeout)).leader
        except PabalError:
            return -1

    def wait_for_leader(self, brokers: Sequence[Broker], deadline: float) -> Broker:
        """The broker that is the active controller, once there is one that is running."""
        for _ in attempts(deadline):
            leader = self.leader(time_until(deadline))
            for broker in brokers:
                if broker.id == leader and broker.is_running:
                    return broker
        raise TimeoutError("the cluster has no active controller")

    def describe(self, deadline: float) -> QuorumState:
        """The state of the quorum, once there is an active controller."""
        found: list[QuorumState] = []

        def describe(left: float) -> bool:
            quorum = requests.quorum.describe(self._admin().within(left))
            self._last_voters = {voter.id for voter in quorum.voters}
            # A node that lost its disk is listed twice. The entry that fetched last counts.
            observers = sorted(
                quorum.observers, key=lambda one: (bool(one.last_fetch), one.last_fetch)
            )
            found.append(
                QuorumState(
                    quorum.leader,
                    {one.id: one.directory_id for one in quorum.voters},
                    {one.id: one.directory_id for one in observers},
                )
            )
            return True

        _retry(describe, deadline, "the cluster has no active controller")
        return found[-1]

    def make_voters_dynamic(self, deadline: float) -> bool:
        """Raise ``kraft.version`` to 1, which lets voters change; False if it was done before."""
        if self._has_dynamic_voters:
            return False

        def upgrade(left: float) -> bool:
            admin = self._admin().within(left)
            if requests.cluster.describe_features(admin).finalized.get("kraft.version", 0) < 1:
                requests.cluster.update_features(admin, {"kraft.version": 1})
            return True

        _retry(upgrade, deadline, "kraft.version could not be raised to 1")
        self._has_dynamic_voters = True
        return True

    def add_voter(self, broker: Broker, deadline: float) -> None:
        """Make a running controller a voter, once it has caught up."""
        port = broker._listeners.controller
        endpoint = (port.name, port.host, port.number)

        def add(left: float) -> bool:
            _, voters, observers = self.describe(deadline)
            if broker.id not in voters and broker.id in observers:
                with suppress(DuplicateVoterError):  # An earlier attempt succeeded unnoticed.
                    admin = self._admin().within(left)
                    requests.quorum.add_voter(admin, broker.id, observers[broker.id], [endpoint])
                return False
            return broker.id in voters

        _retry(add, deadline, f"broker {broker.id} did not become a voter in time")

    def remove_voter(self, broker: Broker, deadline: float) -> None:
        """Remove a voter, and wait for another active controller if it was that."""
        def remove(left: float) -> bool:
            leader, voters, _ = self.describe(deadline)
            if broker.id in voters:
                with suppress(VoterNotFoundError):  # An earlier attempt succeeded unnoticed.
                    admin = self._admin().within(left)
                    requests.quorum.remove_voter(admin, broker.id, voters[broker.id])
                return False
            return leader != broker.id

        _retry(remove, deadline, f"broker {broker.id} was not removed from the voters in time")


def _retry(step: Callable[[float], bool], deadline: float, failure: str) -> None:
    """Repeat ``step`` until it returns True. It gets the seconds that are left.

    Errors that may pass, such as a missing leader, are raised only at the deadline.
    """
    last: Exception | None = None
    for left in attempts(deadline):
        try:
            if step(left):
                return
            last = None
        except (RetriableError, BrokerNotAvailableError, InvalidUpdateVersionError) as error:
            last = error
    raise last or TimeoutError(failure)
