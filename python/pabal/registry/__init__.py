"""A schema registry for Avro, JSON Schema and Protobuf, with the REST interface of Confluent's."""

from pabal._base.exports import guide_to_exports
lazy from pabal.registry._server.server import Registry

__all__ = ["Registry"]

guide_to_exports(globals())
