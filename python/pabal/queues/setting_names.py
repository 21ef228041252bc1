"""The names of the settings of a share group that a queue uses."""

TRIES = "share.delivery.count.limit"
RETRIES = "pabal.share.retries.enable"  # False stands for one try, which TRIES does not allow.
START = "share.auto.offset.reset"
BACKOFF = "share.release.backoff."
DELAY = f"{BACKOFF}mode"
DEAD_LETTER_TOPIC = "errors.deadletterqueue.topic.name"
COPIES = "errors.deadletterqueue.copy.record.enable"
RENEWALS = "share.renew.acknowledge.enable"
DEFAULTS = "pabal.queue.defaults"


def is_pabals(name: str) -> bool:
    """Return whether Kafka 4.4 lacks this setting."""
    return name.startswith(("pabal.", BACKOFF))
