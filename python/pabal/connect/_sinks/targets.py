"""What all exactly-once sinks share: the names of tables and columns, and their errors."""

from __future__ import annotations

from collections.abc import Callable, Iterable, Iterator
from contextlib import contextmanager
from typing import TypeVar

from pabal._protocol.records import TopicPartition
from pabal.connect._api import ConfigError
from pabal.connect._tasks.blocked_topics import Blocked

T = TypeVar("T")

# The columns that files and lakes have besides the fields of a row.
METADATA = ("_topic", "_partition", "_offset", "_timestamp", "_key", "_op", "_unchanged")
COMMENT = "Created by a pabal sink"  # It marks the tables whose types a sink may change.


class Fenced(Exception):
    """Another task has written a partition. The worker reads the target's offsets again."""

    def __init__(self, partition: TopicPartition) -> None:
        super().__init__(
            f"another task has written {partition.topic}-{partition.partition} in the meantime; "
            "this batch was dropped, and writing continues at the target's offset"
        )


@contextmanager
def blocking(partitions: Iterable[TopicPartition], *errors: type[Exception]) -> Iterator[None]:
    """Let a fault of one table or folder stop only its partitions."""
    errors += (ConfigError, PermissionError, NotADirectoryError)
    try:
        yield
    except Blocked:
        raise
    except errors as error:
        raise Blocked(partitions, str(error)) from error


def refuse_shared_table(
    template: object, table_of: Callable[[str], object], topic: str, topics: Iterable[str]
) -> None:
    """Raise a `ConfigError` if a template gives the table of a topic to another one too."""
    if "{topic}" in str(template) or "{table}" in str(template):
        table = table_of(topic)
        for other in topics:
            if other != topic and table_of(other) == table:
                raise ConfigError(
                    f"topics {topic} and {other} both go to table {table}, where rows with equal "
                    "keys would replace each other; use {topic} in its name to separate them, or a "
                    "name without a placeholder to merge them"
                )


def table_name(template: str, topic: str) -> str:
    """Return ``template`` with its placeholders replaced.

    Examples
    --------
    >>> table_name("{topic} {table}", "shop.public.orders")
    'shop_public_orders orders'
    """
    whole = topic.replace(".", "_")
    return template.replace("{topic}", whole).replace("{table}", topic.rpartition(".")[2] or whole)


def without_metadata_names(fields: dict[str, T]) -> dict[str, T]:
    """Return ``fields`` with an underscore after each name that `METADATA` has, too.

    Examples
    --------
    >>> without_metadata_names({"id": 1, "_key": 2})
    {'id': 1, '_key_': 2}
    """
    if fields.keys().isdisjoint(METADATA):
        return fields
    return {f"{name}_" if name.rstrip("_") in METADATA else name: fields[name] for name in fields}
