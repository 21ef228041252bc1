"""Runs a program against a cluster."""

from __future__ import annotations

import contextlib
import logging
import math
import os
import socket
import threading
from collections.abc import Callable, Mapping
from pathlib import Path
from types import TracebackType
from typing import Any, NamedTuple, Self

from pabal import _core, errors
from pabal._base.arguments import Connected
from pabal._base.display import html_table
from pabal._base.duration import Duration, seconds
from pabal._base.local_clusters import is_private
from pabal._base.real_time import attempts, monotonic, time_until
from pabal._client.client_config import bootstrap_text
from pabal._client.client_security import ClientSecurity, logs_in
from pabal._client.read_only import check_may_change
from pabal._host import ending, greenlets
from pabal._host.private import make_private_folder
from pabal._http.monitoring import monitoring_server
from pabal._http.server import HttpServer, lacks_login
from pabal._protocol.partitions import TopicPartition
from pabal.streams._building.changes import StateChange, as_recomputed, require_compatible
from pabal.streams._building.upstream import sources_named
from pabal.streams._drops import Drops
from pabal.streams._failures import FailureHandler
from pabal.streams._live import commit_partition, topic_limits
from pabal.streams._live.callers import ListedLogins
from pabal.streams._live.clients import Clients
from pabal.streams._live.edits import Defined
from pabal.streams._live.log_warnings import Watch
from pabal.streams._live.metrics import metrics_text
from pabal.streams._live.progress import Progress
from pabal.streams._live.recomputing import Recomputation
from pabal.streams._live.remote import Remote, address_without_port
from pabal.streams._live.routes import Routes
from pabal.streams._live.routing import Router
from pabal.streams._live.stalls import stall_of
from pabal.streams._live.state_folders import candidate_folders
from pabal.streams._live.topics import DELETE_RETENTION_MS, Preparation
from pabal.streams._queries import TableView, find_table, tables_of
from pabal.streams._reports import (
    TASK_COLUMNS,
    Report,
    State,
    StreamsError,
    task_rows,
    with_sources,
)
from pabal.streams._times import Times, times_of
from pabal.streams.settings import checked_settings, http_settings, metrics_address, server_address
lazy from pabal.streams._live.clients import Servers

__all__ = ["Running"]

STOP_SECONDS = 30.0
_BRIEF_SECONDS = 2.0  # After Ctrl-C, and for what need not succeed.
_SIGNAL_SECONDS = 0.05  # How long a native wait may delay Ctrl-C.
_WATCH_SECONDS = 1.0
_WATCH_SECONDS_PER_TASK = 0.005  # A report of many tasks is costly, so it is made less often.
ENDED = ("stopped", "failed")
_WORKING = ("rebalancing", "running")

_log = logging.getLogger("pabal.streams")

Planner = Callable[[Clients, FailureHandler], Defined]


class End(NamedTuple):
    """What an instance does at the end of its inputs."""

    stops: bool = False
    closes_windows: bool = True


