"""Deletes all records of a topic."""

from contextlib import suppress

from pabal._base.arguments import LOG_END
from pabal._base.real_time import attempts, monotonic
from pabal._client import requests
from pabal._client.requests import Client
from pabal._keys.agreement import forget
from pabal._protocol.partitions import TopicPartition
from pabal.errors import PolicyViolationError
from pabal.tables._topic_config import TopicConfig

_POLICY = "cleanup.policy"


def clear(client: Client, topic: str, timeout: float, *, force: bool = False) -> None:
    """Move each log start offset to the end of its log, also in a compacted topic."""
    deadline, limited = monotonic() + timeout, client.within(timeout)
    requests.own_topics.guard(limited, "clear", [topic], force)
    described = requests.topics.describe(limited, topic)
    forget(described.id)
    ends = {TopicPartition(topic, one.index): LOG_END for one in described.partitions}

    def try_to_delete() -> bool:
        with suppress(PolicyViolationError):
            requests.offsets.delete_records(limited, ends).all()
            return True
        return False

    if try_to_delete():
        return
    config = TopicConfig(lambda: client, topic)
    policy = config.overrides.get(_POLICY)
    try:
        config[_POLICY] = "compact,delete"
        # Each leader learns of the new policy in its own time.
        if not any(try_to_delete() for _ in attempts(deadline)):
            raise PolicyViolationError(f"the brokers refuse to delete the records of {topic}")
    finally:
        config[_POLICY] = policy
