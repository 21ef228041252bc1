"""Debezium's settings and its format of records."""
