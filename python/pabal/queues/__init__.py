"""Queues of jobs, on Kafka's share groups (KIP-932)."""

from pabal.queues.job import Job
from pabal.queues.queue import Queue

__all__ = ["Job", "Queue"]
