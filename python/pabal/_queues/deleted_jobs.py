"""Warns of jobs that retention has deleted, on brokers that do not tell a worker in its fetches."""

import logging
from contextlib import suppress

from pabal import errors
from pabal._client import requests
from pabal.admin._admin import client_of
from pabal.admin._internal_topics.clients import Clients

_CHECK_SECONDS = 5.0


def warn_of_deleted_jobs(clients: Clients, group: str) -> None:
    """Compare the start offsets with the logs, before the first fetch moves them up."""
    client = client_of(clients.admin).within(_CHECK_SECONDS)
    with suppress(errors.KafkaError, TimeoutError):  # The worker's polls report an outage.
        starts = requests.group_offsets.starts(client, group)
        for place, span in requests.offsets.spans(client, starts).found.items():
            if count := starts[place].deleted_before(span.start):
                logging.getLogger("pabal").warning(
                    "up to %d unfinished jobs of group %s were deleted from %s-%d; raise the "
                    "topic's retention, or work the jobs off sooner",
                    *(count, group, *place),
                )
