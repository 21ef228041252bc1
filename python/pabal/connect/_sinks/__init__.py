"""The sinks that come with pabal."""
