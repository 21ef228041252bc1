"""The fixture ``pabal_application``, and its form for wider fixtures: child processes."""

from collections.abc import Iterable, Iterator, Mapping
from contextlib import ExitStack, contextmanager, suppress
from typing import Literal, NamedTuple

import pytest

from pabal._base.arguments import GroupName, flag, whole
from pabal._base.duration import Duration, seconds
from pabal._base.guesses import guiding
from pabal._base.real_time import is_true_by, monotonic
from pabal._host import watchdog
from pabal._testing.interruption import interrupting
from pabal.cluster._cluster import Cluster, parts_of
from pabal.cluster._environment import environment_without, usual_variables
from pabal.cluster._faults.application import CLOSING_SECONDS, Application, supervisor_of
from pabal.cluster._faults.launching import Runnable, Word, program_of
from pabal.cluster._faults.scenarios import Children
from pabal.cluster._faults.second_instance import SecondInstance
from pabal.cluster._faults.supervisor import ApplicationError, Supervisor

__all__ = ["Applications"]

_NOTICING_SECONDS = 0.1  # For which a wait goes on after a failure, to see the last records.
# For which a wait goes on after a normal end, and the rest of a test after a failure.
_SETTLING_SECONDS = 2.0
_EXTRA_RESTARTS = 3


class _Child(NamedTuple):
    application: Application
    supervisor: Supervisor
    crashes: bool
    deploys: bool | None
    alone: bool

    @property
    def may_be_deployed(self) -> bool:
        """Whether the search may stop it. This looks at its end, so the test must be over."""
        last = self.supervisor.main
        shuts_down = last.is_terminated and last.status() == 0
        return (self.crashes or shuts_down) if self.deploys is None else self.deploys


