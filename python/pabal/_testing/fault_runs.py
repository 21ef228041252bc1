"""Runs a test without reporting it, with faults on every cluster that it uses."""

import math
import threading
from collections.abc import Container, Generator, Iterator, Sequence
from contextlib import AbstractContextManager, contextmanager, nullcontext, suppress
from dataclasses import dataclass, field
from typing import TYPE_CHECKING, Any

import pytest

from pabal._base.real_time import monotonic, since_1970
from pabal._testing import pytest_internals
from pabal._testing.fault_errors import Evidence, evidence_of
from pabal._testing.fault_leftovers import Leftovers
lazy from pabal._base.local_clusters import open_clusters, start_watchers
lazy from pabal._client import requests as _requests
lazy from pabal._client.waits.groups import is_behind
lazy from pabal._testing.interruption import interrupting
lazy from pabal.cluster._faults.application import supervisor_of
lazy from pabal.cluster._faults.fault import Fault
lazy from pabal.cluster._faults.observation import Observation
lazy from pabal.cluster._faults.requests import TracedRequest
lazy from pabal.cluster._faults.steps import Step
lazy from pabal.cluster._faults.story import event_of, short_names
lazy from pabal.cluster._faults.target import is_selected
lazy from pabal.cluster._local_backend import LocalBackend
lazy from pabal.errors import PabalError

if TYPE_CHECKING:
    from pabal._testing.applications import Applications  # A dataclass would import it.

__all__ = ["Run", "applications_of", "disturbing", "run_unreported"]

_LOOK_SECONDS = 10.0
_SECONDS_AFTER_DEATH = 5.0
_OBSTACLES = {"crash_leader": "no leader was crashed", "add_instance": "a second instance idled"}


@dataclass
class Run:
    """One run of a test: the faults and the seconds that it gets, and what came of it."""

    steps: "list[Step]" = field(default_factory=list)
    limit: float | None = None
    groups: Sequence[str] = ()  # The patterns of the application's groups, if it may stop.
    may_raise: Sequence[type[BaseException]] = ()
    fired: "list[Step]" = field(default_factory=list)
    requests: "list[TracedRequest]" = field(default_factory=list)
    is_log_complete: bool = True
    events: list[tuple[float, str]] = field(default_factory=list)  # Besides the requests.
    inspections: list[tuple[float, str]] = field(default_factory=list)  # Of topics, by the test.
    deaths: list[str] = field(default_factory=list)  # The exceptions of children and threads.
    is_behind: bool | None = None  # Whether one of `groups` has input left; None without any.
    is_cut_short: bool = False  # Whether the test has ended in the middle of a deployment.
    names: dict[int, str] = field(default_factory=dict)  # The children's names by process id.
    applications: "Applications | None" = None
    children_run: bool = False  # Whether there are children, and all outlast the test's body.
    child_has_quit: bool = False  # Whether a child has ended although the test did not stop it.
    brokers: float = math.inf  # Of the smallest cluster that got requests.
    cluster_name: str = "cluster"  # The test's argument that is such a cluster.
    leftovers: Leftovers = field(default_factory=Leftovers)
    reports: list[pytest.TestReport] = field(default_factory=list)
    obstacles: list[str] = field(default_factory=list)  # Why faults could not be carried out.
    error: str = ""  # The first line of its first exception.
    evidence: Evidence = Evidence.NONE
    undeclared: str = ""  # The class of an error that is neither a failed check nor a stop.

    def add_error(self, error: BaseException, wanted: Evidence = ~Evidence.NONE) -> None:
        """Note what an exception proves. Keeping it would keep the round's clients alive."""
        found = evidence_of(error, self.may_raise) & wanted
        self.evidence |= found
        if not found & (Evidence.CHECK | Evidence.STOP | Evidence.STILL_RUNNING):
            self.undeclared = self.undeclared or type(error).__name__

    @property
    def has_timed_out(self) -> bool:
        """Whether the test has waited in vain."""
        return Evidence.TIMEOUT in self.evidence

    @property
    def has_failed_check(self) -> bool:
        """Whether the test has found its result wrong or incomplete."""
        # A child's own time-outs are raised in its process, so this one comes from the test's wait.
        awaits_child = bool(self.names) and self.has_timed_out
        # If a job has committed all its input and ended normally, no more output will come. The
        # test's failure then proves that its result is wrong.
        is_done = self.child_has_quit and not self.deaths and self.is_behind is False
        return Evidence.CHECK in self.evidence or awaits_child or is_done

    @property
    def failure(self) -> pytest.TestReport | None:
        """The first report of a failure."""
        return next((report for report in self.reports if report.failed), None)


