"""Fetches batches as they are stored, with the producers and markers that a consumer hides."""

from pabal._client.requests import topics
from pabal._client.requests.client import Client
from pabal._client.requests.counting import FETCH
from pabal._client.requests.routes import BROKER, of_broker
from pabal._client.requests.sending import send
from pabal._protocol.data_files.batches import Batch, batches_in
from pabal._protocol.partitions import TopicPartition

__all__ = ["fetch"]

_FROM_REPLICA = FETCH._replace(route=BROKER, explain=of_broker)


def fetch(
    client: Client,
    partition: TopicPartition,
    offset: int,
    max_bytes: int,
    *,
    replica: int | None = None,
) -> list[Batch]:
    """Return the next batches from an offset on; none at the end, or if the fetch is throttled."""
    topic = topics.describe(client, partition.topic)
    part = {"partition": partition.partition, "fetchOffset": offset, "partitionMaxBytes": max_bytes}
    request = {"topics": [{"topic": topic.name, "topicId": topic.id, "partitions": [part]}]}
    api, subject = (FETCH, partition) if replica is None else (_FROM_REPLICA, replica)
    return [
        batch
        for each in send(client, api, request, subject)["responses"]
        for one in each["partitions"]
        for batch in batches_in(one["records"] or b"")
    ]
