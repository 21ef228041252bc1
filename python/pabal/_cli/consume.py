"""``pabal consume``: prints the records of topics."""

from __future__ import annotations

import sys
from argparse import Namespace
from itertools import compress

from pabal._base.arguments import INT64
from pabal._base.display import progress_line
from pabal._base.plurals import counted
from pabal._base.real_time import monotonic
from pabal._cli.connection import user_errors
from pabal._cli.consumers import add_consumer_options, open_consumer
from pabal._cli.parser import CommandParser, count
from pabal._cli.record_lines import Shown, formatter
from pabal._cli.record_output import print_bytes, print_polled
from pabal._cli.text_serializers import (
    add_registry_option,
    add_serializer_options,
    printed_part,
    registry_of,
)
from pabal._client.consuming.consumer import Consumer, poll_list, poller_of
from pabal._core import RecordList
from pabal._protocol.positions import bounds, times_between
from pabal.admin._reset import Shift, parse_place
from pabal.errors import PabalError
from pabal.tables._search.filtering import Sieve
lazy from pabal._protocol.records import Record
lazy from pabal._rows.registry_formats import Decoder

__all__ = ["add_options"]

_WAIT = 0.1  # Seconds to wait for records before looking at the end of the topics again.
_MOST = 10_000  # Records of one poll, without a group.


def add_options(parser: CommandParser) -> None:
    """Add the options of ``pabal consume``."""
    parser.add_request_options(_consume)
    parser.add_argument("topics", nargs="+", metavar="TOPIC")
    parser.add_argument("-f", "--follow", action="store_true", help="wait for more at the end")
    parser.add_argument(
        "-n", "--limit", dest="count", type=count, help="stop after this many records"
    )
    parser.add_argument(
        "--format",
        metavar="TEMPLATE",
        help='json, or a template like "{partition}:{offset} {key}\\t{value}"',
    )
    parser.add_argument(
        "--where",
        metavar="FILTER",
        help="print only matching records, e.g. 'amount > 100 and \"tea\" in value'",
    )
    parser.add_argument(
        "--on-error",
        choices=("raise", "skip"),
        default="raise",
        help="with skip, a record that the filter cannot judge is no failure",
    )
    add_registry_option(parser, "to print Avro and Protobuf as JSON")
    add_serializer_options(parser, "deserializer")
    add_consumer_options(parser)
    parser.add_argument(
        "--until",
        metavar="POSITION",
        help="print only records before an offset, a time, or a duration before now",
    )


def _consume(options: Namespace) -> int:
    with user_errors():
        topic = options.topics[0] if len(options.topics) == 1 else ""
        sieve = Sieve(options.where, registry=registry_of(options), topic=topic)
        times, stop = _limits(options)
    try:
        printed = _print_records(options, sieve, times, stop)
    except KeyboardInterrupt:  # It ends --follow.
        _warn(sieve.name_notes())
        raise
    finally:
        _warn(sieve.findings().notes)
    has_read_all = printed != options.count
    if fault := sieve.fault(skips=options.on_error == "skip", has_read_all=has_read_all):
        raise PabalError(f"the result is incomplete: {fault}")
    return 0


def _warn(notes: list[str]) -> None:
    for note in notes:
        print(f"pabal: warning: {note}", file=sys.stderr)


def _limits(options: Namespace) -> tuple[range, int]:
    """The timestamps that ``--since`` and ``--until`` allow, and the offset to stop at."""
    if options.until is not None and (options.follow or options.group is not None):
        raise PabalError("--until cannot be combined with --follow or --group")
    is_relative = options.since is not None and isinstance(parse_place(options.since), Shift)
    since, until = bounds(None if is_relative else options.since, options.until)
    stop = until if isinstance(until, int) else 0 if until == "earliest" else INT64
    return times_between(since, until), stop


def _print_records(options: Namespace, sieve: Sieve, times: range, stop: int) -> int:
    # `pabal produce` restores the bytes of such a dump, so the environment must not change it.
    is_dump = options.json or options.format == "json"
    lines_of = formatter("json" if is_dump else options.format)
    registry = options.registry if is_dump else registry_of(options)
    decoders = {name: Decoder(registry, name) for name in options.topics if registry}
    count = 0
    with open_consumer(options) as (consumer, end), progress_line(sys.stdout) as show:
        poller, last_records = poller_of(consumer), monotonic()
        while options.count is None or count < options.count:
            wanted = INT64 if options.count is None else options.count - count
            read_before = sieve.read_count
            records = _polled(consumer, sieve, options, wanted)
            if options.since is not None or options.until is not None:
                mask = [one.timestamp in times and one.offset < stop for one in records]
                if isinstance(records, RecordList):
                    records = records.select(mask)
                else:
                    records = list(compress(records, mask))
            # The check at the end would come after the group's commits, or never.
            if records and (options.follow or options.group) and (doubt := sieve.doubt()):
                raise PabalError(str(doubt))
            if isinstance(records, RecordList):
                records = records.take(wanted)
            shown: list[Shown] | None = None
            try:
                if registry or options.key_deserializer or options.value_deserializer:
                    shown = []
                    shown += (_deserialized(record, options, decoders) for record in records)
            finally:  # The records before one that cannot be read are printed.
                if isinstance(records, RecordList):  # Without a group, nothing is committed.
                    print_bytes(b"".join(lines_of(records, shown)))
                else:
                    print_polled(consumer, records, lines_of(records, shown))
            count += len(records)
            show(None, f"{counted(sieve.read_count, 'record')} read")
            if options.follow or count == options.count:
                continue
            if end.is_reached(stop):
                break
            if sieve.read_count > read_before:
                last_records = monotonic()
            elif monotonic() - last_records > options.timeout:
                late = (
                    f"stopped before the end, after {counted(count, 'record')}: no more arrived "
                    f"within {options.timeout:g} s"
                )
                raise TimeoutError(poller.core.outages.explain(late))
    return count


def _polled(
    consumer: Consumer, sieve: Sieve, options: Namespace, wanted: int
) -> list[Record] | RecordList:
    """Return the next matches. Only a group needs an object for each, to count what is printed."""
    if (poller := poller_of(consumer)).group is not None:
        # A group must not read beyond the last record that is printed, and expels a member whose
        # reader takes too long for the records of one poll.
        polled = consumer.poll(timeout=_WAIT, limit=min(wanted, poller.max_poll_records))
        sieve.read_count += len(polled)
        return list(filter(sieve.matches, polled)) if options.where is not None else polled
    if options.where is None:
        sieve.read_count += len(records := poll_list(consumer, _WAIT, min(wanted, _MOST)))
        return records
    records = RecordList()
    for run in sieve.poll(consumer, _WAIT):
        records.extend(run.records)
    return records


def _deserialized(record: Record, options: Namespace, decoders: dict[str, Decoder]) -> Shown:
    decoder = decoders.get(record.topic)
    return (
        printed_part(record, "key", options.key_deserializer, decoder),
        printed_part(record, "value", options.value_deserializer, decoder),
    )
