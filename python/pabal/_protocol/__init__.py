"""Kafka's data: messages, records, descriptions, properties and the files of a broker."""
