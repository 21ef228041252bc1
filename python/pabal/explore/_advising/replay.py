"""Puts the records through real brokers, and sets the result beside the model's."""

from typing import Any

from pabal._base.display import progress_line
from pabal._base.plurals import counted
from pabal._partitioning.members import WITHOUT_HISTORY
from pabal.cluster import Cluster
from pabal.explore._advising.hashing import Writer
from pabal.explore._advising.model import SECOND, Keyed, Model, np
from pabal.explore._advising.rehearsal import Rehearsal, Schedule
from pabal.explore._advising.results import Measures, Replay, key_name
from pabal.explore._batches import STICKY_BYTES
from pabal.tables._writing.frame_writing import chunks_of_frame

_MOST_MEMBERS = 256
_MOST_COUNTED = 500_000
_RECORDS_PER_SECOND = 12_500  # What a busy machine can deliver on time.
_MOST_BYTES = 32 << 20


def replay_of(
    writer: Writer, model: Model, keyed: Keyed, partitions: int, seconds: float
) -> Replay:
    """Replay the peak in at most about so many seconds, and count the records of each partition."""
    members = min(model.goal.members or partitions, partitions)
    if members > _MOST_MEMBERS:
        raise ValueError(
            f"a replay runs every consumer: pass at most {_MOST_MEMBERS} partitions or consumers"
        )
    if members < partitions and model.goal.assignor not in WITHOUT_HISTORY:
        raise ValueError(
            f"the result of the assignor {model.goal.assignor} depends on the order in which "
            f"members join: replay {' or '.join(WITHOUT_HISTORY)}"
        )
    assignor = model.goal.assignor if members < partitions else "range"
    peak, _ = model.peak(keyed.hashes, partitions, model.goal.work)
    sizes = model.sizes[peak][: int(_RECORDS_PER_SECOND * seconds)].cumsum()
    played = peak.start + np.arange(max(1, sizes.searchsorted(_MOST_BYTES)))
    part, hashes = model.only(played), keyed.hashes[played]
    length, _ = _predicted(part, hashes, partitions)
    # A short peak is slowed down, or the machine's noise would be most of the result.
    speed = length / min(max(length, seconds / 2), seconds)
    written = np.setdiff1d(np.arange(min(len(model.times), _MOST_COUNTED)), keyed.scattered, True)
    with progress_line() as show, Cluster() as cluster:
        counts = _real_counts(cluster, writer, keyed, partitions, written)
        run = Rehearsal(_schedule(writer, part, keyed, played, speed), members, assignor, show)
        run.run(
            cluster,
            partitions,
            {"partitioner": writer.function or writer.partitioner, "batch_size": STICKY_BYTES},
        )

    keyless = np.flatnonzero(np.isin(played, keyed.scattered))
    hashes[keyless] = [run.partitions[index] for index in keyless]
    expected = np.bincount(keyed.hashes[written] % partitions, minlength=partitions)
    notes = [
        (
            f"The peak has {counted(peak.stop - peak.start, 'record', commas=True)}, from "
            f"{writer.arrivals.moment(part.times[0])} on. It ran at {float(f'{speed:.3g}'):,g} "
            "times the speed of the data."
        ),
        (
            f"The counts are for {'the first' if len(model.times) > _MOST_COUNTED else 'all'} "
            f"{len(written):,} records with a key."
        ),
    ]
    if played[-1] + 1 < peak.stop:
        notes.append(f"Both sides have only the first {len(played):,} records of the peak.")
    if len(keyless):
        notes.append(
            f"For {counted(len(keyless), 'record', commas=True)} without a key, the prediction "
            "uses the partitions that the producer happened to choose."
        )
    return Replay(
        (
            f"Replay of {key_name(keyed.columns)} with {counted(partitions, 'partition')} and "
            f"{counted(members, 'consumer')}"
        ),
        Measures(*_predicted(part, hashes, partitions), tuple(expected.tolist())),
        Measures(run.work_off * speed, run.longest_wait * speed, counts),
        run.delay * speed,
        tuple(notes),
    )


def _predicted(part: Model, hashes: Any, partitions: int) -> tuple[float, float]:
    waits = part.waits(hashes, partitions, part.goal.work)
    return int((part.times + waits).max() - part.times[0]) / SECOND, int(waits.max()) / SECOND


def _real_counts(
    cluster: Cluster, writer: Writer, keyed: Keyed, partitions: int, records: Any
) -> tuple[int, ...]:
    topic = cluster.create_topic(writer.topic, partitions=partitions)
    columns = None if writer.function else keyed.columns  # A function may look at the value.
    rows = writer.data.take(writer.arrivals.rows_of(records), columns)
    recipe = writer.recipe(keyed.columns)
    serializer = recipe.key_serializer or recipe.spelling
    partitioner = writer.function or writer.partitioner
    topic.write(rows, key=keyed.columns, key_serializer=serializer, partitioner=partitioner)
    counts = tuple(end for _, end in topic.offsets())
    topic.delete()
    return counts


def _schedule(writer: Writer, part: Model, keyed: Keyed, records: Any, speed: float) -> Schedule:
    rows = writer.data.take(writer.arrivals.rows_of(records))
    chunks = list(chunks_of_frame(rows, writer.recipe(keyed.columns)))
    return Schedule(
        [key for chunk in chunks for key in chunk.keys or ()],
        [value for chunk in chunks for value in chunk.values],
        ((part.times - part.times[0]) / SECOND / speed).tolist(),
        (part.works(part.goal.work) / SECOND / speed).tolist(),
    )
