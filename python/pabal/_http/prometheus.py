"""Writes metrics in Prometheus' text format."""

from __future__ import annotations

from collections.abc import Iterable, Mapping
from types import SimpleNamespace

lazy from prometheus_client import Metric, generate_latest

__all__ = ["CONTENT_TYPE", "Sample", "text_of"]

CONTENT_TYPE = "text/plain; version=0.0.4; charset=utf-8"
# A name, a value and labels.
Sample = tuple[str, float, Mapping[str, object]]


def text_of(samples: Iterable[Sample]) -> str:
    """Return samples, grouped by name. A name that ends in ``_total`` is a counter.

    Examples
    --------
    >>> print(text_of([("cups_total", 3, {"drink": "tea"})]), end="")
    # HELP cups_total cups total
    # TYPE cups_total counter
    cups_total{drink="tea"} 3.0
    """
    metrics: dict[str, Metric] = {}
    for name, value, labels in samples:
        if name not in metrics:
            kind = "counter" if name.endswith("_total") else "gauge"
            metrics[name] = Metric(name.removesuffix("_total"), name.replace("_", " "), kind)
        metrics[name].add_sample(name, {key: str(label) for key, label in labels.items()}, value)
    return generate_latest(SimpleNamespace(collect=metrics.values)).decode()
