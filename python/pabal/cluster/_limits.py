"""The limits on how long a cluster keeps its data, which its directory remembers.

Without that, a cluster that is opened again only to look would apply other limits to its records.
"""

from collections.abc import Mapping
from pathlib import Path

from pabal._host.private import write_private
from pabal._protocol.properties import properties_text, read_properties

__all__ = ["Limits", "updated"]

_RETENTION_TIMES = {"log.retention.ms", "log.retention.minutes", "log.retention.hours"}
_REMEMBERED = _RETENTION_TIMES | {
    "log.retention.bytes",
    "log.cleanup.policy",
    "log.cleaner.enable",
    "log.cleaner.min.compaction.lag.ms",
    "log.cleaner.delete.retention.ms",
    "offsets.retention.minutes",
    "pabal.deleted.topics.retention.ms",
}


class Limits:
    """The file ``pabal-limits.properties`` in a cluster's directory.

    Parameters
    ----------
    directory : Path
        The cluster's directory.
    defaults, given : mapping
        Broker properties. The limits that are given replace those of the file, and these replace
        the defaults. Only a new file stores defaults.

    Attributes
    ----------
    properties : dict
        The broker properties to start with.

    Examples
    --------
    >>> from tempfile import TemporaryDirectory
    >>> with TemporaryDirectory() as folder:
    ...     Limits(Path(folder), {}, {"log.cleanup.policy": "compact"}).save()
    ...     Limits(Path(folder), {}, {}).properties
    {'log.cleanup.policy': 'compact'}
    """

    def __init__(
        self, directory: Path, defaults: Mapping[str, str], given: Mapping[str, str]
    ) -> None:
        self._path = directory / "pabal-limits.properties"
        self._stored = read_properties(self._path) if self._path.exists() else None
        earlier = _limits_in(defaults if self._stored is None else self._stored)
        self._limits = updated(earlier, _limits_in(given))
        self.properties = {**defaults, **self._limits, **given}

    def save(self) -> None:
        """Write the file. Call it once the brokers have accepted the properties."""
        if self._limits != self._stored:
            write_private(self._path, properties_text(self._limits))


def updated(properties: Mapping[str, str], changes: Mapping[str, str]) -> dict[str, str]:
    """Apply changes. A new retention time replaces the others, or the smallest unit would win.

    Examples
    --------
    >>> updated({"log.retention.ms": "1000"}, {"log.retention.hours": "-1"})
    {'log.retention.hours': '-1'}
    """
    replaced = _RETENTION_TIMES if changes.keys() & _RETENTION_TIMES else set()
    return {name: properties[name] for name in properties if name not in replaced} | dict(changes)


def _limits_in(properties: Mapping[str, str]) -> dict[str, str]:
    return {name: value for name, value in properties.items() if name in _REMEMBERED}
