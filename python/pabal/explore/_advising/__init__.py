"""Recommends a key and a number of partitions for the user's data.

`inquiry` reads the data into arrays of arrivals and hashes, and `forecast` grows them. `model` runs
them through a queue for each partition, `choice` picks a number, and `wording` and `chart` show it.
`rehearsal` measures a real group without knowing the model, and `replay` compares the two.

Only `advice` and `results` can be imported without NumPy and pyarrow.
"""
