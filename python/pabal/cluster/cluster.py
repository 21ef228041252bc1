"""A cluster of real brokers on loopback ports, started and controlled from Python."""

from __future__ import annotations

import atexit
import os
from collections.abc import Callable, Iterable, Mapping, Sequence
from types import TracebackType
from typing import TYPE_CHECKING, TypeVar

from pabal import _core, ending
from pabal.arguments import items, mapping_of, text, topic_count
from pabal.cluster.broker import Broker, BrokerRun, Isolation
from pabal.cluster.clients import ClusterClients
from pabal.cluster.clock import Clock
from pabal.cluster.defaults import default_properties
from pabal.cluster.directory import ClusterDirectory, new_cluster_id
from pabal.cluster.keyring import Keyring
from pabal.cluster.layout import Layout, Ports
from pabal.cluster.linking import ClusterLinking
from pabal.cluster.network import BrokerNetwork
from pabal.cluster.overview import overview_html
from pabal.cluster.process import ServerProcess
from pabal.cluster.quorum import MetadataQuorum
from pabal.cluster.racks import Rack, rack_name, rack_names
from pabal.cluster.resizing import ClusterResizing
from pabal.cluster.roster import Roster
from pabal.cluster.security import Security
from pabal.cluster.timeline import Timeline
from pabal.cluster.topic import Topic
from pabal.cluster.waiting import wait_for_topic, wait_until, wait_until_in_sync
from pabal.duration import Duration, seconds
from pabal.faults.injection import FaultInjection
from pabal.faults.table import FaultTable, nameless_file
from pabal.faults.target import OWN_CLIENT_ID
from pabal.local_clusters import open_clusters, start_watchers
from pabal.properties import broker_properties, property_texts
from pabal.real_time import monotonic, time_until

if TYPE_CHECKING:
    from pathlib import Path

    from typing_extensions import Self

__all__ = ["Cluster"]

T = TypeVar("T")


