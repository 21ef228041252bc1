"""Kafka's properties: Python values as their texts, and properties files."""

from __future__ import annotations

from collections.abc import Mapping
from datetime import timedelta
from os import PathLike
from pathlib import Path

from pabal import _core
from pabal._base.arguments import flag, mapping_of, text
from pabal._base.duration import Duration, duration_in, seconds
from pabal.errors import InvalidConfigError
lazy from pabal._base.sizes import bytes_in

__all__ = [
    "CONFIG_RESOURCES",
    "CONFIG_SOURCES",
    "ConfigOperation",
    "broker_properties",
    "check_expiry",
    "list_items",
    "properties_text",
    "property_text",
    "property_texts",
    "read_properties",
    "read_text",
    "topic_properties",
    "with_retention",
]

# The protocol's numbers of resources with settings, and of the places that settings come from.
CONFIG_RESOURCES = {"topic": 2, "broker": 4, "client-metrics": 16, "group": 32}
CONFIG_SOURCES = {
    1: "topic",
    2: "broker",
    3: "brokers",
    4: "file",
    5: "default",
    6: "logger",
    7: "client-metrics",
    8: "group",
}


class ConfigOperation:
    """How to change a setting, with the numbers of IncrementalAlterConfigs (KIP-339)."""

    SET = 0
    TAKE_BACK = 1
    APPEND = 2
    SUBTRACT = 3

    @classmethod
    def change(cls, name: str, value: str | None) -> tuple[str, int, str | None]:
        """Return the change to ``value``, or to the default if it is None.

        Examples
        --------
        >>> ConfigOperation.change("retention.ms", "-1")
        ('retention.ms', 0, '-1')
        """
        return name, cls.TAKE_BACK if value is None else cls.SET, value


