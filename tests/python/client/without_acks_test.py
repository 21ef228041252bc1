"""With acks=0, a producer that closes in order has still handed every record to the broker."""

import pabal


def test_closing_loses_no_record_that_was_reported_as_sent():
    with pabal.Cluster() as cluster:
        topic = cluster.create_topic("clicks")
        for _ in range(5):
            with cluster.producer(acks=0) as producer:
                for _ in range(10):
                    producer.send(topic.name, b"x" * 900_000)
        assert len(topic.wait_for(count=50)) == 50
