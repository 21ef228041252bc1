"""A second instance of an application, in the middle of the first one's work.

The input of a test is done long before a process has started and its group has rebalanced. So the
brokers answer the fetches of the first instance without records meanwhile. Holding these fetches
would also hold the requests behind them, which the rebalance needs.
"""

from collections.abc import Callable
from contextlib import ExitStack, suppress

from pabal._base.real_time import attempts, monotonic
from pabal._client import requests
from pabal._protocol.descriptions import GroupDescription
from pabal.cluster._faults.background import Background
from pabal.cluster._faults.catalog import request_kind
from pabal.cluster._faults.fault import Fault
from pabal.cluster._faults.instance import Instance
from pabal.cluster._faults.supervisor import GRACE_SECONDS, Supervisor
from pabal.errors import PabalError

__all__ = ["SecondInstance"]

_STARTING_SECONDS = 15.0
_REBALANCING_SECONDS = 7.0  # Two heartbeats, as a cooperative rebalance needs.
_WORKING_SECONDS = 0.5  # For one record.
_FETCH_SECONDS = 0.05  # A client repeats an empty fetch at once.


class SecondInstance:
    """Starts the instance, and follows it in the background until `finish`.

    ``pabal_application.add_instance`` documents the arguments.

    Attributes
    ----------
    obstacle : str
        Why no second instance has joined, or has worked.
    """

    def __init__(self, supervisor: Supervisor, then: str, *, works: bool) -> None:
        self._supervisor = supervisor
        self._target = supervisor.target
        self._groups = {member.name for member in supervisor.main.memberships()}
        self._faults = ExitStack()
        self._is_cancelled = False
        self._is_under_way = self._has_hit_work = False
        self.obstacle = ""
        self._background: Background | None = None
        if any(member.instance_id for group in self._described() for member in group.members):
            self.obstacle = "it would have the same group.instance.id"
        elif self._groups and (second := supervisor.add_instance()):
            self._is_under_way = True
            self._slow = self._slow_down(supervisor.main)
            self._empty = self._set("shorten_fetch", "Fetch", supervisor.main, records=0)
            self._background = Background(lambda: self._follow(second, then, works))

    @property
    def is_under_way(self) -> bool:
        """Whether the deployment still holds input back."""
        # If aiokafka commits while it joins, the group waits for the time-out of its old session.
        with suppress(PabalError, TimeoutError, RuntimeError):
            return self._is_under_way or (self._has_hit_work and not self._is_stable())
        return False

    def cancel(self) -> None:
        """Let the faults end soon."""
        self._is_cancelled = True

    def finish(self) -> None:
        """End the instance and the faults."""
        self.cancel()
        try:
            if self._background:
                self._background.finish()
        finally:
            self._supervisor.remove_instances()

    def _follow(self, second: Instance, then: str, works: bool) -> None:
        with self._faults:
            fetches = self._slow_down(second)
            if not works:
                self._set("shorten_fetch", "Fetch", second, records=0)
            elif then in ("stop", "crash"):
                self._allow_one_record(second)
            for commit in ("OffsetCommit", "EndTxn") if then == "crash" else ():
                self._set("hold", commit, second)
            if not self._wait(second, _STARTING_SECONDS, second.memberships):
                self.obstacle = "it did not join the group in time; pass alone=True if it never can"
            elif then == "take_over":
                self._supervisor.crash()
            elif works:
                if not self._wait(second, _REBALANCING_SECONDS, lambda: fetches.fired):
                    self.obstacle = "it got no partition in time"
                self._wait(second, _WORKING_SECONDS)
            else:
                self._wait(second, _REBALANCING_SECONDS, lambda: self._has_joined(second))
            self._end(second, then)
            if works and then in ("stop", "crash") and not (self.obstacle or self._is_cancelled):
                self._rebalance_during_work(self._supervisor.main)
        self._is_under_way = self._supervisor.is_stopped  # Then the test has cut it short.

    def _end(self, second: Instance, then: str) -> None:
        if self._is_cancelled or second.status() is not None:
            return
        if then == "crash":
            self._supervisor.note(second, "was killed")
            second.kill()
        elif then == "stop":
            self._supervisor.note(second, "got SIGTERM")
            second.terminate(GRACE_SECONDS)
            self._wait(second, GRACE_SECONDS)
        self._supervisor.status()

    def _rebalance_during_work(self, first: Instance) -> None:
        """Give the first instance records just before a heartbeat tells it of the rebalance."""
        heartbeat = self._set("hold", "Heartbeat", first)
        self._wait(first, _REBALANCING_SECONDS, lambda: heartbeat.fired or self._is_stable())
        records = self._set("delay_response", "Fetch", first, delay=0, from_records=True)
        self._empty.end()
        self._slow.end()
        if heartbeat.fired:
            self._has_hit_work = self._wait(first, _WORKING_SECONDS, lambda: records.fired)

    def _is_stable(self) -> bool:
        return all(group.state != "PreparingRebalance" for group in self._described())

    def _allow_one_record(self, instance: Instance) -> None:
        """Leave the rest of its partitions for the first instance, which gets them back."""
        for member in self._supervisor.main.memberships()[-1:]:
            committed = requests.group_offsets.read(self._target.admin(), member.name)
            for topic in {topic for topic, _ in committed} or member.topics:
                fields = {"topic": topic, "from_records": True}
                self._set("shorten_fetch", "Fetch", instance, records=1, times=1, **fields)
                self._set("shorten_fetch", "Fetch", instance, records=0, skip=1, **fields)

    def _slow_down(self, instance: Instance) -> Fault:
        return self._set("delay_response", "Fetch", instance, delay=_FETCH_SECONDS)

    def _set(self, effect: str, request: str, instance: Instance, **fields: object) -> Fault:
        row = {"api": request_kind(request).key, "process_group": instance.pid, **fields}
        table = self._target.fault_table
        fault = table.add(effect, f"add_instance(): {effect} for process {instance.pid}", row)
        self._faults.callback(fault.end)
        return fault

    def _described(self) -> list[GroupDescription]:
        return [requests.groups.describe(self._target.admin(), name) for name in self._groups]

    def _has_joined(self, instance: Instance) -> bool:
        own = {fact.member for fact in instance.memberships()}
        stable = (group for group in self._described() if group.state == "Stable")
        return any(member.id in own for group in stable for member in group.members)

    def _wait(self, living: Instance, seconds: float, until: Callable[[], object] = bool) -> bool:
        for _ in attempts(monotonic() + seconds, longest=_FETCH_SECONDS):
            if self._is_cancelled or living.status() is not None:
                break
            if until():
                return True
        return False
