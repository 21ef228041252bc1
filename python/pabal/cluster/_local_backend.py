"""The backend of a `pabal.Cluster`: what it owns, from its start to its end."""

import os
import threading
import warnings
from collections.abc import Callable, Container, Iterable, Mapping, Sequence
from pathlib import Path
from typing import Any

from pabal import _core
from pabal._base.arguments import INT32, BrokerId, id_of, mapping_of
from pabal._base.authors import Authors
from pabal._base.local_clusters import dead_addresses, open_clusters, start_watchers
from pabal._base.real_time import time_until
from pabal._host import ending, watchdog
from pabal._host.crashes import report_crashes
from pabal._host.script_imports import call_after_import, is_importing_script
from pabal._protocol.like_kafka import checked_like_kafka
from pabal._protocol.properties import broker_properties
from pabal.cluster import _closing
from pabal.cluster._backend import PLAN_SECONDS, Backend
from pabal.cluster._broker import Broker, BrokerRun, Isolation, raise_crashes, start_brokers
from pabal.cluster._broker_changes import Roster
from pabal.cluster._clock import Clock
from pabal.cluster._defaults import default_properties, keeping_properties, operating_client_id
from pabal.cluster._descriptors import warn_of_few_descriptors
from pabal.cluster._directory import ClusterDirectory, check_parent_of_logs, new_cluster_id
from pabal.cluster._disk_faults import DiskFaults
from pabal.cluster._faults.table import FaultTable, nameless_file
from pabal.cluster._layout import Layout, Ports, without_places
from pabal.cluster._limits import Limits
from pabal.cluster._logins import Logins
from pabal.cluster._network import BrokerNetwork
from pabal.cluster._process import ServerProcess
from pabal.cluster._quorum import MetadataQuorum
from pabal.cluster._security import Security
lazy from pabal._client import requests
lazy from pabal._client.requests import Client
lazy from pabal._client.requests.patience import with_frozen_last
lazy from pabal.admin._admin import Admin
lazy from pabal.admin._balancing.plan import Plan
lazy from pabal.admin._balancing.scope import Factors, Topics
lazy from pabal.cluster._client_settings import Library
lazy from pabal.cluster._faults.fault import Fault
lazy from pabal.cluster._faults.target import known_broker
lazy from pabal.cluster._fetch_counters import FetchCounters
lazy from pabal.cluster._keyring import Keyring
lazy from pabal.cluster._racks import rack_names
lazy from pabal.cluster._waiting import (
    wait_for_brokers,
    wait_for_fencing,
    wait_for_topic,
    wait_until,
)
lazy from pabal.cluster.timeline import Timeline

__all__ = ["LocalBackend"]

_START_SECONDS = 30.0
_STAND_IN = (
    "this worker process has imported the script again, so a cluster at its top level is not the "
    "parent's, and was closed with its clients: start the cluster under `if __name__ == "
    '"__main__":`, and pass its bootstrap_servers to the workers as an argument'
)
_PRIVATE_LISTENERS = "pabal.private.listeners"


