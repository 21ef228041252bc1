"""Refuses a write whose keys clearly disagree with those of its topic or of a copy's source."""

from collections.abc import Callable, Iterable, Iterator
from dataclasses import dataclass

from pabal._client.settings import PartitionerName
from pabal._keys.agreement import EXAMPLE_COUNT, Disagreement, Intent, disagreement
from pabal._keys.look import Look
from pabal._keys.placement import HASHES
from pabal._protocol.partitions import TopicDescription
from pabal.tables._writing.chunks import Chunk, Recipe

_AHEAD_COUNT = 1000


@dataclass
class KeyCheck:
    """Yields the chunks of one call, but raises a `ValueError` before the first that has keys."""

    recipe: Recipe
    topic: TopicDescription
    take_look: Callable[[], Look]
    has_keys: bool  # An argument gives the keys.
    is_placed: bool  # An argument chooses the partitions.
    has_passed: bool = False

    def __call__(self, chunks: Iterable[Chunk]) -> Iterator[Chunk]:
        """Yield the chunks."""
        for index, chunk in enumerate(self._ahead_in_copy(iter(chunks))):
            if not self.has_passed and any(chunk.keys or ()):
                self._check(chunk)
                self.has_passed = True
            # The core sends the rest of a stream by itself, so that has to wait for the first key.
            awaits_key = self.has_keys and not self.has_passed and index < EXAMPLE_COUNT
            yield chunk._replace(rest=None) if awaits_key else chunk

    def _ahead_in_copy(self, chunks: Iterator[Chunk]) -> Iterator[Chunk]:
        """Let a copy show enough of its keys: other headers begin a chunk, so one may be tiny."""
        held, count = [], 0
        for chunk in chunks:
            held.append(chunk)
            count += len(chunk.values)
            if chunk.rest or not self.recipe.places.sources or count >= _AHEAD_COUNT:
                break
        yield from held
        yield from chunks

    def _check(self, chunk: Chunk) -> None:
        recipe, keys = self.recipe, chunk.keys or ()
        places = zip(keys, chunk.partitions or [None] * len(keys), strict=True)
        intent = Intent(
            recipe.unsettled_keys(keys),
            recipe.key_fields,
            not self.is_placed and any(key and partition is None for key, partition in places),
            sorted(recipe.places.kept),
            recipe.padded_fields,
        )
        found = disagreement(intent, self.topic, self.take_look)
        if (of_source := recipe.places.foreign_partitioner()) or found:
            raise ValueError(_refusal(self.topic.name, found, of_source))


def _refusal(topic: str, found: Disagreement | None, of_source: PartitionerName | None) -> str:
    causes = [found.cause(topic)] if found else []
    spelling, _, partitioner, field = found or Disagreement()
    if of_source and not partitioner:
        causes.append(
            "the copied records were placed by {}, {}, and cannot keep their partitions in "
            "{}".format(*HASHES[of_source], topic)
        )
    choices = []
    if spelling:
        choices.append(
            (f"key_serializer={spelling!r}", "key_serializer=pabal.serializers.key_bytes")
        )
    if field:
        choices.append((f"types={{{field!r}: float}}", f"types={{{field!r}: str}}"))
    if name := partitioner or of_source:
        choices.append((f'partitioner="{name}"', 'partitioner="java"' * (name != "java")))
    alike, usual = (", ".join(filter(None, side)) for side in zip(*choices, strict=True))
    other_way = f"; for pabal's usual keys, pass {usual}" if usual else ""
    return f"{'; '.join(causes)}. To write them alike, pass {alike}{other_way}"
