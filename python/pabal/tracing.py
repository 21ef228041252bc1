"""Traces that pass from the sender of a record to its handler, with OpenTelemetry.

It needs the extra ``opentelemetry``. A client with ``tracing=True`` uses the program's tracer
provider and propagators. Spans follow the semantic conventions for messaging and for Kafka.
"""

from pabal._client.tracing import processing

__all__ = ["processing"]
