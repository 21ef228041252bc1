"""The jobs that a queue has handed out, and what becomes of each.

A thread takes back the jobs that exceed their time and gives up those without a try left, because
the worker's own thread may hang in a job, or run an event loop. It ends when there are no jobs.
"""

import logging
import math
import threading
from collections import OrderedDict
from collections.abc import Sequence

from pabal import _core
from pabal._base.plurals import counted
from pabal._base.real_time import monotonic, time_until
from pabal._queues import dead_letters
from pabal._queues.job import ACCEPTED, Decision, Job
from pabal._queues.redeliveries import Redeliveries
from pabal._queues.rules import Rules

_LONGEST_PAUSE = 1.0
_RULES_SECONDS = 30.0  # For which a busy worker relies on its copy of the group's settings.

_log = logging.getLogger("pabal")


class HeldJobs:
    """The undecided jobs of one queue. Any thread may call it.

    Attributes
    ----------
    rules : Rules
        The group's tries and dead letters.
    job_timeout : float
        In seconds.
    counts : dict
        How many tries have ended in each way.
    failure : Exception or None
        Why a dead letter cannot be written, after which the queue takes no more jobs.
    """

    def __init__(self, core: _core.ShareConsumer, rules: Rules, job_timeout: float) -> None:
        self.rules = rules
        self.job_timeout = job_timeout
        self.counts = {"accepted": 0, "released": 0, "rejected": 0}
        self.failure: Exception | None = None
        self._lock = threading.RLock()  # Quicker than its condition, for the steps of each job.
        self._changed = threading.Condition(self._lock)
        self._redeliveries = Redeliveries(core)
        self._open: dict[Job, None] = {}
        self._kept: OrderedDict[Job, None] = OrderedDict()  # Those that no caller has seen.
        self._failed: list[tuple[Job, Decision]] = []  # They are about to be given up.
        self._given_up_count = 0
        self._is_watched = False

    def add(self, polled: dict[bytes, Job], is_run: bool) -> list[Job]:
        """Return the new jobs among those of a poll. Their time begins now, except in a run."""
        with self._changed:
            deadline = math.inf if is_run else monotonic() + self.job_timeout
            jobs = self._redeliveries.admit(polled, is_run)
            for job in jobs:
                job.key, job.value = job._sent_key, job._sent_value
                job._holder, job._deadline = self, deadline
                job._outcome = job._lapse = None
                job._is_suspect = job.delivery_count > 1 and self._redeliveries.is_suspect(job)
            self._open |= dict.fromkeys(jobs)
            if jobs and not self._is_watched:
                threading.Thread(target=self._watch, name="pabal-jobs", daemon=True).start()
                self._is_watched = True
        return jobs

    def keep(self, jobs: Sequence[Job]) -> None:
        """Keep jobs that no caller has seen for `take_kept`, at most for ``job_timeout``."""
        with self._changed:
            for job in filter(self.restart, reversed(jobs)):
                self._kept[job] = None
                self._kept.move_to_end(job, last=False)

    def take_kept(self, most: int) -> list[Job]:
        """Return the first of those jobs."""
        with self._changed:
            jobs = [self._kept.popitem(last=False)[0] for _ in range(min(most, len(self._kept)))]
            return list(filter(self.restart, jobs))

    def give_back_kept(self) -> None:
        """Leave those jobs to other workers, which costs them no try."""
        with self._changed:
            self.give_back(list(self._kept))

    def give_back(self, jobs: Sequence[Job]) -> None:
        """Do the same with these jobs, which have not begun."""
        with self._changed:
            for job in filter(self.is_open, jobs):
                self._give_back(job)

    def restart(self, job: Job) -> bool:
        """Let a job's time begin anew, and return whether it is still open."""
        job._deadline = monotonic() + self.job_timeout
        return job in self._open

    def pause(self, job: Job) -> bool:
        """Stop a job's time until `restart`, and return whether it is still open."""
        job._deadline = math.inf
        return job in self._open

    @property
    def open_count(self) -> int:
        """How many jobs are neither decided nor taken back."""
        return len(self._open)

    def is_open(self, job: Job) -> bool:
        """Return whether the job is neither decided nor taken back."""
        return job in self._open

    def decide(self, job: Job, decision: Decision) -> None:
        """Carry out the caller's decision."""
        with self._lock:
            if job._outcome is not None:
                raise RuntimeError(f"{job._name()} is {job._outcome} already")
            if job._lapse is None:
                self._end(job, decision)
            else:
                job._outcome = decision.outcome
                _log.warning("%s could not be %s: %s", job._name(), decision.outcome, job._lapse)

    def fail(self, job: Job, reason: str, error: BaseException | None = None) -> None:
        """Log that the work on a job has failed, and release it unless it is decided."""
        with self._changed:
            self.check_time(job)
            if job in self._open:
                self._end_try(job, reason, error)
            elif error is not None:
                ended = job._lapse or f"it was {job._outcome}"
                _log.warning("%s failed after %s: %s", job._name(), ended, reason, exc_info=error)

    def take_back(self, job: Job, reason: str) -> None:
        """Release a job if it is still undecided. A later decision only gets a warning."""
        with self._changed:
            if job in self._kept:
                self._give_back(job)
            elif job in self._open:
                job._lapse = reason
                self._end_try(job, reason)

    def check_time(self, job: Job) -> bool:
        """Take a job back if its time is over, and return whether it has time left."""
        with self._changed:
            if job.time_left():
                return True
            self.take_back(job, f"it ran longer than job_timeout, {self.job_timeout:g} s")
            return False

    def await_letters(self, timeout: float) -> bool:
        """Wait until the present dead letters are written, and return whether that was in time."""
        with self._changed:
            count = self._given_up_count + len(self._failed)
            limit = min(timeout, threading.TIMEOUT_MAX)
            return self._changed.wait_for(lambda: self._given_up_count >= count, limit)

    def close(self, timeout: float) -> None:
        """Forget the undecided jobs, which the brokers release, and finish the dead letters."""
        with self._changed:
            self.give_back_kept()
            if self._open:
                jobs = counted(len(self._open), "undecided job")
                _log.warning("closing the queue releases %s", jobs)
            for job in self._open:
                job._lapse = "its queue was closed"
            self._open.clear()
            self._changed.notify_all()
            if not self.await_letters(timeout):
                letters = counted(len(self._failed), "dead letter")
                _log.warning("the queue was closed before it could write %s", letters)
        self.rules.close()

    def _give_back(self, job: Job) -> None:
        for jobs in (self._kept, self._open):
            jobs.pop(job, None)
        self._redeliveries.give_back(job)

    def _end_try(self, job: Job, reason: str, error: BaseException | None = None) -> None:
        limit = "" if self.rules.tries is None else f" of {self.rules.tries}"
        _log.warning(
            "%s failed on try %d%s: %s",
            *(job._name(), job.delivery_count, limit, reason),
            exc_info=error,
        )
        self._end(job, Decision("released", reason))

    def _end(self, job: Job, decision: Decision, is_repeated: bool = False) -> None:
        """End a try. The job stays open until the decision is sent, so this can be repeated."""
        try:
            if job._lapse is None:
                job._outcome = decision.outcome
            has_failed = decision.outcome != "accepted" and self.rules.tries is not None
            if not (has_failed and self._is_final_failure(job, decision)):
                self._redeliveries.send(job, decision)
            elif (job, decision) not in self._failed[-1:]:
                self._failed.append((job, decision))
                self._changed.notify_all()
            del self._open[job]
            self.counts[decision.outcome] += 1
        except BaseException:  # A signal handler has raised, perhaps after the decision was sent.
            if job in self._open and not is_repeated:
                self._end(job, decision, is_repeated=True)
            raise

    def _is_final_failure(self, job: Job, decision: Decision) -> bool:
        if decision.outcome == "released":
            return not self.rules.tries_after(job)
        return decision.outcome == "rejected"

    def _send(self, job: Job, decision: Decision) -> None:
        with self._lock:
            self._redeliveries.send(job, decision)

    def _watch(self) -> None:
        while True:
            with self._changed:
                if not self._failed:
                    first = min((job._deadline for job in self._open), default=math.inf)
                    self._changed.wait(min(time_until(first), self.job_timeout, _LONGEST_PAUSE))
                now = monotonic()
                for job in [job for job in self._open if job._deadline <= now]:
                    self.check_time(job)
                failed = list(self._failed)
                if not failed and not self._open:
                    self._is_watched = False
                    return
            self.rules.refresh(0 if failed else _RULES_SECONDS)
            if failed:
                self._give_up(failed)
                with self._changed:
                    del self._failed[: len(failed)]
                    self._given_up_count += len(failed)
                    self._changed.notify_all()

    def _give_up(self, failed: list[tuple[Job, Decision]]) -> None:
        """The protocol carries no reason, so the queue writes the letters and accepts the jobs."""
        writer, letters = self.rules.writer, []
        for job, decision in failed:
            if not self._is_final_failure(job, decision):  # The group has got more tries.
                self._send(job, decision)
            elif writer is not None:
                letters.append((job, decision.reason))
            else:
                _log.error(
                    "%s is dropped, as its group has no dead letters: %s",
                    *(job._name(), decision.reason),
                )
                self._send(job, decision)
        if writer is None or not letters:
            return
        errors = dead_letters.write(writer, letters, copies=self.rules.copies)
        for (job, reason), error in zip(letters, errors, strict=True):
            if error is None:
                _log.error("%s is now a dead letter in %s: %s", job._name(), writer.topic, reason)
                self._send(job, ACCEPTED)
            elif (failure := dead_letters.stop_after(error, job, writer.topic)) is not None:
                _log.error("%s", failure)
                with self._lock:
                    self.failure = self.failure or failure
                    self._give_back(job)
            else:
                _log.error(
                    "cannot write %s to %s (%s), so the brokers will, without its reason: %s",
                    *(job._name(), writer.topic, error, reason),
                )
                self._send(job, Decision("rejected"))
