"""A member of a share group that acts only when a test tells it to, on a cluster of one broker."""

from __future__ import annotations

from collections.abc import Iterator
from contextlib import closing, contextmanager

import pabal
from clients_world import eventually, fresh
from conformance.scripts import settled
from conformance.wire import Plain, Wire

ACCEPT, RELEASE, REJECT = 1, 2, 3


class ShareWorker:
    """Has a connection of its own, because a share session ends with its connection."""

    def __init__(self, servers: str, group: str, name: str) -> None:
        self._wire = Wire(int(servers.rpartition(":")[2]))
        self._ids = {"group_id": group, "member_id": name}
        self._member_epoch = self._session_epoch = 0
        self._assigned: list[Plain] = []
        settled(self._wire, "find_coordinator", 4, coordinator_keys=[group])

    def join(self, *topics: str) -> None:
        def is_assigned() -> bool:
            self.beat(subscribed_topic_names=topics)
            return len(self._assigned) == len(topics)

        eventually(is_assigned)

    def beat(self, **fields: Plain) -> None:
        request = self._ids | {"member_epoch": self._member_epoch} | fields
        answer = settled(self._wire, "share_group_heartbeat", 1, **request)
        assert answer["error_code"] == "none", answer
        self._member_epoch = answer["member_epoch"]
        if answer["assignment"]:
            self._assigned = answer["assignment"]["topic_partitions"]

    def take(self, count: int, partition: int = 0) -> list[int]:
        """Acquires so many records of a partition, and returns their offsets."""
        offsets: list[int] = []

        def has_enough() -> bool:
            limits = {"max_records": count - len(offsets), "batch_size": count}
            answer = self._ask("share_fetch", partition, share_acquire_mode=1, **limits)
            for topic in answer["responses"]:
                for one in topic["partitions"]:
                    for run in one["acquired_records"]:
                        offsets.extend(range(run["first_offset"], run["last_offset"] + 1))
            return len(offsets) == count

        eventually(has_enough)
        return offsets

    def decide(self, outcome: int, *offsets: int, partition: int = 0) -> None:
        batches = [
            {"first_offset": one, "last_offset": one, "acknowledge_types": [outcome]}
            for one in offsets
        ]
        answer = self._ask("share_acknowledge", partition, batches)
        assert answer["responses"][0]["partitions"][0]["error_code"] == "none", answer

    def leave(self) -> None:
        self.beat(member_epoch=-1)
        self.close()

    def close(self) -> None:
        self._wire.close()

    def _ask(self, api: str, partition: int, batches: Plain = (), **fields: Plain) -> Plain:
        """Sends a request about a partition of the first assigned topic."""
        partitions = [{"partition_index": partition, "acknowledgement_batches": batches}]
        topics = [{"topic_id": self._assigned[0]["topic_id"], "partitions": partitions}]
        session = self._ids | {"share_session_epoch": self._session_epoch}
        answer = self._wire.ask(
            api, 2, **session, topics=topics, max_wait=100, min_bytes=1, **fields
        )
        assert answer["error_code"] == "none", answer
        self._session_epoch += 1
        return answer


@contextmanager
def busy_group(servers: str) -> Iterator[tuple[str, ShareWorker]]:
    """Yields the name of a new group and of its topic, and the group's only member.

    The topic has ten records: 0 and 3 are accepted, 1 is in its second try, 2 waits for that, and
    4 and 5 are in their first.
    """
    name = fresh("jobs")
    with pabal.Admin(servers) as admin, pabal.Producer(servers) as producer:
        admin.create_topic(name)
        for number in range(10):
            producer.send(name, str(number))
        admin.alter_group_offsets(name, {(name, 0): 0}, share=True)
    with closing(ShareWorker(servers, name, "first")) as worker:
        worker.join(name)
        assert worker.take(6) == [0, 1, 2, 3, 4, 5]
        worker.decide(ACCEPT, 0, 3)
        worker.decide(RELEASE, 1, 2)
        assert worker.take(1) == [1]
        yield name, worker
