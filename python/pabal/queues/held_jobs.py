"""The jobs that a queue has handed out, and what becomes of each.

A thread takes back the jobs that exceed their time and writes the dead letters, because the
worker's own thread may hang in a job, or run an event loop. It ends when there are no jobs.
"""

from __future__ import annotations

import logging
import math
import threading
from itertools import takewhile

from pabal import _core
from pabal._base.plurals import counted
from pabal._base.real_time import monotonic
from pabal.queues.dead_letters import DeadLetters
from pabal.queues.job import Job, Outcome

_ACKNOWLEDGEMENTS = {"accepted": 1, "released": 2, "rejected": 3}  # As in the protocol.
_LONGEST_PAUSE = 1.0

_log = logging.getLogger("pabal")


class HeldJobs:
    """The undecided jobs of one queue. Any thread may call it.

    Attributes
    ----------
    tries : int or None
        The group's limit; None if the user may not read it.
    dead_letters : DeadLetters or None
        None if the group has none.
    job_timeout : float
        In seconds.
    """

    def __init__(self, core: _core.ShareConsumer, job_timeout: float) -> None:
        self.tries: int | None = None
        self.dead_letters: DeadLetters | None = None
        self._core = core
        self.job_timeout = job_timeout
        self._changed = threading.Condition()
        self._open: dict[Job, None] = {}
        self._timed: dict[Job, None] = {}  # Those that are not paused, by their deadlines.
        self._letters: list[tuple[Job, str]] = []  # Jobs and reasons that are not written yet.
        self._written_count = 0
        self._is_watched = False

    def add(self, deliveries: list[tuple[_core.Record, int, _core.Receipt]]) -> list[Job]:
        """Return jobs for what the core has polled. Their time begins now."""
        with self._changed:
            jobs = [Job(*delivery, self) for delivery in deliveries]
            for job in jobs:
                self._open[job] = None
                self.restart(job)
            if jobs and not self._is_watched:
                threading.Thread(target=self._watch, name="pabal-jobs", daemon=True).start()
                self._is_watched = True
            return jobs

    def restart(self, job: Job) -> bool:
        """Let a job's time begin anew, and return whether it is still open."""
        with self._changed:
            if is_open := self.pause(job):
                job._deadline = monotonic() + self.job_timeout
                self._timed[job] = None
            return is_open

    def pause(self, job: Job) -> bool:
        """Stop a job's time until `restart`, and return whether it is still open."""
        with self._changed:
            if is_open := job in self._open:
                job._deadline = math.inf
                self._timed.pop(job, None)
            return is_open

    def tries_after(self, job: Job) -> float:
        """Return how many tries the job has after this one; infinity if that is unknown."""
        return math.inf if self.tries is None else max(0, self.tries - job.delivery_count)

    def is_open(self, job: Job) -> bool:
        """Return whether the job is neither decided nor taken back."""
        return job in self._open

    def decide(self, job: Job, outcome: Outcome, reason: str) -> None:
        """Carry out the caller's decision."""
        with self._changed:
            if job._outcome is not None:
                raise RuntimeError(f"{job._name()} is {job._outcome} already")
            job._outcome = outcome
            if job._lapse is None:
                self._end(job, outcome, reason)
            else:
                _log.warning("%s could not be %s: %s", job._name(), outcome, job._lapse)

    def fail(self, job: Job, reason: str, error: BaseException | None = None) -> None:
        """Log that the work on a job has failed, and release it unless it is decided."""
        with self._changed:
            self.check_time(job)
            if job in self._open:
                job._outcome = "released"
                self._end_try(job, reason, error)
            elif error is not None:
                ended = job._lapse or f"it was {job._outcome}"
                _log.warning("%s failed after %s: %s", job._name(), ended, reason, exc_info=error)

    def take_back(self, job: Job, reason: str) -> None:
        """Release a job if it is still undecided. A later decision only gets a warning."""
        with self._changed:
            if job in self._open:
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
            count = self._written_count + len(self._letters)
            limit = min(timeout, threading.TIMEOUT_MAX)
            return self._changed.wait_for(lambda: self._written_count >= count, limit)

    def close(self, timeout: float) -> None:
        """Forget the undecided jobs, which the brokers release, and finish the dead letters."""
        with self._changed:
            if self._open:
                jobs = counted(len(self._open), "undecided job")
                _log.warning("closing the queue releases %s", jobs)
            for job in self._open:
                job._lapse = "its queue was closed"
            self._open.clear()
            self._timed.clear()
            self._changed.notify_all()
            if not self.await_letters(timeout):
                letters = counted(len(self._letters), "dead letter")
                _log.warning("the queue was closed before it could write %s", letters)
        if self.dead_letters is not None:
            self.dead_letters.close()

    def _end_try(self, job: Job, reason: str, error: BaseException | None = None) -> None:
        limit = "" if self.tries is None else f" of {self.tries}"
        _log.warning(
            "%s failed on try %d%s: %s",
            *(job._name(), job.delivery_count, limit, reason),
            exc_info=error,
        )
        self._end(job, "released", reason)

    def _end(self, job: Job, outcome: Outcome, reason: str) -> None:
        del self._open[job]
        self._timed.pop(job, None)
        if outcome == "rejected" or (outcome == "released" and not self.tries_after(job)):
            if self.dead_letters is not None:
                self._letters.append((job, reason))
                self._changed.notify_all()
                return
            if self.tries is not None:
                _log.error(
                    "%s is dropped, as its group has no dead letters: %s", job._name(), reason
                )
        self._core.decide(job._receipt, _ACKNOWLEDGEMENTS[outcome])

    def _watch(self) -> None:
        while True:
            with self._changed:
                if not self._letters:
                    first = next(iter(self._timed), None)
                    left = self.job_timeout if first is None else first.time_left()
                    self._changed.wait(min(left, _LONGEST_PAUSE))
                for job in list(takewhile(lambda job: not job.time_left(), self._timed)):
                    self.check_time(job)
                letters = list(self._letters)
                if not letters and not self._open:
                    self._is_watched = False
                    return
            if letters:
                self._write(letters)

    def _write(self, letters: list[tuple[Job, str]]) -> None:
        """The protocol carries no reason, so the queue writes the letters and accepts the jobs."""
        assert self.dead_letters is not None
        topic = self.dead_letters.topic
        for (job, reason), error in zip(letters, self.dead_letters.write(letters), strict=True):
            if error is None:
                _log.error("%s is now a dead letter in %s: %s", job._name(), topic, reason)
            else:
                _log.error(
                    "cannot write %s to %s (%s), so the brokers will, without its reason: %s",
                    *(job._name(), topic, error, reason),
                )
            outcome = "accepted" if error is None else "rejected"
            self._core.decide(job._receipt, _ACKNOWLEDGEMENTS[outcome])
        with self._changed:
            del self._letters[: len(letters)]
            self._written_count += len(letters)
            self._changed.notify_all()
