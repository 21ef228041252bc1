"""Reads, checks and translates the settings of connectors and workers."""
