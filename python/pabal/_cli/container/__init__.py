"""Configures a server as the images apache/kafka and confluentinc/cp-kafka configure Kafka."""
