"""Turns what `pabal.Topic.write` takes into records, checks them, and sends them."""
