"""Logs what a user who only waits for results would miss."""

import logging
from datetime import datetime, timedelta

from pabal._base.plurals import counted
from pabal.streams._reports import Report, active_tasks, lag_of
from pabal.streams._times import times_of

_SECONDS_BETWEEN_LINES = 10.0
_SILENT_SECONDS = 10.0  # By which a result is overdue before its partition is called silent.

_log = logging.getLogger("pabal.streams")


class Watch:
    """Compares each report of an instance with the earlier ones. Times are monotonic seconds."""

    def __init__(self, program_id: str) -> None:
        self._id = program_id
        self._was_stalled = False
        self._was_newest = True
        self._logged_aborts = 0
        self._quiet_until = 0.0
        self._moved: dict[str, tuple[datetime | None, float]] = {}  # By partition: its time, when.
        self._silent_topics: set[str] = set()

    def look_at(self, report: Report, stall: str | None, now: float) -> None:
        """Log a stall, aborted transactions, and that another version has taken over."""
        if stall and not self._was_stalled:
            _log.warning("%s: %s", self._id, stall)
        if self._was_newest and not report["is_newest"]:
            _log.warning("%s: another version has taken over; stop this instance", self._id)
        self._was_stalled, self._was_newest = stall is not None, report["is_newest"]
        aborts = sum(thread["aborts"] for thread in report["threads"])
        if aborts > self._logged_aborts and now >= self._quiet_until:
            reasons = {thread["last_abort"] for thread in report["threads"]} - {""}
            times = counted(aborts - self._logged_aborts, "time")
            _log.warning(
                "%s went back to its last commit %s: %s",
                self._id,
                times,
                "; ".join(sorted(reasons)),
            )
            self._logged_aborts, self._quiet_until = aborts, now + _SECONDS_BETWEEN_LINES

    def look_for_silence(self, report: Report, now: float) -> None:
        """Say once for each topic that its silence keeps results back."""
        times = times_of([report])
        inputs = [read for task in active_tasks([report]) for read in task["inputs"]]
        unread = {f"{read['topic']}-{read['partition']}" for read in inputs if lag_of(read)}
        for one in times.partitions:
            name = f"{one.topic}-{one.partition}"
            if name in unread or name not in self._moved or self._moved[name][0] != one.time:
                self._moved[name] = one.time, now
        for window in times.windows:
            slowest = window.held_by
            if not slowest or not slowest.time or slowest.state == "paused":
                continue
            if window.time and window.time >= window.closes_at:  # It is being closed.
                continue
            name = f"{slowest.topic}-{slowest.partition}"
            silent = now - self._moved[name][1]
            waited = timedelta(seconds=silent - _SILENT_SECONDS)
            newest = max(one.time for one in times.partitions if one.time)
            is_overdue = waited >= timedelta() and window.closes_at - newest <= waited
            if is_overdue and slowest.topic not in self._silent_topics:
                self._silent_topics.add(slowest.topic)
                _log.warning(
                    "%s: %s waits for %s, which has had no later record for %.0f s. To let time "
                    "follow the clock, at the risk of late rows, read the topic with idle=",
                    self._id,
                    window.step,
                    name,
                    silent,
                )
