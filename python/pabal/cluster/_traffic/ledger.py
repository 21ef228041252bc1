"""Books each step of the traffic with its topic and its group."""

from collections import defaultdict, deque
from collections.abc import Collection, Iterable, Mapping, Sequence
from typing import Any, NamedTuple

from pabal.cluster._traffic.figures import Measurement, Place
from pabal.cluster._traffic.members import Connection, Member, Members, Sender
from pabal.cluster._traffic.progress import Reading
from pabal.cluster._traffic.results import Reader, Results, TopicTraffic
from pabal.cluster._traffic.writes import Run, Writes

__all__ = ["Ledger"]

_MOST_PARKED = 4096  # Fetches of one connection whose group is not known yet.


class _Fetch(NamedTuple):
    first: float
    last: float
    sender: Sender
    place: Place
    begin: int
    end: int


class Ledger:
    """The traffic of some topics and groups. Each kind of step has a method ``_on_KIND``.

    Parameters
    ----------
    begin, begin_since_1970 : float
        The beginning of the timeline, on the clock of the steps and on that of the records.
    topics : collection of str
        The topics to measure; if it is empty, all but the internal ones.
    groups : collection of str or None
        The groups to measure; by default those that have a member or commit.
    """

    def __init__(
        self,
        begin: float,
        begin_since_1970: float,
        topics: Collection[str],
        groups: Collection[str] | None,
    ) -> None:
        self._begin, self._begin_since_1970 = begin, begin_since_1970
        self._chosen_topics, self._chosen_groups = topics, groups
        self._topics: dict[str, TopicTraffic] = defaultdict(TopicTraffic)
        self._members = Members()
        self._active = set[str]()
        self._in_transaction: dict[str, dict[tuple[str, Place], int]] = defaultdict(dict)
        self._parked: dict[Connection, deque[_Fetch]] = {}
        # The groups and topics that parked fetches may belong to; those of closed connections too.
        self._suspects: dict[Connection | None, set[tuple[str, str]]] = defaultdict(set)

    def add_member(self, group: str, member: Member, places: Iterable[Place]) -> None:
        """Add a member that was there at the beginning."""
        known = self._members.find(group, member.key, member.client_id)
        known.process = member.process
        self._assign(0.0, known, list(places))

    def add_commit(self, group: str, place: Place, offset: int, end: int) -> None:
        """Add a group's offset and the log's end at the beginning, after all `add_member`."""
        topic = self._topics[place[0]]
        topic.partitions[place[1]].note_reached(end)
        topic.readings[group].commits.begin(place[1], offset)
        if group not in self._active:  # Members may have fetched further.
            topic.readings[group].fetches.begin(place[1], offset)

    def book(self, steps: Iterable[Sequence[Any]]) -> None:
        """Add steps, as `pabal._core.TrafficReader` returns them."""
        for kind, time, *details in steps:
            getattr(self, f"_on_{kind}")(self._since(time), *details)

    def measure(self, now: float, born: Mapping[Place, float]) -> Measurement:
        """Return the results so far. ``born`` has the time from which each partition existed."""
        unclear = set[tuple[str, str]]().union(*self._suspects.values())
        groups = self._active if self._chosen_groups is None else self._chosen_groups
        results = Results(now)
        for name, topic in sorted(self._topics.items()):
            if name in self._chosen_topics if self._chosen_topics else not name.startswith("__"):
                own = {index: time for (other, index), time in born.items() if other == name}
                readers = [
                    Reader(one, self._members.gaps(one, name, own, now), (one, name) not in unclear)
                    for one in sorted(topic.readings.keys() & groups)
                ]
                results.add(name, topic, own, readers)
        return results.measurement()

    # Records

    def _on_led(self, time: float, place: Place, epoch: int, start: int, end: int) -> None:
        topic = self._topics[place[0]]
        writes = topic.partitions[place[1]]
        if epoch == end == 0 and (writes.end > 0 or writes.epoch > 0):  # The topic is a new one.
            self._truncate(time, place, 0)
            topic.partitions[place[1]] = Writes()
        self._note_epoch(time, place, epoch, start)

    def _on_written(
        self, time: float, last: float, place: Place, epoch: int, start: int, *batch: int
    ) -> None:
        begin, end, first_stamp, last_stamp = batch
        topic = self._topics[place[0]]
        writes = topic.partitions[place[1]]
        if epoch > writes.epoch:
            self._note_epoch(time, place, epoch, start)
        sent = self._sent(first_stamp, time), self._sent(last_stamp, self._since(last))
        # A leader that is cut off goes on writing in its old epoch, and no reader sees that.
        if epoch == writes.epoch and writes.append(Run(begin, end, end - begin, *sorted(sent))):
            topic.written.add(time, end - begin)

    def _on_acknowledged(self, time: float, place: Place, epoch: int, begin: int, end: int) -> None:
        writes = self._topics[place[0]].partitions[place[1]]
        writes.acknowledge(epoch, Run(begin, end, end - begin, time, time))

    def _on_fetched(
        self, time: float, last: float, sender: Sender, place: Place, *offsets: int
    ) -> None:
        begin, end, high_watermark = offsets
        self._topics[place[0]].partitions[place[1]].note_reached(high_watermark)
        fetch, connection = _Fetch(time, self._since(last), sender, place, begin, end), sender[0]
        if (group := self._members.group_of(connection)) is None:
            self._parked.setdefault(connection, deque(maxlen=_MOST_PARKED)).append(fetch)
            self._unpark(connection)
        elif self._members.admit(sender, group, place):
            self._book_fetch(group, fetch)

    def _on_committed(
        self, time: float, sender: Sender, group: str, member_id: str, *commit: Any
    ) -> None:
        transactional_id, place, offset = commit
        if self._members.note_commit(self._hear(time, sender, group, member_id), place):
            self._unpark(*self._parked)
        if transactional_id:
            self._in_transaction[transactional_id][group, place] = offset
        else:
            self._book_commit(time, group, place, offset)

    def _on_transaction_ended(self, time: float, transactional_id: str, commits: bool) -> None:
        for (group, place), offset in self._in_transaction.pop(transactional_id, {}).items():
            if commits:
                self._book_commit(time, group, place, offset)

    def _since(self, time: float) -> float:
        return max(time - self._begin, 0.0)

    def _sent(self, timestamp: int, arrival: float) -> float:
        """A timestamp from outside the timeline is that of an event, and not of the sending."""
        sent = (timestamp + 0.5) / 1000 - self._begin_since_1970
        return max(sent, 0.0) if -0.001 <= sent <= arrival else arrival

    def _note_epoch(self, time: float, place: Place, epoch: int, start: int) -> None:
        writes = self._topics[place[0]].partitions[place[1]]
        # The first step may come from an epoch that began before the timeline.
        if epoch > writes.epoch >= 0 and start < writes.end:
            self._truncate(time, place, start)
        writes.note_epoch(epoch, start)

    def _truncate(self, time: float, place: Place, offset: int) -> None:
        topic = self._topics[place[0]]
        writes = topic.partitions[place[1]]
        for reading in topic.readings.values():
            reading.note_truncation(place[1], writes, offset, time)
        topic.truncated.add(time, sum(run.records for run in writes.runs(offset, writes.end)))
        writes.truncate(offset)

    def _book_fetch(self, group: str, fetch: _Fetch) -> None:
        topic, index = self._topics[fetch.place[0]], fetch.place[1]
        topic.readings[group].note_fetch(
            index, topic.partitions[index], fetch.begin, fetch.end, fetch.first, fetch.last
        )

    def _book_commit(self, time: float, group: str, place: Place, offset: int) -> None:
        if offset >= 0:
            topic = self._topics[place[0]]
            topic.partitions[place[1]].note_reached(offset)
            topic.readings[group].note_commit(place[1], topic.partitions[place[1]], offset, time)

    def _unpark(self, *connections: Connection) -> None:
        for connection in connections:
            latest = self._parked[connection][-1]
            groups = self._members.candidates(latest.sender, latest.place)
            if len(groups) != 1:
                self._suspects[connection] |= {(group, latest.place[0]) for group in groups}
                continue
            self._suspects.pop(connection, None)
            for fetch in self._parked.pop(connection):
                self._members.admit(fetch.sender, min(groups), fetch.place)
                self._book_fetch(min(groups), fetch)

    # Members

    def _on_heard(self, time: float, sender: Sender, group: str, member_id: str) -> None:
        self._hear(time, sender, group, member_id)

    def _on_assigned(
        self, time: float, sender: Sender, group: str, member_id: str, *places: Any
    ) -> None:
        member = self._hear(time, sender, group, member_id)
        self._assign(time, member, list(zip(*places, strict=True)))

    def _on_holds(
        self, time: float, sender: Sender, group: str, member_id: str, *places: Any
    ) -> None:
        member = self._hear(time, sender, group, member_id)
        self._members.keep_only(time, member, list(zip(*places, strict=True)))

    def _on_left(self, time: float, group: str, member_id: str) -> None:
        self._members.remove(time, group, member_id)

    def _on_closed(self, time: float, connection: Connection, by_client: bool) -> None:
        self._members.close(time, connection, by_client=by_client)
        self._parked.pop(connection, None)
        self._suspects[None] |= self._suspects.pop(connection, set())

    def _hear(self, time: float, sender: Sender, group: str, member_id: str) -> Member:
        self._active.add(group)
        was_vague = bool(member_id) and not self._members.find(group, member_id, sender[2]).process
        member = self._members.hear(time, sender, group, member_id)
        if was_vague and member.process:
            self._unpark(*self._parked)
        return member

    def _assign(self, time: float, member: Member, places: Sequence[Place]) -> None:
        self._active.add(member.group)
        self._members.assign(time, member, places)
        for topic, _ in places:
            self._topics[topic].readings.setdefault(member.group, Reading())
