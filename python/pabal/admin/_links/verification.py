"""Compares the topics of a link, their groups and their access rules with the source itself."""

from collections.abc import Callable, Collection, Iterator, Mapping
from dataclasses import replace

from pabal import _core
from pabal._base.arguments import LOG_END
from pabal._base.display import progress_line
from pabal._base.real_time import monotonic
from pabal._client import requests
from pabal._client.requests.offsets import Span
from pabal._protocol.descriptions import ConfigEntry
from pabal._protocol.partitions import TopicPartition
from pabal.admin._links.broker_status import (
    COPY_STATES,
    Survey,
    has_deleted_fail_over,
    name_of,
    survey,
)
from pabal.admin._links.coverage import Coverage
from pabal.admin._links.inventory import read_access, read_inventory
from pabal.admin._links.lag import await_sync
from pabal.admin._links.log_comparison import LogComparison
from pabal.admin._links.reports import Verification
from pabal.admin._links.session import LinkError, Session, listed
from pabal.admin._links.switch import Note, Problem, Remark, texts_of
from pabal.admin._links.truncation import Cut
from pabal.errors import GroupAuthorizationFailedError, GroupIdNotFoundError

__all__ = ["verify"]

Offsets = dict[str, dict[TopicPartition, int]]  # By group.

_OWN = "pabal.link.own"  # A copy with this setting has its own retention.
_RETENTION = ("retention.bytes", "retention.ms")
_CONTENT_SETTINGS = {"cleanup.policy", *_RETENTION}  # Compared even where they are defaults.
# No link copies settings that begin like these (`is_local_setting` in cpp/metadata/links.cc).
_LOCAL_SETTINGS = (
    *("pabal.link", "min.insync.replicas", "unclean.leader.election.enable", "remote."),
    *("local.retention.", "leader.replication.throttled", "follower.replication.throttled"),
)


def verify(
    here: Session, source: Session, link: str, chosen: Collection[str] | None
) -> Verification:
    """Compare what the source has at the call, while it may go on writing."""
    comparison = _Comparison(here, source, link, chosen)
    remarks = list(comparison.remarks())
    return Verification(
        link,
        tuple(comparison.topics),
        comparison.record_count,
        tuple(comparison.groups),
        texts_of(remarks, Problem),
        texts_of(remarks, Note),
    )