class LocalBackend(Backend):
    """The brokers, faults, network, clock, keys, services and admin connection of one cluster.

    ``owner`` is the `pabal.Cluster` that users hold; it documents the other arguments. Lower layers
    see this object as a `FaultTarget` or a `LocalCluster`.
    """

    def __init__(
        self,
        owner: object,
        brokers: int,
        port: Ports,
        racks: Iterable[str] | None,
        isolation: Isolation,
        data_dir: str | os.PathLike[str] | None,
        config: Mapping[str, object] | None,
        security: Security | None,
        like_kafka: bool | str,
    ) -> None:
        if isinstance(brokers, str) and ":" in brokers:
            raise TypeError(
                "brokers must be a number, because a Cluster starts its own; for one that runs "
                f"elsewhere, write pabal.Cluster.connect({brokers!r})"
            )
        if not isinstance(brokers, int) or isinstance(brokers, bool):
            raise TypeError(f"brokers must be a number, got {type(brokers).__name__}")
        if brokers < 1:
            raise ValueError(f"a cluster needs at least one broker, got {brokers}")
        if isolation not in ("thread", "process"):
            raise ValueError(f'isolation must be "thread" or "process", got {isolation!r}')
        self.like_kafka = checked_like_kafka(like_kafka)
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
        # A worker's import of the script gets a cluster that lasts only until the import ends. An
        # error would make a pool start new workers for ever, even if they need no cluster.
        self.is_stand_in = is_importing_script()
        if self.is_stand_in:
            self.lacks_its_data = data_dir is not None or "log.dirs" in properties
            port, data_dir, properties = None, None, without_places(properties)
        self.layout = Layout(brokers, port, properties, security)
        properties = self.layout.properties
        if self.layout.directory is None:
            parent = watchdog.temporary_root() if data_dir is None else Path(data_dir).absolute()
            check_parent_of_logs(parent, "TMPDIR" if data_dir is None else "data_dir")
        super().__init__(owner)
        self.created_topics: set[str] = set()  # By `Cluster.create_topic`, for the plugin.
        self.authors = Authors()  # The plugin keeps them for a cluster that tests share.
        self._pid = os.getpid()
        self.resizing = threading.RLock()  # Held while `brokers` and `roster` change.
        self._closing = threading.RLock()
        self._every_broker: list[Broker] = []  # With the removed ones, which users can start again.
        self.has_chosen_id = self.layout.first_id != 0
        self._isolation = isolation
        self._directory = ClusterDirectory(data_dir)
        self._directory.create()
        self.keyring: Keyring | None = None
        if security is not None:
            self.keyring = Keyring(security, self._directory.of_keys())
            properties = self.keyring.broker_properties(properties)
        elif self._directory.of_keys().exists():
            raise ValueError(
                f"the cluster in {self.data_dir} is secured: pass security=pabal.Security(...), "
                f"or remove {self._directory.of_keys()} to open it to all clients"
            )
        self.logins = Logins(lambda: self.brokers, self.keyring)
        self.roster = Roster(self._directory.path)
        self.stored_id = self._directory.cluster_id()
        if brokers > 1 and self.stored_id is None:
            self.stored_id = new_cluster_id()
        self._world = _core.World()
        self.fault_file = nameless_file()
        self.fault_table = FaultTable(self.fault_file, lambda: self.brokers, self.wake_brokers)
        self.clients = self.fault_table.clients
        self.network = BrokerNetwork(self.fault_table, lambda: self.brokers)
        self.clock = Clock(self._world, lambda: self.brokers, self._check_threads)
        self._admin_client: Client | None = None
        self.timeline: Timeline | None = None  # The latest one.
        left = len(self.roster.indexes(brokers))
        defaults = default_properties(min(brokers, left), like_kafka=like_kafka)
        is_temporary = data_dir is None and self.layout.directory is None
        defaults |= keeping_properties(is_temporary=is_temporary, like_kafka=like_kafka)
        if not is_temporary:  # Containers, which run as other users, must reach a test's cluster.
            defaults[_PRIVATE_LISTENERS] = ",".join(self.layout.private_listeners())
        self._limits = Limits(self._directory.path, defaults, properties)
        self.properties = self._limits.properties
        has_dynamic_voters = self._directory.has_dynamic_voters()
        self.quorum = MetadataQuorum(self.admin, has_dynamic_voters=has_dynamic_voters)
        if has_dynamic_voters:
            brokers = max(brokers, self._directory.broker_count())
        try:
            indexes = self.roster.indexes(brokers)
            if not has_dynamic_voters:
                self._check_voters(sum(index not in self.roster.added for index in indexes))
            self.layout.check_size(len(indexes))
            for index in indexes:
                rack = self.roster.added.get(index, first_racks.get(index))
                is_voter = has_dynamic_voters or index not in self.roster.added
                self.append_broker(index, rack, is_controller=is_voter)
            self.quorum.configure(self.brokers)
        except BaseException:
            self._abandon()
            raise

    def _check_voters(self, count: int) -> None:
        if (stored := self._directory.static_voter_count()) not in (None, count):
            raise ValueError(
                f"the cluster in {self.data_dir} was created with brokers={stored}: pass that "
                "again, and call add_broker() or remove_broker() to change its size"
            )

    def open(self, deadline: float, prepare: Callable[[LocalBackend, float], None]) -> None:
        """Start the brokers and call ``prepare``. If either fails, nothing is left behind."""
        try:
            start_brokers(self.brokers, time_until(deadline))
            if not self._directory.is_temporary:
                self._limits.save()
            prepare(self, deadline)
        except BaseException:
            self._warn_of_few_descriptors()
            self._abandon()
            raise
        self._warn_of_few_descriptors()
        open_clusters.add(self)
        ending.register(self, ending.Stage.CLUSTERS, _close_at_exit)
        if self.is_stand_in:
            call_after_import(self._end_stand_in)
        for watch in start_watchers:
            watch(self)

    def _end_stand_in(self) -> None:
        addresses = (*self.logins.listeners.values(), *(one.address for one in self.brokers))
        dead_addresses.update(dict.fromkeys(addresses, _STAND_IN))
        self._clients.update(_closing.open_producers(self.brokers))
        self.close()
        for client in list(self._clients):
            _closing.refuse_calls(client, _STAND_IN)

    def _warn_of_few_descriptors(self) -> None:
        if self._isolation == "thread":
            warn_of_few_descriptors()

    def append_broker(self, index: int, rack: str | None, *, is_controller: bool) -> Broker:
        """Add a broker with reserved ports, without starting it."""
        broker = Broker(
            self.layout.first_id + index,
            self.layout.directory or self._directory.of_broker(index),
            self.properties if rack is None else {**self.properties, "broker.rack": rack},
            self._start_run,
            self.forget_admin,
            is_controller=is_controller,
            disk_faults=DiskFaults(self.admin, self.quorum, lambda: self.brokers),
            listeners=self.layout.reserve(index),
            after_kill=self.fault_table.file.forget_connections,
            after_loss=self._report_loss,
            after_begin=self._undo_late_start,
        )
        self._every_broker.append(broker)
        self.brokers = (*self.brokers, broker)
        self.network.place(broker)
        return broker

    def _report_loss(self, broker: Broker) -> None:
        if not self.is_closed:
            self.quorum.warn_of_lost_majority(broker, self.brokers)

    def _start_run(self, properties: Mapping[str, str], joins: bool) -> BrokerRun:
        """Start a broker without waiting for it."""
        self.check_open()
        if self._isolation == "process":
            arguments = ("--no-initial-controllers",) if joins else ()
            faults = self.fault_file.fileno()
            return ServerProcess(dict(properties), self.stored_id, arguments, faults=faults)
        report_crashes()
        is_temporary, file = self._directory.is_temporary, self.fault_table.file
        return _core.Broker(
            dict(properties), self._world, is_temporary, self.stored_id, joins, file
        )

    def _undo_late_start(self) -> None:
        """A signal handler may have closed the cluster before it could see the broker's new run."""
        if self.is_closed:
            self._kill_brokers()
            self._directory.remove()
            self.check_open()

    def wake_brokers(self) -> None:
        """Make the brokers read the table of faults again."""
        for broker in self.brokers:
            broker._apply_faults()

    @property
    def bootstrap_servers(self) -> str:
        self._check_stand_in()
        return ",".join(broker.address for broker in self.brokers)

    @property
    def data_dir(self) -> Path:
        return self._directory.path

    @property
    def cluster_id(self) -> str:
        for broker in self.brokers:
            if (run := broker._run) is not None and run.cluster_id:
                return run.cluster_id
        if self.stored_id is not None:
            return self.stored_id
        raise RuntimeError("the cluster id is unknown while no broker is running")

    def broker(self, broker_id: BrokerId) -> Broker:
        wanted = known_broker(self, id_of(broker_id))
        return next(broker for broker in self.brokers if broker.id == wanted)

    def admin(self) -> Client:
        """The cluster's own connection, which no fault hits."""
        self.check_open()
        if (client := self._admin_client) is None:  # Read once: another thread may forget it.
            addresses = (broker._internal_address for broker in self.network.best_connected())
            client = self._admin_client = self._connect(",".join(addresses))
        return client

    def connect_to(self, broker_id: int) -> Client:
        """A new connection like that of `admin`, whose first request goes to this broker."""
        return self._connect(self.broker(broker_id)._internal_address)

    @property
    def has_shortcuts(self) -> bool:
        """Whether clients may learn more than Kafka would tell them; see ``like_kafka``."""
        return self.properties.get("pabal.shortcuts.enable", "true").lower() != "false"

    def is_among(self, servers: str) -> bool:
        """Whether a client with these bootstrap servers connects to this cluster."""
        return not self.is_closed and any(broker._is_among(servers) for broker in self.brokers)

    def await_topic(self, name: str, topic_id: str, partitions: int) -> None:
        """Wait until the running brokers know these partitions of a topic; 0 for its deletion."""
        wait_for_topic(self.brokers, name, topic_id, self.connect_to, partitions)

    def _connect(self, servers: str) -> Client:
        credentials = self.keyring.own_credentials if self.keyring else None
        return Client(servers, operating_client_id(self.properties), credentials=credentials)

    def forget_admin(self) -> None:
        """Let the next call connect anew. Another thread may go on with the present client."""
        self._admin_client = None

    def _close_admin(self) -> None:
        admin, self._admin_client = self._admin_client, None
        if admin is not None:
            admin.close()

    def new_admin(self, deadline: float, broker: Broker | None = None) -> Admin:
        """A new admin client. Its first request goes to ``broker``."""
        self.check_open()
        brokers = [broker] if broker else self.network.best_connected()
        settings = {
            "bootstrap_servers": [one._internal_address for one in brokers],
            "client_id": operating_client_id(self.properties),
            "default_api_timeout_ms": min(max(1, time_until(deadline) * 1000), INT32),
        }
        return Admin(**self.client_arguments(settings))

    def client_settings(
        self, user: str | None = None, library: Library = "pabal", listener: str | None = None
    ) -> dict[str, Any]:
        self._check_stand_in()
        return self.logins.client_settings(user, library, listener)

    @property
    def is_temporary(self) -> bool:
        return self._directory.is_temporary

    @property
    def is_private(self) -> bool:
        """Whether a listener refuses the machine's other users."""
        return bool(self.properties.get(_PRIVATE_LISTENERS))

    def client_arguments(
        self, config: Mapping[str, object], user: str | None = None, listener: str | None = None
    ) -> dict[str, Any]:
        self._check_stand_in()
        arguments = self.logins.arguments(user, config, listener)
        if paused := [broker for broker in self.brokers if broker.is_paused]:
            return with_frozen_last(arguments, lambda one: any(b._is_among(one) for b in paused))
        return arguments

    def await_fencing(self, client: Client) -> None:
        if not self.like_kafka:  # Kafka notices a dead broker only when its session ends.
            wait_for_fencing(self.brokers, client)

    def await_new_topic(self, name: str, topic_id: str) -> None:
        self.created_topics.add(name)
        self.await_topic(name, topic_id, 1)

    def await_change(self, what: str, is_applied: Callable[[Admin], bool], deadline: float) -> None:
        def is_applied_by(broker: Broker, limit: float) -> bool:
            with self.new_admin(limit, broker) as admin:
                return is_applied(admin)

        brokers = self.network.best_connected()
        wait_for_brokers(brokers, is_applied_by, what, deadline, is_brief=self.network.may_lag)

    def check_acls(self) -> None:
        if not self.logins.secured().security._acls:
            raise RuntimeError("the cluster has no ACLs: start it with Security(acls=True)")

    def now(self) -> float:
        return self.clock.timestamp() / 1000

    def plan(
        self,
        leaving: Sequence[int],
        factors: Factors | None = None,
        only: Topics | None = None,
        exclude: Topics = (),
    ) -> Plan:
        """Plan moves of replicas, once the controller has noticed which brokers run."""
        self.check_open()

        def is_noticed() -> bool:
            running = {one.id for one in self.brokers if one.is_running and not one.is_paused}
            return set(requests.cluster.running_brokers(self.admin())) == running

        if not self.network.may_lag:
            wait_until(
                is_noticed,
                self.brokers,
                what="the controller's list of running brokers",
                timeout=PLAN_SECONDS,
            )
        return super().plan(leaving, factors, only, exclude)

    def watch_fetches(self) -> FetchCounters:
        """Counters of fetches for one wait, which closes them."""
        return FetchCounters(self.fault_table)

    def end_faults(self, keep: Container[Fault] = ()) -> None:
        """End all faults except ``keep``. An exception of a fault's action becomes a warning."""
        try:
            self.fault_table.end_all(keep)
        except Exception as error:
            message = f"the action of before() has failed: {error!r}"
            warnings.warn(message, RuntimeWarning, stacklevel=2)

    def repair(self) -> None:
        """Undo all faults: end those that are set, and resume and start the brokers."""
        self.check_open()
        self.end_faults()
        for broker in self.brokers:
            if broker.is_paused:
                broker.resume()
        start_brokers(self.brokers, _START_SECONDS)

    @property
    def clock_advance(self) -> float:
        """The seconds by which the clock has been moved."""
        return self.clock._advanced()

    def call_before_advance(self, callback: Callable[[], None]) -> None:
        """Call ``callback`` whenever the clock is about to move."""
        self.clock._before_advance = callback

    def set_clock_back(self, advanced: float) -> None:
        """Restart the brokers on a new clock. A running broker's clock only moves forward."""
        for broker in self.brokers:
            broker._kill()
        self._world = _core.World()
        self.clock._set_back(self._world, advanced)
        start_brokers(self.brokers, _START_SECONDS)

    def _check_threads(self) -> None:
        """Refuse to move the clock of brokers in other processes."""
        self.check_open()
        if self._isolation == "process":
            raise RuntimeError(
                "not possible with brokers in processes of their own: "
                'start the cluster with isolation="thread", where their clock can be moved'
            )

    def _check_stand_in(self) -> None:
        if self.is_stand_in and self.is_closed:
            raise RuntimeError(_STAND_IN)

    def check_open(self) -> None:
        """Refuse to use a cluster that is closed, or that belongs to another process."""
        self._check_stand_in()
        if self._pid != os.getpid():
            raise RuntimeError(
                "this cluster belongs to the parent of a fork: connect a client to its "
                "bootstrap_servers, or start another cluster"
            )
        if self.is_closed:
            if _core.is_left_behind():
                raise SystemExit  # The interpreter is ending, and does not wait for this thread.
            raise RuntimeError("the cluster is closed")

    def close(self, *, is_interrupted: bool = False) -> None:
        """Stop the services, clients and brokers, and release everything."""
        if is_interrupted and self._directory.is_temporary:
            self._abandon()  # A clean shutdown only delays Ctrl-C when the data are removed anyway.
        if self._pid != os.getpid():
            return
        if not self.is_closed:
            self.end_faults()  # Without the lock, because the action of a fault may close too.
        with self._closing:  # A second thread returns when the first has finished.
            if self.is_closed:
                return
            self._shut_down(is_interrupted)
        self.end_faults()  # Those that other threads have set meanwhile.
        raise_crashes(self.brokers)

    def _shut_down(self, is_interrupted: bool) -> None:
        self.is_closed = True
        open_clusters.discard(self)
        try:
            self._skip_needless_syncs()
            self.clock._release_producers()
            self._close_admin()
            self.close_services()
            limit = _closing.patience(
                self.brokers, is_temporary=self.is_temporary, is_interrupted=is_interrupted
            )
            _closing.close_clients(list(self._clients), self.brokers, limit)
            for broker in self.brokers:
                broker.stop()
        finally:
            self._kill_brokers()  # After Ctrl-C or an error, some are still running.
            if self.timeline is not None:
                self.timeline._close()  # It reads the directory.
            self._remove_files()

    def _skip_needless_syncs(self) -> None:
        """Let the brokers shut down without syncs, if their files are removed afterwards."""
        has_other_directory = self.properties.keys() & {"log.dirs", "metadata.log.dir"}
        if self._directory.is_temporary and not has_other_directory:
            self.fault_table.file.skip_syncs()
            self.wake_brokers()

    def _abandon(self) -> None:
        """Kill all brokers instead of stopping them."""
        if self._pid != os.getpid():
            return
        self.is_closed = True
        self.clock._release_producers()
        self.close_services()
        _closing.close_clients(list(self._clients), self.brokers, 0.0)
        self._close_admin()
        self._kill_brokers()
        self.end_faults()
        self._remove_files()

    def _kill_brokers(self) -> None:
        for broker in self._every_broker:
            broker.kill()
            broker._listeners.release()

    def _remove_files(self) -> None:
        self.fault_file.close()
        self.remove_client_files()
        self._directory.remove()
        ending.unregister(self)  # Last, so that the exit waits for a daemon thread that closes.


def _close_at_exit(backend: LocalBackend, error: BaseException | None) -> None:
    backend.close(is_interrupted=isinstance(error, KeyboardInterrupt))
