"""Keys: how they are spelled, placed and compared, for every writer and reader."""
