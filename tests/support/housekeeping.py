"""Settings for tests that advance a cluster's clock by days.

An advance runs each periodic task as often as it falls due, the cleaner every 15 seconds.
"""

RARE_HOUSEKEEPING = dict.fromkeys(
    (
        "log.cleaner.backoff.ms",
        "log.retention.check.interval.ms",
        "metadata.log.max.snapshot.interval.ms",
        "offsets.retention.check.interval.ms",
        "share.coordinator.state.topic.prune.interval.ms",
        "transaction.remove.expired.transaction.cleanup.interval.ms",
    ),
    2**31 - 1,
)
