"""What a start does with the partition that describes the program's commits; see `commit_log`."""

import json
import logging
from contextlib import suppress

from pabal import _core, errors
from pabal._base.real_time import retry
from pabal._client import requests
from pabal.admin._admin import client_of
from pabal.admin._internal_topics import creation
from pabal.admin._links import commit_log
from pabal.streams._live.clients import Clients

# Why an existing topic may not get the partition.
_REFUSALS = (
    errors.TopicAuthorizationFailedError,
    errors.InvalidReplicationFactorError,
    errors.ReassignmentInProgressError,
)

_log = logging.getLogger("pabal.streams")


def complete_fail_over(clients: Clients, program_id: str) -> bool:
    """Return whether this is the first start after a fail-over, and then set the positions.

    Mostly the fail-over has set them. But it may have been killed, or have lacked the rights.
    """
    client, at = client_of(clients.admin), commit_log.partition_of(program_id)
    try:
        if len(clients.admin.describe_topic(at.topic).partitions) <= at.partition:
            return False
    except errors.UnknownTopicOrPartitionError, errors.TopicAuthorizationFailedError:
        return False
    if not (found := requests.epochs.fail_overs(client, {at: 0})[at]):
        return False
    cut, end = found[-1].offset, clients.admin.list_offsets([at])[at] or 0
    with clients.consumer(isolation_level="read_uncommitted") as consumer:
        if next(consumer.read({at: range(cut, end)}, timeout=clients.timeout), None) is not None:
            return False
    with clients.consumer() as consumer:
        log = commit_log.CommitLog.load(client.within(clients.timeout), consumer, program_id, cut)
    with suppress(errors.NonEmptyGroupError):  # Another instance was faster.
        requests.group_offsets.commit(client, program_id, log.unset_positions(client))
    return True


def begin(clients: Clients, plan: _core.Plan, *, has_failed_over: bool) -> str:
    """Write which topics the program uses, and at its first start here where its results begin.

    Returns the name of the topic, or "" if the program has to run without the partition.
    """
    at = commit_log.partition_of(plan.id)
    if len(creation.describe(clients, at.topic).partitions) <= at.partition:
        try:
            clients.admin.create_partitions(at.topic, at.partition + 1, force=True)
        except errors.InvalidPartitionsError:
            pass  # Another instance was faster.
        except _REFUSALS as error:
            message = "%s: cannot add a partition to %s, so a fail-over may repeat results: %s"
            _log.warning(message, plan.id, at.topic, error)
            return ""
    read = {one.name for one in plan.topics if one.kind in {"source", "repartition"}}
    written = {one.name for one in plan.topics if one.kind != "source"}

    def write(left: float) -> None:
        entries = [commit_log.topics_entry(read, written)]
        if has_failed_over or not clients.admin.list_offsets([at])[at]:
            entries += commit_log.first_ends(client_of(clients.admin), written)
        settings = {"enable_idempotence": False, "linger_ms": 0, "max_block_ms": left * 1000}
        with clients.producer(**settings) as producer:
            for key, value in entries:
                producer.send(at.topic, json.dumps(value), key=key, partition=at.partition)
            producer.flush(left)

    # Some brokers may not know the new topics yet.
    retry(
        write, errors.UnknownTopicOrPartitionError, f"{at.topic} was not written", clients.timeout
    )
    return at.topic
