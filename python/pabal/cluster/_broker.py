"""One broker of a cluster: started, stopped, killed and paused from Python."""

from __future__ import annotations

import os
import threading
from collections.abc import Callable, Iterable, Iterator, Mapping
from contextlib import contextmanager, suppress
from pathlib import Path
from typing import Literal, Protocol

from pabal import _core
from pabal._base.arguments import BrokerHandle, TopicName, topic_name, whole
from pabal._base.duration import Duration, seconds
from pabal._base.guesses import guiding
from pabal._base.real_time import monotonic, since_1970, time_until
from pabal.cluster._listeners import LOOPBACK_HOSTS, Listeners
from pabal.cluster._process import ServerProcess, UnaskedEnd
from pabal.errors import PabalError

__all__ = ["Broker", "BrokerRun", "start_brokers"]

Isolation = Literal["thread", "process"]
BrokerChange = Literal["started", "stopped", "killed", "paused", "resumed"]


class BrokerRun(Protocol):
    """One run of a broker, from its start to its end: a thread or a process.

    Several threads may stop and kill it, and each of these calls returns when it has ended.
    """

    @property
    def cluster_id(self) -> str: ...
    @property
    def running(self) -> bool: ...
    def wait(self, timeout: float) -> None: ...
    def pause(self) -> None: ...
    def resume(self) -> None: ...
    def apply_faults(self) -> None: ...
    def stop(self, timeout: float) -> None: ...
    def kill(self) -> None: ...


class _DiskFaults(Protocol):
    def lose_disk(self, broker: Broker, deadline: float) -> None: ...
    def damage(
        self, broker: Broker, topic: str, index: int, offset: int, deadline: float
    ) -> None: ...


