"""A schema registry for Avro, JSON Schema and Protobuf, with the REST interface of Confluent's.

A request passes through ``routes``, which reads a ``catalog`` or has ``changes`` decide on new
records. ``store`` keeps the records in a topic. ``compatibility`` compares schemas, with a module
for each format.
"""

from pabal.registry._server.server import Registry

__all__ = ["Registry"]
