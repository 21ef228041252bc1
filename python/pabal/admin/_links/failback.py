"""Makes the old source of topics that have failed over the copy of their new home."""

import os
from collections.abc import Collection, Iterator
from contextlib import ExitStack
from dataclasses import dataclass, replace

from pabal._base.arguments import LOG_END, LOG_START
from pabal._base.real_time import since_1970
from pabal._client import requests
from pabal._client.requests.kafka_nodes import why_mixed
from pabal._protocol.partitions import TopicPartition
from pabal._protocol.records import Record
from pabal.admin._links import memos
from pabal.admin._links.access import inherited
from pabal.admin._links.broker_status import (
    COPY_STATES,
    STATE,
    Survey,
    await_state,
    has_deleted_fail_over,
    name_of,
    survey,
)
from pabal.admin._links.creation import change_link, either, is_wanted, new_link
from pabal.admin._links.programs import forget_positions
from pabal.admin._links.readers import programs_beyond
from pabal.admin._links.reports import LostRecords
from pabal.admin._links.resumption import (
    Allowed,
    check_all_run,
    copy_again,
    end_stops,
    finish_renewal,
)
from pabal.admin._links.session import LinkError, Session, listed
from pabal.admin._links.switching import abort_transactions, await_transactions, sealed
from pabal.admin._links.truncation import Cut, lost_by, read, refuse_loss, rewinds, save, settle
from pabal.errors import UnknownTopicOrPartitionError

__all__ = ["WayBack"]

_LOSS = "the old source has {} that this cluster lacks"


