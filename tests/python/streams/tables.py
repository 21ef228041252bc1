"""A function for worker processes, apart from the others because pyarrow is slow to import."""

import pyarrow


def doubled(batch: pyarrow.Table) -> object:
    return pyarrow.Table.from_pylist([{**x, "amount": 2 * x["amount"]} for x in batch.to_pylist()])
