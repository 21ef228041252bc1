"""Reads the end of one replica's own log, whether that replica leads, follows or is cut off."""

from contextlib import suppress

from pabal import errors
from pabal._base.arguments import LOG_END, LOG_START
from pabal._client.requests.client import Client
from pabal._client.requests.results import Message
from pabal._client.requests.routes import of_partition
from pabal._client.requests.sending import Api, send
from pabal._protocol.data_files.batches import Batch, batches_in
from pabal._protocol.partitions import TopicDescription

__all__ = ["ReplicaReader"]

_LIST = Api("ListOffsets", "listing offsets", "0.11", "DESCRIBE", explain=of_partition)
_FETCH = Api("Fetch", "reading records", "0.11", "READ", explain=of_partition)
_LOG_DIRS = Api("DescribeLogDirs", "describing log directories", "1.0")
_DEBUGGING_REPLICA = -2  # Every replica answers this id, with the end of its own log.
_FETCH_BYTES = 1 << 20


class ReplicaReader:
    """One replica. ``client`` has only the address of its broker, and does not retry."""

    def __init__(self, client: Client, topic: TopicDescription, partition: int) -> None:
        self._client = client
        self._topic = topic
        self._partition = partition

    def offsets(self) -> range:
        """Return the offsets from the log start offset to the log end offset."""
        return range(self._offset(LOG_START), self._offset(LOG_END))

    def high_watermark(self, log_end: int) -> int:
        """Return a leader's high watermark. Unlike ListOffsets, Fetch has it after an election."""
        high_watermark: int = self._fetch(log_end)["highWatermark"]
        return high_watermark

    def batches(self, offsets: range) -> list[Batch]:
        """Return the batches with these offsets, as far as the broker hands them out.

        Apache Kafka hands out nothing above the high watermark. pabal does, to a user who has the
        right CLUSTER_ACTION.
        """
        found: list[Batch] = []
        offset = offsets.start
        while offset < offsets.stop:
            content = self._committed(offset) or self._uncommitted(offset, offsets.stop)
            if not (batches := list(batches_in(content))):
                break
            found += batches
            offset = batches[-1].last_offset + 1
        return found

    def _offset(self, timestamp: int) -> int:
        part = {"partitionIndex": self._partition, "timestamp": timestamp}
        topics = [{"name": self._topic.name, "partitions": [part]}]
        response = self._send(_LIST, {"replicaId": _DEBUGGING_REPLICA, "topics": topics})
        offset: int = response["topics"][0]["partitions"][0]["offset"]
        return offset

    def _committed(self, offset: int) -> bytes:
        with suppress(errors.RetriableError, errors.OffsetOutOfRangeError):
            return self._fetch(offset)["records"] or b""
        return b""

    def _uncommitted(self, offset: int, end: int) -> bytes:
        """Fetch uncommitted batches with a repair request, which needs the log's last epoch."""
        topic = {"topic": self._topic.name, "partitions": [self._partition]}
        with suppress(errors.KafkaError, LookupError):
            described = self._send(_LOG_DIRS, {"topics": [topic], "isExtended": True})
            parts = [one for folder in described["results"] for one in folder["topics"]]
            repair = {
                "topicId": self._topic.id,
                "partition": self._partition,
                "firstOffset": offset,
                "endOffset": end,
                "anchorOffset": end - 1,
                "anchorEpoch": parts[0]["partitions"][0]["lastEpoch"],
            }
            return _part_of(self._send(_FETCH, {"repair": repair}))["records"] or b""
        return b""

    def _fetch(self, offset: int) -> Message:
        part = {"partition": self._partition, "fetchOffset": offset}
        topic = {"topic": self._topic.name, "topicId": self._topic.id}
        request = {"topics": [topic | {"partitions": [part | {"partitionMaxBytes": _FETCH_BYTES}]}]}
        if not (response := self._send(_FETCH, request))["responses"]:
            raise errors.ThrottlingQuotaExceededError("the client's quota is used up")  # KIP-219.
        return _part_of(response)

    def _send(self, api: Api, request: Message) -> Message:
        return send(self._client, api, request, (self._topic.name, self._partition))


def _part_of(response: Message) -> Message:
    part: Message = response["responses"][0]["partitions"][0]
    return part
