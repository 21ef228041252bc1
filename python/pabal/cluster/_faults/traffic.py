"""The kinds of requests that the clients of a test send, and which of them faults have hit."""

import re
from collections.abc import Collection, Iterable, Mapping, Sequence
from dataclasses import dataclass

from pabal.cluster._faults.requests import TracedRequest
from pabal.cluster._faults.roles import Activity, Role, activities_of
from pabal.cluster._faults.steps import Step, step
from pabal.cluster._faults.target import is_selected

__all__ = ["Traffic", "groups_reading", "listed", "traffic_of"]

_SELECTED_BY = {
    "writing": "topic",
    "reading": "topic",
    "the group": "group",
    "the transactions of": "transactional_id",
    "the client": "client_id",
}


@dataclass(frozen=True, eq=False)
class Traffic:
    """The requests of one kind and activity, under names that hold in every run of the test.

    Attributes
    ----------
    client_id : str or None
        The sender, if a topic has several writers.
    requests : list of Request
        The requests of whichever run sent fewer of them.
    is_selectable : bool
        False if its name is so random that a fault would also hit a client with another role.
    """

    request: str
    activity: Activity
    client_id: str | None
    role: Role
    requests: list[TracedRequest]
    is_selectable: bool

    @property
    def has_records(self) -> bool:
        """Whether any of these fetches has returned records of the topic."""
        topics = {topic for fetch in self.requests for topic in fetch.delivered}
        return any(is_selected(topic, by=self.activity.name) for topic in topics)

    @property
    def is_unclear(self) -> bool:
        """Whether the sender may be the application as well as the test."""
        return self.role in ("unclear", "fragile")

    @property
    def _selection(self) -> dict[str, str | None]:
        return {"client_id": self.client_id, _SELECTED_BY[self.activity.kind]: self.activity.name}

    def names(self, topic: str) -> bool:
        """Whether any of these requests names a topic that a pattern selects."""
        return any(is_selected(name, by=topic) for sent in self.requests for name in sent.topics)

    def step(self, method: str, *arguments: object, **options: object) -> Step:
        """A fault on these requests."""
        return step(method, self.request, *arguments, **self._selection, **options)

    def is_hit_by(self, fault: Step) -> bool:
        """Whether a fault selects these requests."""
        return fault.arguments[:1] == (self.request,) and all(
            fault.option(name) == value for name, value in self._selection.items()
        )


def traffic_of(
    first: Sequence[TracedRequest], second: Sequence[TracedRequest], roles: Mapping[Activity, Role]
) -> list[Traffic]:
    """What two runs have in common, in a fixed order. ``roles`` are those of the first."""
    earlier, later = _by_activity(first), _by_activity(second)
    found = {}
    for request, activity in earlier:
        name = _pattern(activity.name, [one.name for _, one in later if one.kind == activity.kind])
        stable = Activity(activity.kind, name)
        runs = [
            [
                one
                for key, sent in run.items()
                if key[0] == request and _has(stable, key[1])
                for one in sent
            ]
            for run in (earlier, later)
        ]
        is_selectable = len({roles[one] for _, one in earlier if _has(stable, one)}) == 1
        for client in _writers(*runs) if request == "Produce" else [None]:
            own = ([one for one in run if is_selected(one.client_id, by=client)] for run in runs)
            if fewer := min(own, key=len):
                named = stable if is_selectable else activity
                found[named, request, client or ""] = Traffic(
                    request, named, client, roles[activity], fewer, is_selectable
                )
    return [found[key] for key in sorted(found)]


def groups_reading(topic: str, traffic: Iterable[Traffic]) -> set[str]:
    """The groups that read the topics of a pattern, other than spared ones."""
    return {
        sent.activity.name
        for sent in traffic
        if sent.activity.kind == "the group" and sent.is_selectable and sent.role != "spared"
        if sent.names(topic)
    }


def listed(traffic: Iterable[Traffic]) -> str:
    """The activities as text, such as ``writing bills, parcels; the group billing``."""
    activities = dict.fromkeys(one.activity for one in traffic)
    names = {kind: [one.name for one in activities if one.kind == kind] for kind in _SELECTED_BY}
    return "; ".join(f"{kind} {', '.join(own)}" for kind, own in names.items() if own)


def _by_activity(
    requests: Sequence[TracedRequest],
) -> dict[tuple[str, Activity], list[TracedRequest]]:
    grouped: dict[tuple[str, Activity], list[TracedRequest]] = {}
    for request in requests:
        for activity in activities_of(request):
            grouped.setdefault((request.name, activity), []).append(request)
    return grouped


def _has(pattern: Activity, activity: Activity) -> bool:
    return pattern.kind == activity.kind and is_selected(activity.name, by=pattern.name)


def _writers(
    first: Sequence[TracedRequest], second: Sequence[TracedRequest]
) -> Sequence[str | None]:
    later = {one.client_id for one in second}
    patterns = {_pattern(name, later) for name in {one.client_id for one in first}}
    return sorted(patterns) if len(patterns) > 1 else [None]


def _pattern(name: str, later: Collection[str]) -> str:
    """A name, or the prefix that its random successor has, too."""
    if name and name in later:
        return name
    starts = (name[:end] for end in range(len(name), 0, -1))
    shared = next((start for start in starts for one in later if one.startswith(start)), "")
    return re.sub(r"[0-9a-fA-F.]*$", "", shared) + "*"  # Random parts may begin alike.
