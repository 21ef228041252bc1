"""The names of the settings of a share group that a queue uses."""

from pabal._client.dead_letters.topics import GROUP_SETTING

TRIES = "share.delivery.count.limit"
RETRIES = "pabal.share.retries.enable"  # False stands for one try, which TRIES does not allow.
START = "share.auto.offset.reset"
ISOLATION = "share.isolation.level"
BACKOFF = "share.release.backoff."
DELAY = f"{BACKOFF}mode"
DEAD_LETTER_TOPIC = GROUP_SETTING  # Set, but empty, it stands for dead_letters=False.
COPIES = "errors.deadletterqueue.copy.record.enable"
RENEWALS = "share.renew.acknowledge.enable"
DEFAULTS = "pabal.queue.defaults"


def is_pabals(name: str) -> bool:
    """Return whether Kafka 4.4 lacks this setting."""
    return name.startswith(("pabal.", BACKOFF))
