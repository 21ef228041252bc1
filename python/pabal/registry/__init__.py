"""A schema registry for Avro, JSON Schema and Protobuf, with the REST interface of Confluent's."""

from pabal._base.lazy import names_of_stub

__getattr__, __dir__, __all__ = names_of_stub(__name__, __file__)
