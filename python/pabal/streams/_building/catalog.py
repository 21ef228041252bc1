"""What a program learns from a cluster about the topics that it reads."""

from collections.abc import Iterable, Iterator, Mapping
from contextlib import suppress
from dataclasses import replace
from typing import Protocol

from pabal._rows import topic_types
from pabal._rows.changes import Message
from pabal._rows.column_types import NULL, structure_of, type_named
from pabal._rows.inference import widened
from pabal._rows.registry_formats import has_schema_id
from pabal._rows.sampled_rows import SampledRows, sampled_rows
from pabal._rows.topic_types import TopicTypes
from pabal._rows.translation import Translator
from pabal.registry._client import RegistryClient, client_of, latest_schema
from pabal.streams._building.joined_keys import with_joined_keys
from pabal.streams._building.key_samples import Sample
from pabal.streams._building.key_schemas import ordered_across_key_schemas
from pabal.streams._building.sources import Inferred, Reading, following_its_table, require_prefix
from pabal.streams._building.steps import Ordered, Step
from pabal.streams._building.used_columns import KEY
from pabal.streams._live.clients import Clients
from pabal.streams._live.program_topic import FORMAT, ProgramTopic

_SAMPLED_OFFSETS = 10_000  # At each end of a topic.


class Catalog(Protocol):
    """The topics for which a plan is made: those of a cluster, or the inputs of a test."""

    def topics(self) -> Iterable[str]:
        """Return the names of those that a sink may choose."""
        ...

    def sample(self, source: Step) -> Sample:
        """Return what a source's topic shows of its keys."""
        ...

    def guarded(self, step: Step, used: frozenset[str]) -> Step:
        """Return a step with what it needs to notice changes of its key or its ``used`` columns."""
        ...


class ClusterCatalog:
    """The `Catalog` of a cluster, for the plan of these ``steps``."""

    def __init__(self, clients: Clients, steps: Ordered | None = None) -> None:
        self._clients = clients
        self._steps = steps or {}
        self._samples: dict[str, Sample] = {}  # By topic.

    def topics(self) -> list[str]:
        return list(self._clients.admin.list_topics())

    def sample(self, source: Step) -> Sample:
        found = _described(self._clients, source, None)
        # By time, because the key may have changed.
        records = sorted(found.sample, key=lambda record: record.timestamp or 0)
        messages = [(record.key, record.value, record.headers) for record in records]
        topic = source.options["topic"]
        is_framed = any(has_schema_id(record.key or b"") for record in records)
        registry = self._registry_of_keys(topic) if is_framed else None
        sample = self._samples[topic] = Sample(messages, found.key, registry)
        return sample

    def _registry_of_keys(self, topic: str) -> str | RegistryClient | None:
        cluster = self._clients.open_cluster
        registry = cluster.registry if cluster else None
        return registry if registry and latest_schema(client_of(registry), f"{topic}-key") else None

    def guarded(self, step: Step, used: frozenset[str]) -> Step:
        following = following_its_table(step, used, self._described_later)
        return ordered_across_key_schemas(
            following, self._clients, self._joins_match, is_key_used=KEY in used
        )

    def _joins_match(self, clients: Clients) -> bool:
        """Return whether the joins would read the same keys if the topics had not been empty."""

        def newer(source: Step) -> Sample:
            first = self._samples.get(source.options["topic"])
            if first and any(key for key, _, _ in first.records):
                return first
            return ClusterCatalog(clients).sample(source)

        try:
            now = with_joined_keys(self._steps, newer)
        except ValueError:
            return False
        before = with_joined_keys(self._steps, lambda one: self._samples[one.options["topic"]])
        pairs = zip(before, now, strict=True)
        return all(old.shape.key or not new.shape.key for old, new in pairs)

    def described(self, program_id: str, reading: Reading) -> Reading:
        """Return the reading of a source without a class, with the columns of its topic."""
        topic, clients = reading.topic, self._clients
        found = topic_types.describe(clients, topic, reading.registry)
        is_framed = any((record.value or b"").startswith(b"\0") for record in found.sample)
        cluster = clients.open_cluster if is_framed and reading.registry is None else None
        if cluster and cluster.registry:
            return self.described(program_id, replace(reading, registry=cluster.registry))
        reading = replace(reading, found=found)
        # Programs of format 7 saw these coarser types, and have them in their stored state.
        coarse = {
            name: kind.plain if found.needs_translation else type_named(kind.name)
            for name, kind in (found.columns or {}).items()
        }
        if coarse and coarse == found.columns:
            return reading
        if topic not in (topics := self.topics()):
            require_prefix(topic, () if coarse else topics)
            return reading
        listing = ProgramTopic(clients, program_id, set(topics))
        earlier, topic_id = listing.inferred.get(topic), clients.admin.describe_topic(topic).id
        if not found.columns:
            kind, names = self._sampled(reading)
            if earlier is not None and earlier.topic_id == topic_id:
                kind, names = widened(earlier.type, kind), earlier.key
        elif listing.format < FORMAT and earlier is None and topic in listing.sources:
            key = found.key and {name: coarse.get(name, found.key[name]) for name in found.key}
            return replace(reading, found=replace(found, columns=coarse, key=key))
        else:
            kind, names = structure_of(found.columns), ()
        return replace(reading, inferred=None if kind == NULL else Inferred(topic_id, kind, names))

    def _sampled(self, reading: Reading) -> SampledRows:
        found = reading.found
        records = topic_types.records_at_ends(self._clients, reading.topic, _SAMPLED_OFFSETS)
        messages = ((record.key, record.value, record.headers) for record in records)
        try:
            if found.needs_translation:
                return sampled_rows(_translated(messages, Translator(reading.registry)))
            return sampled_rows(messages)
        except ValueError as error:
            raise ValueError(
                f"the columns of {reading.topic} are not known: {error}; pass a class or dict "
                "after the topic"
            ) from None

    def _described_later(self, source: Step, before: Mapping[int, int] | None) -> TopicTypes:
        """While the program runs, the clients of its start are closed."""
        with Clients(self._clients.servers, self._clients.given) as clients:
            return _described(clients, source, before)


def _described(clients: Clients, source: Step, before: Mapping[int, int] | None) -> TopicTypes:
    registry = source.options["key_translator"].registry
    return topic_types.describe(clients, source.options["topic"], registry, before)


def _translated(messages: Iterable[Message], translator: Translator) -> Iterator[Message]:
    for message in messages:
        with suppress(ValueError):  # That record will fail by itself.
            yield translator(*message)