class _Listener:
    """A plugin that carries a run out, and takes its reports."""

    def __init__(self, run: Run, patch: pytest.MonkeyPatch) -> None:
        self._run = run
        self._patch = patch
        self._has_body_ended = False

    @pytest.hookimpl(tryfirst=True)
    def pytest_runtest_protocol(self, item: pytest.Item, nextitem: pytest.Item) -> bool:
        self._run.reports += pytest_internals.run_phases(item, nextitem)
        return True

    @pytest.hookimpl(hookwrapper=True, tryfirst=True)
    def pytest_runtest_call(self) -> Generator[None, object]:
        yield
        self._has_body_ended = True

    @pytest.hookimpl(tryfirst=True)
    def pytest_runtest_logreport(self, report: pytest.TestReport) -> bool:
        self._run.reports.append(report)  # Of a subtest, which reports itself.
        return True

    @pytest.hookimpl(tryfirst=True)
    def pytest_runtest_makereport(self, item: pytest.Item, call: pytest.CallInfo[None]) -> None:
        if call.when == "call" and not self._has_body_ended:
            pytest_internals.divert_subtests(item.config, self._patch)
        self._has_body_ended = False
        if call.when == "teardown":
            self._run.leftovers.end_run(self._patch)
        if call.excinfo is not None:
            self._run.error = self._run.error or call.excinfo.exconly().partition("\n")[0]
            self._run.add_error(call.excinfo.value)


def applications_of(item: pytest.Item) -> "Applications | None":
    """Return the test's ``pabal_application``, which `getfixturevalue` may also add later."""
    return (getattr(item, "funcargs", None) or {}).get("pabal_application")


def run_unreported(item: pytest.Item, run: Run, patch: pytest.MonkeyPatch) -> None:
    """Run a test with its own fixtures, through the hooks of all plugins except for reports."""
    plugins, properties = item.config.pluginmanager, list(item.user_properties)
    patch.setattr(item.config.option, "runxfail", True)
    name = plugins.register(_Listener(run, patch))
    try:
        # With the parent as the next test, the fixtures of wider scope stay.
        item.ihook.pytest_runtest_protocol(item=item, nextitem=item.parent)
    finally:
        plugins.unregister(name=name)
    item.user_properties[:] = properties


@contextmanager
def disturbing(item: pytest.Item, run: Run, spared: Container[LocalBackend]) -> Iterator[None]:
    """Set the faults of a run on all other clusters that are open, or start within the block."""
    observations: dict[LocalBackend, Observation] = {}
    earlier: list[Fault] = []
    faults: list[tuple[Step, Fault | None]] = []
    fixtures: dict[str, Any] = getattr(item, "funcargs", {})
    children = applications_of(item)

    def note(step: Step) -> None:
        if event := event_of(step):
            run.events.append((since_1970(), event))

    def disturb(cluster: LocalBackend) -> None:
        observations[cluster] = Observation(cluster)
        earlier.extend(cluster.fault_table.active())
        faults.extend((step, step.apply(cluster.owner, children, note)) for step in run.steps)

    for cluster in list(open_clusters):
        if isinstance(cluster, LocalBackend) and not cluster.is_closed and cluster not in spared:
            disturb(cluster)
    start_watchers.append(disturb)
    try:
        with _time_limit(run), _noting_deaths(run), pytest.MonkeyPatch.context() as patch:
            run.leftovers.watch(patch, has_faults=bool(run.steps))
            yield
    finally:
        start_watchers.remove(disturb)
    for step, fault in faults:
        if fault and (action := step.option("do")) and action.method in _OBSTACLES:
            try:
                fault.end()
            except Exception as error:
                run.obstacles.append(f"{_OBSTACLES[action.method]}: {error}")
    if children := applications_of(item):
        _note_children(run, children)
    for cluster, observation in observations.items():
        _note_progress(run, cluster)
        with suppress(Exception):  # An action may have come too late for its group.
            cluster.fault_table.end_all(keep=earlier)
        requests, is_complete = observation.end()
        run.is_log_complete &= is_complete
        run.inspections += observation.inspections()
        if requests:
            run.requests += requests
            run.brokers = min(run.brokers, len(cluster.brokers))
            names = (name for name, one in fixtures.items() if one is cluster.owner)
            run.cluster_name = next(names, run.cluster_name)
    if any(fault and fault.fired for _, fault in faults):
        run.fired = list(dict.fromkeys(step for step, fault in faults if not fault or fault.fired))


