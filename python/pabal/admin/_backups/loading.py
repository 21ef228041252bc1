"""Sends the batches of a backup to the leaders of topics that are being restored."""

from collections.abc import Iterator
from typing import NamedTuple

from pabal import _core, errors
from pabal._base.display import progress_line, size_text
from pabal._client import requests
from pabal._client.requests import Client
from pabal._client.requests.configs import RESTORE_LINK
from pabal._client.requests.results import Message
from pabal._client.requests.routes import LEADER, by_topic, of_partition
from pabal._client.requests.sending import Api, ask
from pabal._protocol.data_files.batches import Batch, batch_in, batches_in
from pabal._protocol.partitions import TopicPartition
from pabal.admin._backups.batch_runs import Run, abort_marker, batches_from, head_of
from pabal.admin._backups.manifest import Chunk, Manifest, SavedLog, object_name
from pabal.admin._backups.reports import BackupError, names_of, report_of
from pabal.admin._backups.repository import Repository

_REQUEST_BYTES = 4 << 20
_PRODUCE = Api(
    "Produce",
    "restoring records",
    "4.1",
    "WRITE",
    LEADER,
    lowest_version=13,
    passing=(errors.NotEnoughReplicasAfterAppendError,),
    explain=of_partition,
)


class _Piece(NamedTuple):
    """Batches for a log that has to reach up to ``start`` already."""

    start: int
    content: bytearray
    is_abort: bool = False


def load(client: Client, repository: Repository, manifest: Manifest) -> set[TopicPartition]:
    """Fill all logs, and return those in which transactions were aborted.

    Each request waits for the replicas, and can be repeated.
    """
    starts = {partition: log.start for partition, log in manifest.logs() if log.start}
    requests.offsets.delete_records(client, starts).all()
    total, done, sent = report_of(manifest).size_bytes, 0, 0
    pieces: dict[TopicPartition, _Piece] = {}
    aborted = {at for at, log in manifest.logs() if min(log.undone, default=log.end) < log.end}
    objects = manifest.objects()
    with progress_line() as show, repository.transfers() as downloads:
        contents = downloads.map(
            lambda name: repository.read_chunk(name, objects[name]),
            objects,
            lambda name: objects[name].size_bytes,
        )
        for partition, _ in manifest.logs():
            for piece in _pieces(repository.path, contents, manifest, partition):
                _core.disown_batches(piece.content)
                if piece.is_abort:
                    aborted.add(partition)
                if partition in pieces:
                    pieces[partition].content.extend(piece.content)
                else:
                    pieces[partition] = piece
                done += len(piece.content)
                if done - sent >= _REQUEST_BYTES:
                    _send(client, manifest, pieces)
                    pieces, sent = {}, done
                    show(min(done / total, 1), f"{size_text(done)} of {size_text(total)} restored")
        _send(client, manifest, pieces)
    return aborted


def _pieces(
    path: str, contents: Iterator[bytes], manifest: Manifest, partition: TopicPartition
) -> Iterator[_Piece]:
    """Yield the batches of a log, and then a marker for each transaction that is still open."""
    topic = manifest.topics[partition.topic]
    log = topic.partitions[partition.partition]
    end, open_epochs = log.start, dict[int, int]()
    for chunk in log.chunks:
        content = batches_from(next(contents), chunk.start, end)  # Joined backups may overlap.
        if not chunk.has_transactions and chunk.end < log.end:
            piece, end = _Piece(end, bytearray(content)), chunk.end
            del content  # The request can then reuse its memory.
            yield piece
            continue
        try:
            run = _run_of(content, chunk, log)
        except ValueError as error:
            name = object_name(topic.id, partition.partition, chunk)
            raise BackupError(f"{path}/data/{name} is damaged: {error}") from None
        if run.end > end:
            yield _Piece(end, bytearray(run.content))
            end = run.end
            epochs = open_epochs | run.transactions
            open_epochs = {producer: epoch for producer, epoch in epochs.items() if epoch >= 0}
    # Where a time has ended the log within a gap, the groups must not pass its last batch.
    topic.partitions[partition.partition] = log._replace(end=end)
    for offset, producer in enumerate(open_epochs.items(), end):
        marker = abort_marker(offset, topic.leader_epoch, producer, manifest.time)
        yield _Piece(offset, bytearray(marker), is_abort=True)


def _run_of(content: bytes, chunk: Chunk, log: SavedLog) -> Run:
    """Return a chunk up to the end of its log, with aborts in place of the undone commits."""

    def restored(batch: Batch) -> bytes:
        if batch.base_offset not in undone:
            return content[batch.position : batch.position + batch.size]
        producer = batch.producer_id, batch.producer_epoch
        return abort_marker(batch.base_offset, batch.leader_epoch, producer, batch.max_timestamp)

    if undone := {offset for offset in log.undone if chunk.start <= offset < chunk.end}:
        content = b"".join(map(restored, batches_in(content)))
    run = Run.of(content, chunk.start, log.end)
    if run.end < log.end < chunk.end:
        last = batch_in(content[len(run.content) :])
        if last.base_offset < log.end:
            return Run.of(run.content + head_of(last, log.end), chunk.start)
    return run


def _send(client: Client, manifest: Manifest, pieces: dict[TopicPartition, _Piece]) -> None:
    def request(own: list[TopicPartition]) -> Message:
        topics = [
            {
                "topicId": manifest.topics[name].id,
                "partitionData": [
                    {"index": index, "records": pieces[TopicPartition(name, index)].content}
                    for index in indexes
                ],
            }
            for name, indexes in by_topic(own).items()
        ]
        return {"transactionalId": RESTORE_LINK, "acks": -1, "topicData": topics}

    def parts(response: Message, _: object) -> Iterator[tuple[TopicPartition, Message]]:
        names = {manifest.topics[name].id: name for name, _ in pieces}
        for topic in response["responses"]:
            for part in topic["partitionResponses"]:
                yield TopicPartition(names[topic["topicId"]], part["index"]), part

    found = ask(client, _PRODUCE, pieces, request, parts).all()
    if short := [at for at, part in found.items() if part["baseOffset"] < pieces[at].start]:
        raise BackupError(f"{names_of(short)} lost records during the restore: run it again")
