"""Reads a topic as rows, frames or an Arrow stream."""
