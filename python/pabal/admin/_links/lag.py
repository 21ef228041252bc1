"""Tells from the brokers' answers how far a link is behind, and waits until it is not."""

from collections import defaultdict
from collections.abc import Collection, Iterable, Iterator

from pabal._base.display import progress_line
from pabal._base.real_time import attempts, monotonic
from pabal._protocol.partitions import TopicPartition
from pabal.admin._links.broker_status import COPY_STATES, Entry, Survey, date_of, name_of, survey
from pabal.admin._links.reports import Lag, PartitionLag
from pabal.admin._links.session import LinkError, Session, listed

__all__ = [
    "await_groups",
    "await_sync",
    "fresh_survey",
    "partition_lags",
    "problems_of",
    "why_stopped",
]


def why_stopped(entry: Entry) -> str:
    """Why a partition has stopped, with both sides and the way out; empty if it has not."""
    if not (stop := entry.text("stop")):
        return ""
    offset, end = entry["stop.offset"], entry["end"]
    return {
        "diverged": f"the copy ends at offset {end}, but the source has other records or none from "
        f"{offset} on; resume with truncate to cut the copy there",
        "gap": f"the copy ends at offset {end}, but the source has deleted all before {offset}; "
        "resume with skip to go on there",
        "compacted": f"the copy has stayed at offset {end} for longer than delete.retention.ms, so "
        "it may keep keys that the source has deleted; resume with truncate to copy the topic "
        "again, or with skip to accept that",
    }[stop]


def fresh_survey(session: Session, link: str, patience: float) -> tuple[Survey, float]:
    """Survey until the brokers have heard from the source, and return since when that counts."""
    began = monotonic()
    found = survey(session)
    # The first survey only sets the brokers going, and with many partitions each takes long.
    for _ in attempts(began + patience * max(1, 5 * (monotonic() - began)), 0.002, 0.05):
        found = survey(session)
        copies = [entry for _, entry in found.of(found.topics_of(link, COPY_STATES)) if entry]
        is_fresh = all(one.is_after("listed", began) or one.text("problem") for one in copies)
        if is_fresh and found.has_checked(link, began):
            break
    return found, began


def partition_lags(
    found: Survey, link: str, topics: Collection[str], began: float
) -> Iterator[PartitionLag]:
    """The lag is exact where the source has answered after ``began``."""
    findings = found.findings.get(link, ())
    stuck = {one.name for one in findings if (one.subject, one.kind) == ("topic", "problem")}
    for partition, entry in found.of(topics):
        if entry is None:
            lag = Lag(0, 0, 0.0, False, None)
            yield PartitionLag(*partition, "offline", None, None, lag, "no leader answers")
            continue
        state, end, source_end = entry.text("state"), entry["committed"], entry.number("source.end")
        if state not in COPY_STATES:
            yield PartitionLag(*partition, state, end, None, Lag(0, 0, 0.0, True, None), "")
            continue
        stop, time = why_stopped(entry), entry.time("listed")
        is_exact = entry.is_after("listed", began) and entry.text("stop") != "diverged"
        records = max((source_end or 0) - end, 0)
        lag = Lag(
            records,
            entry["lag.bytes"],
            0.0 if is_exact and not records else entry["lag.ms"] / 1000,
            is_exact,
            None if time is None else date_of(time),
        )
        problem = stop or entry.text("problem")
        state = "stopped" if stop or partition.topic in stuck else state
        yield PartitionLag(*partition, state, end, source_end, lag, problem)


def problems_of(found: Survey, link: str, partitions: Iterable[PartitionLag]) -> list[str]:
    """The problems of the source, of topics and groups, and of partitions, each once."""
    problems = [f"the source: {why}" for one in found.sources(link) if (why := one.text("problem"))]
    problems += [str(one) for one in found.findings.get(link, ()) if one.kind == "problem"]
    names: dict[str, list[str]] = defaultdict(list)
    for one in partitions:
        if one.problem:
            names[one.problem].append(f"{one.topic}-{one.partition}")
    problems += [f"{listed(names[problem], ', ')}: {problem}" for problem in names]
    return list(dict.fromkeys(problems))


