"""The mechanism behind ``run`` of consumers and queues."""
