"""Runs a program against a cluster: the start, queries, reports, metrics and the reset."""
