"""The schema registry itself.

A request passes through ``routes``, which reads a ``catalog`` or has ``changes`` decide on new
records. ``store`` keeps the records in a topic. ``compatibility`` compares schemas, with a module
for each format.
"""
