"""Finds records in a topic: the newest or oldest ones, or those that match a filter."""
