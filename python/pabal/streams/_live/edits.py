"""Finds the results that an edit of a program has changed, and whether they can be recomputed."""

import sys
from collections import defaultdict
from collections.abc import Iterator, Mapping, Sequence
from dataclasses import dataclass
from datetime import timedelta

from pabal import _core
from pabal._keys.spelling import Spelling
from pabal._rows import changes
from pabal.errors import TopicAuthorizationFailedError
from pabal.streams._building.changes import StateChange
from pabal.streams._building.digests import Outline
from pabal.streams._building.sources import Inferred
from pabal.streams._live.clients import Clients
from pabal.streams._live.program_topic import ProgramTopic, Version
from pabal.streams._live.topic_limits import missed_deletions

__all__ = ["Branch", "Defined", "Edit"]

_PYTHON = "{}.{}".format(*sys.version_info)
_KEEP_ROWS = ("table", "aggregate", "over", "unique", "process", "join_streams")


@dataclass(frozen=True)
class Defined:
    """A plan, with the digests of each step of its program, and what its start has to list."""

    plan: _core.Plan
    inputs: Sequence[Sequence[int]]  # Of each step.
    digests: Sequence[str]
    outlines: Sequence[Outline]
    former: Mapping[str, str]  # See `earlier_formats.former_digests`.
    inferred: Mapping[str, Inferred]  # By topic.
    spellings: Mapping[str, Spelling]  # See `output_keys`.
    partitioners: Mapping[str, str]

    def current(self, stored: Sequence[str]) -> set[str]:
        """Return the digests that the steps with these stored ones have in this plan."""
        return {*stored, *(self.former[one] for one in stored if one in self.former)}


class Branch:
    """Steps that share no topic and no row with the other steps of a plan."""

    def __init__(self, defined: Defined, nodes: Sequence[_core.PlanNode]) -> None:
        plan = defined.plan
        topics, stores = plan.topics, plan.stores
        self._nodes, self._defined = nodes, defined
        own = [stores[node.store] for node in nodes if node.store is not None]

        def topics_of(*kinds: str) -> list[str]:
            indexes = {node.topic for node in nodes if node.kind in kinds}
            return sorted(topics[index].name for index in indexes if index is not None)

        self.stores = {store.name: store.definition for store in own}
        self.sources = topics_of("source")
        sinks = [node for node in nodes if node.kind == "sink"]
        of_events = {node.topic for node in sinks if not node.shape.is_table}
        # The topics to which it writes only tables, with their keys.
        self.outputs = {
            topics[node.topic].name: ", ".join(f"{one.name}: {one.type}" for one in node.shape.key)
            for node in sinks
            if node.topic is not None and node.topic not in of_events
        }
        self.repartitions = topics_of("receive")
        self.changelogs = [topics[one.changelog].name for one in own if one.changelog is not None]
        # By their digests, the outlines of the results that depend on state.
        self.results = {
            defined.digests[node.written]: defined.outlines[node.written]
            for node in nodes
            if node.written is not None and _is_stored_result(node)
        }
        # By store or label, the outlines of the rows that outlast a start.
        self.outlines = {
            node.label if node.store is None else stores[node.store].name: outline
            for node in nodes
            if (outline := _lasting(defined, node))
        }

    def obstacle(self, clients: Clients, *, is_reset: bool) -> str | None:
        """Return why its results cannot be computed again from its sources, if they cannot."""
        for node in () if is_reset else self._nodes:
            if node.written is not None and not node.shape.is_table:
                return f"{node.label} yields a stream, whose events must not be repeated"
            if node.label.startswith("peek("):
                return f"{node.label} would see all rows again"
        if len(self.changelogs) < len(self.stores) and not is_reset:
            return "a table has everywhere=True"
        return next(filter(None, (_loss_in(clients, topic) for topic in self.sources)), None)

    def has_changed(self, listing: ProgramTopic) -> bool:
        """Return whether its results differ from those of the version that ran last."""
        earlier, stores = listing.version, {one.name: one.definition for one in listing.stores}
        if earlier is None:  # Its release has listed only the stores.
            return any(stores.get(name, own) != own for name, own in self.stores.items())
        has_run = (
            {*self.sources} & {*earlier.sources}
            or self.stores.keys() & stores.keys()
            or listing.outputs.keys() & self.outputs.keys()
        )
        # Up to format 9, digests covered the bytecode of functions, so they cannot be compared.
        has_bytecode = earlier.results and earlier.code is None
        results = {one for one, own in self.results.items() if not (has_bytecode and own.functions)}
        return bool(has_run and results - self._defined.current(earlier.results))

    def edited(self, listing: ProgramTopic) -> set[str]:
        """Return those of the `outlines` that the version that ran last did not have."""
        if (earlier := listing.version) and earlier.outlines is not None:
            earlier = earlier._replace(outlines=[*self._defined.current(earlier.outlines)])
            return {name for name, one in self.outlines.items() if not _had(earlier, one)}
        # Up to format 8, there are only digests, which also change when a topic gains a column.
        now, before = self._defined.inferred, listing.inferred
        has_grown = any(now[topic] != before[topic] for topic in now.keys() & before.keys())
        if not has_grown and self.has_changed(listing):
            return {*self.outlines}
        stores = self._defined.plan.stores
        keeping = (one for one in self._nodes if one.kind in _KEEP_ROWS and one.written is not None)
        names = {stores[node.store].name for node in keeping if node.store is not None}
        return names - {store.name for store in listing.stores}


