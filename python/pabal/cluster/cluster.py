"""A cluster of real brokers on loopback ports, started and controlled from Python.

This file declares and documents what users call. The state is in `Parts`.
"""

from __future__ import annotations

import os
from collections.abc import Callable, Collection, Iterable, Mapping, Sequence
from datetime import timedelta
from types import TracebackType
from typing import TYPE_CHECKING, Any, TypeVar

from pabal import _requests
from pabal._base import reruns
from pabal._base.arguments import Connected, TopicName, flag, items, text, topic_count
from pabal._base.duration import Duration, seconds
from pabal._base.guesses import guiding
from pabal._base.properties import topic_properties
from pabal._base.real_time import monotonic
from pabal.balancing.plan import DEFAULT_THROTTLE, Plan
from pabal.balancing.scope import Topics
from pabal.cluster import access, resizing
from pabal.cluster.access import Resources
from pabal.cluster.broker import Broker, Isolation, start_brokers
from pabal.cluster.client_settings import Library
from pabal.cluster.clock import Clock
from pabal.cluster.layout import Ports
from pabal.cluster.overview import overview_html
from pabal.cluster.parts import Parts
from pabal.cluster.racks import Rack, rack_name
from pabal.cluster.security import Security
from pabal.cluster.timeline import Timeline
from pabal.cluster.topic import Topic, topic_of
from pabal.cluster.waiting import wait_for_topic, wait_until, wait_until_in_sync
from pabal.faults import Fault, on_coordinators, on_network, on_requests
from pabal.faults.catalog import ErrorChoice
from pabal.faults.on_requests import Selection
from pabal.faults.requests import Requests, select_requests
from pabal.faults.target import OWN_CLIENT_ID
from pabal.group import Group, group_of

if TYPE_CHECKING:
    from pathlib import Path

    from typing_extensions import Self, Unpack

    from pabal.acls import Acl
    from pabal.admin import Admin
    from pabal.backups import Backups
    from pabal.cluster.asyncio_clients import AsyncioClients
    from pabal.connect.worker import Worker
    from pabal.console import Console
    from pabal.consumer import Consumer
    from pabal.links import Link
    from pabal.producer import Producer
    from pabal.queues import Queue
    from pabal.registry import Registry
    from pabal.settings import AdminSettings, ConsumerArguments, ProducerArguments, QueueArguments
    from pabal.streams import Streams

__all__ = ["Cluster", "parts_of"]

T = TypeVar("T")


