"""A cluster of real brokers on loopback ports, started and controlled from Python.

This file declares and documents what only the owner of the brokers can do; `BaseCluster` has the
rest. The state is in `LocalBackend`.
"""

from __future__ import annotations

import os
from collections.abc import Callable, Collection, Iterable, Mapping
from itertools import count
from types import TracebackType
from typing import Any, Unpack
lazy from pathlib import Path

from pabal._base.arguments import BrokerId, GroupName, TopicName, items, text
from pabal._base.duration import Duration, seconds
from pabal._base.guesses import guiding
from pabal._base.local_clusters import Address
from pabal._host import reruns
from pabal.admin._balancing.defaults import DEFAULT_THROTTLE
from pabal.cluster import _access
from pabal.cluster._base_cluster import BaseCluster, deadline_of
from pabal.cluster._broker import Broker, Isolation, start_brokers
from pabal.cluster._clock import Clock
from pabal.cluster._faults import Fault
from pabal.cluster._layout import Ports
from pabal.cluster._local_backend import LocalBackend
from pabal.cluster._security import Security
lazy from pabal._client.settings import SecuritySettings
lazy from pabal._console import Console
lazy from pabal.admin._backups import Backups
lazy from pabal.cluster import _resizing
lazy from pabal.cluster._applications import start_application
lazy from pabal.cluster._connected_cluster import ConnectedCluster
lazy from pabal.cluster._faults import (
    Application,
    on_coordinators,
    on_disks,
    on_network,
    on_requests,
)
lazy from pabal.cluster._faults.catalog import ErrorChoice
lazy from pabal.cluster._faults.launching import Runnable
lazy from pabal.cluster._faults.on_requests import Selection
lazy from pabal.cluster._faults.requests import Requests, select_requests
lazy from pabal.cluster._overview import overview_html
lazy from pabal.cluster._racks import Rack, rack_name
lazy from pabal.cluster._restored import open_restored
lazy from pabal.cluster.timeline import Timeline
lazy from pabal.registry._client import RegistryClient

__all__ = ["Cluster", "parts_of"]


