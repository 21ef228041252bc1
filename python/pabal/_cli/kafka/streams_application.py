"""What the two tools for Kafka Streams share: the names of internal topics."""

from __future__ import annotations

import re

__all__ = ["is_internal"]

_INTERNAL_ENDING = re.compile(
    r"-(changelog|repartition|subscription-(registration|response)-topic"
    r"|KTABLE-FK-JOIN-SUBSCRIPTION-(REGISTRATION|RESPONSE)-\d+-topic)$"
)


def is_internal(topic: str, application: str) -> bool:
    """Whether a topic has a name that Kafka Streams gives to the application's internal topics.

    Examples
    --------
    >>> is_internal("shop-counts-changelog", "shop"), is_internal("shop-orders", "shop")
    (True, False)
    """
    return topic.startswith(f"{application}-") and bool(_INTERNAL_ENDING.search(topic))
