"""Nodes that have counted a partition's epoch differently come to agree by themselves."""

import struct
from pathlib import Path

import pytest

from support.batches import crc32c
from support.clients_world import eventually
from support.server_processes import PATIENCE, start
from support.wire import Wire

# The frame version, type and version of a PartitionRecord, and its partition.
FIRST_PARTITION = bytes([1, 3, 2, 0, 0, 0, 0])
EPOCH_POSITION = 51  # With two replicas.


def raise_epoch(server):
    """Changes the first epoch of the only partition, in this node's copy of the metadata log."""
    (segment,) = Path(server.properties["log.dirs"]).glob("__cluster_metadata-0/*.log")
    data = bytearray(segment.read_bytes())
    struct.pack_into(">i", data, data.index(FIRST_PARTITION) + EPOCH_POSITION, 1)
    position = 0
    while position < len(data):
        end = position + 12 + struct.unpack_from(">i", data, position + 8)[0]
        struct.pack_into(">I", data, position + 17, crc32c(data[position + 21 : end]))
        position = end
    segment.write_bytes(data)


def await_in_sync(broker):
    def is_in_sync():
        (topic,) = wire.ask("metadata", 9, topics=[{"name": "orders"}])["topics"]
        return [len(partition["isr_nodes"]) for partition in topic["partitions"]] == [2]

    with Wire(broker.process.port) as wire:
        eventually(is_in_sync, "a replica stays out of sync", PATIENCE)


@pytest.mark.parametrize("ahead", ["controller", "brokers"])
def test_a_replica_returns_to_the_in_sync_replicas(servers, ahead):
    controller, *brokers = servers.cluster("controller", "broker", "broker")
    start(controller, *brokers)
    with Wire(brokers[0].process.port) as wire:
        topic = {"name": "orders", "num_partitions": 1, "replication_factor": 2}
        wire.ask("create_topics", 7, topics=[topic], timeout=60_000)
    for broker in brokers:
        await_in_sync(broker)
    for server in (*brokers, controller):
        server.stop()
    for server in brokers if ahead == "brokers" else [controller]:
        raise_epoch(server)
    start(controller, *brokers)
    await_in_sync(brokers[0])
