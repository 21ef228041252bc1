"""What all exactly-once sinks share: the names of tables and columns, and the error of fencing."""

from __future__ import annotations

from typing import TypeVar

from pabal.records import TopicPartition

T = TypeVar("T")

# The columns that files and lakes have besides the fields of a row.
METADATA = ("_topic", "_partition", "_offset", "_timestamp", "_key", "_op", "_unchanged")


class Fenced(Exception):
    """Another task has written a partition. The worker reads the target's offsets again."""

    def __init__(self, partition: TopicPartition) -> None:
        super().__init__(
            f"another task has written {partition.topic}-{partition.partition} in the meantime; "
            "this batch was dropped, and writing continues at the target's offset"
        )


def table_name(template: str, topic: str) -> str:
    """Return ``template`` with its placeholders replaced.

    Examples
    --------
    >>> table_name("{topic} {table}", "shop.public.orders")
    'shop_public_orders orders'
    """
    last_part = topic.rpartition(".")[2]
    return template.replace("{topic}", topic.replace(".", "_")).replace("{table}", last_part)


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