def _note_children(run: Run, children: Applications) -> None:
    run.applications = children
    run.children_run = {application.is_running for application in children.started} == {True}
    supervisors = [supervisor_of(application) for application in children.started]
    labels = short_names([supervisor.program.name for supervisor in supervisors])
    for supervisor, name in zip(supervisors, labels, strict=True):
        names = {pid: f"{which}{name}" for pid, which in supervisor.instances.items()}
        run.events += [(time, f"{names[pid]} {event}") for time, pid, event in supervisor.events]
        groups = supervisor.target.fault_table.clients.process_groups()
        run.names |= names | {pid: names[group] for pid, group in groups.items() if group in names}
        run.deaths += supervisor.deaths
        last = supervisor.main
        run.child_has_quit |= last.status() is not None and not (
            last.is_terminated or last.is_killed
        )
        run.is_cut_short |= supervisor.is_restarting
        if supervisor.restart_time < math.inf:
            run.obstacles.append("no SIGTERM during the work on a record: the test was over first")
    for second in children.second_instances:
        run.is_cut_short |= second.is_under_way
        if second.obstacle:
            run.obstacles.append(f"{_OBSTACLES['add_instance']}: {second.obstacle}")
    if run.steps:
        # The runs without faults have already waited for a clean shutdown, so this one need not.
        children.grace = 0


def _note_progress(run: Run, cluster: LocalBackend) -> None:
    """Find out whether the application has left input for its next start."""
    if not run.groups or cluster.is_closed:
        return
    admin = cluster.admin().within(_LOOK_SECONDS)
    try:
        for group in _requests.groups.list_all(admin):
            if any(is_selected(group.id, by=pattern) for pattern in run.groups):
                run.is_behind = run.is_behind or is_behind(admin, group.id)
    except PabalError, TimeoutError:
        run.is_behind = True


@contextmanager
def _noting_deaths(run: Run) -> Iterator[None]:
    """Note the threads that an exception ends."""
    outer = threading.excepthook

    def note(death: threading.ExceptHookArgs) -> None:
        run.deaths.append(f"{death.exc_type.__name__}: {death.exc_value}".partition("\n")[0])
        run.events.append((since_1970(), f"a thread died of {run.deaths[-1]}"))
        if death.exc_value:
            run.add_error(death.exc_value, Evidence.STOP | Evidence.DECLARED)
        outer(death)

    threading.excepthook = note
    try:
        yield
    finally:
        threading.excepthook = outer


def _time_limit(run: Run) -> AbstractContextManager[None]:
    """Fail a test that hangs, or that waits for a thread which a fault has rightly stopped."""
    if run.limit is None:
        return nullcontext()
    deadline, after_death = monotonic() + run.limit, math.inf

    def check() -> None:
        nonlocal after_death
        if monotonic() > deadline:
            run.evidence |= Evidence.TIMEOUT
            pytest.fail(f"the test still runs after {run.limit:.0f} s")
        if run.deaths and run.groups:
            after_death = min(after_death, monotonic() + _SECONDS_AFTER_DEATH)
        if monotonic() > after_death:
            run.evidence |= Evidence.TIMEOUT
            pytest.fail(f"the test still waits, although a thread has died of {run.deaths[0]}")

    return interrupting(check)
