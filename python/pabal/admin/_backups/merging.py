"""Decides which small chunks of a partition are merged. Pure."""

from collections.abc import Sequence

from pabal.admin._backups.manifest import Chunk

CHUNK_BYTES = 4 << 20
_SMALL_BYTES = CHUNK_BYTES // 2


def chunks_to_merge(chunks: Sequence[Chunk], new_bytes: int, number: int) -> Sequence[Chunk]:
    """Return the last chunks that backup ``number`` stores again, together with its new batches.

    A log ends in at most two small chunks. New batches join the second, until storing that again
    and again has cost as much as it costs to join it with the first.
    """
    small: list[Chunk] = []
    total = new_bytes
    for chunk in reversed(chunks):
        if chunk.size_bytes >= _SMALL_BYTES or chunk.backup == number or total >= CHUNK_BYTES:
            break
        small.insert(0, chunk)
        total += chunk.size_bytes
    if len(small) + bool(new_bytes) <= 2:
        return []
    first = small[0].size_bytes
    # In steps of new_bytes, a chunk of this size has cost size² / (2 * new_bytes).
    return small if (total - first) ** 2 >= 2 * new_bytes * first else small[1:]
