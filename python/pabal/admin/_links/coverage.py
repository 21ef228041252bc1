"""Finds what a link leaves behind although its copies have no lag."""

from collections.abc import Collection, Iterator
from dataclasses import dataclass
from functools import cached_property

from pabal import _core
from pabal._base.plurals import counted
from pabal._client import requests
from pabal._client.requests import Client
from pabal._protocol.partitions import TopicPartition
from pabal.admin._links import memos
from pabal.admin._links.access import AccessComparison
from pabal.admin._links.broker_status import COPY_STATES, MOVED_STATES, Finding, Survey, name_of
from pabal.admin._links.creation import alternatives, is_wanted
from pabal.admin._links.inventory import ANY_TEXT, Access, Inventory, read_access
from pabal.admin._links.session import Changes, listed, named
from pabal.admin._links.switch import Note, Problem, Remark

__all__ = ["Coverage", "has_moved_here"]

_WAYS_OUT = "reverse the link, or undo the fail-over by resuming with truncate"


def has_moved_here(finding: Finding) -> bool:
    """Whether a finding is about a group that reads here already, as during a migration."""
    return finding.text.startswith(("it has members here", "it is in use here", "it is ahead here"))


@dataclass
class Coverage:
    """A link, and what its source has. ``chosen`` limits it to some of its topics.

    ``source`` is the operator's client there, who may see more than the link's user.
    """

    client: Client
    link: str
    settings: Changes
    found: Survey
    inventory: Inventory
    chosen: Collection[str] | None = None
    source: Client | None = None

    @cached_property
    def _copies(self) -> list[str]:
        return self._topics(COPY_STATES)

    def _topics(self, states: Collection[str]) -> list[str]:
        topics = self.found.topics_of(self.link, states)
        return topics if self.chosen is None else sorted({*topics} & {*self.chosen})

    @cached_property
    def _expected(self) -> set[str]:
        """The copies, and those that the link is about to create."""
        if self.chosen is not None or self.settings.get("paused") == "true":
            return {*self._copies}
        findings = self.found.findings.get(self.link, ())
        return {*self._copies} | {one.name for one in findings if one.is_pending_topic}

    @cached_property
    def _groups(self) -> list[str]:
        """The source's groups that read the copied topics."""
        groups = self.inventory.groups
        return sorted(name for name in groups if groups[name] & self._expected)

    def copied_groups(self) -> list[str]:
        """Those of them whose offsets the link copies."""
        pattern = self.settings.get("groups") or ""
        return [one for one in self._groups if _core.matches_topic_pattern(pattern, one)]

    def access(self, source: Access | None = None) -> AccessComparison:
        """Compare the access rules, with those of the inventory unless ``source`` is given."""
        source = source or self.inventory.access
        has_rules = source.acls is not None or source.users or source.quotas
        here = read_access(self.client) if has_rules else Access()
        topics = {*self._expected, *self._contested}
        is_all = self.chosen is None
        return AccessComparison(source, here, self.settings, topics, {*self._groups}, is_all)

    def remarks(self) -> list[Remark]:
        """What the status says. Each `Problem` is left behind."""
        remarks = [*self.of_topics(), *self._of_uncreated(), *self._of_paused(), *self._of_moved()]
        remarks += self.of_groups(is_switching=False)
        if self.inventory.as_of and (self._expected or self._contested):
            remarks += self.access().remarks()
        return [*remarks, *self.of_scope()]

    def of_topics(self) -> Iterator[Remark]:
        """The topics that the link should copy by its pattern, but does not."""
        if self.chosen is not None:
            return
        for name in self.inventory.topics:
            if f"deleted.{name}" in self.settings and self._is_wanted(name):
                yield Problem(f"topic {name}: the copy was deleted here; resume it, or exclude it")
        for name in memos.recall_value(self.settings, memos.RENEWAL) or ():
            yield Problem(
                f"topic {name}: its new copy has not got its offsets and settings back; resume the "
                "link, after excluding the topic if the source has deleted it"
            )
        yield from self._of_hidden()
        if self.inventory.as_of is None:
            return
        pattern = self.settings.get("topics") or ""
        own = self.found.topics_of(self.link, (*COPY_STATES, *MOVED_STATES))
        if own or any(map(self._is_wanted, self.inventory.topics)):
            if unused := _unused(pattern, [*own, *self.inventory.topics]):
                yield Note(f"no topic of the source matches {listed(unused, ', ')}")
        elif others := sorted(self.inventory.topics):
            but = " and is not excluded" if self.settings.get("exclude") else ""
            yield Problem(
                f"no topic of the source matches {pattern!r}{but}; it has {listed(others, ', ')}"
            )
        elif not self._may_hide:
            yield Note("the source has no topics yet")
        else:
            yield Problem("the source has no topics, or none that the link's user may describe")

    @property
    def _may_hide(self) -> bool:
        access = self.inventory.access
        return access.acls is not None or "ACLs" in access.unknown

    def of_scope(self) -> Iterator[Remark]:
        """The source's authorizer leaves topics and groups out of its lists without a word."""
        if self.inventory.as_of and self._may_hide:
            yield Note("the link covers only the topics and groups that its user may see")

    def _is_wanted(self, topic: str) -> bool:
        return is_wanted(self.settings, topic)

    def unwanted_topics(self) -> list[str]:
        """The source's topics that the patterns leave out, and that no other link brings here."""
        others = {*self.inventory.topics} - self.found.topics.keys()
        return sorted(one for one in others if not self._is_wanted(one))

    def _of_hidden(self) -> Iterator[Remark]:
        """What the link's user may not describe. An operator who may knows which topics exist."""
        doubtful = sorted(filter(self._is_wanted, self.inventory.hidden))
        if self.source and self.inventory.is_fresh:
            doubtful = requests.topics.refused(self.source, doubtful)
            others = self.source.topic_ids().keys() - {*self.inventory.topics, *self.found.topics}
            if hidden := [one for one in others if self._is_wanted(one)]:
                yield Problem(
                    f"the link does not see {named('topic', hidden)} of the source; unless it is "
                    "brand new, grant the link's user Read and DescribeConfigs"
                )
        # Each name is the example of a pattern, or comes from a rule that denies it.
        parts = (self.settings.get("topics") or "").split("|")
        given = {part.replace(".*", ANY_TEXT).replace("\\", ""): part for part in parts}
        denied = [one.replace(ANY_TEXT, ".*") for one in doubtful if one not in given]
        for names, way_out in (
            (
                [given[one] for one in doubtful if one in given],
                "name the wanted ones with --topics",
            ),
            (denied, "leave them out with --exclude"),
        ):
            if patterns := listed([f"'{one}'" for one in names], ", "):
                yield Problem(
                    f"the link may miss topics, since its user may not describe all that "
                    f"{patterns} can match; grant it Read and DescribeConfigs on them, or {way_out}"
                )

    def _of_uncreated(self) -> Iterator[Remark]:
        """A link that is paused, or has failed over, creates no further copies."""
        if self.chosen is None and self.settings.get("paused") == "true":
            findings = self.found.findings.get(self.link, ())
            pending = {one.name for one in findings if one.is_pending_topic}
            if names := pending - self.found.topics.keys():
                yield Problem(f"no copy was made of {named('topic', names)}; resume the link")

    def _of_paused(self) -> Iterator[Remark]:
        if self.settings.get("paused") != "true" and (paused := self._topics(["paused"])):
            yield Problem(f"copying is paused for {listed(paused, ', ')}; resume the link")

    def of_groups(self, *, is_switching: bool) -> Iterator[Remark]:
        """The groups that read the copied topics at the source, and whose offsets stay there."""
        pattern = self.settings.get("groups") or ""
        if left := sorted({*self._groups} - {*self.copied_groups()}):
            text = f"the offsets of {named('group', left)} are not copied"
            if not pattern:
                yield Problem(f"{text}; alter the link's groups to '.*' for all, or '^$' for none")
            elif unused := _unused(pattern, self.inventory.groups):
                yield Problem(f"{text}, and no group matches {listed(unused, ', ')}")
            elif is_switching and pattern != "^$":
                yield Problem(f"{text}: here they start where auto.offset.reset says")
            else:
                yield Note(f"{text}: the link's groups are {pattern!r}")
        if self._copies and self.inventory.unknown_groups:
            yield Note(f"not all groups of the source are known: {self.inventory.unknown_groups}")
        if self._copies and not is_switching:  # The report of a switch has these already.
            for one in self.found.findings.get(self.link, ()):
                if (one.subject, one.kind) == ("group", "note") and not has_moved_here(one):
                    yield Problem(str(one))

    @cached_property
    def _contested(self) -> list[str]:
        """The topics that have failed over while their source was not stopped."""
        promoted, moved = memos.recall(self.settings, memos.PROMOTED), self.inventory.moved
        return [
            topic
            for topic in self._topics(["failed-over"])
            if topic in moved and moved[topic].accepts_writes
            if memos.digest(topic) not in promoted
        ]

    def _of_moved(self) -> Iterator[Remark]:
        if not self.inventory.is_fresh:
            if self._topics(["failed-over"]):
                yield Note("the source does not answer; it may still accept writes")
        elif self._contested:
            names = listed(self._contested, ", ")
            yield Problem(f"both clusters accept writes to {names}; {_WAYS_OUT}")

    def stranded_records(self) -> list[str]:
        """The problems of topics whose source has gone on after they failed over."""
        counts: dict[str, int] = {}
        for topic in self._topics(["failed-over"]):
            there = self.inventory.moved.get(topic)
            if there is None or there.state in COPY_STATES:
                continue
            copied = {
                one: entry.number("copied.end") if entry else None
                for one, entry in self.found.of([topic])
            }
            for index, end in there.ends.items():
                place = TopicPartition(topic, index)
                # A partition that the source has added since was never copied.
                if (start := copied.get(place, 0)) is not None and end > start:
                    counts[name_of(place)] = end - start
        if not counts:
            return []
        places = listed([f"{count:,} in {name}" for name, count in counts.items()], ", ")
        return [
            f"the old source has up to {counted(sum(counts.values()), 'record', commas=True)} "
            f"beyond the fail-over, which this cluster lacks ({places}); {_WAYS_OUT}"
        ]


def _unused(pattern: str, names: Collection[str]) -> list[str]:
    """The alternatives of a pattern that match nothing. ``.*`` and ``^$`` cannot be misspelled."""
    return [
        repr(part)
        for part in alternatives(pattern)
        if not any(_core.matches_topic_pattern(part, name) for name in ("", *names))
    ]
