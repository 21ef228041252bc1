"""Keeps the instances of one application running, as a container platform does."""

import math
import threading
from collections.abc import Callable

from pabal._base.real_time import is_true_by, monotonic, since_1970
from pabal.cluster._faults.instance import Instance, Program, ending
from pabal.cluster._faults.target import FaultTarget
from pabal.errors import PabalError

__all__ = ["GRACE_SECONDS", "ApplicationError", "Supervisor"]

GRACE_SECONDS = 10.0  # Between SIGTERM and SIGKILL, as in Docker.


class ApplicationError(RuntimeError):
    """An application has not started, or has ended when it should not. Shows its last output."""

    __module__ = "pabal.cluster"


class Supervisor:
    """The processes of an application. It has no thread: each call of `status` looks after them.

    With ``releases``, the members and transactions of an ended process are removed at once.

    Attributes
    ----------
    main : Instance
        The instance whose end is the end of the application.
    extra_restarts : int
        Those that the search allows in one test; with ``restarts_always``, also after status 0.
    resumes : int
        How often it is started again if it ends with status 0 and input left.
    restart_time : float
        When `restart` is due.
    ended : float or None
        When the application has ended for good.
    instances : dict of int to str
        The id of each process, with the words that precede the application's name in reports.
    events : list of (float, int, str)
        What has happened to these processes in this test.
    deaths : list of str
        The cause of each failure in this test.
    """

    def __init__(
        self,
        target: FaultTarget,
        program: Program,
        restarts: int,
        *,
        releases: bool,
        on_event: Callable[[str], None],
    ) -> None:
        self._releases, self._on_event = releases, on_event
        self.target = target
        self.program = program
        self._allowed_restarts = restarts
        self._lock = threading.RLock()
        self._others: list[Instance] = []
        self.instances: dict[int, str] = {}
        self.forget_test()
        self.starts = 0
        self.start()

    def forget_test(self) -> None:
        """Begin a test without the events and allowances of the last one."""
        self.events: list[tuple[float, int, str]] = []
        self.deaths: list[str] = []
        self.extra_restarts = self.resumes = 0
        self.restarts_always = False
        self._has_lost_member = self._was_restarting = False
        self.restart_time = math.inf

    def start(self) -> None:
        """Start the application for the first time, or after `close`."""
        with self._lock:
            self.main = self._new_instance()
            self._restarts = self._allowed_restarts
            self.is_stopped = False
            self.ended: float | None = None
        self._on_event("started")

    def status(self) -> int | None:
        """The exit status. An instance that has ended is replaced here, if it should be."""
        with self._lock:
            if monotonic() >= self.restart_time:
                self.restart_time = math.inf
                self.restart()
            for other in [other for other in self._others if other.status() is not None]:
                self._others.remove(other)
                self._note_end(other)
                self._release(other)
            if self.ended is None and (status := self.main.status()) is not None:
                self._note_end(self.main)
                if not self.is_stopped and (self.main.is_terminated or self._take_restart(status)):
                    self._replace(ending(status))
                else:
                    self.ended = monotonic()
            return None if self.ended is None else self.main.status()

    @property
    def is_serving(self) -> bool:
        """Whether it runs, and was not asked to end."""
        return not self.is_stopped and self.status() is None

    @property
    def is_restarting(self) -> bool:
        """Whether a `restart` is under way, or was when the test stopped the application."""
        return self.main.is_terminated if self.is_serving else self._was_restarting

    def crash(self, meanwhile: Callable[[], None] = lambda: None) -> bool:
        """Kill the main instance and replace it; return False if the application had ended."""
        with self._lock:
            if not self.is_serving:
                return False
            self.note(self.main, "was killed")
            self.main.kill()
            try:
                meanwhile()
            finally:
                self._replace("was crashed")
            return True

    def restart(self) -> Instance:
        """Send SIGTERM to the main instance, and return it. It is replaced when it has ended."""
        with self._lock:
            if self.is_serving:
                self.note(self.main, "got SIGTERM")
                self._has_lost_member |= bool(self.main.memberships())
                self.main.terminate(GRACE_SECONDS)
            return self.main

    def add_instance(self) -> Instance | None:
        """Start a second instance, unless the application has ended."""
        with self._lock:
            if not self.is_serving:
                return None
            self._others.append(self._new_instance("a second instance of "))
            self.note(self._others[-1], "started")
            return self._others[-1]

    def remove_instances(self) -> None:
        """Kill all but the main instance."""
        with self._lock:
            for other in self._others:
                other.kill()
            self.status()

    def stop(self, grace: float) -> None:
        """End all instances for good: with SIGTERM if there is a grace, and then with SIGKILL."""
        with self._lock:
            if not self.is_stopped:
                is_joining = self._has_lost_member and not self.main.memberships()
                self._was_restarting = self.main.is_terminated or is_joining
            if not self.is_stopped and self.main.status() is None:
                self._on_event("got SIGTERM" if grace else "was killed")
            self.is_stopped = True
            for instance in (self.main, *self._others):
                if grace:
                    instance.terminate(grace)
                elif instance.status() is None:
                    instance.kill()
        is_true_by(math.inf, lambda: self.status() is not None and not self._others)

    def close(self, grace: float) -> None:
        """Stop the application, and release what it owns."""
        try:
            self.stop(grace)
        finally:
            self.stop(0)  # After Ctrl-C.
        if all(broker.is_running and not broker.is_paused for broker in self.target.brokers):
            self._release(self.main)

    def note(self, instance: Instance, event: str) -> None:
        """Add to `events`."""
        self.events.append((since_1970(), instance.pid, event))
        self._on_event(event)

    def _take_restart(self, status: int) -> bool:
        if self.extra_restarts and (status or self.restarts_always):
            self.extra_restarts -= 1
        elif self._restarts and status:
            self._restarts -= 1
        elif self.resumes and not status and self.main.has_input_left():
            self.resumes -= 1
        else:
            return False
        return True

    def _note_end(self, instance: Instance) -> None:
        if instance.has_failed:
            self.deaths.append(instance.cause())
            self.note(instance, f"died of {self.deaths[-1]}")
        elif not instance.is_killed:
            self.note(instance, "ended")
        elif instance.is_overdue:
            self.deaths.append("SIGKILL, because it had not ended in time after SIGTERM")
            self.note(instance, "had not ended in time, and was killed")

    def _replace(self, reason: str) -> None:
        self._log(f"the application {reason}, and starts again")
        self._release(self.main)
        self.main = self._new_instance()
        self.note(self.main, "started again")

    def _release(self, instance: Instance) -> None:
        try:
            if self._releases:
                instance.release()
        except (PabalError, TimeoutError, RuntimeError) as error:
            self._log(f"its members and transactions stay until they time out: {error}")

    def _log(self, text: str) -> None:
        with self.program.log.open("a", encoding="utf-8") as log:
            print(f"[pabal: {text}]", file=log)

    def _new_instance(self, which: str = "") -> Instance:
        try:
            instance = Instance(self.target, self.program)
        except OSError as error:
            message = f"cannot start the application {self.program.name}: {error}"
            raise ApplicationError(message) from None
        self.starts += 1
        self.instances[instance.pid] = which
        return instance
