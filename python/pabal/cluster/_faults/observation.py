"""What the clients of one cluster do during the body of a test."""

from collections.abc import Iterator
from contextlib import suppress

from pabal import errors
from pabal._base.real_time import since_1970
from pabal._client import requests as _requests
from pabal.cluster._faults.requests import TracedRequest, trace_requests
from pabal.cluster._faults.roles import JOINS
from pabal.cluster._faults.target import FaultTarget

__all__ = ["Observation"]

_JOIN_OF_TYPE = dict(zip(("classic", "consumer"), JOINS, strict=True))


class Observation:
    """Begins when it is created. The members that exist by then appear as if they just joined."""

    def __init__(self, target: FaultTarget) -> None:
        self._target = target
        self._table = target.fault_table
        self._table.file.identify_processes()
        self._start, self._start_time = self._table.file.log_end(), since_1970()
        self._first_fact = self._table.file.facts_end()
        self._joins = list(self._present_members())
        # With a new row, brokers note the test's looks anew, and identify each client at once.
        self._row = self._table.file.add("", "an observation", [{}])

    def end(self) -> tuple[list[TracedRequest], bool]:
        """Return the requests, and whether the log still has all. A join names its subscription."""
        self._table.file.remove(self._row)
        requests, is_complete = trace_requests(self._table.file, self._start, with_waiting=True)
        own = (request for request in requests if not self._is_left_over(request))
        return [*self._joins, *map(self._with_topics, own)], is_complete

    def inspections(self) -> list[tuple[float, str]]:
        """When the test has begun to read each topic through its handle."""
        facts = self._table.clients.of_handles(self._first_fact)
        return [(fact.time, fact.name) for fact in facts if fact.kind == "inspected"]

    def _is_left_over(self, request: TracedRequest) -> bool:
        """Whether it is an earlier fetch that got nothing, such as the last of the previous run."""
        is_earlier = request.time < self._start_time
        return request.name == "Fetch" and is_earlier and not request.delivered

    def _with_topics(self, request: TracedRequest) -> TracedRequest:
        topics = request.delivered  # A fetch in a session need not name them.
        if request.name in JOINS and request.group:
            members = self._table.clients.members(request.group, ())
            topics = tuple(topic for member in members for topic in member.topics)
        named = request._replace(topics=tuple(dict.fromkeys((*request.topics, *topics))))
        vars(named).update(vars(request))
        return named

    def _present_members(self) -> Iterator[TracedRequest]:
        known = self._table.clients.held(lambda fact: fact.kind == "member")
        facts = {fact.member: fact for fact in known}
        if not facts or not any(broker.is_running for broker in self._target.brokers):
            return
        for listed in _requests.groups.list_all(self._target.admin()):
            if listed.state == "Empty" or listed.type not in _JOIN_OF_TYPE:
                continue
            with suppress(errors.GroupIdNotFoundError):
                group = _requests.groups.describe(self._target.admin(), listed.id)
                for fact in (facts[member.id] for member in group.members if member.id in facts):
                    join = TracedRequest(
                        _JOIN_OF_TYPE[listed.type], 0, since_1970(), 0.0, group.coordinator,
                        fact.client_id, tuple(fact.topics), (group.id,), None, {}, 0, False, None,
                        None,
                    )  # fmt: skip
                    join.process = fact.process
                    yield join
