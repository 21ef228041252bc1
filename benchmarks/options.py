"""The options of the benchmarks that take more than a number of runs."""

from __future__ import annotations

from collections.abc import Collection, Sequence
from dataclasses import dataclass
from pathlib import Path
from typing import Any

# The defaults of the row ``keys`` of ``streams``.
JOBS = ("sum", "window", "session", "unique", "lookup", "join")
KEY_COUNTS = (10_000, 100_000, 1_000_000, 10_000_000)


@dataclass(frozen=True)
class Options:
    """The command line; ``python -m benchmarks --help`` explains each field."""

    runs: int = 3
    short: bool = False
    seconds: float | None = None
    soak_minutes: float | None = None
    records: int | None = None
    cells: Sequence[str] = ()
    baseline: Path | None = None
    baseline_python: Path | None = None
    kafka: bool = True
    resumed: dict[str, Any] | None = None  # The saved results, with --resume.
    jobs: Sequence[str] = JOBS
    keys: Sequence[int] = KEY_COUNTS
    kafka_jobs: Sequence[str] = ()
    kafka_keys: Sequence[int] = ()
    kafka_seconds: float = 120

    @property
    def brokers(self) -> list[str]:
        """The names of the brokers to measure."""
        return ["pabal", "Kafka"] if self.kafka else ["pabal"]

    def select(self, names: Collection[str]) -> list[str]:
        """The names that contain a text of `cells`, in which ^ and $ are their ends; or all."""
        texts = self.cells or [""]
        selected = [name for name in names if any(text in f"^{name}$" for text in texts)]
        if not selected:
            raise SystemExit("\n  ".join(["--cell matches none of these rows:", *names]))
        return selected
