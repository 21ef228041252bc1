"""The same experiments on a cluster that is ``like_kafka``, and on Apache Kafka."""
