"""Checks whether pabal can replace the nodes of a running Apache Kafka. It only reads."""
