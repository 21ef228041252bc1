"""Writes metrics in Prometheus' text format."""

from __future__ import annotations

from collections.abc import Iterable, Mapping

__all__ = ["CONTENT_TYPE", "Sample", "text_of"]

CONTENT_TYPE = "text/plain; version=0.0.4; charset=utf-8"
# A name, a value and labels.
Sample = tuple[str, float, Mapping[str, object]]


def text_of(samples: Iterable[Sample]) -> str:
    """Return samples, grouped by name. A name that ends in ``_total`` is a counter.

    Examples
    --------
    >>> print(text_of([("cups_total", 3, {"drink": "tea"})]), end="")
    # TYPE cups_total counter
    cups_total{drink="tea"} 3
    """
    lines: dict[str, list[str]] = {}
    for name, value, labels in samples:
        kind = "counter" if name.endswith("_total") else "gauge"
        text = ",".join(f'{key}="{_escaped(str(label))}"' for key, label in labels.items())
        lines.setdefault(name, [f"# TYPE {name} {kind}\n"]).append(f"{name}{{{text}}} {value}\n")
    return "".join(line for group in lines.values() for line in group)


def _escaped(label: str) -> str:
    return label.replace("\\", "\\\\").replace('"', '\\"').replace("\n", "\\n")
