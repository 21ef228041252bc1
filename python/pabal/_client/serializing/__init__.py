"""Turns Python's values into the bytes of keys and values, and back."""
