"""Lets schema ids leap ahead after a fail-over, past those that the old cluster may have given out.

Records and clients still carry such ids, so they must stay unknown rather than mean other schemas.
"""

import secrets

from pabal._base.arguments import INT32
from pabal._client.requests.epochs import LEAP
from pabal.registry._server.catalog import HIGHEST_ID, LEAP_EPOCH, Catalog, Entry

# A leap grows with the leader epoch, so it also passes an earlier leap that was lost.
_IDS_PER_EPOCH = 1000
# Two copies of one topic, or two drills, may fail over in the same leader epoch.
_RANDOM_IDS = 400_000


def leap(catalog: Catalog, leader_epoch: int) -> list[Entry]:
    """Return the records that make the ids leap, if the topic has failed over since they did."""
    if (epochs := leader_epoch - catalog.leap_epoch) < LEAP:
        return []
    distance = epochs * _IDS_PER_EPOCH + secrets.randbelow(_RANDOM_IDS)
    highest = catalog.highest_id + min(distance, (INT32 - catalog.highest_id) // 2)
    return [
        Entry.of("NOOP", HIGHEST_ID, {"id": highest}),
        Entry.of("NOOP", LEAP_EPOCH, {"epoch": leader_epoch}),
    ]
