"""An application in a child process, which a test or the search can kill and start again."""

from collections.abc import Callable, Iterable
from contextlib import suppress
from typing import Self

from pabal._base.arguments import Connected, GroupName, items
from pabal._base.duration import Duration, seconds
from pabal._base.guesses import guiding
from pabal._base.real_time import is_true_by, monotonic
from pabal.cluster._faults import on_coordinators
from pabal.cluster._faults.fault import call_text
from pabal.cluster._faults.instance import Instance, Program, ending
from pabal.cluster._faults.supervisor import ApplicationError, Supervisor
from pabal.cluster._faults.target import FaultTarget

__all__ = ["CLOSING_SECONDS", "Application", "StillRunningError", "supervisor_of"]

CLOSING_SECONDS = 5.0  # Between SIGTERM and SIGKILL at the end of a test.
_LINES_SHOWN = 30
_EXPELLING_SECONDS = 30.0


class StillRunningError(TimeoutError):
    """An application has not ended in time."""


@guiding()
class Application(Connected):
    """A child process of `pabal.Cluster.application`, or of the fixture ``pabal_application``.

    As a context manager, it ends with its block as it would with its cluster or its test.

    Examples
    --------
    >>> def test_it_gets_the_address(pabal_cluster, pabal_application):
    ...     application = pabal_application("printenv KAFKA_BOOTSTRAP_SERVERS")
    ...     application.wait()
    ...     assert application.output.strip() == pabal_cluster.bootstrap_servers
    """

    def __init__(
        self,
        target: FaultTarget,
        program: Program,
        restarts: int = 0,
        *,
        releases: bool = True,
        on_event: Callable[[str], None] = lambda _: None,
    ) -> None:
        self._program = program
        self._supervisor = Supervisor(
            target, program, restarts, releases=releases, on_event=on_event
        )
        self._reported: Instance | None = None  # The test knows that this one has ended.

    @property
    def starts(self) -> int:
        """How often it was started, including the first time."""
        return self._supervisor.starts

    @property
    def pid(self) -> int:
        """The id of its latest process."""
        return self._supervisor.main.pid

    @property
    def is_running(self) -> bool:
        """Whether it has not ended for good."""
        return self._supervisor.status() is None

    @property
    def output(self) -> str:
        """What all its processes have written to standard output and standard error."""
        return self._program.log.read_text(encoding="utf-8", errors="replace")

    def wait(self, timeout: Duration = 60.0) -> None:
        """Return when the application has ended with status 0. A `crash` is not its end.

        Raises
        ------
        ApplicationError
            If it ends with another status.
        TimeoutError
            If it still runs after ``timeout``.
        """
        __tracebackhide__ = True
        limit = seconds(timeout, "timeout")
        if not is_true_by(monotonic() + limit, lambda: not self.is_running):
            raise StillRunningError(self._report(f"still runs after {limit:g} s"))
        self._reported = self._supervisor.main
        if status := self._supervisor.status():
            raise ApplicationError(self._report(ending(status)))

    def stop(self, timeout: Duration = 30.0) -> None:
        """Send SIGTERM, and wait until the application has ended.

        Raises
        ------
        ApplicationError
            If it has failed before, or fails while it stops.
        TimeoutError
            If it still runs after ``timeout``. It is killed then.
        """
        __tracebackhide__ = True
        limit = seconds(timeout, "timeout")
        if not self.is_running:
            self.check()
            self._reported = self._supervisor.main
            return
        self._supervisor.stop(limit)
        last = self._supervisor.main
        if last.is_killed:
            raise StillRunningError(self._report(f"has not ended within {limit:g} s of SIGTERM"))
        if last.has_failed:
            raise ApplicationError(self._report(f"{ending(last.status() or 0)} after SIGTERM"))

    def start(self) -> None:
        """Start the application again after its end. If it is running, this has no effect."""
        if not self.is_running:
            self._supervisor.start()

    def restart(self, timeout: Duration = 30.0) -> None:
        """`stop` the application and `start` it again, as a deployment does."""
        __tracebackhide__ = True
        self.stop(timeout)
        self.start()

    def kill(self) -> None:
        """End the application and its own children with SIGKILL, and do not start it again.

        Its members and transactions stay until they time out, or the test ends.
        """
        self._supervisor.stop(0)

    def crash(self, groups: Iterable[GroupName] | None = None) -> bool:
        """Kill the application with SIGKILL and start it again; return False if it had ended.

        In a test, its members are removed and its transactions aborted, so the new process waits
        for neither. Those of `pabal.Cluster.application` stay until they time out.

        Parameters
        ----------
        groups : list of str, optional
            Groups that lose all their members, also those of other processes.
        """
        names, target = [] if groups is None else items(groups, "groups"), self._supervisor.target

        def expel() -> None:
            target.fault_table.note(call_text("crash", self._program.name))
            for group in names:
                with suppress(ValueError):  # It has no members.
                    on_coordinators.expel(target, group, timeout=_EXPELLING_SECONDS)

        return self._supervisor.crash(expel)

    def check(self, *, is_needed: bool = False, grace: Duration = 0.0) -> None:
        """Raise `ApplicationError` once, if the application failed ``grace`` seconds ago or more.

        With ``is_needed``, an end with status 0 that the test has not waited for is a failure, too.
        """
        __tracebackhide__ = True
        status, delay = self._supervisor.status(), seconds(grace, "grace")
        last, ended = self._supervisor.main, self._supervisor.ended or 0.0
        is_known = last is self._reported or last.is_terminated or last.is_killed
        if status is None or is_known or monotonic() < ended + delay:
            return
        if status or is_needed:
            self._reported = last
            raise ApplicationError(self._report(ending(status)))

    def __enter__(self) -> Self:
        return self

    def __exit__(self, *exception: object) -> None:
        self._supervisor.close(CLOSING_SECONDS)

    def _report(self, event: str) -> str:
        lines = self.output.splitlines()[-_LINES_SHOWN:]
        output = "\n  ".join(["its last output:", *lines]) if lines else "it has no output"
        return f"the application {self._program.name} {event}; {output}"

    def __str__(self) -> str:
        status = self._supervisor.status()
        return self._report("is running" if status is None else ending(status))

    def __repr__(self) -> str:
        return f"<pabal.cluster.Application {self._program.name}>"


def supervisor_of(application: Application) -> Supervisor:
    """The inside of an application, for the plugin."""
    return application._supervisor
