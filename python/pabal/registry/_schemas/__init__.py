"""Serializes by the schemas of Avro, Protobuf and JSON Schema."""