@guiding()
class Cluster(BaseCluster):
    """A cluster of brokers on loopback ports, which runs until it is closed.

    A notebook's cell that runs again closes the cluster that it replaces. For a cluster that runs
    elsewhere, use `connect`.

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
        Where the brokers keep their data. A cluster that you open there later has the same topics,
        records, groups and brokers, and the limits on retention that ``config`` has set. By
        default, the cluster uses a temporary directory, and removes it at the end. With a
        ``data_dir``, and without logins or ``port``, it admits only your own user and root.
    config : mapping, optional
        Broker properties under Kafka's names, e.g. ``{"num.partitions": 3}``. With several brokers,
        topics have up to three replicas by default (``default.replication.factor``,
        ``offsets.topic.replication.factor``); with three or more, ``acks=all`` needs two of them
        (``min.insync.replicas``). ``node.id``, ``listeners``, ``advertised.listeners`` and
        ``log.dirs`` are possible with a single broker only. Records are kept until a topic or
        ``config`` sets a retention.
    security : Security, optional
        Turns on TLS, users and ACLs. Clients then connect with `client_settings`.
    like_kafka : bool or str
        True makes the brokers use Kafka's defaults and none of pabal's shortcuts, so that a test
        cannot rely on those. A missing topic is first reported as unknown, a new group waits three
        seconds, a killed leader is replaced after nine seconds, and topics have one replica and
        keep records for seven days. ``config`` still applies. With a release from ``"3.3"`` to
        ``"4.4"``, clients also see only that release's requests, features and settings, and get
        its defaults.
    restore : path, Backups or dict, optional
        Start with the latest backup in this folder or ``s3://bucket/prefix``. A dict has the
        arguments of `pabal.restore`, such as ``{"path": "shop", "topics": "orders"}``.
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

    _backend: LocalBackend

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
        like_kafka: bool | str = False,
        restore: str | os.PathLike[str] | Backups | Mapping[str, Any] | None = None,
        timeout: Duration = 30.0,
    ) -> None:
        deadline = deadline_of(timeout)
        self._copy_numbers = count(1)
        with reruns.replacing(self, port=port, folder=data_dir, has_data=True):
            self._backend = LocalBackend(
                self, brokers, port, racks, isolation, data_dir, config, security, like_kafka
            )
            if restore is None:
                self._backend.open(deadline, _access.add_first_users)
            else:
                open_restored(self._backend, restore, deadline)

    @staticmethod
    def connect(
        bootstrap_servers: Address,
        *,
        registry: str | RegistryClient | None = None,
        client_id: str | None = None,
        timeout: Duration = 30.0,
        **login: Unpack[SecuritySettings],
    ) -> ConnectedCluster:
        """Connect to a running cluster of pabal or Apache Kafka, instead of starting one.

        The result has the same topics, groups, clients, programs and users. It cannot inject faults
        or control brokers. Closing it closes its clients and services, and deletes nothing.

        With ``read_only=True``, its clients, topics and groups cannot change the cluster or the
        registry, whatever the login allows. A call that would write, create a topic, join a group
        or commit raises `pabal.errors.PolicyViolationError`.

        Parameters
        ----------
        bootstrap_servers : str, list of str or Cluster
            ``host:port`` of some of its brokers.
        registry : str or RegistryClient, optional
            The schema registry by which topics, stream programs and the console decode records.
        client_id : str, optional
            The name of its clients in the brokers' logs and quotas.
        timeout : str, timedelta or float
            How long the first answer may take, in seconds.
        **login
            The settings for TLS and SASL, such as ``username`` and ``password``, and ``read_only``.

        Raises
        ------
        pabal.errors.KafkaError
            If no broker answers, or the login is refused.

        Examples
        --------
        >>> with Cluster.connect(cluster.bootstrap_servers) as connected:
        ...     connected.create_topic("orders").write(["tea"])
        1
        >>> with Cluster.connect(cluster.bootstrap_servers, read_only=True) as production:
        ...     production.topic("orders").read().values
        ['tea']
        """
        return ConnectedCluster(Cluster, bootstrap_servers, login, client_id, registry, timeout)

    @property
    def data_dir(self) -> Path:
        """The directory that holds the log directories of all brokers."""
        return self._backend.data_dir

    @property
    def like_kafka(self) -> bool | str:
        """The argument ``like_kafka``: the release that the cluster imitates, or True or False."""
        return self._backend.like_kafka

    @property
    def clock(self) -> Clock:
        """The brokers' clock, which can be moved forward; ``isolation="thread"`` only."""
        return self._backend.clock

    def close(self) -> None:
        """Close the cluster's clients, stop all brokers, and remove a temporary directory.

        Records that producers have sent are delivered first, unless no broker runs. If one is not,
        that is logged, and the script exits with 1.

        Any thread may call it. A second call only waits until the first has finished. A call in a
        forked child does nothing, since the brokers belong to the parent.

        Raises
        ------
        pabal.errors.PabalError
            After closing, if a broker's process has crashed. The message has its last output.
        """
        reruns.forget(self)
        self._backend.close()

    @property
    def listeners(self) -> dict[str, str]:
        """The bootstrap servers of each listener, by its name; the first are `bootstrap_servers`.

        With `Security`, the names are the protocols.

        Examples
        --------
        >>> cluster.listeners
        {'PLAINTEXT': '127.0.0.1:...'}
        """
        return self._backend.logins.listeners

    def console(self, *, user: str | None = None, **options: Any) -> Console:
        """A `pabal.Console` with these options. It ends with the cluster.

        It has buttons for faults, unless ACLs limit its user.
        """
        own = self if self._backend.logins.may_do_everything(user, options) else None
        return super().console(user=user, **{"cluster": own, **options})

    # Brokers and controllers

    @property
    def brokers(self) -> tuple[Broker, ...]:
        """The brokers, in the order of their ids."""
        return self._backend.brokers

    def broker(self, broker_id: BrokerId) -> Broker:
        """The broker with this id.

        Raises
        ------
        IndexError
            If the cluster has no such broker.
        """
        return self._backend.broker(broker_id)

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
        return _resizing.add_broker(self._open(), chosen, seconds(timeout, "timeout"))

    def remove_broker(
        self,
        broker_id: BrokerId,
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
        _resizing.remove_broker(self._open(), broker_id, throttle, timeout)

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
        return self._backend.quorum.wait_for_leader(self.brokers, deadline_of(timeout))

    def controllers(self, *, timeout: Duration = 30.0) -> tuple[Broker, ...]:
        """The voters of the metadata quorum, running or not, in the order of their ids.

        Examples
        --------
        >>> with Cluster(brokers=3) as cluster:
        ...     len(cluster.controllers())
        3
        """
        return _resizing.controllers(self._backend, deadline_of(timeout))

    def add_controller(
        self, broker_id: BrokerId | None = None, *, timeout: Duration = 30.0
    ) -> Broker:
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
        return _resizing.add_controller(self._open(), broker_id, deadline_of(timeout))

    def remove_controller(self, broker_id: BrokerId, *, timeout: Duration = 30.0) -> None:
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
        _resizing.remove_controller(self._open(), broker_id, deadline_of(timeout))

    def application(
        self,
        program: Runnable,
        *arguments: object,
        name: str | None = None,
        env: Mapping[str, object] | None = None,
        cwd: str | os.PathLike[str] | None = None,
        user: str | None = None,
        restarts: int = 0,
    ) -> Application:
        """Start a copy of your application in a child process, which ends with the cluster.

        It finds the brokers in the variable ``KAFKA_BOOTSTRAP_SERVERS``. The result can be stopped,
        killed and started again, and timelines mark these moments. If it fails by itself, its last
        output is logged, and the cluster's waits raise `pabal.cluster.ApplicationError`.

        Parameters
        ----------
        program : list of str, str, path or callable
            A command, or a function at the top level of a module or script. A string is split into
            words as by a shell, but no shell runs.
        *arguments
            Further words of the command, or the arguments of the function.
        name : str, optional
            Its name in timelines; by default ``"copy 1"``, ``"copy 2"`` and so on.
        env : dict, optional
            Variables besides those of this process, of which those of other clusters are left out.
        cwd : path, optional
            Its working directory.
        user : str, optional
            The user of a secured cluster whose login is put into the environment.
        restarts : int
            How often it is started again after it has failed by itself, as its container would be.

        Examples
        --------
        >>> copy = cluster.application("printenv KAFKA_BOOTSTRAP_SERVERS")
        >>> copy.wait()
        >>> copy.output.strip() == cluster.bootstrap_servers
        True
        """
        backend = self._open()
        label = f"copy {next(self._copy_numbers)}" if name is None else text(name, "name")
        return start_application(
            backend, program, arguments, name=label, env=env, cwd=cwd, user=user, restarts=restarts
        )

    # Observing

    def timeline(
        self, *topics: TopicName, groups: Iterable[GroupName] | None = None, name: str = ""
    ) -> Timeline:
        """Record what happens in a ``with`` block, and measure what each group's users would feel.

        ``print(timeline)`` shows it as text and ``timeline.plot()`` as a picture. Everything comes
        from what the brokers see, so it works for any client, and includes the shortest change.

        Parameters
        ----------
        *topics : str
            Only these topics. By default, all except for internal ones.
        groups : iterable of str, optional
            Only these groups. By default, all.
        name : str, optional
            Its heading, and its option in `pabal.cluster.timeline.compare`.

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
        self._backend.check_open()
        self._backend.timeline = Timeline(
            self._backend,
            text(name, "name"),
            [text(topic, "a topic") for topic in topics],
            None if groups is None else [text(one, "a group") for one in items(groups, "groups")],
        )
        return self._backend.timeline

    def requests(
        self,
        *names: str,
        topic: TopicName | None = None,
        group: GroupName | None = None,
        transactional_id: str | None = None,
        client_id: str | None = None,
        broker: BrokerId | None = None,
    ) -> Requests:
        """The requests of applications that the brokers have answered, in the order of arrival.

        The list begins at the cluster's start or at the last `clear_requests`; under pytest, at the
        start of the test. It leaves out the requests of the cluster's own methods and of brokers.
        About the last 70,000 are kept, and the call warns if earlier ones are missing.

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
            self._backend, names, topic, group, transactional_id, client_id, broker
        )

    def clear_requests(self) -> None:
        """Forget the requests so far, so that `requests` returns only later ones.

        Examples
        --------
        >>> _ = producer.send("orders", b"tea").result()
        >>> cluster.clear_requests()
        >>> cluster.requests("Produce")
        no requests
        """
        self._backend.fault_table.file.start_log()

    # Users and certificates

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
        _access.add_user(self._backend, user, password, deadline_of(timeout))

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
        _access.revoke_user(self._backend, user, deadline_of(timeout))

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
        _access.renew_certificate(self._backend, user, valid_for, deadline_of(timeout))

    def expire_certificate(self, user: str | None = None, *, timeout: Duration = 30.0) -> None:
        """Like `renew_certificate`, with a certificate that expired yesterday.

        Examples
        --------
        >>> from pabal import Cluster, Security
        >>> with Cluster(security=Security()) as cluster:
        ...     cluster.expire_certificate()
        """
        _access.expire_certificate(self._backend, user, deadline_of(timeout))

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

    def fill_disk(self, broker: BrokerId | None = None) -> Fault:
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

    def stall_disk(self, broker: BrokerId | None = None) -> Fault:
        """Let the syncs of one broker or all hang, until `heal` or the end of the fault.

        After some seconds, brokers with a healthy disk take over. Where none can, whatever needs a
        sync waits: records with ``flush.messages=1``, and changes such as `create_topic`. The
        broker can still be stopped and started.

        Examples
        --------
        >>> _ = cluster.create_topic("payments", config={"flush.messages": 1})
        >>> with cluster.stall_disk(0):
        ...     sent = producer.send("payments", b"tea")
        >>> sent.result().offset
        0
        """
        self._open().forget_admin()
        return on_disks.stall_disk(self._backend, broker)

    def delay_disk(self, duration: Duration, *, broker: BrokerId | None = None) -> Fault:
        """Delay the syncs of one broker or all by ``duration`` seconds; see `stall_disk`.

        Examples
        --------
        >>> with cluster.delay_disk(0.01, broker=0):
        ...     cluster.create_topic("payments").name
        'payments'
        """
        self._open().forget_admin()
        return on_disks.delay_disk(self._backend, duration, broker)

    def disconnect(
        self,
        *,
        client_id: str | None = None,
        broker: BrokerId | None = None,
        timeout: Duration = 30.0,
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

    def cut_clients(self, *, client_id: str | None = None, broker: BrokerId | None = None) -> Fault:
        """Cut the network between clients and brokers, as a pulled cable would.

        Requests and responses wait until the fault ends, and are lost if the client closes its
        connection first. New connections open, but get no answer. ``client_id`` and ``broker``
        select connections as in `disconnect`.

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
        self, duration: Duration, *, client_id: str | None = None, broker: BrokerId | None = None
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
        self, one: Collection[BrokerId], other: Collection[BrokerId], *, one_way: bool = False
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
        one: Collection[BrokerId] | None = None,
        other: Collection[BrokerId] | None = None,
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

    def rebalance(self, group: GroupName, *, timeout: Duration = 30.0) -> None:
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

    def expel(
        self, group: GroupName, *, client_id: str | None = None, timeout: Duration = 30.0
    ) -> int:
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
        group: GroupName | None = None,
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

    def move_leader(self, topic: TopicName, partition: int = 0, *, timeout: Duration = 30.0) -> int:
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

    def crash_leader(
        self, topic: TopicName, partition: int = 0, *, timeout: Duration = 30.0
    ) -> Fault:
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

    def __exit__(
        self,
        kind: type[BaseException] | None,
        error: BaseException | None,
        traceback: TracebackType | None,
    ) -> None:
        if kind is not None and issubclass(kind, KeyboardInterrupt):
            self._backend.close(is_interrupted=True)
        else:
            self.close()

    def __repr__(self) -> str:
        state = "closed" if self.is_closed else self.bootstrap_servers
        return f"<pabal.Cluster of {len(self.brokers)}: {state}>"

    def _repr_html_(self) -> str:
        return overview_html(self._backend)

    def _open(self) -> LocalBackend:
        """The backend, for a call that a closed cluster refuses."""
        self._backend.check_open()
        return self._backend


def parts_of(cluster: Cluster) -> LocalBackend:
    """Return the backend with a cluster's parts, for pabal's own fixtures and commands."""
    return cluster._backend