class _Sync:
    """Remembers where the source ended when the wait began."""

    def __init__(self, session: Session, link: str, topics: Collection[str] | None) -> None:
        self._session = session
        self._link = link
        self._topics = topics
        self._began = monotonic()
        self._ends: dict[TopicPartition, int] = {}
        self._pending: set[str] = set()
        self.found = Survey()
        self.behind = 0

    def topics_missing(self) -> list[str]:
        self.found = survey(self._session)
        reasons = self._unchecked("topic", self._began)
        copies = self.found.topics_of(self._link, COPY_STATES)
        self.behind = 0
        for partition, entry in self.found.of([one for one in copies if self._concerns(one)]):
            if reason := self._why_behind(partition, entry):
                reasons.append(f"{name_of(partition)} {reason}")
        return reasons

    def groups_missing(self, moment: float) -> list[str]:
        self.found = survey(self._session)
        reasons = self._unchecked("group", moment)
        if not self.found.has_checked(self._link, moment):
            return reasons
        # Groups that keep committing in transactions are not all at rest at the same time.
        findings = self.found.findings.get(self._link, ())
        now = {one.name: one for one in findings if (one.subject, one.kind) == ("group", "pending")}
        self._pending = now.keys() & (self._pending or now)
        return [str(now[name]) for name in sorted(self._pending)]

    def await_groups(self) -> None:
        if self._session.link(self._link).get("groups"):
            moment = monotonic()
            what = f"link {self._link} did not copy the groups"
            self._session.wait(what, lambda: self.groups_missing(moment))

    def _concerns(self, topic: str) -> bool:
        return self._topics is None or topic in self._topics

    def _unchecked(self, subject: str, moment: float) -> list[str]:
        sources = [one for one in self.found.sources(self._link) if one.text("problem")]
        for source in sources:
            if source.text("lasting") == "true" and source.is_after("failed", self._began):
                raise LinkError(f"link {self._link} cannot go on: {source.text('problem')}")
        if not self.found.has_checked(self._link, moment):
            return [
                f"the source: {sources[0].text('problem')}"
                if sources
                else "the source does not answer"
            ]
        findings = [
            one
            for one in self.found.findings.get(self._link, ())
            if one.subject == subject and (subject == "group" or self._concerns(one.name))
        ]
        if problems := [str(one) for one in findings if one.kind == "problem"]:
            raise LinkError(f"link {self._link} cannot copy {listed(problems)}")
        return [str(one) for one in findings if one.kind == "pending"]

    def _why_behind(self, partition: TopicPartition, entry: Entry | None) -> str:
        if entry is None or entry.text("state") not in COPY_STATES:
            return "has no leader here"
        problem = f" ({why})" if (why := entry.text("problem")) else ""
        if not entry.is_after("listed", self._began):
            return f"has not heard from the source{problem}"
        if stop := why_stopped(entry):
            raise LinkError(f"{name_of(partition)} has stopped: {stop}")
        end = self._ends[partition] = min(entry["source.end"], self._ends.get(partition, 2**63))
        behind = max(end - entry["committed"], 0)
        self.behind += behind
        if behind:
            return f"is {behind:,} behind{problem}"
        return (
            ""
            if entry.text("agreed") == "true"
            else f"is not compared with the source yet{problem}"
        )


def await_sync(session: Session, link: str, topics: Collection[str] | None = None) -> Survey:
    """Wait until the copies have what the source had at the call, and then the group offsets."""
    sync = _Sync(session, link, topics)
    most = 0
    with progress_line() as show:

        def missing() -> list[str]:
            nonlocal most
            reasons = sync.topics_missing()
            paused = sync.found.topics_of(link, ["paused"])
            if paused := [one for one in paused if topics is None or one in topics]:
                raise LinkError(f"link {link} has paused {listed(paused, ', ')}: resume it first")
            most = max(most, sync.behind)
            show(1 - sync.behind / max(most, 1), f"{sync.behind:,} records behind")
            return reasons

        session.wait(f"link {link} was not in sync", missing)
    sync.await_groups()
    return sync.found


def await_groups(session: Session, link: str) -> None:
    """Wait until the group offsets that the source has now are copied, up to the copies' ends."""
    _Sync(session, link, None).await_groups()
