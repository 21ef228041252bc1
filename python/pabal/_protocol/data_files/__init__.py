"""Reads the files that a broker writes, pabal's or Apache Kafka's, without a broker."""
