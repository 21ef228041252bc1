"""The colors of pabal's pictures, for charts of your own."""

from pabal._base.display import COLORS

__all__ = ["COLORS"]
