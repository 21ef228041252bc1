"""Tells the topics in which brokers and services keep their state from those of users."""

import re
from collections.abc import Collection

from pabal._client.requests.own_topics import keeper_of

__all__ = ["internal_among"]

_OF_STREAMS = re.compile(r".+-.+-(changelog|repartition)")


def internal_among(names: Collection[str]) -> set[str]:
    """Return the names like those of brokers, registries, workers and Streams programs.

    Examples
    --------
    >>> sorted(internal_among(["_schemas", "loyalty-program", "a-program", "a-sum-changelog"]))
    ['_schemas', 'a-program', 'a-sum-changelog']
    """
    stores = set(filter(_OF_STREAMS.fullmatch, names))
    programs = {
        f"{name[: dash.end()]}program" for name in stores for dash in re.finditer("-", name)
    }
    return {*filter(keeper_of, names), *stores, *programs.intersection(names)}
