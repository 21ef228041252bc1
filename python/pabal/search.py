"""Finds records in a topic: the newest or oldest ones, or those that match a filter."""

from pabal.tables._search import FilterError, Found, Report, Search

__all__ = ["FilterError", "Found", "Report", "Search"]
