"""What rows remember of the topic that they were read from, for a later copy."""

from collections.abc import Mapping
from dataclasses import dataclass


@dataclass(eq=False, slots=True)
class Source:
    """A topic as it was at the time of a read. All rows of that read share it."""

    config: Mapping[str, str]  # It is read only if a copied timestamp is old.
    topic_id: str = ""
    partition_count: int = 0
