"""The schema registry itself."""