@guiding()
class Applications:
    """The type of the fixture ``pabal_application``. Calling it starts an application.

    Attributes
    ----------
    grace : float
        The seconds between SIGTERM and SIGKILL in `close`.
    """

    def __init__(
        self,
        cluster: Cluster,
        wider: Applications | None = None,
        *,
        is_of_test: bool = True,
        registry_url: str | None = None,
        shell_variables: Mapping[str, str] = frozendict(),
    ) -> None:
        self._shell_variables = shell_variables
        self._registry_url = registry_url
        self._is_of_test = is_of_test
        self._cluster = cluster
        self._directory = watchdog.make_directory()
        self._endings = ExitStack()
        self._endings.callback(watchdog.remove_directory, self._directory)
        self._failure: ApplicationError | None = None  # Kept, since the test may swallow it.
        self.of_test: Applications | None = None  # In the wider form, while a test uses it.
        if wider:
            wider.of_test = self
            self._endings.callback(setattr, wider, "of_test", None)
        running = wider._children if wider else []
        self._children: list[_Child] = [
            child for child in running if not child.supervisor.is_stopped
        ]
        for child in self._children:
            child.supervisor.forget_test()
        self.second_instances: list[SecondInstance] = []
        self._restart_policy: bool | None = None  # The argument of `allow_restarts`.
        self._resumes = 0
        self.grace = CLOSING_SECONDS

    @property
    def started(self) -> list[Application]:
        """All applications of the test, those of its wider fixtures first."""
        return [child.application for child in self._children]

    @property
    def crashable(self) -> list[Application]:
        """Those that `crash` kills."""
        return [child.application for child in self._children if child.crashes]

    def __call__(
        self,
        program: Runnable,
        *arguments: object,
        env: Mapping[str, object] | None = None,
        cwd: Word | None = None,
        cluster: Cluster | None = None,
        user: str | None = None,
        restarts: int = 0,
        crashes: bool = True,
        deploys: bool | None = None,
        alone: bool = False,
    ) -> Application:
        """Start a command or a function in a child process, which ends with the test.

        Parameters
        ----------
        program : list of str, str, path or callable
            A command, or a function at the top level of a module, which may be ``async``. A
            string is split into words as by a shell, but no shell runs.
        *arguments
            Further words of the command, or the arguments of the function.
        env : dict, optional
            Variables besides those of this process, ``KAFKA_BOOTSTRAP_SERVERS`` and, in a test
            with ``pabal_registry``, ``SCHEMA_REGISTRY_URL``. The address, login and registry of a
            cluster in the shell that has started pytest are not passed on.
        cwd : path, optional
            Its working directory.
        cluster : pabal.Cluster, optional
            Its cluster; by default ``pabal_cluster``.
        user : str, optional
            The user of a secured cluster whose login is put into the environment.
        restarts : int
            How often it is started again after it has failed by itself, as its container would be.
        crashes : bool
            Whether the search for faults may kill it.
        deploys : bool, optional
            Whether the search may restart it with SIGTERM, and start a second instance. By default
            it may, unless ``crashes`` is false and SIGTERM does not end the program with status 0.
        alone : bool
            Whether it must never run twice at once.

        Raises
        ------
        pabal.cluster.ApplicationError
            If the command cannot be started.
        TypeError
            If the function or its arguments cannot be pickled.
        """
        __tracebackhide__ = True
        restarts, crashes = whole(restarts, "restarts"), flag(crashes, "crashes")
        deploys, alone = None if deploys is None else flag(deploys, "deploys"), flag(alone, "alone")
        parts = parts_of(self._cluster if cluster is None else cluster)
        files = self._directory / str(len(self.started))
        settings = parts.logins.client_settings(user, "librdkafka")
        found = usual_variables(settings, self._registry_url if cluster is None else None)
        inherited = environment_without(self._shell_variables) | found
        launch = program_of(program, arguments, inherited, env, cwd, files)
        application = Application(parts, launch, restarts)
        supervisor = supervisor_of(application)
        self._endings.callback(lambda: supervisor.close(self.grace))
        parts.wait_checks.append(self._check_wait)
        self._endings.callback(parts.wait_checks.remove, self._check_wait)
        child = _Child(application, supervisor, crashes, deploys, alone)
        self._children.append(child)
        if self.of_test:
            self.of_test._children.append(child)
        test = self.of_test or self
        supervisor.resumes = test._resumes
        if test._restart_policy is not None:
            test.allow_restarts(always=test._restart_policy)
        return application

    def crash(self, groups: Iterable[GroupName] | None = None, *, only: int | None = None) -> None:
        """Kill the running applications and start them again; see `pabal.cluster.Application`.

        ``only`` selects one of `crashable` by its index.
        """
        for application in self.crashable if only is None else [self.crashable[only]]:
            application.crash(groups)

    def restart(self, *, wait: Duration = 2.0, delay: Duration | None = None) -> None:
        """Send SIGTERM to the applications, and start each again when it has ended.

        This returns after ``wait`` seconds at the latest, so that a program can still finish a
        request that `pabal.Cluster.before` holds. After ten seconds it gets SIGKILL.
        With a ``delay``, this returns at once, and the signal follows so many seconds later.
        """
        deadline = monotonic() + seconds(wait, "wait")
        if delay is not None:
            for child in self._deployable():
                child.supervisor.restart_time = monotonic() + seconds(delay, "delay")
            return
        ending = {child.supervisor: child.supervisor.restart() for child in self._deployable()}
        is_true_by(deadline, lambda: all(old.status() is not None for old in ending.values()))
        for supervisor in ending:
            supervisor.status()

    def add_instance(
        self, *, then: Literal["stay", "take_over", "stop", "crash"] = "stay", works: bool = True
    ) -> None:
        """Start a second instance of each application that is in a group, and return at once.

        The first instance gets no records until the second has joined and, unless it stays, gone.

        Parameters
        ----------
        then : str
            It can ``"stay"`` until the test ends, or ``"take_over"`` from the first, which crashes.
            Or it gets one record of each of its partitions, and then SIGTERM (``"stop"``), or
            SIGKILL before it can commit (``"crash"``).
        works : bool
            If false, it gets no records either.
        """
        if then not in ("stay", "take_over", "stop", "crash"):
            raise ValueError(f'then must be "stay", "take_over", "stop" or "crash", not {then!r}')
        children = [child for child in self._deployable() if not child.alone]
        if not (members := [child for child in children if child.supervisor.main.memberships()]):
            raise ValueError("no application that may run twice is known to be in a group")
        self.allow_restarts()
        for child in members:
            ending = "stop" if then in ("crash", "take_over") and not child.crashes else then
            self.second_instances.append(SecondInstance(child.supervisor, ending, works=works))

    def allow_restarts(self, *, always: bool = False) -> None:
        """Start each of `crashable` up to three more times in this test, if it fails.

        With ``always``, also if it ends with status 0.
        """
        self._restart_policy = flag(always, "always")
        for child in self._children:
            if child.crashes:
                child.supervisor.extra_restarts = _EXTRA_RESTARTS
                child.supervisor.restarts_always = always

    def resume_until_committed(self) -> None:
        """Start each application up to three more times, if it ends normally with input left."""
        self._resumes = _EXTRA_RESTARTS
        for child in self._children:
            child.supervisor.resumes = self._resumes

    def _deployable(self) -> list[_Child]:
        """Return the children that the search may deploy.

        A child with ``crashes=False`` may not survive SIGTERM, so other children are preferred.
        """
        allowed = [child for child in self._children if child.deploys is not False]
        return [child for child in allowed if child.crashes or child.deploys] or allowed

    def possibilities(self) -> Children:
        """What the search may do to the applications. The test must be over."""
        children = self._deployable()
        may_deploy = bool(children) and all(child.may_be_deployed for child in children)
        lasts = (child.supervisor.main for child in self._children if child.crashes or may_deploy)
        serves = [last.is_terminated or last.is_killed or last.status() is None for last in lasts]
        return Children(
            len(self.crashable),
            may_deploy,
            may_deploy and not all(child.alone for child in children),
            bool(serves) and all(serves),
            bool(children)
            and all(
                child.crashes and child.supervisor.main.has_died_of_sigterm for child in children
            ),
        )

    @contextmanager
    def supervising(self) -> Iterator[None]:
        """A block for the body of the test, which ends soon after an application has failed."""
        with interrupting(lambda: self._check_test(grace=_SETTLING_SECONDS)):
            yield
        for second in self.second_instances:
            second.cancel()

    def suspend(self) -> list[Supervisor]:
        """Stop the applications that run or have failed, and return what starts them again."""
        supervisors = [child.supervisor for child in self._children]
        serving = [each for each in supervisors if not each.is_stopped and each.status() != 0]
        for supervisor in serving:
            supervisor.close(self.grace)
        return serving

    def add_to(self, report: pytest.TestReport) -> None:
        """Fail a test that has not noticed an application's failure, and show their output."""
        if report.passed and report.when == "call":
            with suppress(ApplicationError):
                self._check_test(grace=0)
            if self._failure:
                report.outcome, report.longrepr = "failed", str(self._failure)
        if report.when != "setup":
            self._add_deaths(report)
        if report.failed and report.when != "teardown":
            report.sections += [("pabal_application", str(one)) for one in self.started]

    def _add_deaths(self, report: pytest.TestReport) -> None:
        """Those that the test cannot have noticed: before a restart, or in the last shutdown."""
        deaths = []
        for child in self._children:
            if child.application.starts > 1 or report.when == "teardown":
                deaths += child.supervisor.deaths
            child.supervisor.deaths = []
        vars(report)["pabal_deaths"] = list(dict.fromkeys(deaths))

    def close(self) -> None:
        """End the applications that still run, and release what they own."""
        while self.second_instances:
            self._endings.callback(self.second_instances.pop().finish)
        self._endings.close()

    def _check_wait(self) -> None:
        __tracebackhide__ = True
        for application in self.started:
            application.check(grace=_NOTICING_SECONDS)
        if self._is_of_test and not any(one.is_running for one in self.started):
            self.started[-1].check(is_needed=True, grace=_SETTLING_SECONDS)

    def _check_test(self, grace: float) -> None:
        try:
            for application in self.started:
                application.check(grace=grace)
        except ApplicationError as error:
            self._failure = error
            raise
