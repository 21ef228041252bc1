"""Finds records in a topic: the newest or oldest ones, or those that match a filter."""

from pabal.tables._search.report import Found, Report
from pabal.tables._search.terms import FilterError
from pabal.tables._search.topic_search import Search

__all__ = ["FilterError", "Found", "Report", "Search"]