@guiding()
class Broker(BrokerHandle):
    """One broker of a cluster, running or not.

    Examples
    --------
    >>> from pabal import Cluster
    >>> with Cluster(isolation="process") as cluster:
    ...     broker = cluster.broker(0)
    ...     broker.kill()
    ...     broker.restart()
    ...     broker.is_running
    True
    """

    def __init__(
        self,
        broker_id: int,
        directory: Path,
        config: Mapping[str, str],
        start_run: Callable[[Mapping[str, str], bool], BrokerRun],
        before_outage: Callable[[], None],
        *,
        is_controller: bool,
        is_secured: bool = False,
        listeners: Listeners | None = None,
        after_kill: Callable[[int], None] = lambda _: None,
        disk_faults: _DiskFaults,
        after_loss: Callable[[Broker], None] = lambda _: None,
        after_begin: Callable[[], None] = lambda: None,
    ) -> None:
        self._id = broker_id
        self._directory = directory
        self._config = dict(config)
        self._start_run = start_run
        self._before_outage = before_outage
        self._after_kill = after_kill
        self._after_loss = after_loss
        self._after_begin = after_begin
        self._disk_faults = disk_faults
        self._is_controller = is_controller
        # With an empty directory the broker joins the existing quorum as an observer.
        self._joins = False
        self._run: BrokerRun | None = None  # None as soon as its end begins.
        self._latest_run: BrokerRun | None = None  # Another thread may still be stopping it.
        self._changing = threading.RLock()  # Not held while a run waits for other brokers.
        self._awaiting = threading.RLock()  # Held by the one thread that waits for a run's start.
        self._served_run: BrokerRun | None = None  # The latest run that has served clients.
        self._processes: list[ServerProcess] = []  # The latest one, and those that have crashed.
        self._is_paused = False
        self._listeners = listeners or Listeners.on_free_ports(is_secured=is_secured)
        # What was done to the broker, and when, in seconds since 1970.
        self._changes: list[tuple[float, BrokerChange]] = []

    @property
    def id(self) -> int:
        """The broker's id (``node.id``)."""
        return self._id

    @property
    def rack(self) -> str | None:
        """The broker's rack (``broker.rack``)."""
        return self._config.get("broker.rack")

    @property
    def address(self) -> str:
        """``host:port`` of the listener for clients. Restarts do not change it."""
        return self._listeners.main.address

    @property
    def listeners(self) -> dict[str, str]:
        """``host:port`` of each listener for clients, by its name; the first is `address`."""
        return {name: port.address for name, port in self._listeners.clients.items()}

    @property
    def is_controller(self) -> bool:
        """Whether the broker is a controller, too. `Cluster.controller` returns the active one."""
        return self._is_controller

    @property
    def controller_address(self) -> str:
        """``host:port`` of the controller's listener, if the broker is a controller, too."""
        return self._listeners.controller.address

    @property
    def _internal_address(self) -> str:
        return self._listeners.internal.address

    @property
    def directory(self) -> Path:
        """The log directory, in Kafka's layout."""
        return self._directory

    @property
    def pid(self) -> int:
        """Id of the broker's process. With ``isolation="thread"`` that is the current one.

        Raises
        ------
        RuntimeError
            If the broker is not running.
        """
        run = self._live()
        return run.pid if isinstance(run, ServerProcess) else os.getpid()

    @property
    def is_running(self) -> bool:
        """Whether the broker is running, paused or not."""
        return (run := self._run) is not None and run.running

    @property
    def is_paused(self) -> bool:
        """Whether the broker is paused."""
        return self._is_paused

    def start(self, *, timeout: Duration = 30.0) -> None:
        """Start the broker, unless it is running, and wait until it serves clients.

        In a cluster of several brokers this returns once a majority of them is running. If more of
        them are down, use `Cluster.start`, which starts all at once.

        Parameters
        ----------
        timeout : timedelta or float
            How long it may take until the broker serves clients, in seconds.

        Raises
        ------
        pabal.errors.PabalError
            If it cannot start. The message says why.
        TimeoutError
            If it does not serve clients in time.
        RuntimeError
            If another thread stops it or closes the cluster meanwhile.
        """
        start_brokers([self], seconds(timeout, "timeout"))

    def _begin(self, timeout: float = 30.0) -> BrokerRun:
        """Return the present run, or begin one without waiting for it."""
        with self._changing:
            ending = None if self.is_running else self._latest_run
        if ending is not None:
            with suppress(TimeoutError):
                ending.stop(timeout)  # Another thread's shutdown still needs the port and files.
        with self._changing:
            if (run := self._run) is not None and run.running:
                return run
            if self._latest_run is not None:
                self._latest_run.kill()
            self._is_paused = False
            run = self._run = self._latest_run = self._start_run(self._properties(), self._joins)
            if isinstance(run, ServerProcess):
                self._processes = [*filter(_has_crashed, self._processes), run]
        self._after_begin()
        return run

    def _properties(self) -> dict[str, str]:
        return {
            "process.roles": "broker,controller" if self._is_controller else "broker",
            "node.id": str(self._id),
            "log.dirs": str(self._directory),
            "listeners": self._listeners.text(is_controller=self._is_controller),
            "controller.listener.names": "CONTROLLER",
            **self._config,
        }

    def _unasked_end(self) -> UnaskedEnd | None:
        return self._processes[-1].unasked_end if self._processes else None

    def _wait(self, run: BrokerRun, timeout: float) -> None:
        """Return when the run serves clients. If it fails to, the broker counts as not running."""
        deadline = monotonic() + timeout
        if not self._awaiting.acquire(timeout=min(timeout, threading.TIMEOUT_MAX)):
            raise TimeoutError(f"broker {self._id} is still starting after {timeout:.3g} s")
        try:
            if run is self._served_run:
                return
            run.wait(time_until(deadline))
            self._served_run = run
        except BaseException as error:
            with self._changing:
                if self._run is run:
                    self._run, self._is_paused = None, False
                elif isinstance(error, Exception):
                    message = f"broker {self._id} was stopped while it was starting"
                    raise RuntimeError(message) from None
            raise
        finally:
            self._awaiting.release()
        if self._run is run:
            self._note("started")

    def _live(self) -> BrokerRun:
        if (run := self._run) is None:
            if _core.is_left_behind():
                raise SystemExit  # The interpreter is ending, and does not wait for this thread.
            raise RuntimeError(f"broker {self._id} is not running: call restart() first")
        return run

    def stop(self, *, timeout: Duration = 30.0) -> None:
        """Shut the broker down cleanly. One that is not running is left alone.

        Parameters
        ----------
        timeout : timedelta or float
            How long the shutdown may take, in seconds, before `TimeoutError` is raised.
        """
        with self._reporting_loss():
            self._stop(seconds(timeout, "timeout"))

    @contextmanager
    def _reporting_loss(self) -> Iterator[None]:
        """Surround an outage that lasts, unlike that of a restart."""
        was_serving = self.is_running and not self._is_paused
        yield
        if was_serving:
            self._after_loss(self)

    def _stop(self, limit: float) -> None:
        with self._changing:
            if self._run is not None:
                with suppress(RuntimeError):  # Its start has failed.
                    self.resume()  # In any case, because a signal handler may interrupt `pause`.
            run, latest, self._run = self._run, self._latest_run, None
        if run is not None:
            self._before_outage()
            try:
                run.stop(limit)
            finally:
                self._note("stopped")  # It served until other brokers led its partitions.
        elif latest is not None:
            latest.stop(limit)

    def kill(self) -> None:
        """End the broker at once, without a shutdown, as SIGKILL does.

        With ``isolation="process"`` the broker's process gets a SIGKILL.
        """
        with self._reporting_loss():
            self._kill()

    def _kill(self) -> None:
        with self._changing:
            run, latest, self._run, self._is_paused = self._run, self._latest_run, None, False
        if run is not None:
            self._before_outage()
            self._note("killed")
            run.kill()
            self._after_kill(self._id)
        elif latest is not None:
            latest.kill()

    def pause(self) -> None:
        """Suspend the broker, as SIGSTOP does. Its connections stay open.

        With ``isolation="process"`` the broker's process gets a SIGSTOP.

        Raises
        ------
        RuntimeError
            If the broker is not running.
        """
        with self._reporting_loss(), self._changing:
            self._before_outage()
            run = self._live()
            try:
                run.pause()
            except KeyboardInterrupt:
                run.resume()  # Some of its threads may have stopped already.
                raise
            self._is_paused = True
            self._note("paused")

    def resume(self) -> None:
        """Let a paused broker continue. One that is not paused is left alone.

        Raises
        ------
        RuntimeError
            If the broker is not running.
        """
        with self._changing:
            self._live().resume()
            if self._is_paused:
                self._is_paused = False
                self._note("resumed")

    def restart(self, *, timeout: Duration = 30.0) -> None:
        """Stop the broker if it is running, and start it on the same directory and port."""
        self._stop(seconds(timeout, "timeout"))
        self.start(timeout=timeout)

    def lose_disk(self, *, timeout: Duration = 30.0) -> None:
        """Delete everything in the broker's log directories, as if its disk had been replaced.

        A running broker is killed first and started again afterwards. It then copies its replicas
        from the other brokers; `Cluster.wait_until_in_sync` waits for that.

        Raises
        ------
        RuntimeError
            If the broker is one of fewer than three controllers.

        Examples
        --------
        >>> from pabal import Cluster
        >>> with Cluster(brokers=3) as cluster:
        ...     orders = cluster.create_topic("orders")
        ...     _ = orders.write(["tea"])
        ...     orders.leader(0).lose_disk()
        ...     cluster.wait_until_in_sync()
        ...     orders.read().values
        ['tea']
        """
        self._disk_faults.lose_disk(self, monotonic() + seconds(timeout, "timeout"))

    def damage(
        self, topic: TopicName, partition: int = 0, offset: int = 0, *, timeout: Duration = 30.0
    ) -> None:
        """Flip a bit on this broker's disk, in the batch that holds a record.

        A running broker is restarted, and has found the damage when this returns. It then copies
        the records from another replica; `Cluster.wait_until_in_sync` waits for that. Readers of an
        only replica get `pabal.errors.CorruptMessageError` until `Admin.give_up_damage` is called.

        Raises
        ------
        ValueError
            If the broker does not have that record.

        Examples
        --------
        >>> from pabal import Cluster
        >>> with Cluster(brokers=3) as cluster:
        ...     orders = cluster.create_topic("orders")
        ...     _ = orders.write(["tea"])
        ...     orders.leader(0).damage("orders", partition=0, offset=0)
        ...     cluster.wait_until_in_sync()
        ...     orders.read().values
        ['tea']
        """
        record = topic_name(topic), whole(partition, "partition"), whole(offset, "offset")
        self._disk_faults.damage(self, *record, monotonic() + seconds(timeout, "timeout"))

    def log_tail(self, lines: int = 20) -> list[str]:
        """The last lines of the broker's own log, oldest first.

        Empty after `stop` and `kill`. A process that has ended in another way keeps its last lines.
        """
        wanted = whole(lines, "lines")
        if wanted == 0:
            return []
        run = self._run
        if isinstance(run, _core.Broker):
            return run.log_lines()[-wanted:]
        if isinstance(run, ServerProcess) and run.running:
            return run.log_tail(wanted * 200).splitlines()[-wanted:]
        return end.lines[-wanted:] if (end := self._unasked_end()) else []

    def metrics(self) -> str:
        """The broker's metrics since its start, in the Prometheus text format.

        Raises
        ------
        RuntimeError
            If the broker stays paused for 30 seconds, or is not a running thread of this process.
            For a broker in another process, set ``pabal.metrics.listener`` and read the metrics
            over HTTP.
        """
        if not isinstance(run := self._live(), _core.Broker):
            raise RuntimeError(  # noqa: TRY004 - a wrong state, not a wrong argument
                f"broker {self._id} runs in a process of its own: "
                "set pabal.metrics.listener and read http://host:port/metrics"
            )
        return run.metrics()

    def __repr__(self) -> str:
        return f"<pabal.Broker {self._id} {self.address} {self._state()}>"

    def _state(self) -> str:
        if not self.is_running:
            return f"not running: {end.summary}" if (end := self._unasked_end()) else "not running"
        return "paused" if self._is_paused else "running"

    def _apply_faults(self) -> None:
        if run := self._run:
            run.apply_faults()

    def _note(self, change: BrokerChange) -> None:
        self._changes.append((since_1970(), change))

    def _log_directories(self) -> list[Path]:
        paths = self._config.get("log.dirs", str(self._directory)).split(",")
        paths.append(self._config.get("metadata.log.dir", paths[0]))
        return [Path(path) for path in dict.fromkeys(path.strip() for path in paths)]

    def _is_among(self, servers: str) -> bool:
        """Whether a client's bootstrap servers include a listener of this broker."""
        ports = {str(port.number) for port in self._listeners.ports()}
        hosts = {*LOOPBACK_HOSTS, *(port.host for port in self._listeners.ports())}
        places = (server.rpartition("/")[2].rpartition(":") for server in servers.split(","))
        return any(host.strip() in hosts and port.strip() in ports for host, _, port in places)


def _has_crashed(process: ServerProcess) -> bool:
    return process.unasked_end is not None and process.unasked_end.is_crash


def raise_crashes(brokers: Iterable[Broker]) -> None:
    """Raise an error if a process of these brokers has crashed, even if it was started again."""
    processes = (process for broker in brokers for process in broker._processes)
    if reports := [str(process.unasked_end) for process in processes if _has_crashed(process)]:
        raise PabalError("\n".join(reports))


def start_brokers(brokers: Iterable[Broker], timeout: float) -> None:
    """Start those that are not running, all at once, because each waits for a majority."""
    deadline = monotonic() + timeout
    runs = [(broker, broker._begin(time_until(deadline))) for broker in brokers]
    for broker, run in runs:
        broker._wait(run, time_until(deadline))
