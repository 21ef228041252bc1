"""The topics in which workers, registries and stream programs keep their state."""
