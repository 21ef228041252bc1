"""Follows the end offsets of a shared cluster, for `Authors`.

It asks only about the topics that were written since it last did, because earlier tests may have
left thousands of others.
"""

from pabal._base.arguments import LOG_END
from pabal._base.authors import Ends
from pabal._client import requests
from pabal._protocol.partitions import TopicPartition
from pabal.cluster._faults.requests import read_requests
from pabal.cluster._local_backend import LocalBackend

__all__ = ["LogEnds"]

_ANSWER_SECONDS = 5.0


class LogEnds:
    """The high watermarks and last stable offsets of the partitions that clients have written."""

    def __init__(self, backend: LocalBackend) -> None:
        self._backend = backend
        self._file = backend.fault_table.file
        self._first_request, self._first_fact = self._file.log_end(), self._file.facts_end()
        self._ends: Ends = {}
        self._stable: Ends = {}
        self._in_transactions: set[str] = set()  # Their ends move without a Produce request.

    def read(self, *, committed: bool = False) -> Ends:
        """Return the present ends, without waiting for a partition that has no leader."""
        if names := self._written() | self._in_transactions:
            self._update(names)
        return self._stable if committed else self._ends

    def _written(self) -> set[str]:
        first_request, first_fact = self._first_request, self._first_fact
        self._first_request, self._first_fact = self._file.log_end(), self._file.facts_end()
        sent, is_complete = read_requests(self._file, first_request)
        if not is_complete:
            return set(self._backend.admin().topic_ids())
        names = {topic for one in sent if one.name == "Produce" for topic in one.topics}
        facts = self._backend.clients.of_handles(first_fact)
        return names | {fact.name for fact in facts if fact.kind == "written"}

    def _update(self, names: set[str]) -> None:
        client = self._backend.admin().without_retries(_ANSWER_SECONDS)
        topics = requests.topics.describe_each(client, names - {""}).found
        leaders = {
            TopicPartition(name, one.index): one.leader
            for name, topic in topics.items()
            for one in topic.partitions
        }
        stable, ends = (
            requests.offsets.at(client, leaders, LOG_END, committed=flag, leaders=leaders).found
            for flag in (True, False)
        )
        self._in_transactions = {one.topic for one, end in ends.items() if stable.get(one) != end}

        def by_id(offsets: dict[TopicPartition, int]) -> Ends:
            return {(topics[name].id, index): end for (name, index), end in offsets.items()}

        self._ends, self._stable = {**self._ends, **by_id(ends)}, {**self._stable, **by_id(stable)}
