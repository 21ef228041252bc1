"""The settings of a topic as a mapping that reads from the brokers and writes to them."""

from collections.abc import Callable, ItemsView, Iterator, Mapping, ValuesView
from datetime import timedelta

from pabal._base.display import html_table
from pabal._base.guesses import did_you_mean, guiding
from pabal._base.real_time import attempts, monotonic
from pabal._client import requests
from pabal._client.requests import Client
from pabal._protocol.properties import property_texts, with_retention
lazy from pabal._protocol.descriptions import ConfigEntry

__all__ = ["TopicConfig"]

# A broker may spell a value differently, so the wait for it to appear has to end.
_APPLY_SECONDS = 2.0


@guiding()
class TopicConfig(Mapping[str, str]):
    """The current settings of a topic, as text under Kafka's names. ``del`` restores a default.

    Examples
    --------
    >>> config = cluster.create_topic("orders").config
    >>> config["retention.ms"] = 60_000
    >>> config["retention.ms"], config.overrides
    ('60000', {'retention.ms': '60000'})
    >>> del config["retention.ms"]
    """

    def __init__(self, admin: Callable[[], Client], topic: str) -> None:
        self._admin = admin
        self._topic = topic

    @property
    def overrides(self) -> dict[str, str]:
        """The settings that were chosen for this topic."""
        entries = self._entries().items()
        return {name: one.value or "" for name, one in entries if one.source == "topic"}

    def update(
        self,
        changes: Mapping[str, object] | None = None,
        *,
        retention: str | timedelta | None = None,
    ) -> None:
        """Change several settings, all or none. A value of None restores the default.

        ``retention`` is how long records are kept, such as ``"7d"``.
        """
        changes = {} if changes is None else changes
        if retention is not None:
            changes = with_retention(changes, retention, self["cleanup.policy"])
        texts = property_texts({n: v for n, v in changes.items() if v is not None}, "changes")
        wanted = {**{name: None for name in changes if changes[name] is None}, **texts}
        requests.configs.alter(self._admin(), "topic", self._topic, wanted)
        for _ in attempts(monotonic() + _APPLY_SECONDS):
            if list(map(self.overrides.get, wanted)) == list(wanted.values()):
                break

    def items(self) -> ItemsView[str, str]:
        """Return all names and values, with one request."""
        return self._values().items()

    def values(self) -> ValuesView[str]:
        """Return all values, with one request."""
        return self._values().values()

    def __getitem__(self, name: str) -> str:
        if name not in (values := self._values()):
            raise KeyError(f"a topic has no setting {name!r}{did_you_mean(str(name), values)}")
        return values[name]

    def __setitem__(self, name: str, value: object) -> None:
        self.update({name: value})

    def __delitem__(self, name: str) -> None:
        self.update({name: None})

    def __iter__(self) -> Iterator[str]:
        return iter(self._values())

    def __len__(self) -> int:
        return len(self._values())

    def __repr__(self) -> str:
        return repr(self._values())

    def _repr_html_(self) -> str:
        rows = [(name, one.value, one.source) for name, one in self._entries().items()]
        return html_table(self._topic, ("setting", "value", "source"), rows)

    def _entries(self) -> dict[str, ConfigEntry]:
        return dict(sorted(requests.configs.describe(self._admin(), "topic", self._topic).items()))

    def _values(self) -> dict[str, str]:
        return {name: one.value for name, one in self._entries().items() if one.value is not None}
