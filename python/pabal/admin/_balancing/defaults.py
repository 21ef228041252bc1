"""What the signatures of clusters and commands need of balancing."""

DEFAULT_THROTTLE = 50_000_000  # Bytes per second.
