"""A connector's configuration in Kafka Connect's own names, while it is translated."""

from __future__ import annotations

from collections.abc import Iterable, Mapping
from fnmatch import fnmatchcase
from typing import overload

from pabal._base.guesses import nearest
from pabal.connect._config.error import ConfigError


class KafkaConnectConfig:
    """The settings of a Java connector, for `Connector.from_kafka_connect`.

    The worker takes those that all connectors have: name, class, tasks, topics, converters, errors,
    topic creation and transforms. A setting that is neither taken nor ignored is refused.

    Attributes
    ----------
    values : mapping
        All settings as text, with references such as ``${env:NAME}`` resolved.

    Examples
    --------
    >>> config = KafkaConnectConfig({"database.prot": "5433"})
    >>> config.take("database.port", "5432")
    '5432'
    >>> config.refuse_the_rest()
    Traceback (most recent call last):
      ...
    pabal.connect.ConfigError: ... database.prot (did you mean database.port?)
    """

    def __init__(self, values: Mapping[str, str]) -> None:
        self.values = values
        self.class_name = values.get("connector.class", "the connector")
        self._known: set[str] = set()

    @overload
    def take(self, name: str) -> str | None: ...
    @overload
    def take(self, name: str, default: str) -> str: ...
    def take(self, name: str, default: str | None = None) -> str | None:
        """Return a setting, or ``default`` if it is missing."""
        self._known.add(name)
        return self.values.get(name, default)

    def require(self, name: str) -> str:
        """Return a setting that must be given."""
        value = self.take(name)
        if not value:
            raise ConfigError(f"{self.class_name} needs the setting {name}")
        return value

    def take_list(self, name: str) -> list[str]:
        """Return the items of a setting that are separated by commas."""
        return comma_separated(self.take(name, ""))

    def take_choice(self, name: str, default: str, *others: str) -> str:
        """Return a setting that may only have one of the given values, in any case."""
        value = self.take(name, default)
        for choice in (default, *others):
            if choice.lower() == value.strip().lower():
                return choice
        raise ConfigError(f"{name}={value} is not supported: use {' or '.join((default, *others))}")

    def take_flag(self, name: str, default: bool) -> bool:
        """Return a setting that is true or false."""
        return self.take_choice(name, str(default).lower(), str(not default).lower()) == "true"

    def take_transform(self, *class_names: str) -> str | None:
        """Take a transform that the connector applies itself, by the last part of its class name.

        Returns the prefix of its settings, e.g. ``"transforms.unwrap."``; None if it is not used.
        """
        for alias in self.take_list("transforms"):
            name = f"transforms.{alias}.type"
            if self.values.get(name, "").strip().rpartition(".")[2] in class_names:
                self._known.add(name)
                return f"transforms.{alias}."
        return None

    def untaken_transforms(self) -> list[str]:
        """Return the aliases of the transforms that are left to the worker."""
        aliases = self.take_list("transforms")
        listed = tuple(f"transforms.{alias}." for alias in aliases)
        # Kafka Connect ignores those whose alias is not listed.
        self._known.update(
            name
            for name in self.values
            if name.startswith("transforms.") and not name.startswith(listed)
        )
        return [alias for alias in aliases if f"transforms.{alias}.type" not in self._known]

    def ignore(self, *patterns: str) -> None:
        """Accept settings that do not change the result, e.g. ``"max.queue.*"``."""
        for pattern in patterns:
            self._known.update(name for name in self.values if fnmatchcase(name, pattern))

    def refuse_the_rest(self) -> None:
        """Raise a `ConfigError` if a setting was neither taken nor ignored."""
        if rest := [name for name in self.values if name not in self._known]:
            names = ", ".join(name + suggestion(name, self._known) for name in rest)
            raise ConfigError(f"unsupported settings of {self.class_name}: {names}")


def comma_separated(text: str) -> list[str]:
    """Return the items of a list as Kafka's settings write it."""
    return [item.strip() for item in text.split(",") if item.strip()]


def suggestion(name: str, known: Iterable[str]) -> str:
    """Return a remark that names the nearest of ``known``; empty if none is near."""
    near = nearest(name, known)
    return f" (did you mean {near}?)" if near else ""
