"""The rows of a topic's own frame, which are written as records with their keys and times."""

from copy import copy
from functools import reduce
from typing import Any

from pabal._rows.arrow_types import pa, pc
from pabal.tables._row import METADATA
from pabal.tables._writing.chunks import Recipe
from pabal.tables._writing.exports import has_metadata


def without_metadata(batch: Any, recipe: Recipe) -> tuple[Any, Recipe]:
    """Return the columns for the values, and a recipe that finds keys and times in the batch.

    Other batches stay as they are. So does one that may have plain values in a column ``value``,
    and one whose first columns lack the types of metadata, and so may be the user's own.
    """
    names = batch.schema.names
    fields = names[len(METADATA) :]
    if not (recipe.detects_exports and has_metadata(names)) or fields in ([], ["value"]):
        return batch, recipe
    _, _, time, key = names[: len(METADATA)]
    has_zone = getattr(batch[time].type, "tz", None) is not None
    if not (has_zone and batch.schema.types[:2] == [pa.int32(), pa.int64()]):
        return batch, recipe
    values = batch.select(range(len(METADATA), len(names)))
    is_empty = reduce(pc.and_, map(pc.is_null, values.columns), pc.is_valid(batch[key]))
    if is_empty.true_count:
        raise ValueError(
            f"the row with the key {batch[key].filter(is_empty)[0]} has only nulls, and may be a "
            "tombstone: copy records with write(topic.read()), or read them with metadata=False"
        )
    own = copy(recipe)
    own.timestamp = recipe.timestamp or time
    if recipe.key is None:
        own.key, own.key_fields = key, [key]
    return values, own
