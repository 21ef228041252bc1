"""Fills in what a run cannot read with what earlier backups have."""

from collections import defaultdict
from collections.abc import Mapping

from pabal._client.requests.groups import OFFSETS_TOPIC
from pabal._protocol.partitions import TopicPartition
from pabal.admin._backups.manifest import Manifest, object_name
from pabal.admin._backups.reports import names_of
from pabal.admin._backups.repository import Repository


def fill_in(
    repository: Repository, manifest: Manifest, unreadable: Mapping[TopicPartition, str]
) -> None:
    """Give these partitions their latest whole copies, and name them with their reasons."""
    stored = repository.object_names()
    lacking = {partition for partition in unreadable if partition.topic in manifest.topics}
    outcomes = dict.fromkeys(lacking, "no records are saved")
    coordinators = [partition for partition in unreadable if partition.topic == OFFSETS_TOPIC]
    outcomes |= dict.fromkeys(coordinators, "groups are missing, or as in the previous backup")
    for age, earlier in enumerate(repository.intact(reversed(repository.numbers()))):
        if coordinators and age == 0:
            _add_groups(manifest, earlier)
        for partition, log in earlier.logs():
            if partition in lacking:
                topic, index = manifest.topics[partition.topic], partition.partition
                is_whole = all(object_name(topic.id, index, each) in stored for each in log.chunks)
                if is_whole and topic.id == earlier.topics[partition.topic].id:
                    topic.partitions[index] = log._replace(merged_bytes=0)
                    epoch = max(topic.leader_epoch, earlier.topics[partition.topic].leader_epoch)
                    manifest.topics[partition.topic] = topic._replace(leader_epoch=epoch)
                    outcomes[partition] = f"the records are those of backup {earlier.number}"
                    lacking.remove(partition)
        if not lacking:
            break
    alike = defaultdict[str, list[TopicPartition]](list)
    for partition, outcome in sorted(outcomes.items()):
        alike[f"{outcome}: {unreadable[partition]}"].append(partition)
    manifest.remarks.problems.extend(
        f"{names_of(partitions)} cannot be read, so {text}" for text, partitions in alike.items()
    )


def _add_groups(manifest: Manifest, previous: Manifest) -> None:
    ids, logs = {topic.id for topic in manifest.topics.values()}, dict(manifest.logs())
    for name, group in previous.groups.items():
        positions = [
            position
            for position in group.positions
            if position.topic_partition in logs and previous.topics[position.topic].id in ids
        ]
        if positions and not (name in manifest.groups and manifest.groups[name].positions):
            manifest.groups[name] = group._replace(positions=positions)
