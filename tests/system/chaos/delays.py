"""Delays a few kinds of file operations of other processes at a time, by preloading `delays.cc`.

Delays of all kinds at once would only slow a server down. A window opens when one thread is slow
in one step, while the others run at full speed.
"""

import os
import random
import subprocess
from pathlib import Path

__all__ = ["Delays"]

OPERATIONS = ("open", "close", "stat", "rename", "remove", "read", "write", "sync", "lock")
KINDS = [f"{thread} {operation}" for thread in ("pool", "shard") for operation in OPERATIONS]
KINDS_AT_A_TIME = 3


class Delays:
    """The slow kinds of all processes that were started with `environment`."""

    def __init__(self, directory: Path) -> None:
        library, source = directory / "delays.so", Path(__file__).with_suffix(".cc")
        compiler = ["c++", "-std=c++23", "-O1", "-shared", "-fPIC"]
        subprocess.run([*compiler, "-o", library, source, "-ldl"], check=True)
        self._rule = directory / "delays.rule"
        self._waiting: list[str] = []
        self.environment = {
            "LD_PRELOAD": f"{os.environ.get('LD_PRELOAD', '')} {library}",
            "PABAL_DELAYS": str(self._rule),
        }

    def choose_others(self, choices: random.Random) -> None:
        """Makes other kinds slow. Every kind has its turn before one is repeated."""
        waiting = self._waiting or choices.sample(KINDS, len(KINDS))
        slow, self._waiting = waiting[:KINDS_AT_A_TIME], waiting[KINDS_AT_A_TIME:]
        self.end()
        self._rule.symlink_to(",".join(slow))

    def end(self) -> None:
        self._rule.unlink(missing_ok=True)
