"""Keeps users from changing the topics in which brokers and services store their state.

The brokers allow it, as Kafka's do, and so do Kafka's tools. But groups would lose their offsets,
and a registry would give the ids of its schemas to other schemas.
"""

import re
from collections.abc import Iterable, Iterator
from contextlib import closing, suppress

from pabal._base.arguments import flag
from pabal._base.local_clusters import OWN_CLIENT_ID
from pabal._client.requests import configs, offsets, topics
from pabal._client.requests.client import Client
from pabal._protocol.partitions import TopicPartition
from pabal.errors import PabalError, PolicyViolationError
lazy from pabal._client.requests.batches import fetch

__all__ = ["guard", "keeper_of"]

_KEEPERS = {
    "the brokers": re.compile(r"__.*"),
    "a schema registry": re.compile(r"_schemas"),
    "connectors": re.compile(r"connect-(.*-)?(configs|offsets|status|tasks)"),
    "a service": re.compile(r"_(confluent|pabal).*"),
}
# Users can choose the names of these topics. Their keys are those of Confluent and Kafka Connect.
_KEYS = {
    "a schema registry": re.compile(rb'\{.*"keytype" ?: ?"[A-Z_]+".*\}'),
    "connectors": re.compile(rb'\["[^"]+",\{.*\}\]'),
}
_LOOK_SECONDS = 1.0
_PROGRAM = "-program"
_STORES = ("-changelog", "-repartition")


def keeper_of(name: str) -> str | None:
    """Return whose state a topic holds, if its name alone tells that.

    Examples
    --------
    >>> keeper_of("_schemas"), keeper_of("orders")
    ('a schema registry', None)
    """
    return next((keeper for keeper, names in _KEEPERS.items() if names.fullmatch(name)), None)


def guard(client: Client, action: str, names: Iterable[str], force: bool) -> None:
    """Refuse an action, such as ``"clear"``, if one of the topics holds such state."""
    for name in () if flag(force, "force") else names:
        if keeper := keeper_of(name) or _program_of(client, name) or _writer_of(client, name):
            way = "first delete it" if action == "replace" else "do it"
            raise PolicyViolationError(
                f"cannot {action} {name}: this internal topic holds the state of {keeper}; if you "
                f"are sure, {way} with force=True, or with --force in the shell"
            )


def _program_of(client: Client, name: str) -> str | None:
    """Users have such names too, but only a program has both its own topic and a store."""
    if not name.endswith((_PROGRAM, *_STORES)):
        return None
    existing = client.topic_ids()
    stores = [one for one in existing if one.endswith(_STORES)]
    for program in (one.removesuffix(_PROGRAM) for one in existing if one.endswith(_PROGRAM)):
        own = [store for store in stores if store.startswith(f"{program}-")]
        if own and name in (program + _PROGRAM, *own):
            return f"stream program {program}, which pabal streams reset removes"
    return None


def _writer_of(client: Client, name: str) -> str | None:
    """Tell by the first key. A topic that cannot be read at once counts as the user's."""
    # Under the caller's client id, these requests would use up the faults that a test has injected.
    own = client.at(client.servers, client_id=OWN_CLIENT_ID)
    with closing(own), suppress(PabalError, TimeoutError):
        key = next(_first_keys(own.without_retries(min(_LOOK_SECONDS, client.left / 4)), name), b"")
        return next((keeper for keeper, keys in _KEYS.items() if keys.fullmatch(key)), None)
    return None


def _first_keys(client: Client, name: str) -> Iterator[bytes]:
    """Yield the first keys of each partition of a compacted topic."""
    if configs.values(client, "topic", [name]).one().get("cleanup.policy") != "compact":
        return
    count = len(topics.describe(client, name).partitions)
    spans = offsets.spans(client, [TopicPartition(name, index) for index in range(count)]).found
    for partition, (start, end) in spans.items():
        for batch in fetch(client, partition, start, 1 << 16) if start < end else ():
            if not batch.control:
                yield from (record.key or b"" for record in batch.records())
