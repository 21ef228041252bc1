"""Reads rows from files of CSV and JSON lines, and saves them as files."""
