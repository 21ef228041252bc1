"""The topics and groups that a backup or a restore is about, chosen with the patterns of links."""

from collections.abc import Collection, Iterable

from pabal import _core
from pabal._base.arguments import GroupName, TopicName
from pabal._client.dead_letters.topics import with_letters
lazy from pabal.admin._links.creation import alternatives, pattern_of

Patterns = TopicName | GroupName | Iterable[TopicName | GroupName] | None

SCHEMAS = "_schemas"


class Selection:
    """Checked patterns. Without any, everything is selected."""

    def __init__(
        self, topics: Patterns = None, exclude: Patterns = None, groups: Patterns = None
    ) -> None:
        self._topics = _alternatives(topics, "topics")
        self._exclude = _alternatives(exclude, "exclude") or []
        self._groups = _alternatives(groups, "groups")
        self.has_all_topics = topics is None
        self.has_all_groups = groups is None
        self.excludes = bool(exclude)

    def names_topic(self, name: str) -> bool:
        """Return whether the patterns select a topic. Receipts go with their dead letters."""
        names = with_letters(name)
        is_excluded = any(_matches(self._exclude, one) for one in names)
        return any(_matches(self._topics, one) for one in names) and not is_excluded

    def has_topic(self, name: str) -> bool:
        """Return the same, but add the schemas, without which records may be unreadable."""
        return not _matches(self._exclude, name) if name == SCHEMAS else self.names_topic(name)

    def has_group(self, name: str) -> bool:
        """Return whether the patterns select a group."""
        return _matches(self._groups, name)

    def unmatched(self, topics: Collection[str]) -> list[str]:
        """Return the patterns that match none of these topics."""
        return _unmatched(self._topics, topics)

    def unmatched_groups(self, groups: Collection[str]) -> list[str]:
        """Return the same for groups. The patterns for all and for none cannot be misspelled."""
        return _unmatched(self._groups, ["", *groups])


def _unmatched(patterns: list[str] | None, names: Collection[str]) -> list[str]:
    return [part for part in patterns or () if not any(_matches([part], name) for name in names)]


def _alternatives(patterns: Patterns, name: str) -> list[str] | None:
    if patterns is None:
        return None
    return alternatives(pattern_of(patterns, name))


def _matches(patterns: list[str] | None, name: str) -> bool:
    return patterns is None or any(_core.matches_topic_pattern(part, name) for part in patterns)
