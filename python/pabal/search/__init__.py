"""Finds records in a topic: the newest or oldest ones, or those that match a filter."""

from pabal.search.report import Found, Report
from pabal.search.terms import FilterError
from pabal.search.topic_search import Search

__all__ = ["FilterError", "Found", "Report", "Search"]
