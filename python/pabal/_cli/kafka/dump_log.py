"""``pabal kafka-dump-log``: prints the contents of log segments, indexes and snapshots."""

from __future__ import annotations

import argparse
import json
import math
import os
import re
import sys
from collections.abc import Callable, Iterator, Sequence
from decimal import Decimal
from enum import Enum
from typing import Any

from pabal._cli.kafka.tool import ToolParser
from pabal._cli.parser import count, record_size
from pabal._protocol.data_files.batches import (
    Batch,
    CorruptFileError,
    StoredRecord,
    TruncatedFileError,
    messages_of,
    read_batches,
    timestamp_type,
)
from pabal._protocol.data_files.indexes import (
    offset_index,
    producer_snapshot,
    time_index,
    transaction_index,
)
from pabal._protocol.data_files.internal_records import DECODERS, UnknownType, plain, type_name
from pabal._protocol.record_codec import Malformed
from pabal.errors import PabalError

__all__ = ["main"]

_DECODERS = {
    "offsets_decoder": "offsets",
    "transaction_log_decoder": "transactions",
    "cluster_metadata_decoder": "metadata",
    "share_group_state_decoder": "share-state",
}
_STRING_DECODER = "org.apache.kafka.tools.api.StringDecoder"
# The decoder classes for numbers, and the bytes that each needs.
_NUMBER_DECODERS = {
    "org.apache.kafka.tools.api.IntegerDecoder": 4,
    "org.apache.kafka.tools.api.LongDecoder": 8,
}
_TRANSACTION_STATES = {
    0: "Empty",
    1: "Ongoing",
    2: "PrepareCommit",
    3: "PrepareAbort",
    4: "CompleteCommit",
    5: "CompleteAbort",
    6: "Dead",
    7: "PrepareEpochFence",
}
# The fields whose names Kafka spells differently from the layouts.
_SPELLINGS = {"kraftVersion": "kRaftVersion", "kraftVersionFeature": "kRaftVersionFeature"}
_ALL_BYTES = 2**31 - 1
_CONTROL_WORDS = {
    "LEADER_CHANGE": "LeaderChange:",
    "SNAPSHOT_HEADER": "SnapshotHeader",
    "SNAPSHOT_FOOTER": "SnapshotFooter",
    "KRAFT_VERSION": "KRaftVersion",
    "KRAFT_VOTERS": "KRaftVoters",
}


class _Finding(Enum):
    """The kinds of irregularities with their headings, in the order in which they are reported."""

    WRONG_OFFSET = "Mismatches in :"
    WRONG_TIMESTAMP = "Found timestamp mismatch in :"
    TIMESTAMP_OUT_OF_ORDER = "Found out of order timestamp in :"
    MISSING_OFFSET = "The following indexed offsets are not found in :"
    GAP = "Non-consecutive offsets in "


# The lines to report, by their kind and the file's name.
_Findings = dict[tuple[_Finding, str], list[str]]


def _parser() -> ToolParser:
    parser = ToolParser(prog="kafka-dump-log", allow_abbrev=False)
    parser.add_argument("--files", required=True, metavar="FILE,...")
    parser.add_argument("--print-data-log", action="store_true")
    parser.add_argument("--deep-iteration", action="store_true")
    parser.add_argument("--skip-record-metadata", action="store_true")
    parser.add_argument("--verify-index-only", action="store_true")
    parser.add_argument("--index-sanity-check", action="store_true")
    parser.add_argument("--max-message-size", type=record_size, default=5 * 1024 * 1024)
    parser.add_argument("--max-bytes", type=count, default=_ALL_BYTES, metavar="BYTES")
    for name in _DECODERS:
        parser.add_argument(f"--{name.replace('_', '-')}", action="store_true")
    for name in ("key-decoder-class", "value-decoder-class"):
        parser.add_argument(
            f"--{name}",
            nargs="?",
            const=_STRING_DECODER,
            choices=[_STRING_DECODER, *_NUMBER_DECODERS],
        )
    return parser


