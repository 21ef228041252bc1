"""The part of `pabal.Admin` that manages brokers, replicas and the metadata quorum."""

from __future__ import annotations

from collections.abc import Iterable, Mapping, Sequence
from datetime import datetime, timezone
from typing import Literal

from pabal import _core
from pabal.arguments import (
    INT32,
    Connected,
    flag,
    items,
    mapping_of,
    text,
    topic_partition,
    topic_partitions,
    whole,
)
from pabal.descriptions import (
    BrokerNode,
    ClusterDescription,
    FeatureDescription,
    LogDir,
    QuorumDescription,
    QuorumReplica,
    Reassignment,
    ReplicaSize,
    TopicPartition,
)
from pabal.duration import Duration, seconds

ELECTION_NOT_NEEDED = 84
_UPGRADE_TYPES = {None: 1, "safe": 2, "unsafe": 3}


class ClusterAdmin(Connected):
    """The base of `pabal.Admin`, which opens the connection."""

    _core: _core.Admin
    _call_seconds: float

    def elect_leaders(
        self,
        partitions: Iterable[tuple[str, int]] | None = None,
        *,
        unclean: bool = False,
        timeout: Duration | None = None,
    ) -> list[TopicPartition]:
        """Make the preferred replicas the leaders of their partitions (KIP-460).

        Parameters
        ----------
        partitions : iterable of (str, int), optional
            The partitions; all if it is left out.
        unclean : bool
            Elect an out-of-sync replica instead, where a partition has no leader. Records that this
            replica lacks are lost.

        Returns
        -------
        list of TopicPartition
            The partitions whose leader changed.

        Raises
        ------
        pabal.errors.PreferredLeaderNotAvailableError, pabal.errors.KafkaError
            If an election failed. The message names the first such partition; other elections may
            have succeeded.

        Examples
        --------
        >>> admin.create_topic("orders")
        >>> admin.elect_leaders()
        []
        """
        wanted = None if partitions is None else topic_partitions(partitions)
        outcomes = self._core.elect_leaders(flag(unclean, "unclean"), wanted, self._limit(timeout))
        return _succeeded(one for one in outcomes if one[2] != ELECTION_NOT_NEEDED)

    def alter_partition_reassignments(
        self,
        replicas: Mapping[tuple[str, int], Sequence[int] | None],
        *,
        timeout: Duration | None = None,
    ) -> None:
        """Start to move partitions to other brokers (KIP-455).

        `list_partition_reassignments` shows the progress.

        Parameters
        ----------
        replicas : mapping of (str, int) to sequence of int or None
            For each partition the ids of its new brokers, the preferred leader first. None cancels
            a reassignment.

        Raises
        ------
        pabal.errors.KafkaError
            If a partition cannot be moved. The message names the first one.

        Examples
        --------
        >>> admin.create_topic("orders")
        >>> admin.alter_partition_reassignments({("orders", 0): [0]})
        """
        changes = [
            (*topic_partition(partition), None if brokers is None else broker_ids(brokers))
            for partition, brokers in mapping_of(replicas, "brokers by partition").items()
        ]
        if changes:
            _succeeded(self._core.alter_reassignments(changes, self._limit(timeout)))

    def list_partition_reassignments(
        self,
        partitions: Iterable[tuple[str, int]] | None = None,
        *,
        timeout: Duration | None = None,
    ) -> dict[TopicPartition, Reassignment]:
        """Return the reassignments in progress, of these partitions or of all.

        Examples
        --------
        >>> admin.list_partition_reassignments()
        {}
        """
        wanted = None if partitions is None else topic_partitions(partitions)
        return {
            TopicPartition(topic, partition): Reassignment(
                tuple(replicas), tuple(adding), tuple(removing)
            )
            for topic, partition, replicas, adding, removing in self._core.list_reassignments(
                wanted, self._limit(timeout)
            )
        }

    def describe_log_dirs(
        self, brokers: Iterable[int] | None = None, *, timeout: Duration | None = None
    ) -> dict[int, tuple[LogDir, ...]]:
        """Return the log directories of these brokers, or of all, with the sizes of their replicas.

        Warns
        -----
        RuntimeWarning
            For each broker that does not answer. If ``brokers`` names it, that is an error.

        Examples
        --------
        >>> admin.create_topic("orders")
        >>> (directory,) = admin.describe_log_dirs()[0]
        >>> directory.replicas["orders", 0].size
        0
        """
        from pabal import errors

        found: dict[int, tuple[LogDir, ...]] = {}
        for broker, path, code, total, usable, replicas in self._core.describe_log_dirs(
            None if brokers is None else broker_ids(brokers), self._limit(timeout)
        ):
            directory = LogDir(
                path,
                None if code == 0 else errors.error_class(code)(None),
                None if total < 0 else total,
                None if usable < 0 else usable,
                {
                    TopicPartition(topic, index): ReplicaSize(size, lag, future)
                    for topic, index, size, lag, future in replicas
                },
            )
            found[broker] = (*found.get(broker, ()), directory)
        return found

    def alter_replica_log_dirs(
        self, directories: Mapping[tuple[str, int, int], str], *, timeout: Duration | None = None
    ) -> None:
        """Start to move replicas to other log directories of their brokers (KIP-113).

        A replica is served while it is copied. Until the move is complete, `describe_log_dirs`
        also lists it in the new directory, with ``is_future``.

        Parameters
        ----------
        directories : mapping
            The path for each ``(topic, partition, broker)``, as in the broker's ``log.dirs``. The
            directory in which a replica lies cancels its move.

        Raises
        ------
        pabal.errors.KafkaError
            For the first replica that cannot be moved; the other moves have started.

        Examples
        --------
        >>> admin.create_topic("orders")
        >>> last = admin.describe_log_dirs()[0][-1]
        >>> admin.alter_replica_log_dirs({("orders", 0, 0): last.path})
        """
        from pabal.replica_directories import request_moves

        targets = {
            _replica(replica): text(path, "a log directory")
            for replica, path in mapping_of(directories, "directories by replica").items()
        }
        failures = list(request_moves(self._core, targets, self._limit(timeout)).values())
        if len(failures) > 1:
            raise type(failures[0])(f"{failures[0]} ({len(failures)} of {len(targets)} failed)")
        if failures:
            raise failures[0]

    def describe_cluster(
        self, *, fenced: bool = False, timeout: Duration | None = None
    ) -> ClusterDescription:
        """Return the cluster's id and its brokers.

        Parameters
        ----------
        fenced : bool
            Whether to include fenced brokers: registered ones that serve no clients (KIP-1073).

        Examples
        --------
        >>> [broker.id for broker in admin.describe_cluster().brokers]
        [0]
        """
        cluster_id, controller, brokers = self._core.describe_cluster(
            flag(fenced, "fenced"), self._limit(timeout)
        )
        return ClusterDescription(
            cluster_id, controller, tuple(BrokerNode(*broker) for broker in brokers)
        )

    def describe_quorum(self, *, timeout: Duration | None = None) -> QuorumDescription:
        """Return the leader of the metadata quorum, and the progress of its voters and observers.

        Examples
        --------
        >>> quorum = admin.describe_quorum()
        >>> quorum.leader, [voter.id for voter in quorum.voters]
        (0, [0])
        """
        leader, epoch, high_watermark, voters, observers = self._core.quorum(self._limit(timeout))
        return QuorumDescription(
            leader,
            epoch,
            high_watermark,
            tuple(_quorum_replica(*one) for one in voters),
            tuple(_quorum_replica(*one) for one in observers),
        )

    def add_raft_voter(
        self,
        voter_id: int,
        directory_id: str,
        endpoints: Mapping[str, str],
        *,
        timeout: Duration | None = None,
    ) -> None:
        """Make an observer a voter of the metadata quorum, once it has caught up (KIP-853).

        Parameters
        ----------
        voter_id : int
            The controller's ``node.id``.
        directory_id : str
            Id of its metadata log directory; `describe_quorum` returns it.
        endpoints : mapping of str to str
            ``host:port`` of its controller listeners, by the listeners' names.

        Raises
        ------
        pabal.errors.UnsupportedVersionError
            If the cluster's ``kraft.version`` is 0, where only settings choose the voters.
        pabal.errors.DuplicateVoterError
            If a voter has this id already.
        pabal.errors.RequestTimedOutError
            If the observer does not catch up in time, or an earlier change is not committed yet.

        Examples
        --------
        >>> import pabal
        >>> with pabal.Cluster(brokers=3) as cluster, cluster.admin() as admin:
        ...     cluster.remove_controller(2)
        ...     node = next(one for one in admin.describe_quorum().observers if one.id == 2)
        ...     endpoints = {"CONTROLLER": cluster.broker(2).controller_address}
        ...     admin.add_raft_voter(2, node.directory_id, endpoints)
        ...     [voter.id for voter in admin.describe_quorum().voters]
        [0, 1, 2]
        """
        self._core.add_raft_voter(
            _node_id(voter_id),
            text(directory_id, "directory_id"),
            [
                (text(name, "a listener's name"), *host_and_port(address))
                for name, address in mapping_of(endpoints, "endpoints by listener").items()
            ],
            self._limit(timeout),
        )

    def remove_raft_voter(
        self, voter_id: int, directory_id: str, *, timeout: Duration | None = None
    ) -> None:
        """Remove a voter from the metadata quorum; the leader resigns first (KIP-853).

        Parameters
        ----------
        voter_id, directory_id
            As `describe_quorum` returns them. The controller need not be running.

        Raises
        ------
        pabal.errors.UnsupportedVersionError
            If the cluster's ``kraft.version`` is 0, where only settings choose the voters.
        pabal.errors.VoterNotFoundError
            If there is no such voter, or it is the last one.

        Examples
        --------
        >>> added = cluster.add_controller()
        >>> voter = admin.describe_quorum().voters[1]
        >>> admin.remove_raft_voter(voter.id, voter.directory_id)
        >>> [voter.id for voter in admin.describe_quorum().voters]
        [0]
        """
        self._core.remove_raft_voter(
            _node_id(voter_id), text(directory_id, "directory_id"), self._limit(timeout)
        )

    def describe_features(self, *, timeout: Duration | None = None) -> FeatureDescription:
        """Return the cluster's feature levels, and the levels that a broker supports (KIP-584).

        Examples
        --------
        >>> "metadata.version" in admin.describe_features().finalized
        True
        """
        finalized, supported, epoch = self._core.describe_features(self._limit(timeout))
        return FeatureDescription(
            {name: most for name, _, most in finalized},
            {name: (least, most) for name, least, most in supported},
            epoch,
        )

    def update_features(
        self,
        levels: Mapping[str, int],
        *,
        downgrade: Literal["safe", "unsafe"] | None = None,
        validate_only: bool = False,
        timeout: Duration | None = None,
    ) -> None:
        """Change the levels of features (KIP-584).

        Parameters
        ----------
        levels : mapping of str to int
            The new level of each feature; 0 disables it.
        downgrade : {"safe", "unsafe"}, optional
            Allows lower levels. An unsafe downgrade may lose metadata.
        validate_only : bool
            Only check whether the change is possible.

        Raises
        ------
        pabal.errors.FeatureUpdateFailedError, pabal.errors.InvalidUpdateVersionError
            If a feature is unknown or cannot have its new level.

        Examples
        --------
        >>> level = admin.describe_features().finalized["metadata.version"]
        >>> admin.update_features({"metadata.version": level}, validate_only=True)
        """
        if downgrade not in _UPGRADE_TYPES:
            raise ValueError(f'downgrade must be "safe", "unsafe" or None, not {downgrade!r}')
        self._core.update_features(
            [
                (
                    text(name, "a feature's name"),
                    whole(level, f"the level of {name}", 0, 2**15 - 1),
                    _UPGRADE_TYPES[downgrade],
                )
                for name, level in mapping_of(levels, "levels by feature").items()
            ],
            flag(validate_only, "validate_only"),
            self._limit(timeout),
        )

    def _limit(self, timeout: Duration | None) -> float:
        return self._call_seconds if timeout is None else seconds(timeout, "timeout")


