"""Queues of jobs, on Kafka's share groups (KIP-932)."""

from pabal._queues.job import Job
from pabal._queues.queue import Queue

__all__ = ["Job", "Queue"]
