"""Reads the leader epochs of logs, which show where a log was truncated or has failed over.

A link keeps the leader epoch of a copy far above its source's. So a fail-over is a leap in the
epochs of a log, which every user who may describe the topic can find, in all later copies too.
"""

from collections.abc import Iterable, Iterator, Mapping
from typing import NamedTuple

from pabal._client.requests import offsets, topics
from pabal._client.requests.client import Client
from pabal._client.requests.results import Message
from pabal._client.requests.routes import LEADER, by_topic, of_partition
from pabal._client.requests.sending import Api, ask
from pabal._protocol.partitions import TopicPartition

__all__ = ["LEAP", "Boundary", "current", "ends", "fail_overs"]

LEAP = 500  # The least by which a fail-over raises the epoch; see cpp/metadata/links.h.

_END = Api(
    "OffsetForLeaderEpoch",
    "reading leader epochs",
    "2.3",
    "DESCRIBE",
    LEADER,
    3,
    explain=of_partition,
)


class Boundary(NamedTuple):
    """A leader epoch, and the offset at which it begins or ends."""

    epoch: int
    offset: int


def current(client: Client, partitions: Iterable[TopicPartition]) -> dict[TopicPartition, int]:
    """Return the epochs of the present leaders."""
    indexes = by_topic(partitions)
    return {
        TopicPartition(name, index): topic.partitions[index].leader_epoch
        for name, topic in topics.describe_each(client, indexes).all().items()
        for index in indexes[name]
    }


def ends(client: Client, epochs: Mapping[TopicPartition, int]) -> dict[TopicPartition, Boundary]:
    """Return the end of each epoch, or of the last one before it; -1 if it is not known."""

    def request(own: list[TopicPartition]) -> Message:
        def part(name: str, index: int) -> Message:
            return {"partition": index, "leaderEpoch": epochs[TopicPartition(name, index)]}

        led = by_topic(own)
        listed = [{"topic": t, "partitions": [part(t, i) for i in led[t]]} for t in led]
        return {"replicaId": -1, "topics": listed}

    def parts(response: Message, _: object) -> Iterator[tuple[TopicPartition, Message]]:
        for topic in response["topics"]:
            for one in topic["partitions"]:
                yield TopicPartition(topic["topic"], one["partition"]), one

    found = ask(client, _END, epochs, request, parts).all()
    return {at: Boundary(one["leaderEpoch"], one["endOffset"]) for at, one in found.items()}


def fail_overs(
    client: Client, since: Mapping[TopicPartition, int]
) -> dict[TopicPartition, list[Boundary]]:
    """Return where the fail-overs begin that lie at these offsets or later, oldest first.

    Those before the log start offset appear as one at that offset.
    """
    found: dict[TopicPartition, list[Boundary]] = {at: [] for at in since}
    later = {at: epoch for at, epoch in current(client, since).items() if epoch >= LEAP}
    spans = offsets.spans(client, later).all() if later else {}
    while later:
        for at, before in ends(client, {at: epoch - 1 for at, epoch in later.items()}).items():
            epoch, is_first = later.pop(at), before.offset <= spans[at].start
            if before.offset < since[at]:
                continue
            # The leader of a copy has an epoch that its log lacks.
            if before.offset < spans[at].end and (is_first or epoch - before.epoch >= LEAP):
                found[at].insert(0, Boundary(epoch, before.offset))
            if not is_first and before.epoch >= LEAP:
                later[at] = before.epoch
    return found
