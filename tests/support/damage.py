"""The ways in which a disk spoils a file, and what is left of a log afterwards."""

import random
import shutil
from collections.abc import Callable
from contextlib import suppress
from pathlib import Path

from pabal.data_files import Batch, CorruptFileError, read_batches

# Brokers with these settings roll a segment every few batches, and check all of them constantly.
SMALL_SEGMENTS = {"log.index.interval.bytes": 0, "log.index.size.max.bytes": 48}
FAST_SCRUB = {"pabal.scrub.interval.ms": 500, "pabal.scrub.bytes.per.second": 1 << 30}


def flipped(content: bytes, position: int) -> bytes:
    return bytes(byte ^ (index == position) for index, byte in enumerate(content))


def last_batch_at(content: bytes) -> int:
    start = end = 0
    while end < len(content):
        start, end = end, end + 12 + int.from_bytes(content[end + 8 : end + 12], "big")
    return start


CHANGES: dict[str, Callable[[bytes], bytes]] = {
    "emptied": lambda _: b"",
    "cut": lambda content: content[:-3],
    "flipped": lambda content: flipped(content, len(content) // 2),
    "flipped at the end": lambda content: flipped(content, len(content) - 2),
    "zeroed": lambda content: bytes(len(content)),
    "overwritten": lambda content: random.Random(0).randbytes(len(content)),
}
# No checksum reveals these.
SEGMENT_CHANGES: dict[str, Callable[[bytes], bytes]] = {
    "without its last batch": lambda content: content[: last_batch_at(content)],
    "with a wrong offset": lambda content: flipped(content, last_batch_at(content) + 7),
    "with a wrong length": lambda content: flipped(content, 11),
    "with a wrong epoch": lambda content: flipped(content, last_batch_at(content) + 14),
}
ANY_FILE = ("deleted", *CHANGES)


def spoil(path: Path, how: str) -> None:
    """Deletes a file or folder, or changes the file or all files of the folder."""
    if how == "deleted":
        (shutil.rmtree if path.is_dir() else Path.unlink)(path)
    elif path.is_dir():
        for child in path.iterdir():
            spoil(child, how)
    else:
        path.write_bytes((CHANGES | SEGMENT_CHANGES)[how](path.read_bytes()))


def put_back(copy: Path, path: Path) -> None:
    spoil(path, "deleted")
    (shutil.copytree if copy.is_dir() else shutil.copy)(copy, path)


def files(folder: Path, pattern: str = "*.log") -> list[Path]:
    """Those that are not empty, in the order of their offsets."""
    return sorted(path for path in folder.glob(pattern) if path.stat().st_size)


def stored_batches(folder: Path) -> list[Batch] | None:
    """The batches of a replica; None if one is damaged, or the broker is replacing a segment."""
    with suppress(CorruptFileError, FileNotFoundError):
        batches = [batch for path in files(folder) for batch in read_batches(path)]
        if all(batch.valid for batch in batches):
            return batches
    return None


def stored_values(folder: Path) -> list[bytes | None]:
    return [record.value for batch in stored_batches(folder) or () for record in batch.records()]
