"""Encodes and hashes the key of each row, as the user's producer would."""

from contextlib import suppress
from dataclasses import dataclass, field, replace
from functools import cached_property
from typing import Any

from pabal import _core
from pabal._client.producing.partitioners import key_partitioner, partitions_for
from pabal._client.serializing.serializers import Format, Serializer
from pabal._client.settings import Partitioner, PartitionerName
from pabal._keys.fields import selected
from pabal._partitioning.dataset import Dataset, decoded, distinct_rows, is_text
from pabal._partitioning.filling import MOST_KEYS, Filling, bar_of, filling_from, filling_of
from pabal._partitioning.key_counts import Sends, Tally
from pabal._partitioning.lanes import fullest
from pabal._partitioning.placing import by_row, called, partitioner_name, regrouped
from pabal._partitioning.ranking import ranking_of
from pabal._partitioning.skew import MOST_HOT_KEYS
from pabal._partitioning.subjects import subject_text
from pabal._rows.arrow_types import pa, pc
from pabal.explore._advising.arrivals import Arrivals
from pabal.explore._advising.model import SECOND, Keyed, Model, np
from pabal.explore._advising.results import Columns, key_name
from pabal.explore._batches import CHOOSING_EACH, FILLING_BATCHES, STICKY_BYTES, STICKY_SECONDS
from pabal.tables._writing.chunks import Recipe
from pabal.tables._writing.frame_keys import key_column

_COUNTED_HASHES = 100_000
_ORDER_PARTITIONS = 240  # With so many, a function is checked for breaking an order.
_UNIQUE = 0.9  # With more keys per record, hardly any record has an order to keep.


