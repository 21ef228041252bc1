"""Tells the topics in which brokers and services keep their state from those of users."""

from __future__ import annotations

import re
from collections.abc import Collection

__all__ = ["internal_among", "programs_of"]

_OF_SERVICES = re.compile(
    r"__.*|_schemas|_(confluent|pabal).*|connect-(.*-)?(configs|offsets|status)"
)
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
    return {*filter(_OF_SERVICES.fullmatch, names), *stores, *programs.intersection(names)}


def programs_of(names: Collection[str]) -> dict[str, str]:
    """Return the id of the Streams program that keeps its state in each of these topics, if any.

    Examples
    --------
    >>> programs_of(["a-program", "a-b-program", "a-b-sum-changelog"])["a-b-sum-changelog"]
    'a-b'
    """
    internal = internal_among(names)
    ids = sorted(name.removesuffix("-program") for name in internal if name.endswith("-program"))
    return {name: program for program in ids for name in internal if name.startswith(f"{program}-")}
