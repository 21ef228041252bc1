"""docs/reference/performance.md: real clients and programs beside the usual alternative.

``rows`` lists and runs the rows, whose loads are in the other modules. ``turns`` warms up and
compares two sides, and ``results`` reduces their runs to the figures of ``published.jsonl``.
From these, ``short_page`` writes the manual's page, and ``long_page`` benchmarks/SUMMARY.md.
"""
