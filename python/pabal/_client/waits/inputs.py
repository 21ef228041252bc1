"""Which topics are the input of a group, and which of their records it has skipped."""

import re
from collections.abc import Collection, Mapping
from typing import NamedTuple

from pabal._base.arguments import LOG_START
from pabal._base.local_clusters import KnownClients, LocalCluster
from pabal._client import requests
from pabal._client.requests import Client
from pabal._protocol.partitions import TopicPartition

__all__ = ["Skip", "changelogs", "skipped"]


class Skip(NamedTuple):
    """Where a group began to fetch, and whether it may have skipped the records before.

    It may if this test has written none of them, or has then waited until the group listened.
    """

    offset: int
    is_expected: bool


def changelogs(
    client: Client, group_id: str, topics: Collection[str], known: KnownClients | None
) -> set[str]:
    """Return those of these topics without commits in which the group keeps its own state.

    Such a topic is compacted, and a member writes it. Where the brokers cannot tell the writer, the
    name does: Quix Streams, Faust and Kafka Streams put the group's id and "changelog" into it.
    """
    has_id = re.compile(rf"(?<![^\W_]){re.escape(group_id)}(?![^\W_])").search
    own = [
        topic
        for topic in topics
        if (known and known.is_written_by(topic, group_id))
        or ("changelog" in topic and has_id(topic))
    ]
    settings = (
        requests.configs.values(client, "topic", own, ["cleanup.policy"]).found if own else {}
    )
    return {topic for topic, values in settings.items() if "compact" in values["cleanup.policy"]}


def skipped(
    client: Client, group_id: str, commits: Mapping[TopicPartition, int], cluster: LocalCluster
) -> dict[TopicPartition, Skip]:
    """Return the partitions in which the group began to fetch behind records."""
    known = cluster.clients
    described = requests.topics.describe_each(client, {topic for topic, _ in commits}).all()
    firsts = {
        TopicPartition(topic, index): first
        for topic, index in commits
        if (first := known.first_offset(group_id, described[topic].id, index))
    }
    starts = requests.offsets.at(client, firsts, LOG_START).all() if firsts else {}

    def is_expected(at: TopicPartition, start: int) -> bool:
        place = described[at.topic].id, at.partition
        is_of_test = cluster.authors.has_test_written(place, range(start, firsts[at]))
        return not is_of_test or known.was_awaited(group_id, *place)

    return {
        at: Skip(firsts[at], is_expected(at, start))
        for at, start in starts.items()
        if start < firsts[at]
    }
