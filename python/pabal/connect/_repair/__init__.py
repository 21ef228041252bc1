"""Makes a topic equal to its table again, by comparing it with a snapshot."""
