"""The releases of Apache Kafka, and the feature levels that belong to them (KIP-778, KIP-1022)."""

from pabal.errors import PabalError

__all__ = ["LATEST", "METADATA_VERSION", "features_at", "level_of_release", "release_of_level"]

METADATA_VERSION = "metadata.version"
# The names of the levels of metadata.version.
_RELEASES = dict(
    enumerate(
        (
            *("3.3-IV3", "3.4-IV0", "3.5-IV0", "3.5-IV1", "3.5-IV2", "3.6-IV0", "3.6-IV1"),
            *("3.6-IV2", "3.7-IV0", "3.7-IV1", "3.7-IV2", "3.7-IV3", "3.7-IV4", "3.8-IV0"),
            *("3.9-IV0", "4.0-IV0", "4.0-IV1", "4.0-IV2", "4.0-IV3", "4.1-IV0", "4.1-IV1"),
            *("4.2-IV0", "4.2-IV1", "4.3-IV0", "4.4-IV0", "4.4-IV1", "4.4-IV2"),
        ),
        start=7,
    )
)
LATEST = _RELEASES[max(_RELEASES)]
# The default levels of the other features, each with the release that introduced it.
_DEFAULTS = {
    "kraft.version": {1: "3.9-IV0"},
    "transaction.version": {2: "4.0-IV2"},
    "group.version": {1: "4.0-IV0"},
    "eligible.leader.replicas.version": {1: "4.1-IV0"},
    "share.version": {1: "4.2-IV0", 2: "4.4-IV0"},
    "streams.version": {1: "4.2-IV1"},
}


def release_of_level(level: int) -> str | None:
    """The name of a level of ``metadata.version``; None for one of a later release.

    Examples
    --------
    >>> release_of_level(21)
    '3.9-IV0'
    """
    return _RELEASES.get(level)


def level_of_release(release: str) -> int:
    """The level of ``metadata.version`` with this name, or the highest level of a release.

    Examples
    --------
    >>> level_of_release("4.0-IV1"), level_of_release("4.0"), level_of_release("4.0.2")
    (23, 25, 25)
    """
    minor = ".".join(release.split(".")[:2])
    for level, name in reversed(_RELEASES.items()):
        if name == release or name.partition("-")[0] == minor:
            return level
    raise PabalError(f"unknown release {release!r}: expected one from 3.3 to {LATEST}")


def features_at(level: int) -> dict[str, int]:
    """The default levels of the other features at this level of ``metadata.version``.

    Examples
    --------
    >>> features_at(21)["kraft.version"], features_at(20)["kraft.version"]
    (1, 0)
    """
    return {
        name: max((one for one in since if level_of_release(since[one]) <= level), default=0)
        for name, since in _DEFAULTS.items()
    }
