"""Findings on the folders that take space on a disk, but belong to no partition."""

from collections.abc import Iterator

from pabal._base.display import size_text
from pabal._health.disks import Disks
from pabal._health.finding import Finding, named

__all__ = ["of_leftovers"]


def of_leftovers(disks: Disks) -> Iterator[Finding]:
    """Yield one finding for all deleted topics, and the others by broker."""
    for broker, directories in disks.directories.items():
        if folders := [folder for directory in directories for folder in directory.set_aside]:
            yield Finding(
                "warning",
                "set-aside",
                f"Broker {broker} has removed committed records, and keeps them in "
                f"{named(folders)}.",
                "Read what you need with pabal dump; the broker deletes these folders after "
                "pabal.set.aside.retention.ms.",
                "broker",
                str(broker),
            )
        if strays := {
            path: size for directory in directories for path, size in directory.strays.items()
        }:
            yield Finding(
                "note",
                "stray",
                f"Broker {broker} keeps {size_text(sum(strays.values()))} of partitions that the "
                f"cluster no longer assigns to it, in {named(strays)}.",
                "The broker removes such a folder only when it sees that its topic is deleted. "
                "Look into them with pabal dump, and remove those that you do not need.",
                "broker",
                str(broker),
            )
    deleted = [
        topic
        for own in disks.directories.values()
        for directory in own
        for topic in directory.deleted
        if topic.size_bytes
    ]
    if deleted:
        names = named(sorted({topic.name for topic in deleted}))
        size = size_text(sum(topic.size_bytes for topic in deleted))
        yield Finding(
            "note",
            "deleted-topic",
            f"The brokers keep {size} of deleted topics: {names}.",
            "pabal topic undelete brings one back. The files go after "
            "pabal.deleted.topics.retention.ms, or when a disk is nearly full.",
            "topic",
        )
