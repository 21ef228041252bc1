"""Makes the calls of other processes on some files slow, by preloading `slow_disk.cc`."""

import os
import subprocess
from pathlib import Path
from typing import Literal

__all__ = ["SlowDisk"]


class SlowDisk:
    """One fault at a time, for the processes that were started with `environment`."""

    def __init__(self, directory: Path) -> None:
        library, source = directory / "slow_disk.so", Path(__file__).with_suffix(".cc")
        subprocess.run(["c++", "-shared", "-fPIC", "-o", library, source, "-ldl"], check=True)
        self._rule = directory / "slow_disk.rule"
        self._held_mark = directory / "slow_disk.rule.held"
        self.environment = {
            "LD_PRELOAD": f"{os.environ.get('LD_PRELOAD', '')} {library}",
            "PABAL_SLOW_DISK": str(self._rule),
        }

    def block(
        self, kind: Literal["sync", "write", "read"], folder: Path, seconds: float = 3600
    ) -> None:
        """Lets each such call on a file in the folder, which may be a glob, take so long."""
        self._rule.symlink_to(f"{kind} {seconds * 1000:.0f} {folder.resolve()}")

    def hold_one(
        self, kind: Literal["sync", "write", "read", "uncached", "cold"], folder: Path
    ) -> None:
        """Blocks the next such call. Other calls pass while that one is held.

        "uncached" is a read of files that seem not to be in the page cache, and "cold" one of bytes
        that really are not.
        """
        self._rule.symlink_to(f"one {kind} 1 {folder.resolve()}")

    def limit_reads(self, folder: Path, megabytes_per_second: float) -> None:
        """Takes the folder's segments out of the page cache, and lets the disk read so fast."""
        for path in folder.parent.glob(f"{folder.name}/*.log"):
            with path.open("rb") as file:
                os.fsync(file.fileno())
                os.posix_fadvise(file.fileno(), 0, 0, os.POSIX_FADV_DONTNEED)
        self._rule.symlink_to(f"cold {1000 / megabytes_per_second:.0f} {folder.resolve()}")

    def spoil(self, file: Path, position: int) -> None:
        """Makes reads of one byte fail, which must not be the first, until the file is replaced."""
        self._rule.symlink_to(f"unreadable {file.stat().st_ino} {position} {file.resolve()}")

    def is_holding(self) -> bool:
        return self._held_mark.exists()

    def hold_next(self) -> None:
        """Lets the held call go on, and blocks the next one."""
        self._held_mark.unlink()

    def heal(self) -> None:
        """Also ends the calls that are blocked."""
        self._rule.unlink(missing_ok=True)
        self._held_mark.unlink(missing_ok=True)