class _Comparison:
    """The copy must have what the source had before the wait, and only what it has afterwards."""

    def __init__(
        self, here: Session, source: Session, link: str, chosen: Collection[str] | None
    ) -> None:
        self._here = here
        self._source = source
        self._link = link
        self._chosen = chosen
        self._settings = here.link(link)
        self._found = Survey()
        self._copies: set[str] = set()
        self._queues: set[str] = set()
        self.topics: list[str] = []
        self.groups: list[str] = []
        self.record_count = 0

    def remarks(self) -> Iterator[Remark]:
        self._look()
        offsets_before, spans_before = self._offsets(self._source), self._spans(self._source)
        yield from self._catch_up()
        yield from (Problem(text) for text in self._look())
        offsets, spans = self._offsets(self._here), self._spans(self._here)
        offsets_after, spans_after = self._offsets(self._source), self._spans(self._source)

        yield from self._of_groups(offsets_before, offsets, offsets_after, spans)
        yield from self._of_coverage()
        theirs, ours = (
            requests.configs.describe_each(side.admin, "topic", self.topics).all()
            for side in (self._source, self._here)
        )
        for topic in sorted(self._copies):
            yield from _of_settings(topic, theirs[topic], ours[topic])
        ranges: dict[TopicPartition, Cut] = {}
        for partition in sorted(spans.keys() | spans_after.keys()):
            before = spans_before.get(partition, Span(0, 0))
            yield from self._of_bounds(
                partition, before, spans.get(partition), spans_after.get(partition), ranges
            )
        compacted = {
            topic
            for topic, settings in (*theirs.items(), *ours.items())
            if "compact" in (settings["cleanup.policy"].value or "")
        }
        yield from self._of_records(ranges, {*compacted, *self._found.compacted})

    def _look(self) -> list[str]:
        """Find the topics that both clusters have, and describe the others."""
        self._found = survey(self._here)
        linked = self._found.topics_of(self._link, (*COPY_STATES, "failed-over"))
        linked = [one for one in linked if self._chosen is None or one in self._chosen]
        theirs, ours = self._source.admin.topic_ids(), self._here.admin.topic_ids()
        self.topics = [one for one in linked if one in theirs and theirs[one] == ours.get(one)]
        self._copies = {*self._found.topics_of(self._link, COPY_STATES)} & {*self.topics}
        return [
            f"topic {one}: the source has {'another topic' if one in theirs else 'no topic'} of "
            "that name"
            for one in sorted({*linked} - {*self.topics})
        ]

    def _catch_up(self) -> Iterator[Remark]:
        if self._settings.get("paused") == "true":
            if self._copies:
                yield Note("the link is paused")
            return
        try:
            await_sync(self._here, self._link, self._chosen)
        except (LinkError, TimeoutError) as error:
            yield Problem(str(error))
        for side in (self._here, self._source):
            side.deadline = monotonic() + side.timeout

    def _spans(self, side: Session) -> dict[TopicPartition, Span]:
        described = requests.topics.describe_each(side.admin, self.topics).all()
        partitions = [
            TopicPartition(name, index)
            for name, topic in described.items()
            for index in range(len(topic.partitions))
        ]
        return requests.offsets.spans(side.admin, partitions).all()

    def _offsets(self, side: Session) -> Offsets:
        """The offsets in the copied topics of the groups that the link copies."""
        if not (pattern := self._settings.get("groups")) or not self._copies:
            return {}
        listings = requests.groups.list_all(side.admin)
        kinds = {
            one.id: one.type for one in listings if _core.matches_topic_pattern(pattern, one.id)
        }
        self._queues |= {group for group, kind in kinds.items() if kind == "share"}
        # The brokers report a group that is forbidden to the link.
        stored = requests.group_offsets.read_each(
            side.admin, kinds, GroupIdNotFoundError, GroupAuthorizationFailedError
        )
        return {
            group: {one: at for one, at in offsets.items() if one.topic in self._copies}
            for group, offsets in stored.items()
        }

    def _of_groups(
        self, before: Offsets, here: Offsets, after: Offsets, spans: Mapping[TopicPartition, Span]
    ) -> Iterator[Remark]:
        self.groups = sorted(group for group in before if before[group] and group in after)
        for group in self.groups:
            unequal = []
            for one in sorted(before[group].keys() & after[group].keys() & spans.keys()):
                ours, theirs = here.get(group, {}).get(one), (before[group][one], after[group][one])
                # A copied offset does not lie beyond the end of the copy, and the start offset of
                # a queue may have passed jobs that are finished at the source.
                most = spans[one].end if group in self._queues else max(theirs)
                if ours is None or not min(*theirs, spans[one].end) <= ours <= most:
                    text = "no offset" if ours is None else f"offset {ours}"
                    unequal.append(f"{text} in {name_of(one)} here and {theirs[1]} at the source")
            if unequal:
                yield Problem(f"group {group} has {listed(unequal)}")

    def _of_coverage(self) -> Iterator[Remark]:
        inventory = read_inventory(self._here.admin, self._link, self._here.left)
        if not inventory.is_fresh:
            yield Problem("the brokers do not reach the source")
        # The operator may have more rights at the source than the link's user.
        here, source = self._here.admin, self._source.admin
        inventory = replace(inventory, access=read_access(source))
        yield from Coverage(
            here, self._link, self._settings, self._found, inventory, self._chosen, source
        ).remarks()

    def _of_bounds(
        self,
        partition: TopicPartition,
        before: Span,
        here: Span | None,
        after: Span | None,
        ranges: dict[TopicPartition, Cut],
    ) -> Iterator[Remark]:
        """Compare where the logs start and end, and add what both have to ``ranges``."""
        name, is_copy = name_of(partition), partition.topic in self._copies
        if here is None or after is None:
            if here is None or is_copy:
                yield Problem(f"{name}: {'this cluster' if after else 'the source'} lacks it")
            return
        end = here.end
        if not is_copy:
            # What this cluster has written since the fail-over differs on purpose.
            entry = self._found.partitions.get(partition)
            if entry is None or has_deleted_fail_over(entry):
                yield Note(f"{name}: it is not compared, because its copied records are deleted")
                return
            end = entry["copied.end"]
        ends = f"{'the copy ends' if is_copy else 'it failed over'} at offset {end}"
        is_behind = end < before.end and (is_copy or not self._is_reversed(partition.topic))
        if is_behind or (is_copy and end > after.end):
            yield Problem(f"{name}: {ends}, the source at {after.end}")
        if here.start > after.start:
            is_own = not is_copy or _OWN in self._here.topic_settings(partition.topic)
            text = f"{name}: the log starts at offset {here.start}, the source's at {after.start}"
            yield Note(text) if is_own else Problem(text)
        ranges[partition] = Cut(max(here.start, after.start), min(end, after.end))

    def _is_reversed(self, topic: str) -> bool:
        return self._source.topic_settings(topic).get("pabal.link.state") in COPY_STATES

    def _of_records(
        self, ranges: Mapping[TopicPartition, Cut], compacted: Collection[str]
    ) -> Iterator[Remark]:
        ranges = {one: cut for one, cut in ranges.items() if cut.start < cut.end}
        theirs, ours = (
            requests.offsets.at(side.admin, ranges, LOG_END, committed=True).all()
            for side in (self._source, self._here)
        )
        total, done = sum(cut.end - cut.start for cut in ranges.values()), 0
        with progress_line() as show:

            def progress_in(partition: TopicPartition, base: int) -> Callable[[int], None]:
                return lambda at: show((base + at) / total, f"comparing {name_of(partition)}")

            for one, cut in ranges.items():
                progress = progress_in(one, done - cut.start)
                progress(cut.start)
                logs = LogComparison(
                    self._source, self._here, one, cut, one.topic in compacted, progress
                )
                differences = logs.differences(stable=min(theirs[one], ours[one]))
                yield from (Problem(f"{name_of(one)}: {text}") for text in differences)
                self.record_count += logs.record_count
                done += cut.end - cut.start


def _of_settings(
    topic: str, theirs: Mapping[str, ConfigEntry], ours: Mapping[str, ConfigEntry]
) -> Iterator[Remark]:
    names = {key for side in (theirs, ours) for key in side if side[key].source == "topic"}
    own = _RETENTION if _OWN in ours else ()
    for name in sorted((names | _CONTENT_SETTINGS) & theirs.keys()):
        if name.startswith(_LOCAL_SETTINGS):
            continue
        if name not in ours:
            yield Note(f"topic {topic}: pabal does not support its setting {name}")
        elif (value := ours[name].value) != theirs[name].value:
            text = f"topic {topic}: {name} is {value} here, {theirs[name].value} at the source"
            yield Note(text) if name in own else Problem(text)
