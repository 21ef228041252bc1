"""Stream processing: programs that read topics, transform their records and write topics."""

from pabal.streams.program import Streams

__all__ = ["Streams"]