@guiding()
class Cluster:
    """A cluster of brokers on loopback ports, which runs until it is closed.

    A notebook's cell that runs again closes the cluster that it replaces.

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
    like_kafka : bool
        Gives up pabal's shortcuts and defaults for Kafka's, so that a test cannot rely on them. A
        missing topic is first reported as unknown, a new group waits three seconds, a killed leader
        is replaced after nine, and topics have one replica. ``config`` still applies.
    restore : path or Backups, optional
        A folder or ``s3://bucket/prefix``, with whose latest backup the cluster begins.
        `pabal.restore` can choose an earlier backup, a time or some topics.
    timeout : str, timedelta or float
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
        like_kafka: bool = False,
        restore: str | os.PathLike[str] | Backups | None = None,
        timeout: Duration = 30.0,
    ) -> None:
        deadline = _deadline(timeout)
        with reruns.replacing(self, port=port, folder=data_dir, has_data=True):
            self._parts = Parts(
                self, brokers, port, racks, isolation, data_dir, config, security, like_kafka
            )
            if restore is None:
                self._parts.open(deadline, access.add_first_users)
            else:
                from pabal.cluster.restored import open_restored

                open_restored(self._parts, restore, deadline)

    @property
    def cluster_id(self) -> str:
        """The cluster id, which stays the same as long as the data exist."""
        return self._parts.cluster_id

    @property
    def data_dir(self) -> Path:
        """The directory that holds the log directories of all brokers."""
        return self._parts.data_dir

    @property
    def clock(self) -> Clock:
        """The brokers' clock, which can be moved forward; ``isolation="thread"`` only."""
        return self._parts.clock

    @property
    def is_closed(self) -> bool:
        """Whether `close` was called."""
        return self._parts.is_closed

    def close(self) -> None:
        """Stop all brokers, and remove the directory if it is temporary.

        A second call does nothing. Neither does a call in a forked child, since the brokers belong
        to the parent.

        Raises
        ------
        pabal.errors.PabalError
            After closing, if a broker's process has crashed. The message has its last output.
        """
        reruns.forget(self)
        self._parts.close()

    # Clients and services

    @property
    def bootstrap_servers(self) -> str:
        """The value for a client's ``bootstrap.servers``: ``host:port`` of every broker."""
        return self._parts.bootstrap_servers

    @property
    def listeners(self) -> dict[str, str]:
        """The bootstrap servers of each listener, by its name; the first are `bootstrap_servers`.

        With `Security`, the names are the protocols.

        Examples
        --------
        >>> cluster.listeners
        {'PLAINTEXT': '127.0.0.1:...'}
        """
        return self._parts.logins.listeners

    def client_settings(
        self, user: str | None = None, library: Library = "pabal", *, listener: str | None = None
    ) -> dict[str, Any]:
        """The settings with which a client connects: addresses, certificates and login.

        Parameters
        ----------
        user : str, optional
            A user of a cluster with `Security`; by default its super user, ``pabal``.
        library : {"pabal", "librdkafka", "confluent-kafka", "java", "kafka-python", "aiokafka"}
            The library whose names the settings have.
        listener : str, optional
            One of `listeners`; by default the first.

        Examples
        --------
        >>> cluster.client_settings(library="librdkafka")
        {'bootstrap.servers': '127.0.0.1:...', 'security.protocol': 'PLAINTEXT'}
        """
        return self._parts.logins.client_settings(user, library, listener)

    def client_properties(self, user: str | None = None, *, listener: str | None = None) -> Path:
        """A file with Java's `client_settings`, for ``--command-config``. `close` removes it.

        Examples
        --------
        >>> print(cluster.client_properties().read_text(), end="")
        bootstrap.servers=127.0.0.1:...
        security.protocol=PLAINTEXT
        """
        return self._open().logins.client_properties(user, listener)

    def producer(
        self,
        *,
        user: str | None = None,
        listener: str | None = None,
        **config: Unpack[ProducerArguments],
    ) -> Producer:
        """A `pabal.Producer` that is connected to this cluster. It takes the same settings.

        In a cluster with `Security` it logs in as ``user``. Without a user and without security
        settings it may do everything. The same holds for the other clients, workers and registries.
        The four clients also take one of the cluster's `listeners`.

        Examples
        --------
        >>> with cluster.producer(acks="all") as producer:
        ...     producer.send("orders", b"tea").result().partition
        0
        """
        from pabal.producer import Producer

        return Producer(**self._parts.logins.arguments(user, config, listener))

    def consumer(
        self,
        *topics: TopicName,
        user: str | None = None,
        listener: str | None = None,
        **config: Unpack[ConsumerArguments],
    ) -> Consumer:
        """A `pabal.Consumer` that is connected to this cluster. It takes the same settings.

        Examples
        --------
        >>> _ = producer.send("orders", b"tea").result()
        >>> with cluster.consumer("orders", since="earliest") as consumer:
        ...     consumer.poll(timeout=10)[0].value
        b'tea'
        """
        from pabal.consumer import Consumer

        return Consumer(*topics, **self._parts.logins.arguments(user, config, listener))

    def queue(
        self,
        *topics: TopicName,
        group: str,
        user: str | None = None,
        listener: str | None = None,
        **config: Unpack[QueueArguments],
    ) -> Queue:
        """A `pabal.Queue` that is connected to this cluster. It takes the same settings.

        Examples
        --------
        >>> _ = producer.send("mails", b"to ann").result()
        >>> with cluster.queue("mails", group="senders", tries=5, dead_letters=True) as queue:
        ...     queue.run(lambda job: print(job.value), until_empty=True)
        b'to ann'
        """
        from pabal.queues import Queue

        arguments = self._parts.logins.arguments(user, config, listener)
        return Queue(arguments.pop("bootstrap_servers"), *topics, group=group, **arguments)

    def admin(
        self,
        *,
        user: str | None = None,
        listener: str | None = None,
        **config: Unpack[AdminSettings],
    ) -> Admin:
        """A `pabal.Admin` that is connected to this cluster. It takes the same settings.

        Examples
        --------
        >>> with cluster.admin() as admin:
        ...     admin.list_topics()
        []
        """
        from pabal.admin import Admin

        return Admin(**self._parts.logins.arguments(user, config, listener))

    @property
    def aio(self) -> AsyncioClients:
        """The same four clients for asyncio, as in ``cluster.aio.producer()``.

        Examples
        --------
        >>> import asyncio
        >>> async def main():
        ...     async with cluster.aio.producer() as producer:
        ...         return (await producer.send_and_wait("orders", b"tea")).offset
        >>> asyncio.run(main())
        0
        """
        from pabal.cluster.asyncio_clients import AsyncioClients

        return AsyncioClients(self._parts.logins)

    def streams(self, id: str, *, user: str | None = None, **options: Any) -> Streams:
        """A `pabal.Streams` program with these options, which runs on this cluster.

        Examples
        --------
        >>> _ = producer.send("amounts", b"30").result()
        >>> shop = cluster.streams("shop")
        >>> amounts = shop.stream("amounts", int).peek(print)
        >>> shop.run(until="end")
        30
        """
        from pabal.streams import Streams

        if user is None:
            return Streams(id, bootstrap_servers=self, **options)
        return Streams(id, **self._parts.logins.arguments(user, options))

    def worker(self, *, user: str | None = None, **options: Any) -> Worker:
        """A `pabal.connect.Worker` with these options. It is closed with the cluster.

        Examples
        --------
        >>> with cluster.worker() as worker:
        ...     worker.statuses()
        {}
        """
        from pabal.connect.worker import Worker

        return self._parts.start_service(Worker, user, options)

    def registry(self, *, user: str | None = None, **options: Any) -> Registry:
        """A `pabal.registry.Registry` of schemas on a free port. It is closed with the cluster.

        Examples
        --------
        >>> with cluster.registry() as registry:
        ...     registry.url
        'http://127.0.0.1:...'
        """
        from pabal.registry import Registry

        registry = self._parts.start_service(Registry, user, options)
        self._parts.registries.append(registry)
        return registry

    def console(self, *, user: str | None = None, **options: Any) -> Console:
        """A `pabal.Console` with these options and buttons for faults. It ends with the cluster.

        Examples
        --------
        >>> cluster.console()
        <pabal.Console at http://127.0.0.1:...>
        """
        from pabal.console import Console

        # Under this id, its requests neither use up faults nor appear among `requests`.
        defaults = {"cluster": self, "client_id": OWN_CLIENT_ID}
        options.setdefault("registry", self._parts.registry_url)
        return self._parts.start_service(Console, user, defaults | options)

    # Topics, groups and links

    def create_topic(
        self,
        name: str,
        partitions: int | None = None,
        replication_factor: int | None = None,
        *,
        config: Mapping[str, object] | None = None,
        retention: str | timedelta | None = None,
        compact: bool = False,
        exist_ok: bool = False,
        replace: bool = False,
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
        retention : str or timedelta, optional
            How long records are kept, such as ``"7d"``.
        compact : bool
            Keep only the newest record of each key; with ``retention``, only for that long.
        exist_ok : bool
            Keep a topic that exists. If it has fewer partitions, that is still an error; any other
            difference is a `RuntimeWarning`.
        replace : bool
            Delete a topic that exists, with all its records.
        timeout : str, timedelta or float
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
        topic_id = _requests.existing_topics.create(
            self._parts.admin().within(seconds(timeout, "timeout")),
            text(name, "name"),
            topic_count(partitions, "partitions"),
            topic_count(replication_factor, "replication_factor"),
            topic_properties(config, retention, compact),
            exist_ok=flag(exist_ok, "exist_ok"),
            replace=flag(replace, "replace"),
        )
        self._parts.created_topics.add(name)
        wait_for_topic(self.brokers, name, topic_id, self._parts.connect_to)
        return self._topic(name, topic_id)

    def delete_topic(self, name: str, *, timeout: Duration = 30.0) -> None:
        """Delete a topic with all its records.

        Raises
        ------
        pabal.errors.UnknownTopicOrPartitionError
            If there is no such topic.
        """
        admin = self._parts.admin().within(seconds(timeout, "timeout"))
        _requests.topics.delete(admin, text(name, "name"))

    def topic(self, name: str) -> Topic:
        """The topic with this name.

        Raises
        ------
        pabal.errors.UnknownTopicOrPartitionError
            If there is no such topic.
        """
        described = _requests.topics.describe(self._parts.admin(), text(name, "name"))
        return self._topic(name, described.id)

    def topics(self) -> dict[str, Topic]:
        """All topics by name, except for internal ones."""
        listing = self._parts.admin().topic_ids().items()
        return {name: self._topic(name, topic_id) for name, topic_id in listing}

    def _topic(self, name: str, topic_id: str) -> Topic:
        return topic_of(self._parts, name, topic_id)

    def group(self, group_id: str) -> Group:
        """The consumer group or share group with this id, which need not exist yet.

        Examples
        --------
        >>> cluster.group("readers")
        <pabal.Group 'readers'>
        """
        return group_of(self._parts.admin, group_id)

    def groups(self) -> dict[str, Group]:
        """All groups by id."""
        listed = _requests.groups.list_all(self._parts.admin())
        return {one.id: self.group(one.id) for one in listed}

    def link(
        self,
        source: Cluster | str | Sequence[str],
        *,
        topics: str | Iterable[str] = ".*",
        exclude: str | Iterable[str] = (),
        groups: str | Iterable[str] = (),
        name: str = "source",
        source_config: Mapping[str, Any] | None = None,
        throttle: int | None = None,
        acls: bool | None = None,
        timeout: Duration = 30.0,
    ) -> Link:
        """Copy topics from another cluster, continuously, with the same offsets.

        Parameters
        ----------
        source : Cluster, str or list of str
            A cluster of this process, or the addresses of any pabal or Apache Kafka.
        topics, exclude, groups, name, source_config, throttle, acls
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
        from pabal.cluster.linking import site_of, source_site
        from pabal.links.link import create_link

        site = source_site(source._parts if isinstance(source, Cluster) else source, source_config)
        limit = seconds(timeout, "timeout")
        home = site_of(self._parts)
        return create_link(
            home, site, name, topics, groups, throttle, limit, exclude=exclude, acls=acls
        )

    def links(self, *, timeout: Duration = 30.0) -> dict[str, Link]:
        """The links by which this cluster copies from others, by name.

        Examples
        --------
        >>> cluster.links()
        {}
        """
        from pabal.cluster.linking import site_of
        from pabal.links.link import list_links

        return list_links(site_of(self._parts), seconds(timeout, "timeout"))

    # Brokers and controllers

    @property
    def brokers(self) -> tuple[Broker, ...]:
        """The brokers, in the order of their ids."""
        return self._parts.brokers

    def broker(self, broker_id: int) -> Broker:
        """The broker with this id.

        Raises
        ------
        IndexError
            If the cluster has no such broker.
        """
        return self._parts.broker(broker_id)

    @property
    def racks(self) -> dict[str, Rack]:
        """The racks by name; none unless the brokers have ``racks``."""
        return {one.rack: Rack(self, one.rack) for one in self.brokers if one.rack is not None}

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
        start_brokers(self._open().brokers, seconds(timeout, "timeout"))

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
        chosen = None if rack is None else rack_name(rack)
        return resizing.add_broker(self._open(), chosen, seconds(timeout, "timeout"))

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
        resizing.remove_broker(self._open(), broker_id, throttle, timeout)

    def balance(
        self,
        *,
        replication_factors: Mapping[str, int] | None = None,
        only: Topics | None = None,
        exclude: Topics = (),
        throttle: int | None = DEFAULT_THROTTLE,
        dry_run: bool = False,
        timeout: Duration | None = None,
    ) -> Plan:
        """Spread replicas, bytes and leaders evenly over brokers and racks, with few moves.

        Parameters
        ----------
        replication_factors : mapping of str to int, optional
            The topics that are to get more or fewer replicas. No other topic changes then.
        only, exclude : str or iterable of str, optional
            The only topics that may change, and those that must not.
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
        return resizing.balance(
            self._open(), replication_factors, only, exclude, throttle, dry_run, timeout
        )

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
        return self._parts.quorum.wait_for_leader(self.brokers, _deadline(timeout))

    def controllers(self, *, timeout: Duration = 30.0) -> tuple[Broker, ...]:
        """The voters of the metadata quorum, running or not, in the order of their ids.

        Examples
        --------
        >>> with Cluster(brokers=3) as cluster:
        ...     len(cluster.controllers())
        3
        """
        return resizing.controllers(self._parts, _deadline(timeout))

    def add_controller(self, broker_id: int | None = None, *, timeout: Duration = 30.0) -> Broker:
        """Add a voter to the metadata quorum, and return when it is one (KIP-853).

        The new controller catches up as an observer first. From then on the cluster needs a
        majority of all voters, including the new one.

        Parameters
        ----------
        broker_id : int, optional
            A broker of this cluster that is not a voter. If it runs without a controller, it is
            restarted with one. By default, another broker is started under the next free id.
        timeout : str, timedelta or float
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
        return resizing.add_controller(self._open(), broker_id, _deadline(timeout))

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
        resizing.remove_controller(self._open(), broker_id, _deadline(timeout))

    # Waiting and observing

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
            self.brokers,
            what=what or getattr(condition, "__name__", "the condition"),
            checks=self._parts.wait_checks,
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
        wait_until_in_sync(self._parts.admin, self.brokers, seconds(timeout, "timeout"))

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
        self._parts.check_open()
        self._parts.timeline = Timeline(
            lambda: self.brokers,
            self.clock,
            [text(topic, "a topic") for topic in topics],
            None if groups is None else [text(one, "a group") for one in items(groups, "groups")],
        )
        return self._parts.timeline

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
        requests of the cluster's own methods and of brokers are left out. About the last 70,000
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
        return select_requests(
            self._parts, names, topic, group, transactional_id, client_id, broker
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
        self._parts.fault_table.file.start_log()

    # Users, ACLs, quotas and certificates

    def allow(
        self, user: str, *operations: str, timeout: Duration = 30.0, **resources: Unpack[Resources]
    ) -> list[Acl]:
        """Add ACLs that allow operations, and return them when all brokers apply them.

        Parameters
        ----------
        user : str
            A user's name, or ``"*"`` for all users.
        *operations : str
            Kafka's operations, such as ``"read"``, ``"write"``, ``"describe"`` or ``"all"``; or
            ``"produce"`` and ``"consume"`` for all that such a client needs.
        **resources
            ``topic``, ``group`` and ``transactional_id``, each a name, a list or ``"*"``, and
            ``cluster=True``. With ``prefixed=True`` the names are prefixes; ``host`` limits the
            ACLs to one IP address.

        Examples
        --------
        >>> from pabal import Cluster, Security
        >>> with Cluster(security=Security(users=["alice"])) as cluster:
        ...     _ = cluster.allow("alice", "produce", topic="orders")
        ...     with cluster.producer(user="alice") as producer:
        ...         producer.send("orders", b"tea").result().offset
        0
        """
        return access.add_rules(
            self._parts, "allow", user, operations, resources, _deadline(timeout)
        )

    def deny(
        self, user: str, *operations: str, timeout: Duration = 30.0, **resources: Unpack[Resources]
    ) -> list[Acl]:
        """Add ACLs that deny operations, with the arguments of `allow`. A denial always wins.

        Examples
        --------
        >>> from pabal import Cluster, Security
        >>> with Cluster(security=Security(users=["alice"])) as cluster:
        ...     cluster.deny("alice", "read", topic="salaries")[0].permission
        'deny'
        """
        return access.add_rules(
            self._parts, "deny", user, operations, resources, _deadline(timeout)
        )

    def revoke(self, acls: Iterable[Acl], *, timeout: Duration = 30.0) -> None:
        """Remove ACLs that `allow` or `deny` returned, and return when no broker applies them.

        Examples
        --------
        >>> from pabal import Cluster, Security
        >>> with Cluster(security=Security(users=["alice"])) as cluster:
        ...     reading = cluster.allow("alice", "read", topic="orders")
        ...     cluster.revoke(reading)
        """
        access.revoke(self._parts, acls, _deadline(timeout))

    def add_user(self, user: str, password: str | None = None, *, timeout: Duration = 30.0) -> None:
        """Add a user, change a password or undo `revoke_user`; return when the login works.

        Without ``password``, a user keeps the previous one or gets a random one.

        Examples
        --------
        >>> from pabal import Cluster, Security
        >>> with Cluster(security=Security()) as cluster:
        ...     cluster.add_user("bob", "secret")
        ...     cluster.client_settings("bob")["sasl_plain_password"]
        'secret'
        """
        access.add_user(self._parts, user, password, _deadline(timeout))

    def revoke_user(self, user: str, *, timeout: Duration = 30.0) -> None:
        """Shut a user out, and return when all brokers do. The user's ACLs stay.

        A password becomes invalid, and the user's connections end. A user whose certificate
        is enough to connect is denied every operation, because brokers read no revocation lists.
        `client_settings` still returns the old login, so that a test can try it.

        Raises
        ------
        pabal.errors.ResourceNotFoundError
            If no such user has a password.

        Examples
        --------
        >>> from pabal import Cluster, Security
        >>> with Cluster(security=Security(users=["alice"])) as cluster:
        ...     cluster.revoke_user("alice")
        """
        access.revoke_user(self._parts, user, _deadline(timeout))

    def set_quota(
        self,
        user: str | None = None,
        *,
        client_id: str | None = None,
        timeout: Duration = 30.0,
        **limits: float | None,
    ) -> None:
        """Limit a user, a client id or their pair, and return when all brokers apply the limits.

        Parameters
        ----------
        user, client_id : str, optional
            A name, or ``"*"`` for each one that has no quota of its own.
        **limits : float or None
            For each broker: ``producer_byte_rate``, ``consumer_byte_rate``,
            ``request_percentage`` and ``controller_mutation_rate``. None removes a limit.

        Examples
        --------
        >>> cluster.set_quota(client_id="import", producer_byte_rate=1_000_000)
        """
        access.set_quota(self._parts, user, client_id, limits, _deadline(timeout))

    def renew_certificate(
        self,
        user: str | None = None,
        *,
        valid_for: Duration | None = None,
        timeout: Duration = 30.0,
    ) -> None:
        """Replace the brokers' certificate, or a user's. Open connections are not affected.

        Parameters
        ----------
        user : str, optional
            With ``mutual_tls``: the user whose file is replaced. Running clients use it for new
            connections, unless it has expired. Without a user, the call returns when all brokers
            present the new certificate.
        valid_for : timedelta or float, optional
            By default the certificate never expires. `Clock.advance` ages the certificates of
            users; clients check that of the brokers against the real time.

        Examples
        --------
        >>> from pabal import Cluster, Security
        >>> with Cluster(security=Security(users=["alice"], mutual_tls=True)) as cluster:
        ...     cluster.renew_certificate("alice", valid_for=3600)
        """
        access.renew_certificate(self._parts, user, valid_for, _deadline(timeout))

    def expire_certificate(self, user: str | None = None, *, timeout: Duration = 30.0) -> None:
        """Like `renew_certificate`, with a certificate that expired yesterday.

        Examples
        --------
        >>> from pabal import Cluster, Security
        >>> with Cluster(security=Security()) as cluster:
        ...     cluster.expire_certificate()
        """
        access.expire_certificate(self._parts, user, _deadline(timeout))

    # Faults

    def fail(
        self,
        request: str,
        *,
        error: ErrorChoice,
        times: int | None = None,
        carried_out: bool | None = None,
        **selection: Unpack[Selection],
    ) -> Fault:
        """Answer requests with an error, in the fields in which a real broker gives it.

        An error of a topic or partition hits only the selected ones; the rest of the request
        succeeds. If several faults select a request, the oldest that is not used up hits it.

        Parameters
        ----------
        request : str
            Its name in Kafka's protocol, such as ``"Produce"``, ``"Fetch"`` or ``"OffsetCommit"``.
        error : class of `pabal.errors`, str or int
            The error, or its name or code.
        times : int, optional
            How many requests fail, on all brokers together. By default all, until the fault ends.
        carried_out : bool, optional
            Whether the request takes effect although it fails. By default only a Produce with
            ``RequestTimedOut`` or ``NotEnoughReplicasAfterAppend`` does, as on a real broker.
        topic, group, transactional_id, client_id : str, optional
            Select only requests with this name. ``"orders-*"`` selects all that begin like this.
        partition, broker : int, optional
            Select only requests for this partition, or to this broker.
        skip : int, optional
            How many selected requests pass before the first one is hit.
        from_records : bool, optional
            For a Fetch: count from the first one that returns records, even if it already waits.

        Raises
        ------
        ValueError
            If there is no such request, or it cannot have this error or be selected in this way.

        Examples
        --------
        >>> from pabal.errors import NotEnoughReplicasError
        >>> with cluster.fail("Produce", topic="orders", error=NotEnoughReplicasError, times=1):
        ...     _ = producer.send("orders", b"tea").result()
        >>> [one.outcome for one in cluster.requests("Produce")]
        ['NotEnoughReplicas', 'ok']
        """
        return on_requests.fail(self._open(), request, error, times, carried_out, **selection)

    def lose_response(
        self, request: str, *, times: int | None = 1, **selection: Unpack[Selection]
    ) -> Fault:
        """Carry requests out, and then close their connection instead of answering.

        The client cannot know whether its request took effect, which is how duplicates come about.
        The arguments are those of `fail`, but by default one response is lost.

        Examples
        --------
        >>> with cluster.producer(enable_idempotence=False) as careless:
        ...     with cluster.lose_response("Produce"):
        ...         careless.send("orders", b"tea").result().offset
        1
        """
        return on_requests.lose_response(self._open(), request, times, **selection)

    def delay_response(
        self,
        request: str,
        duration: Duration,
        *,
        times: int | None = None,
        **selection: Unpack[Selection],
    ) -> Fault:
        """Carry requests out, and answer ``duration`` seconds later, or when the fault ends.

        Later responses on the same connection wait, too. The other arguments are those of `fail`.

        Examples
        --------
        >>> with cluster.delay_response("Produce", 60) as fault:
        ...     sent = producer.send("orders", b"tea")
        ...     fault.wait()
        ...     sent.done()
        False
        """
        return on_requests.delay_response(self._open(), request, duration, times, **selection)

    def shorten_fetches(
        self, records: int, *, times: int | None = None, **selection: Unpack[Selection]
    ) -> Fault:
        """Answer each Fetch with at most this many records of a partition, even of one batch.

        A test's few records usually arrive together. Now other faults can fall between them. The
        other arguments are those of `fail`.

        Examples
        --------
        >>> _ = producer.send_many("orders", [b"tea", b"coffee"]).result()
        >>> with cluster.shorten_fetches(1, times=1), cluster.delay_response("Fetch", 60, skip=1):
        ...     with cluster.consumer("orders", since="earliest") as cook:
        ...         [record.value for record in cook.poll(timeout=10)], list(cook.poll(timeout=0.1))
        ([b'tea'], [])
        """
        return on_requests.shorten_fetches(self._open(), records, times, **selection)

    def before(
        self, request: str, *, do: Callable[[], object], **selection: Unpack[Selection]
    ) -> Fault:
        """Hold the next such request, call ``do`` in another thread, and let the request go on.

        This puts any other fault at an exact place in the application's work. The selection is that
        of `fail`. An exception of ``do`` is raised when the fault ends.

        Examples
        --------
        >>> with cluster.before("Produce", do=cluster.broker(0).restart):
        ...     producer.send("orders", b"tea").result().offset
        0
        """
        return on_requests.before(self._open(), request, do, **selection)

    def after(
        self, request: str, *, do: Callable[[], object], **selection: Unpack[Selection]
    ) -> Fault:
        """Carry the next such request out, call ``do`` in another thread, and then answer.

        While ``do`` runs, the client does not know yet that its request has succeeded. Everything
        else is as with `before`.

        Examples
        --------
        >>> with cluster.after("Produce", do=lambda: print(cluster.topic("orders").offsets())):
        ...     _ = producer.send("orders", b"tea").result()
        ((0, 1),)
        """
        return on_requests.after(self._open(), request, do, **selection)

    def fill_disk(self, broker: int | None = None) -> Fault:
        """Let one broker or all answer as with a full disk: they refuse records and commits.

        Reading goes on, and so does the replication between brokers.

        Examples
        --------
        >>> with cluster.fill_disk() as fault:
        ...     sent = producer.send("orders", b"tea")
        ...     fault.wait()
        >>> sent.result().offset
        0
        """
        return on_requests.fill_disk(self._open(), broker)

    def disconnect(
        self, *, client_id: str | None = None, broker: int | None = None, timeout: Duration = 30.0
    ) -> int:
        """Reset the connections of clients, and return how many there were.

        Parameters
        ----------
        client_id : str, optional
            Only those of this client; ``"billing-*"`` selects all that begin like this.
        broker : int, optional
            Only those to this broker.

        Examples
        --------
        >>> _ = producer.send("orders", b"tea").result()
        >>> cluster.disconnect() > 0
        True
        """
        return on_network.disconnect(self._open(), client_id, broker, timeout=timeout)

    def cut_clients(self, *, client_id: str | None = None, broker: int | None = None) -> Fault:
        """Cut the line between clients and brokers, as behind a pulled cable.

        Requests and responses wait until the fault ends, and are lost if the client closes its
        connection before. New connections open, but get no answer. The selection is that of
        `disconnect`.

        Examples
        --------
        >>> _ = producer.send("orders", b"tea").result()
        >>> with cluster.cut_clients(broker=0):
        ...     sent = producer.send("orders", b"coffee")
        >>> sent.result().offset
        1
        """
        return on_network.cut_clients(self._open(), client_id, broker)

    def delay_clients(
        self, duration: Duration, *, client_id: str | None = None, broker: int | None = None
    ) -> Fault:
        """Delay requests and responses by ``duration`` seconds each, selected as in `disconnect`.

        Examples
        --------
        >>> with cluster.delay_clients(0.01):
        ...     producer.send("orders", b"tea").result().offset
        0
        """
        return on_network.delay_clients(self._open(), duration, client_id, broker)

    def partition(
        self, one: Collection[int], other: Collection[int], *, one_way: bool = False
    ) -> Fault:
        """Cut the network between two sets of brokers, until `heal` or the end of the fault.

        Packets are lost without an error, as behind a pulled cable. Clients still reach every
        broker.

        Parameters
        ----------
        one, other : collection of int
            Ids of brokers.
        one_way : bool
            Lose only what ``one`` sends to ``other``.

        Examples
        --------
        >>> import pabal
        >>> with pabal.Cluster(brokers=3) as cluster, cluster.partition([0], [1, 2]):
        ...     cluster.faults()
        [<pabal.Fault partition([0], [1, 2])>]
        """
        return on_network.partition(self._open(), one, other, one_way)

    def delay(
        self,
        duration: Duration,
        one: Collection[int] | None = None,
        other: Collection[int] | None = None,
        *,
        one_way: bool = False,
    ) -> Fault:
        """Delay the traffic between brokers, until `heal` or the end of the fault.

        Parameters
        ----------
        duration : timedelta or float
            The delay in each direction, in seconds. It replaces an earlier one.
        one, other : collection of int, optional
            Delay only the traffic between these brokers.
        one_way : bool
            Delay only what ``one`` sends to ``other``.

        Examples
        --------
        >>> import pabal
        >>> with pabal.Cluster(brokers=3) as cluster, cluster.delay(0.02):
        ...     cluster.create_topic("orders").name
        'orders'
        """
        return on_network.delay(self._open(), duration, one, other, one_way)

    def rebalance(self, group: str, *, timeout: Duration = 30.0) -> None:
        """Start a rebalance: the members give up their partitions, and are assigned them again.

        Each member learns of it by its next heartbeat, which a classic one may send only after
        ``heartbeat.interval.ms``. Those with a cooperative assignor keep their partitions.

        Here and in the other faults, a group or transactional id that ends in ``*`` stands for all
        that begin like it.

        Raises
        ------
        ValueError
            If the group has no members, or is a share group or a streams group (KIP-1071).

        Examples
        --------
        >>> _ = producer.send("orders", b"tea").result()
        >>> with cluster.consumer("orders", group="kitchen", since="earliest") as cook:
        ...     _ = cook.poll(timeout=10)
        ...     cluster.rebalance("kitchen")
        """
        on_coordinators.rebalance(self._open(), group, timeout)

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
        >>> with cluster.consumer("orders", group="kitchen", since="earliest") as cook:
        ...     _ = cook.poll(timeout=10)
        ...     cluster.expel("kitchen")
        1
        """
        return on_coordinators.expel(self._open(), group, client_id, timeout=timeout)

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
        on_coordinators.fence(self._open(), transactional_id, timeout)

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
        on_coordinators.time_out_transaction(self._open(), transactional_id, timeout)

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
        return on_coordinators.move_coordinator(
            self._open(), group, transactional_id, timeout=timeout
        )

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
        return on_coordinators.move_leader(self._open(), topic, partition, timeout)

    def crash_leader(self, topic: str, partition: int = 0, *, timeout: Duration = 30.0) -> Fault:
        """Let the leader of a partition fail, with records that no follower has copied.

        The leader is cut off from the other brokers at once, and killed after half a second or at
        the end of the fault. Records that it has acknowledged with ``acks=1`` in between are lost.
        It starts again when another broker has taken over; the end of the fault waits for that.

        Raises
        ------
        ValueError
            If there is no such partition, or no broker could take over.

        Examples
        --------
        >>> import pabal
        >>> with pabal.Cluster(brokers=3) as cluster, cluster.producer() as producer:
        ...     orders = cluster.create_topic("orders")
        ...     with cluster.crash_leader("orders"):
        ...         producer.send("orders", b"tea").result().offset
        0
        """
        return on_coordinators.crash_leader(self._open(), self.broker, topic, partition, timeout)

    def faults(self) -> list[Fault]:
        """The faults that have not ended, oldest first.

        Examples
        --------
        >>> _ = cluster.fail("Fetch", error="OffsetOutOfRange", topic="orders")
        >>> cluster.faults()
        [<pabal.Fault fail('Fetch', error='OffsetOutOfRange', topic='orders') fired 0 times>]
        """
        return self._open().fault_table.active()

    def heal(self) -> None:
        """End all `faults`, cuts and delays. Traffic that was held back arrives now."""
        self._open().fault_table.end_all()

    def __enter__(self) -> Self:
        self._parts.check_open()
        return self

    def __exit__(
        self,
        kind: type[BaseException] | None,
        error: BaseException | None,
        traceback: TracebackType | None,
    ) -> None:
        if kind is not None and issubclass(kind, KeyboardInterrupt):
            self._parts.close(is_interrupted=True)
        else:
            self.close()

    def __repr__(self) -> str:
        state = "closed" if self.is_closed else self.bootstrap_servers
        return f"<pabal.Cluster of {len(self.brokers)}: {state}>"

    def _repr_html_(self) -> str:
        return overview_html(self._parts)

    __reduce__: Callable[..., Any] = Connected.__reduce__

    def _open(self) -> Parts:
        """The parts, for a call that a closed cluster refuses."""
        self._parts.check_open()
        return self._parts


def parts_of(cluster: Cluster) -> Parts:
    """Return the inside of a cluster, for pabal's own fixtures and commands."""
    return cluster._parts


def _deadline(timeout: Duration) -> float:
    return monotonic() + seconds(timeout, "timeout")