def _replica(replica: object) -> tuple[str, int, int]:
    if not isinstance(replica, tuple) or len(replica) != 3:
        raise TypeError(f"a replica must be (topic, partition, broker), not {replica!r}")
    return *topic_partition(replica[:2]), whole(replica[2], "a broker's id", 0, INT32)


def broker_ids(brokers: Iterable[int]) -> list[int]:
    """Return the ids of brokers, checked.

    Examples
    --------
    >>> broker_ids((0, 1))
    [0, 1]
    """
    return [whole(broker, "a broker's id", -1, INT32) for broker in items(brokers, "brokers")]


def address_text(host: str, port: int) -> str:
    """Return ``HOST:PORT``, with brackets around an IPv6 address.

    Examples
    --------
    >>> address_text("::1", 9092)
    '[::1]:9092'
    """
    return f"[{host}]:{port}" if ":" in host else f"{host}:{port}"


def _node_id(node: object) -> int:
    return whole(node, "a node's id", 0, INT32)


def host_and_port(address: object) -> tuple[str, int]:
    """Return the parts of ``HOST:PORT``, checked.

    Examples
    --------
    >>> host_and_port("[::1]:9092")
    ('::1', 9092)
    """
    host, _, port = str(address).rpartition(":")
    is_port = port.isdecimal() and 0 < int(port) < 2**16
    if not isinstance(address, str) or not host or not is_port:
        raise ValueError(f'an endpoint must be host:port, like "127.0.0.1:9093", not {address!r}')
    return host.removeprefix("[").removesuffix("]"), int(port)


def _succeeded(outcomes: Iterable[tuple[str, int, int, str]]) -> list[TopicPartition]:
    """The partitions of ``outcomes``. The first error code among them is raised."""
    changed: list[TopicPartition] = []
    for topic, partition, code, message in outcomes:
        if code != 0:
            from pabal import errors

            raise errors.error_class(code)(f"{topic}-{partition}: {message}")
        changed.append(TopicPartition(topic, partition))
    return changed


def _quorum_replica(
    node: int,
    directory: str,
    end: int,
    fetched: int,
    caught_up: int,
    listeners: Iterable[tuple[str, str, int]] = (),
) -> QuorumReplica:
    endpoints = tuple(f"{name}://{address_text(host, port)}" for name, host, port in listeners)
    return QuorumReplica(node, directory, end, _time(fetched), _time(caught_up), endpoints)


def _time(milliseconds: int) -> datetime | None:
    if milliseconds < 0:
        return None
    return datetime.fromtimestamp(milliseconds / 1000, timezone.utc)
