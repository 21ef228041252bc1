"""Plays rows into a topic over time, for experiments and for the live picture."""