@dataclass(frozen=True)
class Writer:
    """The producer's side: rows, their arrivals, and how keys become partitions."""

    data: Dataset
    arrivals: Arrivals
    topic: str
    partitioner: PartitionerName
    key_serializer: Serializer | Format | None
    # With a function, the hashes of `keyed` only tell keys apart, and `placed` has the partitions.
    function: Partitioner | None = None
    _places: dict[tuple[Columns, int], Any] = field(default_factory=dict, init=False)

    @property
    def name(self) -> str:
        """The name of the partitioner or of the function."""
        return partitioner_name(self.function or self.partitioner)

    def subject(self, columns: Columns) -> str:
        """Return the topic, the key and the partitioner in words."""
        topic = self.data.live.name if self.data.live else self.topic
        return subject_text(topic, key_name(columns), "", self.name)

    def placed(self, keyed: Keyed, partitions: int) -> Keyed:
        """Return records whose hashes give their partitions in a topic of this size."""
        if self.function is None:
            return keyed
        hashes = self.arrivals.ordered(self._chosen(keyed.columns, partitions))
        return replace(keyed, hashes=hashes, scattered=np.arange(0))

    def possible_counts(self, keys: list[Columns], counts: list[int]) -> list[int]:
        """Return the numbers of partitions for which the function works, such as those above 4."""
        possible = []
        for count in counts[:-1]:
            with suppress(ArithmeticError, ValueError):
                for columns in keys:
                    self._chosen(columns, count)
                possible.append(count)
        return [*possible, counts[-1]]  # If it fails for this one too, its error is raised later.

    def _chosen(self, columns: Columns, partitions: int) -> Any:
        """Returns the function's partition for each row."""
        assert self.function is not None
        if (columns, partitions) not in self._places:
            found = self._tally(columns)
            chosen = called(found, found.sends(), partitions, self.function)
            turns = (at % partitions if one is None else one for at, one in enumerate(chosen))
            self._places[columns, partitions] = np.fromiter(turns, np.uint32, len(chosen))
        return self._places[columns, partitions]

    def _tally(self, columns: Columns) -> Tally:
        recipe = self.recipe(columns)
        chunks = [key_column(batch, recipe) for _, batch in self.data.batches(columns)]
        coded = pa.concat_arrays(chunks).dictionary_encode(null_encoding="encode")
        keys, rows = coded.dictionary.to_pylist(), coded.indices.to_numpy()
        sends = Sends(rows.tolist(), self._values if self.function else ())
        return Tally(keys, keys, np.bincount(rows).tolist(), self.topic, lambda: sends)

    @cached_property
    def _values(self) -> list[bytes | None]:
        return list(self.data.values())

    @property
    def is_sticky(self) -> bool:
        """Whether the producer sends several records without keys in a row to one partition."""
        return self.partitioner not in (*CHOOSING_EACH, "round_robin")

    def recipe(self, columns: Columns) -> Recipe:
        """Return how rows become records with this key."""
        is_encoded = self.data.live and columns == (self.data.live.key,)
        return Recipe(
            self.topic, columns, key_serializer=None if is_encoded else self.key_serializer
        )

    def key_at(self, columns: Columns, record: int) -> bytes | None:
        """Return the key of the record with this index."""
        (row,) = self.data.take(self.arrivals.rows_of([record]), columns).to_pylist()
        return self.recipe(columns).key_of(row)

    def hashes(self, keys: Any) -> Any:
        """Return the hashes for an array of ``large_binary``."""
        _, offsets, data = keys.buffers()
        bounds = np.frombuffer(offsets, np.int64, len(keys) + 1, 8 * keys.offset)
        hashes = _core.key_hashes(
            bounds, np.frombuffer(data or b"", np.uint8), key_partitioner(self.partitioner)
        )
        return np.frombuffer(hashes, np.uint32)

    def keyed(self, model: Model, columns: Columns, order: Columns | None) -> Keyed:
        """Return the records under a key, and whether that keeps the ``order`` of other columns."""
        recipe, count = self.recipe(columns), len(self.data)
        hashes = np.empty(count, np.uint32)
        kinds = np.full(count, 2, np.uint8)  # 0 for a null key, 1 for an empty one, 2 for others.
        sample = selected(self.data.sample, columns).combine_chunks().to_batches()[0]
        size_bytes = pc.sum(pc.binary_length(key_column(sample, recipe)), min_count=0).as_py()
        needs_encoding = (
            columns[1:] or recipe.key_serializer or not is_text(decoded(sample[0]).type)
        )
        has_few = needs_encoding and 2 * len(distinct_rows(sample)[0]) < len(sample)
        for at, batch in self.data.batches(columns):
            rows, spread = distinct_rows(batch) if has_few else (batch, slice(None))
            keys = key_column(rows, recipe)
            hashes[at] = self.hashes(keys.fill_null(b"") if keys.null_count else keys)[spread]
            lengths = pc.binary_length(keys).fill_null(-1).to_numpy()
            if lengths.min() < 1:
                kinds[at] = (np.minimum(lengths, 1) + 1)[spread]
        is_scattered = kinds < self._scattered_kinds
        repeats = _repeats(hashes[~is_scattered] if is_scattered.any() else hashes)
        kept, broken = f"per {key_name(columns)}" if repeats else "none", False
        if order:
            if self.function:
                places = self._chosen(columns, _ORDER_PARTITIONS)
                broken = self._breaks(order, places, np.zeros(count, bool))
            elif columns != order or (is_scattered & (kinds > 0)).any():
                broken = self._breaks(order, hashes, is_scattered)
            kept = f"breaks {key_name(order)}" if broken else f"per {key_name(order)}"
        ordered = self.arrivals.ordered
        hashes, scattered = ordered(hashes), np.flatnonzero(ordered(is_scattered))
        hashes[scattered] = self.own_choices(model.only(scattered))
        null_count = int(ordered(kinds == 0).sum()) if not kinds.all() else 0
        return Keyed(
            columns, hashes, scattered, null_count, size_bytes / len(sample), repeats, kept, broken
        )

    def filling(self, columns: Columns, partitions: int) -> Filling:
        """Return which keys of the rows fill which partition."""
        if self.function or self.data.weights is not None:
            found, weights = self._tally(columns), self.data.weights
            rows, sends = (
                by_row(found, partitions, self.function or self.partitioner),
                found.sends(),
            )
            if weights is not None:
                sends = sends._replace(measures={"weight": weights.tolist()})
            if self.function:
                placed = regrouped(rows, sends, self._chosen(columns, partitions).tolist())
            else:
                placed = regrouped(rows, sends, [rows.partitions[row] for row in sends.rows])
            parts = (placed.keys, placed.serialized, placed.loads)
            filling = filling_of(parts, placed.partitions, placed.totals(placed.loads)[0])
            ranking = ranking_of(parts, placed.partitions, may_split=bool(self.function))
            return filling._replace(unit="" if weights is None else "weight", ranking=ranking)
        recipe = self.recipe(columns)
        chunks = [key_column(batch, recipe) for _, batch in self.data.batches(columns)]
        keys, records = pa.chunked_array(chunks).value_counts().flatten()
        records = records.to_numpy()
        homes = self.hashes(keys.fill_null(b"")).astype(np.int64) % partitions
        kinds = np.minimum(pc.binary_length(keys).fill_null(-1).to_numpy(), 1) + 1
        is_placed = kinds >= self._scattered_kinds
        homes[~is_placed] = -1

        def largest(partition: int) -> list[tuple[Any, Any, int]]:
            own = np.flatnonzero(homes == partition)
            top = own[np.argsort(-records[own], kind="stable")[:MOST_KEYS]]
            return [(key := keys[at].as_py(), key, int(records[at])) for at in top]

        counts = np.bincount(homes[is_placed], records[is_placed], partitions).astype(int).tolist()
        key_counts = np.bincount(homes[is_placed], minlength=partitions).tolist()
        entries = [(*entry, index) for index in fullest(counts) for entry in largest(index)]
        top = np.argsort(-np.where(is_placed, records, 0), kind="stable")[:MOST_HOT_KEYS]
        top = top[is_placed[top]]
        names = keys.take(top).to_pylist()
        ranked = (names, names, records[top].tolist())
        return filling_from(counts, key_counts, entries)._replace(
            scattered=bar_of(-1, largest(-1)).keys,
            scattered_count=len(self.data) - sum(counts),
            ranking=ranking_of(ranked, homes[top].tolist(), may_split=False),
        )

    @property
    def _scattered_kinds(self) -> int:
        """How many of the null key, the empty key and other keys are scattered, in this order."""
        return partitions_for([None, b"", b"k"], 1, partitioner=self.partitioner).count(None)

    def own_choices(self, records: Model) -> Any:
        """Return hashes for records whose key does not decide, equal while the producer stays."""
        turns = np.arange(len(records.times))
        if self.partitioner == "round_robin" or not len(turns):
            return turns
        if self.partitioner in FILLING_BATCHES:
            turns = records.sizes.cumsum() // STICKY_BYTES
        elif self.is_sticky:
            turns = records.times // round(STICKY_SECONDS * SECOND)
        turns = (np.diff(turns, prepend=turns[0]) > 0).cumsum()
        return np.random.RandomState(0).randint(2**32, size=turns[-1] + 1, dtype=np.uint32)[turns]

    def _breaks(self, order: Columns, hashes: Any, is_scattered: Any) -> bool:
        """Return whether rows with the same value of ``order`` can go to different partitions."""
        names = [str(at) for at in range(len(order))]
        parts = []
        for at, batch in self.data.batches(order):
            marks = np.where(is_scattered[at], -1 - np.arange(at.start, at.stop), hashes[at])
            part = pa.table([*map(decoded, batch.columns), marks], [*names, "mark"]).drop_null()
            parts.append(part)
            # Most keys that break the order do so in the first rows, which saves reading the rest.
            if at.start == 0 or at.stop == len(hashes):
                groups = pa.concat_tables(parts).group_by(names, use_threads=False)
                ends = groups.aggregate([("mark", "min"), ("mark", "max")])
                if not ends["mark_min"].equals(ends["mark_max"]):
                    return True
        return False


def _repeats(hashes: Any) -> bool:
    """Count the keys in a part of the range of hashes, which needs little memory."""
    step = 1 << (len(hashes) // _COUNTED_HASHES).bit_length()
    return bool(len(np.unique(hashes[hashes & (step - 1) == 0])) * step < _UNIQUE * len(hashes))