class Running(Connected):
    """An instance of a program, which runs in the background until it is stopped.

    `Streams.start` returns it. As a context manager it stops at the end of the block, and raises
    the error with which it has failed, if any.

    Attributes
    ----------
    id : str
        The program's id.
    metrics_url : str or None
        The address of ``metrics_listener``, if that is set.
    state_dir : Path
        The folder with this instance's state.
    changes : list of StateChange
        What this start has done with the state of earlier versions.

    Examples
    --------
    >>> import pabal
    >>> from pabal.streams import col
    >>> shop = pabal.Streams("shop")
    >>> _ = shop.stream("drinks", str).group_by("value").agg(cups=col("value").len()).table("cups")
    >>> producer.send_many("drinks", [b"tea", b"mate", b"tea"]).result()
    3
    >>> with shop.start(cluster) as running:
    ...     running.wait_until_caught_up()
    ...     running.table("cups")["tea"]
    {'cups': 2}
    """

    def __init__(
        self,
        clients: Clients,
        plan: _core.Plan,
        failures: FailureHandler,
        end: End,
    ) -> None:
        self.id = plan.id
        self._failures = failures
        self._clients = clients
        self._plan = plan
        self._pid = os.getpid()
        self._paused: set[str] = set()
        self._stopping = threading.RLock()  # A signal handler may stop it during a stop.
        self._is_stopped = False
        with contextlib.ExitStack() as stack:
            stack.enter_context(clients)
            self._start(stack, end)
            self._resources = stack.pop_all()
        _instances[self._place] = self
        ending.register(self, ending.Stage.SERVICES, _stop_at_exit)
        if (cluster := clients.open_cluster) is not None:
            cluster.services.append(lambda: self._stop(_BRIEF_SECONDS))

    def _start(self, stack: contextlib.ExitStack, end: End) -> None:
        clients = self._clients
        protection = http_settings(clients.settings)
        self._remote = Remote(clients, self.id, protection)
        has_failed_over = commit_partition.complete_fail_over(clients, self.id)
        preparation = Preparation(clients, self._plan)
        require_compatible(preparation.changes)
        self.changes: list[StateChange] = preparation.changes
        self._place = _place_of(clients, self.id)
        _stop_instance_at(self._place)

        routes = Routes()
        self._listen(stack, routes, protection)
        preparation.create()
        commit_log = commit_partition.begin(clients, self._plan, has_failed_over=has_failed_over)
        security = stack.enter_context(
            contextlib.closing(ClientSecurity(clients.servers, clients.given))
        )
        options = clients.settings | {
            "credentials": security.credentials,
            "delete_retention_ms": DELETE_RETENTION_MS,
            "tombstone_retentions": topic_limits.tombstone_retentions(clients, self._plan),
            "record_limits": topic_limits.record_limits(clients, self._plan),
            "history": topic_limits.history(clients, self._plan),
            "commit_log": commit_log,
            "stops_at_end": end.stops,
            "closes_windows": end.closes_windows,
            "url": self._address,
        }
        self._core, self.state_dir = _open(clients, preparation.layout, options)
        stack.callback(self._failures.sum_up, is_final=True)
        stack.callback(self._core.stop, _BRIEF_SECONDS)
        self._tables = tables_of(preparation.layout)
        self._router = Router(
            self._core, self._remote, self.id, self._address, clients.timeout, self._check_running
        )
        self._progress = Progress(clients, self._plan, self._reports)
        routes.running = self

        name = f"{socket.gethostname()}:{self.state_dir}"
        preparation.program_topic.set_instance(name, self._address, clients.timeout)
        stack.callback(_unlist, preparation, name)
        self._program_topic = preparation.program_topic
        self._program_topic.set_failure(None, clients.timeout)
        stack.callback(self._list_failure)
        threading.Thread(target=self._watch, name="pabal-streams", daemon=True).start()

    def _listen(
        self, stack: contextlib.ExitStack, routes: Routes, protection: dict[str, Any]
    ) -> None:
        clients, settings = self._clients, self._clients.settings
        self._url: str | None = None
        self.metrics_url: str | None = None
        if address := server_address(settings["application_server"]):
            if "http_ca_file" in protection and "http_certificate_file" not in protection:
                raise ValueError("http_ca_file needs http_certificate_file to turn on TLS")
            host, port = address
            logins = None
            if lacks_login(protection, host, logs_in(clients.servers, clients.given)):
                logins = ListedLogins(clients, self.id, lambda: self.url)
            server = HttpServer(
                routes.all(),
                host=host,
                port=port,
                settings=protection,
                logins=logins,
                serves_private_cluster=is_private(clients.servers),
            )
            self._url = stack.enter_context(server).url
        if address := metrics_address(settings["metrics_listener"]):
            self.metrics_url = stack.enter_context(monitoring_server(routes.all(), *address)).url
        self._address = self._url or address_without_port()  # How the other instances know it.

    @property
    def url(self) -> str:
        """Where this instance serves its tables and controls over HTTP.

        Raises a `StreamsError` with ``application_server="off"``.
        """
        if self._url is None:
            raise StreamsError(f"{self.id} has no URL, because it runs with application_server=off")
        return self._url

    @property
    def state(self) -> State:
        """One of starting, rebalancing, running, stalled, stopping, stopped and failed.

        While it is rebalancing, only the tasks that move or restore stand still. It is stalled
        while it cannot commit, and the log says why.
        """
        state = self._core.wait_until_ended(0)
        return self._report()["state"] if state in _WORKING else state

    @property
    def paused(self) -> list[str]:
        """The sources that this instance does not read, because of `pause`."""
        return sorted(self._paused)

    def table(self, name: str) -> TableView:
        """Return the committed rows of a table, whichever instances have them.

        A query waits while its partition moves or restores, and raises a `TimeoutError` after
        ``default_api_timeout_ms``. It raises a `StreamsError` if the partition is on another
        instance that has no port or denies access.

        Raises
        ------
        ValueError
            If the program has no table of this name.
        """
        return TableView(find_table(self._tables, name), self._router.read)

    def lag(self) -> dict[TopicPartition, int]:
        """Return for each partition that the program reads how many offsets are not committed."""
        return self._progress.lag()

    def time(self) -> Times:
        """Return the event time of each source partition, and what each open window waits for."""
        return times_of(self._reports(needs_all=True))

    def dropped(self) -> Drops:
        """Return how many rows each step has dropped in all instances, by their reasons."""
        return Drops(self._reports(needs_all=True))

    def metrics(self) -> str:
        """Return the figures of this instance in Prometheus' text format."""
        return metrics_text(self._report())

    def pause(self, step: str | None = None) -> None:
        """Stop reading sources in this instance, until `resume` or a restart.

        Their time stands still meanwhile, so no window closes. Queries are still answered.

        Parameters
        ----------
        step : str, optional
            The name of a source, a sink or a table: pauses the sources that feed it. By default
            all are paused.
        """
        self._set_paused(step, is_paused=True)

    def resume(self, step: str | None = None) -> None:
        """Undo `pause`, for all sources or for those that feed ``step``."""
        self._set_paused(step, is_paused=False)

    def wait_until_caught_up(self, timeout: Duration | None = 60.0) -> None:
        """Wait until all records that the sources have now are processed and committed.

        Their results can then be read and queried, except for those of windows that are open.

        Raises
        ------
        TimeoutError
            If that takes longer than ``timeout``. It names a partition that is behind.
        StreamsError
            If this instance has failed or stopped; or if the program has steps that hold rows
            back, and another instance has no port or denies access.
        """
        try:
            self._progress.wait_until_caught_up(_limit(timeout))
        except TimeoutError as late:
            raise TimeoutError(self._core.outages.explain(str(late))) from None

    def wait(self, timeout: Duration | None = None) -> None:
        """Wait until this instance has ended.

        Raises
        ------
        TimeoutError
            If it still runs after ``timeout``.
        StreamsError
            If it has failed.
        """
        limit = _limit(timeout)
        deadline = monotonic() + limit
        while not self._ends_within(min(_SIGNAL_SECONDS, time_until(deadline))):
            if monotonic() >= deadline:
                late = f"{self.id} is still running after {limit:g} s"
                raise TimeoutError(self._core.outages.explain(late))
        self._check_not_failed()

    def stop(self, timeout: Duration = STOP_SECONDS) -> None:
        """Commit, save the state, and hand the tasks to the other instances.

        Stopping again has no effect.

        Raises
        ------
        TimeoutError
            If a function or the brokers hold it up for longer than ``timeout``. The instance is
            stopped all the same, and the next one goes on from the last commit.
        """
        limit = seconds(timeout, "timeout")
        if not self._stop(limit):
            reason = self._core.outages.explain(str(stall_of(self._report(), 0)))
            raise TimeoutError(f"{self.id} did not stop cleanly within {limit:g} s: {reason}")

    def __enter__(self) -> Self:
        return self

    def __exit__(
        self,
        kind: type[BaseException] | None,
        error: BaseException | None,
        traceback: TracebackType | None,
    ) -> None:
        if kind is None:
            self.stop()
            self._check_not_failed()
            return
        with ending.noted_in(error, f"stopping {self.id}"):
            self.stop(STOP_SECONDS if issubclass(kind, Exception) else _BRIEF_SECONDS)
            if not isinstance(error, StreamsError):
                self._check_not_failed()

    def __repr__(self) -> str:
        return f"<pabal.streams.Running {self.id}: {self.state}, {self._url or 'no port'}>"

    def _repr_html_(self) -> str:
        report = self._report()
        title = f"{self.id}: {report['state']}, {report['error'] or self._url or 'no port'}"
        tasks = html_table(title, TASK_COLUMNS, task_rows(report))
        drops = Drops([report])
        return tasks + (drops._repr_html_() if drops else "") + times_of([report])._repr_html_()

    def _report(self) -> Report:
        more = {"cluster_id": self._clients.cluster_id, "url": self._address, "paused": self.paused}
        report = with_sources(self._core.report() | more, self._plan)
        if report["state"] in _WORKING and self._stall(report):
            report["state"] = "stalled"
        return report

    def _reports(self, needs_all: bool) -> list[Report]:
        """The report of this instance, and then those of the others that can be reached."""
        self._check_running()
        own = self._report()
        others = {owner["url"] for owner in own["owners"]} - {self._address}
        reports, denials = self._remote.reports_of(others, self.id, own["cluster_id"])
        if denials and needs_all:
            raise denials[0]
        return [own, *reports]

    def _stall(self, report: Report) -> str | None:
        if report["state"] in ENDED:
            return None
        return stall_of(report, self._clients.settings["session_timeout_ms"] / 1000)

    def _set_paused(self, step: str | None, *, is_paused: bool) -> None:
        topics = sources_named(self._plan, step)
        self._check_running()
        for index, topic in enumerate(self._plan.topics):
            if topic.name in topics:
                self._core.set_paused(index, is_paused)
        self._paused = self._paused | topics if is_paused else self._paused - topics

    def _check_not_failed(self) -> None:
        if self._core.wait_until_ended(0) == "failed":
            raise StreamsError(f"{self.id} has failed: {self._report()['error']}")

    def _check_running(self) -> None:
        # Each query comes here, and `state` would build a report of all tasks.
        if self._core.wait_until_ended(0) in ENDED or self._is_stopped:
            self._check_not_failed()
            raise StreamsError(f"{self.id} has stopped; start it again")

    def _ends_within(self, limit: float) -> bool:
        return greenlets.wait_for(lambda left: self._core.wait_until_ended(left) in ENDED, limit)

    def _watch(self) -> None:
        """Log what a user who does not call `wait` would miss."""
        watch, next_report = Watch(self.id), 0.0
        while not self._ends_within(_WATCH_SECONDS) and not self._is_stopped:
            self._core.outages.warn()
            self._failures.sum_up()
            if monotonic() < next_report:
                continue
            report = self._report()
            next_report = monotonic() + len(report["tasks"]) * _WATCH_SECONDS_PER_TASK
            watch.look_at(report, self._stall(report), monotonic())
            watch.look_for_silence(report, monotonic())
        if self.state == "failed":
            _log.error("%s has failed: %s", self.id, self._report()["error"])
            with self._stopping:
                if not self._is_stopped:
                    self._list_failure()

    def _list_failure(self) -> None:
        """Leave the error, if there is one, where health checks find it after this process."""
        if self._core.wait_until_ended(0) == "failed":
            with contextlib.suppress(errors.PabalError, TimeoutError):
                self._program_topic.set_failure(self._report()["error"], _BRIEF_SECONDS)

    def _stop(self, limit: float) -> bool:
        """Return whether the instance has stopped cleanly, or had been stopped before."""
        if self._pid != os.getpid():
            return True
        with self._stopping:
            if self._is_stopped:
                return True
            with self._resources:
                try:
                    return self._core.stop(limit)
                finally:
                    self._is_stopped = True
                    _instances.pop(self._place, None)


