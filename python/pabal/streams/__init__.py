"""Stream processing: programs that read topics, keep state and write topics."""