class Cluster(ClusterClients, ClusterLinking, ClusterResizing, FaultInjection):
    """A cluster of brokers on loopback ports, which runs until it is closed.

    Parameters
    ----------
    brokers : int
        The number of brokers. Each is a controller, too, so a majority of them has to run: prefer
        an odd number.
    port : int or list of int, optional
        The port for clients, for programs with a built-in address. Further brokers take the
        following ports, unless a list has one for each. By default, free ports are chosen.
    racks : list of str, optional
        The names of racks or data centres, which the brokers take in turn. The replicas of each
        partition are spread over them.
    isolation : {"thread", "process"}
        Whether brokers are threads of this process, or server processes of their own, which
        `Broker.kill` ends by SIGKILL.
    data_dir : path, optional
        Where the brokers keep their data. A cluster that is opened there later finds everything
        again, and has the brokers that were added and lacks those that were removed. Without it, a
        temporary directory is used and removed at the end.
    config : mapping, optional
        Broker properties under Kafka's names, e.g. ``{"num.partitions": 3}``. With several brokers,
        topics have up to three replicas by default (``default.replication.factor``,
        ``offsets.topic.replication.factor``); with three or more, ``acks=all`` needs two of them
        (``min.insync.replicas``). ``node.id``, ``listeners``, ``advertised.listeners`` and
        ``log.dirs`` are possible with a single broker only.
    security : Security, optional
        Turns on TLS, users and ACLs. Clients then connect with `client_settings`.
    timeout : timedelta or float
        How long the start may take, in seconds.

    Raises
    ------
    pabal.errors.InvalidConfigError
        If a property is unknown or its value is out of bounds.
    ValueError
        If ``config`` has a property that the cluster has to choose itself.
    pabal.errors.PabalError
        If the cluster cannot start, e.g. because another process uses ``port`` or ``data_dir``.

    Examples
    --------
    >>> import pabal
    >>> with pabal.Cluster(brokers=3, config={"num.partitions": 6}) as cluster:
    ...     orders = cluster.create_topic("orders")
    ...     orders.leader(0).kill()
    ...     orders.partitions
    6
    """

    def __init__(
        self,
        brokers: int = 1,
        *,
        port: Ports = None,
        racks: Iterable[str] | None = None,
        isolation: Isolation = "thread",
        data_dir: str | os.PathLike[str] | None = None,
        config: Mapping[str, object] | None = None,
        security: Security | None = None,
        timeout: Duration = 30.0,
    ) -> None:
        if not isinstance(brokers, int) or isinstance(brokers, bool):
            raise TypeError(f"brokers must be a number, got {type(brokers).__name__}")
        if brokers < 1:
            raise ValueError(f"a cluster needs at least one broker, got {brokers}")
        if isolation not in ("thread", "process"):
            raise ValueError(f'isolation must be "thread" or "process", got {isolation!r}')
        properties = broker_properties(
            {} if config is None else mapping_of(config, "config by Kafka's names")
        )
        if racks is not None and "broker.rack" in properties:
            raise ValueError("config cannot have broker.rack together with racks=: use one of them")
        first_racks = {} if racks is None else dict(enumerate(rack_names(racks, brokers)))
        if data_dir is not None and not isinstance(data_dir, str | os.PathLike):
            raise TypeError(f"data_dir must be a path, got {type(data_dir).__name__}")
        if data_dir is not None and "\0" in os.fspath(data_dir):
            raise ValueError(f"data_dir contains a NUL character: {data_dir!r}")
        if security is not None:
            Keyring.check_arguments(security, properties)
        self._layout = Layout(brokers, port, properties, security)
        properties = self._layout.properties
        deadline = monotonic() + seconds(timeout, "timeout")
        super().__init__()
        self._pid = os.getpid()
        self._has_chosen_id = self._layout.first_id != 0
        self._isolation = isolation
        self._directory = ClusterDirectory(data_dir)
        if security is not None:
            self._keyring = Keyring(security, self._directory.of_keys())
            properties = self._keyring.broker_properties(properties)
        elif self._directory.of_keys().exists():
            raise ValueError(
                f"the cluster in {self.data_dir} is secured: pass security=pabal.Security(...), "
                f"or remove {self._directory.of_keys()} to open it to all clients"
            )
        self._roster = Roster(self._directory.path)
        self._stored_id = self._directory.cluster_id()
        if brokers > 1 and self._stored_id is None:
            self._stored_id = new_cluster_id()
        self._world = _core.World()
        self._fault_file = nameless_file()
        self._fault_table = FaultTable(self._fault_file, lambda: self._brokers)
        self._network = BrokerNetwork(self._fault_table, lambda: self._brokers)
        self._clock = Clock(self._world, lambda: self._brokers, self._check_threads)
        self._admin_client: _core.Admin | None = None
        self._timeline: Timeline | None = None  # The latest one.
        self._closed = False
        left = len(self._roster.indexes(brokers))
        self._properties = {**default_properties(min(brokers, left)), **properties}
        has_dynamic_voters = self._directory.has_dynamic_voters()
        self._quorum = MetadataQuorum(self._admin, has_dynamic_voters=has_dynamic_voters)
        if has_dynamic_voters:
            brokers = max(brokers, self._directory.broker_count())
        self._brokers = ()
        try:
            indexes = self._roster.indexes(brokers)
            self._layout.check_size(len(indexes))
            for index in indexes:
                rack = self._roster.added.get(index, first_racks.get(index))
                is_voter = has_dynamic_voters or index not in self._roster.added
                self._append_broker(index, rack, is_controller=is_voter)
            self._quorum.configure(self._brokers)
            self._start(time_until(deadline), self._brokers)
            self._add_first_users(deadline)
        except BaseException:
            self._abandon()
            raise
        open_clusters.add(self)
        for watch in start_watchers:
            watch(self)

    def _append_broker(self, index: int, rack: str | None, *, is_controller: bool) -> Broker:
        broker = Broker(
            self._layout.first_id + index,
            self._layout.directory or self._directory.of_broker(index),
            self._layout.reserve(index),
            self._properties if rack is None else {**self._properties, "broker.rack": rack},
            self._start_run,
            self._forget_admin,
            is_controller=is_controller,
            after_kill=self._fault_table.file.forget_connections,
        )
        self._brokers = (*self._brokers, broker)
        self._network.place(broker)
        return broker

    def _start_run(self, properties: Mapping[str, str], joins: bool) -> BrokerRun:
        """Start a broker without waiting for it."""
        self._check_open()
        if self._isolation == "process":
            arguments = ("--no-initial-controllers",) if joins else ()
            faults = self._fault_file.fileno()
            return ServerProcess(dict(properties), self._stored_id, arguments, faults=faults)
        is_temporary, file = self._directory.is_temporary, self._fault_table.file
        return _core.Broker(
            dict(properties), self._world, is_temporary, self._stored_id, joins, file
        )

    def _start(self, timeout: float, brokers: Sequence[Broker]) -> None:
        started: list[Broker] = []
        deadline = monotonic() + timeout
        for broker in brokers:
            if not broker.is_running:
                broker._begin()
                started.append(broker)
        for broker in started:
            broker._wait(time_until(deadline))

    @property
    def brokers(self) -> tuple[Broker, ...]:
        """The brokers, in the order of their ids."""
        return self._brokers

    @property
    def clock(self) -> Clock:
        """The brokers' clock, which can be moved forward; ``isolation="thread"`` only."""
        return self._clock

    @property
    def is_closed(self) -> bool:
        """Whether `close` was called."""
        return self._closed

    @property
    def data_dir(self) -> Path:
        """The directory that holds the log directories of all brokers."""
        return self._directory.path

    @property
    def cluster_id(self) -> str:
        """The cluster id, which stays the same as long as the data exist."""
        for broker in self._brokers:
            if broker._run is not None:
                return broker._run.cluster_id
        if self._stored_id is not None:
            return self._stored_id
        raise RuntimeError("the cluster id is unknown while no broker is running")

    def broker(self, broker_id: int) -> Broker:
        """The broker with this id.

        Raises
        ------
        IndexError
            If the cluster has no such broker.
        """
        wanted = self._broker_id(broker_id)
        return next(broker for broker in self._brokers if broker.id == wanted)

    @property
    def racks(self) -> dict[str, Rack]:
        """The racks by name; none unless the brokers have ``racks``."""
        return {one.rack: Rack(self, one.rack) for one in self._brokers if one.rack is not None}

    def rack(self, name: str) -> Rack:
        """The rack with this name.

        Raises
        ------
        KeyError
            If the cluster has no such rack.
        """
        racks = self.racks
        if text(name, "name") not in racks:
            others = f"only {', '.join(racks)}" if racks else "start it with racks=[...]"
            raise KeyError(f"the cluster has no rack {name}; {others}")
        return racks[name]

    def start(self, *, timeout: Duration = 30.0) -> None:
        """Start all brokers that are not running, and return when they serve clients.

        Examples
        --------
        >>> with Cluster(brokers=3) as cluster:
        ...     for broker in cluster.brokers:
        ...         broker.kill()
        ...     cluster.start()
        """
        self._check_open()
        self._start(seconds(timeout, "timeout"), self._brokers)

    def add_broker(self, *, rack: str | None = None, timeout: Duration = 30.0) -> Broker:
        """Start another broker under the next free id, and return when it serves clients.

        It is not a controller, so the metadata quorum stays as it is. New topics use it at once,
        existing partitions only after `balance`. In a cluster with racks it goes to the one with
        the fewest brokers, unless ``rack`` names another or a new one.

        Examples
        --------
        >>> with Cluster(brokers=3) as cluster:
        ...     cluster.add_broker().id
        3
        """
        self._check_open()
        chosen = None if rack is None else rack_name(rack)
        return self._add(chosen, is_controller=False, timeout=seconds(timeout, "timeout"))

    def _add(self, rack: str | None, *, is_controller: bool, timeout: float) -> Broker:
        self._layout.check_size(len(self._brokers) + 1)
        self._stored_id = self.cluster_id  # A single broker chose the id itself.
        if rack is None and self.racks:
            rack = min(self.racks.values(), key=lambda one: len(one.brokers)).name
        index = max([self._brokers[-1].id, *self._roster.removed]) + 1
        added = self._append_broker(index, rack, is_controller=is_controller)
        self._roster.added[index] = rack
        self._roster.save()
        self._quorum.configure(self._brokers)
        added.start(timeout=timeout)
        self._forget_admin()  # The next one knows the new broker's address, too.
        return added

    def controller(self, *, timeout: Duration = 30.0) -> Broker:
        """The broker that is the active controller.

        Raises
        ------
        TimeoutError
            If there is none in time, e.g. because no majority of the brokers is running.

        Examples
        --------
        >>> with Cluster(brokers=3) as cluster:
        ...     cluster.controller().kill()
        ...     cluster.controller().is_running
        True
        """
        deadline = monotonic() + seconds(timeout, "timeout")
        return self._quorum.wait_for_leader(self._brokers, deadline)

    def controllers(self, *, timeout: Duration = 30.0) -> tuple[Broker, ...]:
        """The voters of the metadata quorum, running or not, in the order of their ids.

        Examples
        --------
        >>> with Cluster(brokers=3) as cluster:
        ...     len(cluster.controllers())
        3
        """
        voters = self._quorum.describe(monotonic() + seconds(timeout, "timeout")).voters
        return tuple(broker for broker in self._brokers if broker.id in voters)

    def add_controller(self, broker_id: int | None = None, *, timeout: Duration = 30.0) -> Broker:
        """Add a voter to the metadata quorum, and return when it is one (KIP-853).

        The new controller catches up as an observer first. From then on the cluster needs a
        majority of all voters, including the new one.

        Parameters
        ----------
        broker_id : int, optional
            A broker of this cluster that is not a voter. If it runs without a controller, it is
            restarted with one. By default, another broker is started under the next free id.
        timeout : timedelta or float
            How long it may take, in seconds.

        Returns
        -------
        Broker
            The new voter.

        Raises
        ------
        pabal.errors.InvalidUpdateVersionError
            If a controller is down: the first change of the voters needs all of them
            (``kraft.version`` becomes 1), later ones a majority.
        pabal.errors.DuplicateVoterError
            If the broker is a voter already.

        Examples
        --------
        >>> with Cluster() as cluster:
        ...     for _ in range(2):
        ...         _ = cluster.add_controller()
        ...     cluster.broker(0).kill()
        ...     cluster.controller().is_running
        True
        """
        from pabal.errors import DuplicateVoterError

        self._check_open()
        deadline = monotonic() + seconds(timeout, "timeout")
        broker = None if broker_id is None else self.broker(broker_id)
        self._layout.check_size(len(self._brokers) + (broker is None))
        self._make_voters_dynamic(deadline)
        if broker is None:
            broker = self._add(None, is_controller=True, timeout=time_until(deadline))
        elif broker.id in self._quorum.describe(deadline).voters:
            raise DuplicateVoterError(f"broker {broker.id} is a voter already")
        elif not broker._is_controller:
            broker.stop(timeout=time_until(deadline))
            broker._is_controller = True
            self._quorum.configure(self._brokers)
        broker.start(timeout=time_until(deadline))
        self._quorum.add_voter(broker, deadline)
        return broker

    def remove_controller(self, broker_id: int, *, timeout: Duration = 30.0) -> None:
        """Remove a voter from the metadata quorum. It may be down (KIP-853).

        The broker goes on running. If it was the active controller, another one has taken over when
        this returns.

        Raises
        ------
        IndexError
            If the cluster has no such broker.
        pabal.errors.VoterNotFoundError
            If the broker is not a voter, or the only one.
        pabal.errors.InvalidUpdateVersionError
            As `add_controller`.

        Examples
        --------
        >>> with Cluster(brokers=3) as cluster:
        ...     cluster.remove_controller(cluster.controller().id)
        ...     len(cluster.controllers())
        2
        """
        from pabal.errors import VoterNotFoundError

        deadline = monotonic() + seconds(timeout, "timeout")
        self._check_open()
        broker = self.broker(broker_id)
        voters = self._quorum.describe(deadline).voters
        if broker.id not in voters:
            raise VoterNotFoundError(f"broker {broker.id} is not a voter of the metadata quorum")
        if len(voters) == 1:
            raise VoterNotFoundError(f"broker {broker.id} is the only voter: add another one first")
        self._make_voters_dynamic(deadline)
        self._quorum.remove_voter(broker, deadline)

    def _make_voters_dynamic(self, deadline: float) -> None:
        if self._quorum.make_voters_dynamic(deadline):
            self._quorum.configure(self._brokers)

    def wait_until(
        self, condition: Callable[[], T], *, what: str = "", timeout: Duration = 30.0
    ) -> T:
        """Return the result of ``condition`` as soon as it is true.

        The condition is called every few milliseconds. An error of ``pabal.errors`` counts as not
        yet true: requests may fail while brokers die and leaders change.

        Parameters
        ----------
        condition : callable
            Called without arguments.
        what : str
            A name for the condition, for the message of the `TimeoutError`.

        Raises
        ------
        TimeoutError
            If the condition is not true in time. The message has its last result, and the brokers
            that are down.

        Examples
        --------
        >>> with Cluster(brokers=3) as cluster:
        ...     orders = cluster.create_topic("orders")
        ...     cluster.broker(0).kill()
        ...     cluster.wait_until(lambda: orders.partition(0).leader > 0)
        True
        """
        if not callable(condition):
            raise TypeError(f"condition must be callable, got {type(condition).__name__}")
        return wait_until(
            condition,
            self._brokers,
            what=what or getattr(condition, "__name__", "the condition"),
            timeout=seconds(timeout, "timeout"),
        )

    def wait_until_in_sync(self, *, timeout: Duration = 30.0) -> None:
        """Return when every partition has a leader and all its replicas are in sync.

        Raises
        ------
        TimeoutError
            If some are not in time. The message names them.

        Examples
        --------
        >>> with Cluster(brokers=3) as cluster:
        ...     orders = cluster.create_topic("orders")
        ...     cluster.broker(0).kill()
        ...     cluster.broker(0).restart()
        ...     cluster.wait_until_in_sync()
        ...     len(orders.partition(0).isr)
        3
        """
        wait_until_in_sync(self._admin, self._brokers, seconds(timeout, "timeout"))

    def timeline(self, *topics: str, groups: Iterable[str] | None = None) -> Timeline:
        """Record what happens in a ``with`` block: to brokers, partitions, groups and producers.

        ``print(timeline)`` shows it as text and ``timeline.plot()`` as a picture. The times are
        those of the brokers' own logs, so even the shortest change is included, and nothing runs
        beside the block.

        Parameters
        ----------
        *topics : str
            Only these topics. By default, all except for internal ones.
        groups : iterable of str, optional
            Only these groups. By default, all.

        Examples
        --------
        >>> with Cluster(brokers=3) as cluster:
        ...     orders = cluster.create_topic("orders")
        ...     with cluster.timeline() as timeline:
        ...         orders.leader(0).kill()
        ...         _ = cluster.wait_until(lambda: len(orders.partition(0).isr) == 2)
        ...     len({span.leader for span in timeline.spans if span.leader >= 0})
        2
        """
        self._check_open()
        self._timeline = Timeline(
            lambda: self._brokers,
            self._clock,
            [text(topic, "a topic") for topic in topics],
            None if groups is None else [text(one, "a group") for one in items(groups, "groups")],
        )
        return self._timeline

    def _repair(self) -> None:
        """Undo all faults: end those that are set, and resume and start the brokers."""
        self._check_open()
        self._end_faults()
        for broker in self._brokers:
            if broker.is_paused:
                broker.resume()
        self.start()

    def _set_clock_back(self, advanced: float) -> None:
        """Restart the brokers on a new clock. A running broker's clock only moves forward."""
        for broker in self._brokers:
            broker.kill()
        self._world = _core.World()
        self._clock._set_back(self._world, advanced)
        self.start()

    def _check_threads(self) -> None:
        """Refuse to move the clock of brokers in other processes."""
        self._check_open()
        if self._isolation == "process":
            raise RuntimeError(
                "not possible with brokers in processes of their own: "
                'start the cluster with isolation="thread", where their clock can be moved'
            )

    def create_topic(
        self,
        name: str,
        partitions: int | None = None,
        replication_factor: int | None = None,
        *,
        config: Mapping[str, object] | None = None,
        timeout: Duration = 30.0,
    ) -> Topic:
        """Create a topic, and return when every partition has a leader and all brokers know it.

        A broker that is cut off from the others is waited for at most three seconds.

        Parameters
        ----------
        name : str
            Up to 249 letters, digits, dots, underscores and hyphens.
        partitions, replication_factor : int, optional
            By default, the brokers' ``num.partitions`` and ``default.replication.factor``.
        config : mapping, optional
            Topic configuration under Kafka's names, e.g. ``{"retention.ms": -1}``.
        timeout : timedelta or float
            How long it may take, in seconds.

        Raises
        ------
        pabal.errors.TopicAlreadyExistsError, pabal.errors.InvalidTopicError
            If the topic exists, or its name is not allowed.
        pabal.errors.InvalidConfigError
            If ``config`` has an unknown name or a bad value.

        Examples
        --------
        >>> cluster.create_topic("orders", partitions=6, config={"retention.ms": -1}).name
        'orders'
        """
        topic_id = self._admin().create_topic(
            text(name, "name"),
            topic_count(partitions, "partitions"),
            topic_count(replication_factor, "replication_factor"),
            list(property_texts(config, "config").items()),
            seconds(timeout, "timeout"),
        )
        wait_for_topic(self._brokers, name, topic_id, self._connect)
        return self._topic(name, topic_id)

    def delete_topic(self, name: str, *, timeout: Duration = 30.0) -> None:
        """Delete a topic with all its records.

        Raises
        ------
        pabal.errors.UnknownTopicOrPartitionError
            If there is no such topic.
        """
        self._admin().delete_topic(text(name, "name"), seconds(timeout, "timeout"))

    def topic(self, name: str) -> Topic:
        """The topic with this name.

        Raises
        ------
        pabal.errors.UnknownTopicOrPartitionError
            If there is no such topic.
        """
        return self._topic(name, self._admin().describe_topic(text(name, "name")).id)

    def topics(self) -> dict[str, Topic]:
        """All topics by name, except for internal ones."""
        listing = sorted(self._admin().list_topics())
        return {name: self._topic(name, topic_id) for name, topic_id in listing}

    def _topic(self, name: str, topic_id: str) -> Topic:
        return Topic(
            self._admin, self.broker, name, topic_id, lambda given: self._arguments(None, given)
        )

    def close(self) -> None:
        """Stop all brokers, and remove the directory if it is temporary.

        A second call does nothing. Neither does a call in a forked child, since the brokers belong
        to the parent.
        """
        if self._closed or self._pid != os.getpid():
            return
        self._end_faults()
        self._closed = True
        open_clusters.discard(self)
        self._clock._release_producers()
        self._close_admin()
        try:
            self._close_services()
            for broker in self._brokers:
                broker.stop()
        finally:
            for broker in self._brokers:
                broker._listeners.release()
            if self._timeline is not None:
                self._timeline._close()  # It reads the directory.
            self._fault_file.close()
            self._remove_client_files()
            self._directory.remove()

    def _abandon(self) -> None:
        """Kill all brokers instead of stopping them."""
        if self._pid != os.getpid():
            return
        self._closed = True
        self._clock._release_producers()
        self._close_services()
        self._close_admin()
        for broker in self._brokers:
            broker.kill()
            broker._listeners.release()
        self._end_faults()
        self._fault_file.close()
        self._remove_client_files()
        self._directory.remove()

    def _check_open(self) -> None:
        if self._pid != os.getpid():
            raise RuntimeError(
                "this cluster belongs to the parent of a fork: connect a client to its "
                "bootstrap_servers, or start another cluster"
            )
        if self._closed:
            if _core.is_left_behind():
                raise SystemExit  # The interpreter is ending, and does not wait for this thread.
            raise RuntimeError("the cluster is closed")

    def _admin(self) -> _core.Admin:
        self._check_open()
        if self._admin_client is None:
            self._admin_client = self._connect(self._internal_servers())
        return self._admin_client

    def _connect(self, servers: str) -> _core.Admin:
        credentials = self._keyring.own_credentials if self._keyring else None
        return _core.Admin(servers, OWN_CLIENT_ID, credentials=credentials)

    def _forget_admin(self) -> None:
        """Let the next call connect anew. Another thread may go on with the present client."""
        self._admin_client = None

    def _close_admin(self) -> None:
        admin, self._admin_client = self._admin_client, None
        if admin is not None:
            admin.close()

    def __enter__(self) -> Self:
        self._check_open()
        return self

    def __exit__(
        self,
        kind: type[BaseException] | None,
        error: BaseException | None,
        traceback: TracebackType | None,
    ) -> None:
        is_interrupted = kind is not None and issubclass(kind, KeyboardInterrupt)
        if is_interrupted and self._directory.is_temporary:
            self._abandon()  # A clean shutdown only delays Ctrl-C when the data are removed anyway.
        else:
            self.close()

    def __repr__(self) -> str:
        state = "closed" if self._closed else self.bootstrap_servers
        return f"<pabal.Cluster of {len(self._brokers)}: {state}>"

    def _repr_html_(self) -> str:
        return overview_html(self._brokers, *self._summary())

    def _summary(self) -> tuple[int, list[_core.TopicDescription]]:
        """The active controller and the topics, as far as brokers answer within a second."""
        from pabal.errors import PabalError

        if self._closed or not any(broker.is_running for broker in self._brokers):
            return -1, []
        try:
            topics = self._admin().describe_topics(1.0)
        except (PabalError, RuntimeError):
            return -1, []
        return self._quorum.leader(1.0), [topic for topic in topics if not topic.internal]


@atexit.register
def _close_open_clusters() -> None:
    ending.begin()
    for cluster in [one for one in open_clusters if isinstance(one, Cluster)]:
        if ending.was_interrupted() and cluster._directory.is_temporary:
            cluster._abandon()
        else:
            cluster.close()
