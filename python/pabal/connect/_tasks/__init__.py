"""The threads in which a worker runs sources and sinks."""
