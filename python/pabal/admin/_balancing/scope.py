"""The topics that a plan may change."""

from collections.abc import Collection, Iterable, Mapping
from typing import NamedTuple

from pabal._base.arguments import TopicName, topic_names
from pabal.admin._balancing.state import ClusterState

__all__ = ["Factors", "Scope", "Topics"]

Topics = TopicName | Iterable[TopicName]
Factors = Mapping[str, int] | Mapping[TopicName, int]  # The keys of a mapping are invariant.


class Scope(NamedTuple):
    """The topics of ``only``, or all if that is None, without those of ``exclude``."""

    only: frozenset[str] | None
    exclude: frozenset[str]

    @classmethod
    def of(
        cls, only: Topics | None, exclude: Topics, resized: Collection[str], is_removal: bool
    ) -> Scope:
        """Check the arguments of a plan that changes the replication factors of ``resized``."""
        excluded = frozenset(topic_names((exclude,)))
        named = frozenset([*resized, *(() if only is None else topic_names((only,)))])
        if both := named & excluded:
            raise ValueError(f"topic {min(both)} is excluded, so the plan cannot change it")
        if only is not None and not named:
            raise ValueError("only must name a topic, or be None for all topics")
        is_limited = only is not None or bool(resized and not is_removal)
        return cls(named if is_limited else None, excluded)

    def check(self, state: ClusterState) -> None:
        """Refuse unknown names, as a misspelt exclusion would move its topic."""
        known = {name.topic for name in state.partitions}
        if unknown := self.exclude.union(self.only or ()) - known:
            raise ValueError(f"there is no topic {min(unknown)}")

    def left_out(self, state: ClusterState) -> set[str]:
        """Return the topics that must not change."""
        known = {name.topic for name in state.partitions}
        return known - (known if self.only is None else self.only).difference(self.exclude)
