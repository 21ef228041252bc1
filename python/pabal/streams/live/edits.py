"""Finds the results that an edit of a program has changed, and whether they can be recomputed."""

from __future__ import annotations

from collections import defaultdict
from collections.abc import Iterator, Mapping, Sequence
from dataclasses import dataclass
from datetime import timedelta

from pabal import _core
from pabal.errors import TopicAuthorizationFailedError
from pabal.rows import changes
from pabal.rows.topic_spelling import Spelling
from pabal.streams.live.clients import Clients
from pabal.streams.live.program_topic import ProgramTopic, Version
from pabal.streams.sources import Inferred

__all__ = ["Branch", "Defined", "Edit"]


@dataclass(frozen=True)
class Defined:
    """A plan, with the digest of each step of its program, and the warnings for its start."""

    plan: _core.Plan
    digests: Sequence[str]
    warnings: Sequence[str]
    inferred: Mapping[str, Inferred]  # By topic.
    spellings: Mapping[str, Spelling]  # See `output_keys`.
    new_names: Sequence[str] = ()  # See `state_names`.
    joins_by_key: Sequence[str] = ()  # See `earlier_joins`.


class Branch:
    """Steps that share no topic and no row with the other steps of a plan."""

    def __init__(self, defined: Defined, nodes: Sequence[_core.PlanNode]) -> None:
        plan = defined.plan
        topics, stores = plan.topics, plan.stores
        self._nodes = nodes
        own = [stores[node.store] for node in nodes if node.store is not None]

        def topics_of(*kinds: str) -> list[str]:
            indexes = {node.topic for node in nodes if node.kind in kinds}
            return sorted(topics[index].name for index in indexes if index is not None)

        self.stores = {store.name: store.definition for store in own}
        self.sources = topics_of("source")
        self.outputs = topics_of("sink")
        self.output_keys = {
            topics[node.topic].name: ", ".join(f"{one.name}: {one.type}" for one in node.shape.key)
            for node in nodes
            if node.kind == "sink" and node.topic is not None
        }
        self.repartitions = topics_of("receive")
        self.changelogs = [topics[one.changelog].name for one in own if one.changelog is not None]
        self.is_of_tables = all(node.shape.is_table for node in nodes if node.written is not None)
        # The labels of the results that depend on state, by their digests.
        self.results = {
            defined.digests[node.written]: node.label
            for node in nodes
            if node.written is not None and _is_stored_result(node)
        }

    def obstacle(self, clients: Clients) -> str | None:
        """Return why its results cannot be computed again from its sources, if they cannot."""
        for node in self._nodes:
            if node.written is not None and not node.shape.is_table:
                return f"{node.label} yields a stream, whose events must not be repeated"
            if node.label.startswith("peek("):
                return f"{node.label} would see all rows again"
        if len(self.changelogs) < len(self.stores):
            return "a table has everywhere=True"
        return next(filter(None, (_loss_in(clients, topic) for topic in self.sources)), None)

    def changed_results(self, listing: ProgramTopic) -> list[str]:
        """Return the labels of the results that differ from those of the version that ran last."""
        earlier, stores = listing.version, {one.name: one.definition for one in listing.stores}
        if earlier is None:  # Its release has listed only the stores.
            is_same = all(stores.get(name, own) == own for name, own in self.stores.items())
            return [] if is_same else list(self.results.values())
        if not (
            {*self.sources} & {*earlier.sources}
            or self.stores.keys() & stores.keys()
            or listing.outputs.keys() & self.outputs
        ):
            return []  # It starts from the beginning anyway.
        return [label for digest, label in self.results.items() if digest not in earlier.results]


class Edit:
    """How a program differs from the version that ran last. It changes nothing.

    Attributes
    ----------
    branches : list of Branch
        All branches of the program.
    recomputed : list of Branch
        The changed branches that start over.
    warnings : list of str
        What the results of the other changed branches cover.
    """

    def __init__(self, clients: Clients, defined: Defined, listing: ProgramTopic) -> None:
        self.branches = [Branch(defined, nodes) for nodes in _connected(defined.plan)]
        self.recomputed: list[Branch] = []
        self.warnings: list[str] = []
        for branch in self.branches:
            changed = branch.changed_results(listing)
            if not changed or not all(map(clients.has_topic, branch.sources)):
                continue
            if (obstacle := branch.obstacle(clients)) is None:
                self.recomputed.append(branch)
            elif listing.stores:
                unlisted = branch.stores.keys() - {store.name for store in listing.stores}
                for name in defined.new_names:
                    if any(store.startswith(name) for store in unlisted):
                        raise ValueError(
                            f"the state {name} would start empty, and cannot be computed again, "
                            f"because {obstacle}; give the new or changed step another name="
                        )
                self.warnings.append(
                    f"the steps before {', '.join(changed)} are new or have changed, which applies "
                    f"only to records from now on, because {obstacle}; `pabal streams reset` "
                    "computes all results from the records that the sources still have"
                )

    def version(self, *, is_recomputed: bool) -> Version:
        """Return what to list. Until they are recomputed, changed branches match no version."""
        right = [one for one in self.branches if is_recomputed or one not in self.recomputed]
        return Version(
            sorted(digest for branch in right for digest in branch.results),
            sorted(topic for branch in self.branches for topic in branch.sources),
        )

    @property
    def stores(self) -> set[str]:
        """The stores that start over."""
        return {name for branch in self.recomputed for name in branch.stores}


def _loss_in(clients: Clients, topic: str) -> str | None:
    """Return what a topic has lost of the table that a program has built from it."""
    starts = clients.admin.list_offsets(topic, "earliest")
    try:
        config = clients.admin.describe_configs("topic", topic)
    except TopicAuthorizationFailedError:
        config = {}
    settings = {name: entry.value for name, entry in config.items()}
    if any(starts.values()) and settings.get("cleanup.policy") != "compact":
        return f"retention has deleted records of {topic}"
    # An update that leaves out large columns needs the record before it, which compaction removes.
    lag = timedelta(milliseconds=int(settings.get("min.compaction.lag.ms") or 0))
    ends, young = clients.admin.list_offsets(topic), clients.admin.list_offsets(topic, lag)
    old = {at: range((ends[at] if young[at] is None else young[at]) or 0) for at in ends}
    with clients.consumer() as consumer:
        for record in consumer.read(old, timeout=clients.timeout):
            headers = dict(record.headers)
            if changes.OPERATION not in headers:
                break
            if changes.UNCHANGED in headers and "compact" in (settings.get("cleanup.policy") or ""):
                return f"compaction may have removed values that updates in {topic} leave out"
    return None


def _is_stored_result(node: _core.PlanNode) -> bool:
    return node.kind in ("table", "aggregate") or (node.kind == "sink" and node.shape.is_table)


def _connected(plan: _core.Plan) -> Iterator[list[_core.PlanNode]]:
    nodes = plan.nodes
    neighbours: defaultdict[int, set[int]] = defaultdict(set)
    first_user: dict[int, int] = {}  # By topic.
    for index, node in enumerate(nodes):
        topics = [one for one in (node.topic, *node.topics) if one is not None]
        for other in (*node.inputs, *(first_user.setdefault(one, index) for one in topics)):
            neighbours[index].add(other)
            neighbours[other].add(index)
    left = set(range(len(nodes)))
    while left:
        found, new = set[int](), {min(left)}
        while new:
            found |= new
            new = {other for index in new for other in neighbours[index]} - found
        left -= found
        yield [nodes[index] for index in sorted(found)]
