"""Kafka's own console tools, as ``pabal kafka-topics`` and so on."""