class Edit:
    """How a program differs from the version that ran last. It changes nothing.

    Attributes
    ----------
    branches : list of Branch
        All branches of the program.
    recomputed : list of Branch
        The changed branches that start over.
    outdated : list of Branch
        Those of them whose results would otherwise be wrong.
    """

    def __init__(self, clients: Clients, defined: Defined, listing: ProgramTopic) -> None:
        self.branches = [Branch(defined, nodes) for nodes in _connected(defined.plan)]
        self.recomputed: list[Branch] = []
        self.outdated: list[Branch] = []
        self._conflicts: dict[str, str] = {}  # By store, for the branches that cannot start over.
        offsets = {} if listing.is_new else clients.admin.list_group_offsets(defined.plan.id)
        read = {at.topic for at, offset in offsets.items() if offset} - {*listing.topics}
        missed = missed_deletions(clients, defined.plan) if read else set()
        # It reads everything again anyway, so it can find the rows of its outputs that are gone.
        is_reset = (
            not (read or listing.stores) and clients.settings["auto_offset_reset"] == "earliest"
        )
        for branch in self.branches:
            causes = dict(_causes(branch, listing, read, missed))
            is_due = causes or branch.has_changed(listing)
            if not is_due or not all(map(clients.has_topic, branch.sources)):
                continue
            has_rows = not listing.outputs.keys().isdisjoint(branch.outputs)
            if (obstacle := branch.obstacle(clients, is_reset=is_reset and has_rows)) is None:
                self.recomputed.append(branch)
                self.outdated += [branch] * bool(causes)
            elif not clients.settings["keep_results"]:
                reason = f"A start does not compute them again, because {obstacle}"
                self._conflicts |= {name: f"{cause}. {reason}" for name, cause in causes.items()}

    def with_outdated(self, changes: Sequence[StateChange]) -> list[StateChange]:
        """Return the changes of the stores, with those that an edit has outdated."""
        found = {one.store: one for one in changes}
        for name, conflict in self._conflicts.items():
            if name not in found or found[name].kind != "incompatible":
                found[name] = StateChange(name, "outdated", conflict=conflict)
        return list(found.values())

    def version(self, *, is_recomputed: bool) -> Version:
        """Return what to list. Until they are recomputed, changed branches match no version."""
        right = [one for one in self.branches if is_recomputed or one not in self.recomputed]
        kept = [one for one in self.branches if is_recomputed or one not in self.outdated]
        outlines = [outline for branch in kept for outline in branch.outlines.values()]
        code: defaultdict[str, list[list[str | None]]] = defaultdict(list)
        for outline in outlines:
            if outline.code and outline.code not in code[outline.digest]:
                code[outline.digest].append(outline.code)
        return Version(
            sorted(digest for branch in right for digest in branch.results),
            sorted(topic for branch in self.branches for topic in branch.sources),
            sorted({one.digest for one in outlines}),
            _PYTHON,
            dict(code),
        )

    @property
    def without_source(self) -> set[str]:
        """The functions on which lasting rows depend, but whose edits cannot be noticed."""
        outlines = (outline for branch in self.branches for outline in branch.outlines.values())
        functions = (code for outline in outlines for code in outline.functions.values())
        return {name for code in functions for name in code.without_source}

    @property
    def stores(self) -> set[str]:
        """The stores that start over."""
        return {name for branch in self.recomputed for name in branch.stores}


def _had(version: Version, outline: Outline) -> bool:
    """Return whether a version had these steps. Code that either side lacks counts as the same."""
    if outline.digest not in (version.outlines or ()):
        return False
    if not outline.code or version.code is None or version.python != _PYTHON:
        return True
    return any(
        all(None in pair or pair[0] == pair[1] for pair in zip(outline.code, code, strict=False))
        for code in version.code.get(outline.digest, ())
    )


def _causes(
    branch: Branch, listing: ProgramTopic, read: set[str], missed: set[str]
) -> Iterator[tuple[str, str]]:
    """Yield each store or result that lacks what its steps make of the topics that were read."""
    edited, stores = branch.edited(listing), {store.name for store in listing.stores}
    for name, outline in branch.outlines.items():
        if name in edited and (outline.sources & read or (read and name in stores)):
            yield name, "the steps that lead to them are new or have changed"
        for topic in outline.sources & missed:
            yield (
                name,
                f"{topic} was not read within its delete.retention.ms, and may lack deletions",
            )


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


def _lasting(defined: Defined, node: _core.PlanNode) -> Outline | None:
    """Return the outline of the rows that a step of the user stores, or writes as a table."""
    if node.written is None:
        return None
    if node.kind == "join_table":  # Its own rows only wait.
        return defined.outlines[defined.inputs[node.written][1]]
    is_lasting = node.kind in (*_KEEP_ROWS, "join_tables", "join_foreign") or _is_stored_result(
        node
    )
    return defined.outlines[node.written] if is_lasting else None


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