def main(arguments: Sequence[str]) -> int:
    """Run the tool; returns the exit status.

    Examples
    --------
    >>> from pabal._protocol.data_files.batches import example_file
    >>> file = example_file("00000000000000000000.txnindex", b"")
    >>> main(["--files", file])  # doctest: +ELLIPSIS
    Dumping ...00000000000000000000.txnindex
    0
    """
    options = _parser().parse_args(arguments)
    findings: _Findings = {}
    for given in options.files.rstrip(",").split(","):
        name = re.sub("/+", "/", given)
        print(f"Dumping {name}")
        suffix = os.path.splitext(name)[1]
        if suffix in (".log", ".checkpoint"):
            _dump_batches(name, options, findings)
        elif suffix == ".index":
            _dump_offset_index(name, options, findings)
        elif suffix == ".timeindex":
            _dump_time_index(name, options, findings)
        elif suffix == ".snapshot":
            _dump_producers(name)
        elif suffix == ".txnindex":
            for entry in transaction_index(name):
                print(
                    f"version: {entry.version} producerId: {entry.producer_id} "
                    f"firstOffset: {entry.first_offset} lastOffset: {entry.last_offset} "
                    f"lastStableOffset: {entry.last_stable_offset}"
                )
        else:
            print(f"Ignoring unknown file {name}", file=sys.stderr)
    sys.stdout.flush()
    for kind in _Finding:
        for (found, name), lines in findings.items():
            if found is kind and lines:
                print(
                    kind.value + os.path.join(os.getcwd(), name), *lines, sep="\n", file=sys.stderr
                )
    return 0


def _dump_batches(name: str, options: argparse.Namespace, findings: _Findings) -> None:
    file = os.path.basename(name)
    if file.endswith(".log"):
        print(f"Log starting offset: {_number_of(file)}")
    elif file == "bootstrap.checkpoint":
        print("KRaft bootstrap snapshot")
    elif match := re.fullmatch(r"(\d{20})-(\d{10})\.checkpoint", file):
        print(f"Snapshot end offset: {int(match[1])}, epoch: {int(match[2])}")
    decoder = next((kind for option, kind in _DECODERS.items() if getattr(options, option)), None)
    contents = bool(
        options.print_data_log
        or decoder
        or options.key_decoder_class
        or options.value_decoder_class
    )
    text = _internal_printer(decoder) if decoder else _plain_printer(options)
    limit = None if options.max_bytes == _ALL_BYTES else options.max_bytes
    last, gaps = -1, {}
    try:
        for batch in read_batches(name, limit=limit):
            print(_batch_line(batch))
            if not (contents or options.deep_iteration):
                continue
            for record, line in _described_records(batch):
                if record.offset != last + 1:
                    gaps[last] = record.offset
                last = record.offset
                words = [] if options.skip_record_metadata else [line]
                if contents and not batch.control:
                    content = text(record)
                    words += ["|"] if options.skip_record_metadata and content else []
                    words += content
                print(" ".join(words))
    except TruncatedFileError as error:
        rest = os.path.getsize(name) - error.position
        print(f"Found {rest} invalid bytes at the end of {file}")
    findings[_Finding.GAP, name] = [f"  {at} is followed by {gaps[at]}" for at in sorted(gaps)]


def _number_of(file: str) -> int:
    stem = file.split(".")[0]
    if not stem.isdigit():
        raise CorruptFileError(file, 0, "the file name does not begin with an offset")
    return int(stem)


def _flag(value: bool) -> str:
    return "true" if value else "false"


def _optional(number: int | None) -> str:
    return "OptionalLong.empty" if number is None else f"OptionalLong[{number}]"


def _batch_line(batch: Batch) -> str:
    if batch.magic < 2:
        head = f"offset: {batch.last_offset}"
    else:
        head = (
            f"baseOffset: {batch.base_offset} lastOffset: {batch.last_offset} "
            f"count: {batch.count} baseSequence: {batch.base_sequence} "
            f"lastSequence: {batch.sequence_of(batch.last_offset)} "
            f"producerId: {batch.producer_id} producerEpoch: {batch.producer_epoch} "
            f"partitionLeaderEpoch: {batch.leader_epoch} "
            f"isTransactional: {_flag(batch.transactional)} isControl: {_flag(batch.control)} "
            f"deleteHorizonMs: {_optional(batch.delete_horizon)}"
        )
    return (
        f"{head} position: {batch.position} {timestamp_type(batch)}: {batch.max_timestamp} "
        f"size: {batch.size} magic: {batch.magic} compresscodec: {batch.codec} "
        f"crc: {batch.crc} isvalid: {_flag(batch.valid)}"
    )