def start(
    planner: Planner,
    failures: FailureHandler,
    servers: Servers,
    settings: Mapping[str, Any],
    end: End = End(),  # noqa: B008 - a tuple
) -> Running:
    """Carry out `Streams.start`. It waits for brokers that are away, as a running instance does."""
    deadline = monotonic() + checked_settings(settings)["default_api_timeout_ms"] / 1000
    outage = None
    for _ in attempts(deadline, 0.1, 1.0):
        try:
            with Clients(servers, settings) as clients:
                check_may_change(clients.given, "running a stream program")
                defined = planner(clients, failures)
            return _started(defined, failures, servers, settings, end)
        except errors.BrokerNotAvailableError as error:
            if outage is None:
                _log.warning("%s; the start goes on trying for %.0f s", error, time_until(deadline))
            outage = error
    assert outage is not None
    raise outage


def _started(
    defined: Defined,
    failures: FailureHandler,
    servers: Servers,
    settings: Mapping[str, Any],
    end: End,
) -> Running:
    """Start an instance, after the tables that an edit has changed are computed again."""
    plan = defined.plan

    def connect() -> Clients:
        return Clients(servers, {"client_id": plan.id, **settings})

    with connect() as clients, contextlib.ExitStack() as stack:
        recomputation = Recomputation(clients, defined)
        recomputation.carry_out(
            lambda: _stop_instance_at(_place_of(clients, plan.id)),
            lambda: Running(connect(), plan, failures, End(stops=True, closes_windows=False)),
        )
        outputs = recomputation.first_outputs()
        running = Running(connect(), plan, failures, end)
        stack.callback(running._stop, _BRIEF_SECONDS)
        running.changes = as_recomputed(running.changes, recomputation.stores)
        recomputation.record(outputs)
        stack.pop_all()
    return running


