"""What a row is, for stream programs and connectors alike: its types, keys and formats."""