def _described_records(batch: Batch) -> Iterator[tuple[StoredRecord, str]]:
    """Each record, and the line with its metadata."""
    messages = messages_of(batch) if batch.magic < 2 else []
    for index, record in enumerate(batch.records()):
        sizes = [-1 if part is None else len(part) for part in (record.key, record.value)]
        line = (
            f"| offset: {record.offset} {timestamp_type(batch)}: {record.timestamp} "
            f"keySize: {sizes[0]} valueSize: {sizes[1]}"
        )
        if messages:
            header = messages[index].header
            yield record, f"{line} isValid: {_flag(header.valid)} crc: {header.crc}"
        else:
            yield record, f"{line} {_version_2_fields(batch, record)}"


def _version_2_fields(batch: Batch, record: StoredRecord) -> str:
    names = ",".join(name for name, _ in record.headers)
    line = f"sequence: {batch.sequence_of(record.offset)} headerKeys: [{names}]"
    if not batch.control:
        return line
    kind, fields = batch.control_of(record)
    if kind in ("ABORT", "COMMIT"):
        return f"{line} endTxnMarker: {kind} coordinatorEpoch: {fields['coordinatorEpoch']}"
    if kind in _CONTROL_WORDS:
        return f"{line} {_CONTROL_WORDS[kind]} {_json(fields)}"
    return f"{line} controlType: {kind}"


def _json(value: Any) -> str:
    """JSON as Java writes it, which differs from Python's in numbers and in escapes."""
    if isinstance(value, dict):
        fields = (f'"{_SPELLINGS.get(name, name)}":{_json(one)}' for name, one in value.items())
        return "{" + ",".join(fields) + "}"
    if isinstance(value, list):
        return "[" + ",".join(map(_json, value)) + "]"
    if isinstance(value, float):
        return _double(value)
    text = json.dumps(plain(value), ensure_ascii=False)
    return re.sub(r"\\(?:u(....)|.)", lambda at: rf"\u{at[1].upper()}" if at[1] else at[0], text)


def _double(number: float) -> str:
    if not math.isfinite(number):
        return f'"{json.dumps(number)}"'
    if number == 0 or 1e-3 <= abs(number) < 1e7:
        return repr(number)
    digits, exponent = f"{Decimal(repr(number)).normalize():E}".split("E")
    return f"{digits}{'' if '.' in digits else '.0'}E{int(exponent)}"


def _plain_printer(options: argparse.Namespace) -> Callable[[StoredRecord], list[str]]:
    """The function that prints keys and values as text or as numbers."""

    def shown(part: bytes, decoder: str, offset: int) -> str:
        size = _NUMBER_DECODERS.get(decoder)
        if size is None:
            # Java replaces an encoded surrogate by one character, Python by one for each byte.
            return re.sub(rb"\xed[\xa0-\xbf][\x80-\xbf]?", b"\xff", part).decode(errors="replace")
        if len(part) < size:
            raise PabalError(
                f"record at offset {offset}: {decoder} needs {size} bytes, got {len(part)}"
            )
        return str(int.from_bytes(part[:size], "big", signed=True))

    return lambda record: [
        f"{what}: {shown(part, decoder, record.offset)}"
        for what, part, decoder in (
            ("key", record.key, options.key_decoder_class),
            ("payload", record.value, options.value_decoder_class),
        )
        if part is not None
    ]


def _internal_printer(decoder: str) -> Callable[[StoredRecord], list[str]]:
    """The function that prints the keys and values of an internal topic."""
    decode = DECODERS[decoder]

    def metadata(record: StoredRecord) -> list[str]:
        try:
            found = decode(record)
        except Malformed as error:
            return [f"payload: Error at {record.offset}, skipping. {error}"]
        name = type_name("metadata", found.type)
        payload = _json({"type": name, "version": found.version, "data": found.value})
        return [f"payload: {payload}"]

    def coordinator(record: StoredRecord) -> list[str]:
        if record.key is None:
            raise PabalError(
                f"the record at offset {record.offset} has no key: it does not belong to the "
                "decoder's topic"
            )
        skipping = f"key: Error at offset {record.offset}, skipping."
        if len(record.key) < 2:
            return [f"{skipping} Could not read version from key's buffer."]
        try:
            found = decode(record)
        except UnknownType as error:
            return [f"key: Unknown record type {error.kind} at offset {record.offset}, skipping."]
        except Malformed as error:
            return [f"{skipping} {error}"]
        value = "<DELETE>"
        if found.value is not None:
            if decoder == "transactions":
                state = found.value["transactionStatus"]
                found.value["transactionStatus"] = _TRANSACTION_STATES.get(state, str(state))
            value = _json({"version": str(found.version), "data": found.value})
        return [f"key: {_json({'type': str(found.type), 'data': found.key})}", f"payload: {value}"]

    return metadata if decoder == "metadata" else coordinator