def property_text(name: str, value: object) -> str:
    """Return ``value`` as Kafka writes it in a property.

    A `timedelta` becomes milliseconds, as does a text such as ``"7d"`` if the name ends in ``.ms``.
    ``"2MB"`` becomes bytes if the name has that word. The items of a list are joined by commas.

    Raises
    ------
    TypeError
        If ``name`` is no str, or ``value`` has an unsupported type.

    Examples
    --------
    >>> from datetime import timedelta
    >>> property_text("auto.create.topics.enable", False)
    'false'
    >>> property_text("retention.ms", timedelta(days=1))
    '86400000'
    >>> property_text("max.message.bytes", "2MiB")
    '2097152'
    """
    text(name, "a property's name")
    if isinstance(value, str) and name.endswith(".ms") and duration_in(value) is not None:
        value = duration_in(value)
    if isinstance(value, str) and "bytes" in name.split(".") and value[-1:].isalpha():
        value = bytes_in(value) or value
    if isinstance(value, str):
        return text(value, f"the value of {name}")
    if isinstance(value, bool):
        return "true" if value else "false"
    if isinstance(value, int | float):
        return str(value)
    if isinstance(value, timedelta):
        return str(value // timedelta(milliseconds=1))
    if isinstance(value, list | tuple):
        texts = [property_text(name, item) for item in value]
        if name in ("log.dirs", "log.dir", "cordoned.log.dirs"):
            _check_folders(name, texts)
        return ",".join(texts)
    raise TypeError(
        f"the value of {name} must be a str, number, bool, timedelta or list, "
        f"not {type(value).__name__}"
    )


def _check_folders(name: str, items: list[str]) -> None:
    """Refuse a path with a comma."""
    for item in items:
        if "," in item:
            raise ValueError(f"{name} cannot list {item!r}: a comma separates its folders")


def property_texts(config: Mapping[str, object] | None, name: str) -> dict[str, str]:
    """Return several properties, each as `property_text` does; none for None.

    Raises
    ------
    TypeError
        If ``config``, the argument ``name``, is no mapping.

    Examples
    --------
    >>> property_texts({"retention.ms": -1}, "config")
    {'retention.ms': '-1'}
    """
    if config is None:
        return {}
    given = mapping_of(config, f"{name} by Kafka's names")
    return {key: property_text(key, value) for key, value in given.items()}


def topic_properties(
    config: Mapping[str, object] | None, retention: Duration | None, compact: bool
) -> dict[str, str]:
    """Return the properties for these arguments of ``create_topic``.

    Examples
    --------
    >>> topic_properties(None, "1m", compact=True)
    {'retention.ms': '60000', 'cleanup.policy': 'compact,delete'}
    """
    short: dict[str, str] = {}
    if retention is not None:
        if not isinstance(retention, str | timedelta):  # Seconds in pabal, milliseconds in Kafka.
            raise TypeError(
                'retention must be a duration such as "7d"; for milliseconds, or -1 to keep '
                f'records forever, pass config={{"retention.ms": {retention!r}}}'
            )
        short["retention.ms"] = str(round(seconds(retention, "retention") * 1000))
    if flag(compact, "compact"):  # Kafka ignores the retention of a topic that is only compacted.
        short["cleanup.policy"] = "compact" if retention is None else "compact,delete"
    properties = property_texts(config, "config")
    if twice := properties.keys() & short.keys():
        raise TypeError(f"{min(twice)} is given twice: leave it out of config")
    return properties | short


def with_retention(
    changes: Mapping[str, object], retention: Duration, policy: str | None
) -> dict[str, object]:
    """Add a retention to the changes of a topic, whose present ``cleanup.policy`` is ``policy``.

    Examples
    --------
    >>> with_retention({}, "1m", "delete")
    {'retention.ms': '60000'}
    """
    if "retention.ms" in changes:
        raise TypeError("retention.ms is given twice: leave it out of the changes")
    check_expiry(changes.get("cleanup.policy", policy))
    return {**changes, **topic_properties(None, retention, compact=False)}


def check_expiry(policy: object) -> None:
    """Refuse a retention for a topic whose ``cleanup.policy`` ignores it.

    Examples
    --------
    >>> check_expiry("compact,delete")
    """
    if policy in ("compact", ["compact"]):
        raise ValueError(
            "retention has no effect on a topic that is only compacted: to delete its old keys, "
            'also pass {"cleanup.policy": "compact,delete"}'
        )
    if policy in ("", []):
        raise ValueError(
            "retention has no effect on a topic whose cleanup.policy is empty: also pass "
            '{"cleanup.policy": "delete"}'
        )


def broker_properties(config: Mapping[str, object]) -> dict[str, str]:
    """Return properties of brokers, each as `property_text` does.

    Raises
    ------
    pabal.errors.InvalidConfigError
        If Kafka has no such property. The message suggests the nearest name.

    Examples
    --------
    >>> broker_properties({"num.partitions": 6})
    {'num.partitions': '6'}
    >>> broker_properties({"num.partition": 6})
    Traceback (most recent call last):
        ...
    pabal.errors.InvalidConfigError: ... did you mean 'num.partitions'?
    """
    properties = property_texts(config, "config")
    for name in properties:
        if unknown := _core.unknown_setting(name):
            raise InvalidConfigError(unknown)
    return properties


def list_items(value: str) -> list[str]:
    """Return the parts of a property between its commas."""
    return [part.strip() for part in value.split(",") if part.strip()]


def properties_text(properties: Mapping[str, str]) -> str:
    """The content of a Java properties file."""
    lines = []
    for name, value in properties.items():
        escaped = value.replace("\\", "\\\\").replace("\n", "\\n").replace("\r", "\\r")
        lines.append(f"{name}={escaped}\n")
    return "".join(lines)


def read_properties(path: str | PathLike[str]) -> dict[str, str]:
    """Return the properties of a file in the format of Java: comments, escapes, continued lines.

    It may be in UTF-8, or in Latin-1, as Java reads it.

    Raises
    ------
    ValueError
        If the file is not text, or a Unicode escape is malformed.

    Examples
    --------
    >>> from pathlib import Path
    >>> from tempfile import TemporaryDirectory
    >>> with TemporaryDirectory() as folder:
    ...     file = Path(folder) / "client.properties"
    ...     _ = file.write_text("# for tests\\nacks = all\\nlinger.ms=5")
    ...     read_properties(file)
    {'acks': 'all', 'linger.ms': '5'}
    """
    try:
        return _core.parse_properties(Path(path).read_bytes())
    except ValueError as error:
        raise ValueError(f"{path}: {error}") from None


def read_text(path: str | PathLike[str]) -> str:
    """Return a file in UTF-8, without its byte order mark, and with line feeds as line ends."""
    try:
        return Path(path).read_text("utf-8-sig")
    except UnicodeDecodeError as error:
        line = len(error.object[: error.start + 1].splitlines())
        raise ValueError(f"{path}: line {line} is not UTF-8; save the file as UTF-8") from None
