"""The fixtures that the tests of rows share with those of tables."""

from python.tables.conftest import topic

__all__ = ["topic"]
