"""As in Kafka, the largest timestamp has no offset while the client cannot read its record."""

import pabal
from support.wire import Wire

MAX_TIMESTAMP = -3
UNCOMMITTED, COMMITTED = 0, 1


def test_an_open_transaction_hides_the_largest_timestamp_only_if_it_has_it():
    with (
        pabal.Cluster() as cluster,
        cluster.producer(transactional_id="till") as producer,
        Wire(int(cluster.bootstrap_servers.rpartition(":")[2])) as wire,
    ):

        def offset(isolation):
            topics = [{"name": "orders", "partitions": [{"timestamp": MAX_TIMESTAMP}]}]
            fields = {"replica_id": -1, "isolation_level": isolation, "topics": topics}
            return wire.ask("list_offsets", 7, **fields)["topics"][0]["partitions"][0]["offset"]

        cluster.create_topic("orders", partitions=1).write(["committed"])
        now = cluster.clock.timestamp()
        with producer.transaction():
            producer.send("orders", b"older", timestamp=now - 60_000).result()
            assert (offset(COMMITTED), offset(UNCOMMITTED)) == (0, 0)
            producer.send("orders", b"newer", timestamp=now + 60_000).result()
            assert (offset(COMMITTED), offset(UNCOMMITTED)) == (-1, 2)
