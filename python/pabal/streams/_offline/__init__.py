"""Runs a program without a broker: in tests, on frames, and for the first rows of a step."""
