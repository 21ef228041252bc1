"""The types of rows: from Python's annotations to columns, and back to objects."""
