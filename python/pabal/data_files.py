"""Reads a broker's data files, written by pabal or Apache Kafka, without a broker.

The files of a running broker can be read, too, up to what it has written. A corrupt file raises
`CorruptFileError`, which names the file and the position.
"""

from pabal._protocol.data_files.batches import Batch, CorruptFileError, StoredRecord, read_batches
from pabal._protocol.data_files.indexes import (
    AbortedTransaction,
    offset_index,
    producer_snapshot,
    time_index,
    transaction_index,
)

__all__ = [
    "AbortedTransaction",
    "Batch",
    "CorruptFileError",
    "StoredRecord",
    "offset_index",
    "producer_snapshot",
    "read_batches",
    "time_index",
    "transaction_index",
]
