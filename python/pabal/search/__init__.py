"""Finds records in a topic: the newest or oldest ones, or those that match a filter."""

from pabal.search.finding import Search, newest
from pabal.search.report import Found, Report

__all__ = ["Found", "Report", "Search", "newest"]