def _dump_offset_index(name: str, options: argparse.Namespace, findings: _Findings) -> None:
    log = _log_of(name)
    entries = list(offset_index(name))
    if not entries:
        print(f"{name} is empty.")
        return
    if options.index_sanity_check:
        _check_order(name, [_number_of(os.path.basename(name)), entries[-1][0]], "offset")
        print(f"{name} passed sanity check.")
        return
    wrong = {}
    for offset, position in entries:
        found = next(read_batches(log, start=position, limit=options.max_message_size), None)
        if found is None:
            raise CorruptFileError(
                log,
                position,
                f"the index points here, but no batch of at most {options.max_message_size} bytes "
                "(--max-message-size) follows",
            )
        if found.last_offset != offset:
            wrong[offset] = f"  Index offset: {offset}, log offset: {found.last_offset}"
        if not options.verify_index_only:
            print(f"offset: {offset} position: {position}")
    findings[_Finding.WRONG_OFFSET, name] = [wrong[at] for at in sorted(wrong, reverse=True)]


def _dump_time_index(name: str, options: argparse.Namespace, findings: _Findings) -> None:
    log = _log_of(name)
    entries = list(time_index(name))
    if options.index_sanity_check:
        _check_order(
            name, [_number_of(os.path.basename(name)), *(at for _, at in entries)], "offset"
        )
        _check_order(name, [timestamp for timestamp, _ in entries], "timestamp")
        print(f"{name} passed sanity check.")
        return
    index = f"{name.removesuffix('.timeindex')}.index"
    positions = list(offset_index(index)) if os.path.exists(index) else []
    wrong = findings.setdefault((_Finding.WRONG_TIMESTAMP, name), [])
    disordered = findings.setdefault((_Finding.TIMESTAMP_OUT_OF_ORDER, name), [])
    missing = findings.setdefault((_Finding.MISSING_OFFSET, name), [])
    before = -1
    for timestamp, offset in entries:
        start = max((at for known, at in positions if known <= offset), default=0)
        batches = read_batches(log, start=start, limit=_ALL_BYTES)
        batch = next((one for one in batches if one.last_offset >= offset), None)
        if batch is None or batch.last_offset != offset:
            at = -1 if batch is None else batch.last_offset
            missing.append(f"Indexed offset: {offset}, found log offset: {at}")
        else:
            most = max((record.timestamp for record in batch.records()), default=-1)
            if most != timestamp:
                wrong.append(f"  Index timestamp: {timestamp}, log timestamp: {most}")
            if before >= timestamp:
                disordered.append(
                    f"  Index timestamp: {timestamp}, Previously indexed timestamp: {before}"
                )
        if not options.verify_index_only:
            print(f"timestamp: {timestamp} offset: {offset}")
        before = timestamp


def _check_order(name: str, numbers: list[int], what: str) -> None:
    """Compare the last entry with the first one, which is all that Kafka checks at its start."""
    if numbers and numbers[-1] < numbers[0]:
        raise CorruptFileError(
            name, 0, f"the last {what} {numbers[-1]} is less than the first, {numbers[0]}"
        )


def _log_of(name: str) -> str:
    log = f"{os.path.splitext(name)[0]}.log"
    if not os.path.exists(log):
        raise CorruptFileError(name, 0, f"the segment {log} does not exist")
    return log


def _dump_producers(name: str) -> None:
    try:
        entries = producer_snapshot(name)
    except CorruptFileError as error:
        print(error, file=sys.stderr)
        return
    for entry in entries:
        start = entry["currentTxnFirstOffset"]
        line = (
            f"producerId: {entry['producerId']} producerEpoch: {entry['epoch']} "
            f"coordinatorEpoch: {entry['coordinatorEpoch']} "
            f"currentTxnFirstOffset: {_optional(None if start < 0 else start)} "
            f"lastTimestamp: {entry['timestamp']}"
        )
        if entry["lastOffset"] >= 0:
            last, delta = entry["lastSequence"], entry["offsetDelta"]
            line += (
                f" firstSequence: {(last - delta) & 0x7FFF_FFFF} lastSequence: {last} "
                f"lastOffset: {entry['lastOffset']} offsetDelta: {delta} "
                f"timestamp: {entry['timestamp']}"
            )
        print(line)
