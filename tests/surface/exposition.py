"""Lists the metrics in Prometheus' text format."""

from __future__ import annotations

import re
from collections.abc import Iterator


def metrics_in(text: str) -> Iterator[str]:
    """Yields each metric with its labels and its kind."""
    for name, kind in re.findall(r"^# TYPE (\S+) (\S+)", text, re.MULTILINE):
        row = re.search(rf"^{name}(?:_count)?(?:{{(.*)}})? ", text, re.MULTILINE)
        labels = re.findall(r'(\w+)="', (row and row[1]) or "")
        yield f"metric {name}{{{','.join(labels)}}} {kind}"