def run(
    planner: Planner,
    failures: FailureHandler,
    servers: Servers,
    settings: Mapping[str, Any],
    end: End,
) -> None:
    """Carry out `Streams.run`."""
    with (
        ending.interrupted_by_sigterm(),
        start(planner, failures, servers, settings, end) as running,
    ):
        place = f"at {running._url}" if running._url else "without a port,"
        _log.info("%s runs %s with its state in %s", running.id, place, running.state_dir)
        if running.metrics_url is not None:
            _log.info("%s serves its metrics at %s/metrics", running.id, running.metrics_url)
        for change in running.changes:
            _log.info("state %s", change)
        # A run that was to reach the end must not look as if it had.
        with contextlib.suppress(*([] if end.stops else [KeyboardInterrupt])):
            running.wait()


def _open(
    clients: Clients, layout: _core.Layout, options: dict[str, object]
) -> tuple[_core.Application, Path]:
    """Start the native instance in the first folder that no other one uses."""
    taken = None
    for folder in candidate_folders(clients, layout.plan.id):
        with contextlib.suppress(OSError):  # The core reports a folder that it cannot use.
            make_private_folder(folder)
        given = options | {"state_dir": os.fsencode(folder)}
        try:
            return _core.Application(layout, bootstrap_text(clients.servers), given), folder
        except errors.ResourceNotFoundError:
            taken = folder
        except errors.InvalidConfigError as error:
            raise StreamsError(str(error)) from None
    raise StreamsError(
        f"the state directory {taken} is in use by another instance: give each instance its own "
        "state_dir, or none"
    )


def _place_of(clients: Clients, program_id: str) -> tuple[str, Path]:
    return clients.cluster_id, next(iter(candidate_folders(clients, program_id)))


def _stop_instance_at(place: tuple[str, Path]) -> None:
    if (earlier := _instances.get(place)) is not None:
        earlier._stop(STOP_SECONDS)


def _unlist(preparation: Preparation, name: str) -> None:
    with contextlib.suppress(errors.PabalError, TimeoutError):
        preparation.program_topic.set_instance(name, None, _BRIEF_SECONDS)


def _limit(timeout: Duration | None) -> float:
    return math.inf if timeout is None else seconds(timeout, "timeout")


# By cluster id and by the folder that an instance tries first. A new one replaces the one before.
_instances: dict[tuple[str, Path], Running] = {}


def _stop_at_exit(running: Running, error: BaseException | None) -> None:
    limit = _BRIEF_SECONDS if isinstance(error, KeyboardInterrupt) else STOP_SECONDS
    try:
        running._core.stop(limit)  # Another thread may be stopping it with a longer limit.
    finally:
        running._stop(limit)