@dataclass
class WayBack:
    """``home`` has the link whose ``topics`` have failed over; ``old`` is its source."""

    home: Session
    old: Session
    link: str
    topics: Collection[str]
    is_all: bool

    def __post_init__(self) -> None:
        self._settings = self.home.link(self.link)
        self._at_home = await_state(self.home, self.topics, "failed-over", is_idle=False)
        at_old = survey(self.old)
        self._is_pabal = at_old.is_pabal
        # An interrupted run has turned some topics already, and others may be deleted there.
        copies = {name: one.link for name, one in at_old.topics.items() if one.state in COPY_STATES}
        self._turned = [topic for topic in self.topics if topic in copies]
        links = self.old.links()
        for topic in self._turned:
            if links[copies[topic]].get("cluster.id") != self.home.cluster_id:
                raise LinkError(
                    f"at the old source, link {copies[topic]} copies {topic} from elsewhere"
                )
        self._kept = [one for one in self.topics if one not in copies and self._is_original(one)]
        self._promoted = {
            name for name, one in at_old.topics.items() if one.successor == self.home.cluster_id
        }
        self._stranded = [one for one in self._never_copied() if one not in copies]

    def _never_copied(self) -> list[str]:
        """The old source's topics that the link would have copied, had it gone on."""
        here = set(self.home.admin.topic_ids().values())
        return [
            name
            for name, topic_id in (self.old.admin.topic_ids().items() if self.is_all else ())
            if topic_id not in here
            and f"deleted.{name}" not in self._settings
            and is_wanted(self._settings, name)
        ]

    def _is_original(self, topic: str) -> bool:
        try:
            there = requests.topics.describe(self.old.admin, topic)
        except UnknownTopicOrPartitionError:
            return False
        here = self._at_home.topics[topic]
        if there.id != requests.topics.describe(self.home.admin, topic).id:
            raise LinkError(f"the old source has another topic {topic} now: delete it there")
        if len(there.partitions) > here.partitions:
            raise LinkError(
                f"topic {topic} has {len(there.partitions)} partitions at the old source and "
                f"{here.partitions} here: add the missing ones here"
            )
        return True

    def _offsets(self, topics: Collection[str], which: int) -> dict[TopicPartition, int]:
        return {
            TopicPartition(topic, index): offset
            for topic in topics
            for index, offset in requests.offsets.of_topic(self.old.admin, topic, which).items()
        }

    def _cuts(self, ends: dict[TopicPartition, int]) -> dict[TopicPartition, Cut]:
        cuts = {}
        for partition, end in ends.items():
            entry = self._at_home.partitions[partition]
            if not has_deleted_fail_over(entry):
                cuts[partition] = Cut(entry["copied.end"], end)
            else:
                cuts[partition] = Cut(end if partition.topic in self._promoted else 0, end)
        return cuts

    def notes(self) -> tuple[str, ...]:
        """What the lost records do not tell."""
        cuts = self._cuts(self._offsets(self._kept, LOG_END))
        cuts = {one: cut for one, cut in cuts.items() if cut.start < cut.end}
        starts = self._offsets({one.topic for one in cuts}, LOG_START)
        notes = [
            f"topic {one} was never copied; it stays at the old source" for one in self._stranded
        ]
        for one, cut in cuts.items():
            if has_deleted_fail_over(self._at_home.partitions[one]):
                notes.append(f"{name_of(one)} has deleted its fail-over, so all old records count")
            elif starts[one] > cut.start:
                notes.append(
                    f"the old source has already deleted the lost offsets {cut.start} to "
                    f"{starts[one] - 1} of {name_of(one)}"
                )
        return (*notes, *programs_beyond(self.old, cuts, self._at_home.topics))

    def _all_lost(self, cuts: dict[TopicPartition, Cut]) -> dict[TopicPartition, Iterator[Record]]:
        lost = {one: lost_by(self.old, one, cut, stable=cut.end) for one, cut in cuts.items()}
        if stranded := list(self._offsets(self._stranded, LOG_END)):
            for partition, end in self.old.consumer.end_offsets(*stranded).items():
                lost[partition] = read(self.old, partition, Cut(0, end))
        return lost

    def lost_records(self) -> dict[TopicPartition, Iterator[Record]]:
        """The lost records of each partition. Nothing is changed."""
        cuts = self._cuts(self._offsets(self._kept, LOG_END))
        stable = self.old.consumer.end_offsets(*cuts) if cuts else {}
        if blocked := [name_of(one) for one in stable if stable[one] < cuts[one].end]:
            raise LinkError(
                f"the old source still has open transactions in {listed(blocked, ', ')}; a reverse "
                "that saves or discards the lost records aborts them"
            )
        return self._all_lost(cuts)

    def take(
        self,
        name: str | None,
        home: dict[str, str],
        save_to: str | os.PathLike[str] | None,
        *,
        may_lose: bool,
    ) -> tuple[str, LostRecords]:
        """Turn the topics, and return the old source's link, which gets the settings ``home``."""
        if not self._is_pabal:
            raise LinkError("the old source is not a pabal cluster, so it cannot become a copy")
        if refusal := why_mixed(self.old.admin, "a link to the old source"):
            raise LinkError(refusal)
        self._check_epochs()
        if not may_lose:
            refuse_loss(save(self.lost_records(), None), _LOSS)
        with ExitStack() as stack:
            name = self._link_back(name, home, stack)
            found = stack.enter_context(sealed(self.old, self._kept))
            if may_lose:
                abort_transactions(self.old, found, self._kept)
            found = await_transactions(self.old, self._kept)
            ends = {one: entry["end"] for one, entry in found.of(self._kept) if entry}
            cuts = self._cuts(ends)
            cuts_to_make = {one: cut for one, cut in cuts.items() if cut.start < cut.end}
            again = self._outdated(found, cuts_to_make)
            back = rewinds(self.old, cuts, again)
            if again:
                check_all_run(self.old)
            lost = replace(
                save(self._all_lost(cuts), save_to), rewound=tuple(back), notes=self.notes()
            )
            if not may_lose:
                refuse_loss(lost, _LOSS)
        # From here on the old source stays sealed or becomes a copy, whatever happens.
        moved = self._at_home.topics_of(self.link, ["failed-over"])
        programs = forget_positions(self.old, self._kept, moved) if cuts_to_make else set[str]()
        for group in back.keys() - programs:
            requests.group_offsets.write(self.old.admin, group, back[group])
        allowed = Allowed(
            cutting=may_lose, copying_again=True, skipping=True, keeping_deleted_keys=False
        )
        return name, lost + self._turn(name, cuts_to_make, again, allowed, save_to)

    def _outdated(self, found: Survey, cuts: Collection[TopicPartition]) -> set[str]:
        """The topics that these cuts would not make equal to their new home."""
        cut_topics = {one.topic for one in cuts}
        compacted = found.compacted | self._at_home.compacted
        # An empty log has no leader epoch by which its replicas could find the divergence.
        outdated = {
            one.topic
            for one, entry in found.of(cut_topics)
            if one in cuts and entry and entry["start"] == entry["end"]
        }
        for topic in self._kept:
            old, home = self.old.topic_settings(topic), self.home.topic_settings(topic)
            compacts = ["compact" in side["cleanup.policy"] for side in (old, home)]
            # What is cut off may have displaced earlier records, in any replica and up to the last
            # moment. And a copy notices missed tombstones only if it compacts as its source does.
            is_alike = all(compacts) and old["delete.retention.ms"] == home["delete.retention.ms"]
            if (any(compacts) or topic in compacted) and (topic in cut_topics or not is_alike):
                outdated.add(topic)
        return outdated | {topic for topic in self._kept if self._starts_late(found, topic)}

    def _starts_late(self, found: Survey, topic: str) -> bool:
        """Whether the old source has deleted records that the new home is not about to delete."""
        starts = {
            one.partition: entry["start"]
            for one, entry in found.of([topic])
            if entry and entry["start"] > self._at_home.partitions[one]["start"]
        }
        if not starts:
            return False
        settings = self.home.topic_settings(topic)
        retention = int(settings["retention.ms"])
        expires = retention >= 0 and "delete" in settings["cleanup.policy"]
        oldest = max(int(since_1970() * 1000) - retention, 0) if expires else LOG_START
        needed = requests.offsets.of_topic(self.home.admin, topic, oldest).items()
        return any(0 <= offset < starts.get(index, 0) for index, offset in needed)

    def _turn(
        self,
        link: str,
        cuts: dict[TopicPartition, Cut],
        again: Collection[str],
        allowed: Allowed,
        save_to: str | os.PathLike[str] | None,
    ) -> LostRecords:
        """Make the sealed topics copies."""
        # The link remembers a deleted topic by its name, which a new topic may have taken.
        known = self.old.link(link)
        if stale := [key for topic in self._kept if (key := f"deleted.{topic}") in known]:
            self.old.alter_link(link, dict.fromkeys(stale))
        acls = inherited(self._settings, self.old, known)
        self.old.alter_link(link, {"cluster.id": self.home.cluster_id, "paused": None, **acls})
        memos.update(self.home, self.link, memos.PROMOTED, remove=self.topics)
        turn = {"pabal.link": link, STATE: "copying"}
        self.old.alter_topics(dict.fromkeys(self._kept, turn), self._at_home.sizes)
        topics, settings = {*self._kept, *self._turned}, self.old.link(link)
        # An interrupted run may have deleted a topic to copy it anew.
        if deleted := [one for one in {*self.topics} - topics if f"deleted.{one}" in settings]:
            copy_again(self.old, link, deleted)
        finish_renewal(self.old, link)
        # Outdated topics are compared too: after an unclean election, they differ before the cut.
        found = settle(self.old, topics, {one: cuts[one] for one in cuts if one.topic not in again})
        # The old source's retention went on until now.
        late = {topic for topic in topics if self._starts_late(found, topic)}
        rewinds(self.old, {}, late)  # Refuses while groups read the topics.
        outdated = {
            one: cuts[one].start if one in cuts else entry["end"]
            for one, entry in found.of({*again, *late})
            if entry
        }
        return end_stops(self.old, link, found, sorted(topics), allowed, save_to, outdated=outdated)

    def _check_epochs(self) -> None:
        """Replicas tell the two histories apart by their leader epochs."""
        for topic in self._kept:
            epochs = [
                one.leader_epoch
                for one in requests.topics.describe(self.old.admin, topic).partitions
            ]
            if max(epochs) >= (self._at_home.topics[topic].epoch or 0):
                raise LinkError(
                    f"the leader epochs of topic {topic} at the old source have passed those "
                    "of the fail-over: save what you need of it there, delete it, and reverse again"
                )

    def _link_back(self, name: str | None, home: dict[str, str], stack: ExitStack) -> str:
        """Find or create the old source's link to this cluster."""
        patterns = {key: self._settings.get(key) for key in ("topics", "groups")}
        links = self.old.links()
        for known, settings in links.items():
            if name in {None, known} and settings.get("cluster.id") == self.home.cluster_id:
                own = {key: either(settings.get(key), patterns[key]) for key in patterns}
                change_link(self.old, known, own, home)
                return known
        name = name or f"{self.link[:240]}-back"
        patterns["exclude"] = self._settings.get("exclude")
        patterns[memos.MINIMUM] = self._settings.get(memos.MINIMUM)
        stack.enter_context(new_link(self.old, name, {**home, **patterns}))
        return name
