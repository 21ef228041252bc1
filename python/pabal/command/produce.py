"""``pabal produce``: sends the lines of a file, or of the standard input, as records."""

from __future__ import annotations

import shutil
import sys
import tempfile
from argparse import Action, ArgumentError, Namespace
from collections.abc import Collection, Iterable, Iterator, Sequence
from contextlib import ExitStack, suppress
from io import BufferedReader
from itertools import groupby, islice
from typing import TYPE_CHECKING, Any, cast

from pabal import _requests
from pabal._base.arguments import timestamp
from pabal._base.plurals import counted
from pabal._base.text_lines import READ_ERRORS, LineReader, Place, check_encoding, unpacked
from pabal._client.client_config import PRODUCER
from pabal._requests import Client
from pabal.command.clients import add_producer_options, given_settings, open_producer
from pabal.command.connection import connected, security_settings, servers_of, user_errors
from pabal.command.line_sender import LineSender
from pabal.command.parser import CommandParser, partition
from pabal.command.records import record_of
from pabal.command.terminal import Progress, print_json
from pabal.command.text_serializers import (
    add_registry_option,
    add_serializer_options,
    registry_of,
    serializers_of,
)
from pabal.errors import PabalError, UnknownTopicOrPartitionError
from pabal.producer import Producer, core_of
from pabal.rows import changes
from pabal.rows.csv_cells import Cells
from pabal.rows.csv_rows import CsvFormat, CsvRows
from pabal.rows.file_rows import BadRow, Writer, written
from pabal.rows.json_values import from_json
from pabal.rows.registry_formats import PARTS
from pabal.serializers import Serializer

if TYPE_CHECKING:  # These are slow to import, and plain lines need none of them.
    from pabal.tables.chunks import Recipe
    from pabal.tables.key_format import KeyFormat

__all__ = ["add_options"]

_UPDATE_EVERY = 1000  # Records between two looks at the clock.
_RANGES_SHOWN = 10
_BATCH_BYTES = 128 << 10
_MAX_LINE_BYTES = 128 << 20

# The number of a line, and the arguments of `Producer.send` or why there are none.
_Line = tuple[int, dict[str, Any] | Exception]


class _AddHeader(Action):
    """Collects headers. Before this option existed, ``--header 3`` meant ``--header-line 3``."""

    def __call__(
        self, parser: object, namespace: Namespace, value: Any, option: object = None
    ) -> None:
        with suppress(ValueError):
            if option == "--header":
                namespace.header_line = int(value)
                return
        name, equals, text = value.partition("=")
        if not name or not equals:
            raise ArgumentError(self, f"invalid header {value[:40]!r}: expected NAME=VALUE")
        namespace.header = [*namespace.header, (name, text.encode())]


def add_options(parser: CommandParser) -> None:
    """Add the options of ``pabal produce``."""
    parser.add_request_options(_produce)
    parser.add_argument("topic", metavar="TOPIC")
    parser.add_argument(
        "file", nargs="?", metavar="FILE", help="the file to send; default: the standard input"
    )
    parser.add_argument(
        "-f",
        "--format",
        choices=["lines", "json", "csv"],
        default="lines",
        help="lines (the default): a line is a value; json: an object as consume --json prints it; "
        "csv: a row becomes a JSON object",
    )
    parser.add_argument(
        "--encoding",
        metavar="NAME",
        help="the input's encoding, from which it is converted to UTF-8",
    )
    parser.add_argument(
        "--delimiter", metavar="CHARACTER", help="csv: the character between the cells"
    )
    parser.add_argument(
        "--header-line",
        type=int,
        metavar="NUMBER",
        help="csv: the number of the line with the column names",
    )
    parser.add_argument(
        "--columns", metavar="NAME,...", help="csv: the column names, for a file without a header"
    )
    parser.add_argument(
        "--type", action="append", default=[], metavar="NAME=TYPE", help="csv: a column's type"
    )
    parser.add_argument(
        "--decimal", choices=[".", ","], metavar="MARK", help="csv: the decimal mark of numbers"
    )
    parser.add_argument(
        "--date-order",
        choices=["dmy", "mdy"],
        help="csv: whether the day or the month is first in 01/02/2026",
    )
    parser.add_argument(
        "--null-value", action="append", metavar="TEXT", help="csv: a cell that is null, e.g. NA"
    )
    parser.add_argument(
        "--totals", choices=["skip", "keep"], help="csv: what to do with a row such as Total,45"
    )
    parser.add_argument(
        "--key", metavar="NAME,...", help="the fields of JSON lines, or CSV columns, with the key"
    )
    parser.add_argument(
        "-K", "--key-separator", metavar="TEXT", help="a line is a key, this text, and a value"
    )
    parser.add_argument(
        "-H",
        "--header",
        action=_AddHeader,
        default=[],
        metavar="NAME=VALUE",
        help="a header of every record; repeatable",
    )
    parser.add_argument(
        "--partition", type=partition, metavar="NUMBER", help="send all records to this partition"
    )
    parser.add_argument(
        "--no-check-times",
        dest="check_times",
        action="store_false",
        help="json: also send timestamps that the topic's retention has passed, or that look like "
        "another unit than milliseconds",
    )
    add_registry_option(parser, "to write JSON by the topic's schema")
    add_serializer_options(parser, "serializer")
    add_producer_options(parser)


def _produce(options: Namespace) -> int:
    if options.key_separator == "":
        raise PabalError("--key-separator must not be empty")
    if options.key_separator is not None and options.format == "json":
        raise PabalError('--key-separator is for plain lines; in JSON the key is the field "key"')
    if options.key_separator is not None and options.format == "csv":
        raise PabalError("--key-separator is for plain lines, not for CSV")
    if options.key is not None and options.key_separator is not None:
        raise PabalError("use either --key, for JSON lines or CSV, or --key-separator")
    if options.key is not None and options.format == "json":
        raise PabalError(
            'with --format json, the key is the field "key"; to send each line as a value, with '
            f"the key in its field {options.key}, leave out --format json"
        )
    form = _csv_format(options)
    with ExitStack() as stack:
        file = cast(BufferedReader, sys.stdin.buffer)
        if options.file not in (None, "-"):
            try:
                file = stack.enter_context(open(options.file, "rb"))
            except FileNotFoundError as error:
                raise PabalError(
                    f"{error}; to send a text as a record, pipe it in, as in: "
                    f"echo hello | pabal produce {options.topic}"
                ) from None
        if options.format == "csv" and not file.seekable():  # CSV is read twice.
            copy = stack.enter_context(tempfile.TemporaryFile())
            shutil.copyfileobj(file, copy)
            copy.seek(0)
            file = cast(BufferedReader, copy)
        serializers = serializers_of(options) | _registered_serializers(options)
        shown = _key_format(options)
        chosen: dict[str, Any] = dict(serializers)
        if shown and "partitioner" not in given_settings(options, PRODUCER):
            chosen["partitioner"] = shown.partitioner
        producer = stack.enter_context(open_producer(options, "pabal-produce", **chosen))
        lines = _records(file, form, options, shown)
        if options.format == "json" and options.check_times:
            admin = stack.enter_context(connected(options))
            lines = _checking_times(lines, admin, options.topic, core_of(producer).now())
        count = _send_lines(lines, producer, options)
    if options.json:
        return print_json({"topic": options.topic, "records": count})
    print(counted(count, "record"))
    return 0


def _registered_serializers(options: Namespace) -> dict[str, Serializer]:
    """The serializers for the topic's schemas, where the user has chosen none."""
    from pabal.search.schema_use import names_a_schema

    chosen = [part for part in PARTS if getattr(options, f"{part}_serializer")]
    login = {"bootstrap_servers": servers_of(options), **security_settings(options)}
    with user_errors():
        if registry := registry_of(options):
            from pabal.tables.topic_schemas import TopicSchemas

            schemas = TopicSchemas(options.topic, registry, chosen, login)
            return {f"{p}_serializer": one for p in PARTS if (one := schemas.serializer(p))}
        is_text = options.format != "json" and "value" not in chosen
        if is_text and names_a_schema(options.topic, login):
            raise PabalError(
                f"the records of {options.topic} have a schema: pass --registry URL to use it, or "
                "--value-serializer bytes to send the input as it is"
            )
    return {}


def _refuse_export(options: Namespace, names: Collection[str]) -> None:
    from pabal.tables.exports import refuse_export

    if not options.value_serializer:
        refuse_export(options.topic, names, "--value-serializer json")


def _without_dumps(values: Iterable[bytes], options: Namespace) -> Iterator[bytes]:
    """The lines, unless the first is a whole record as ``consume --json`` prints it."""
    values = iter(values)
    for first in islice(values, 1):
        if first.startswith(b"{") and b'offset"' in first:
            try:
                names = from_json(first)
            except ValueError:
                names = ()
            _refuse_export(options, names)
        yield first
    yield from values


def _key_format(options: Namespace) -> KeyFormat | None:
    """How the topic's keys are spelled and placed, if the records may have keys."""
    if options.format != "json" and options.key is None and options.key_separator is None:
        return None
    from pabal.tables.key_format import KeySampler

    # The brokers may create a missing topic on request.
    with connected(options) as admin, suppress(UnknownTopicOrPartitionError):
        described = _requests.topics.describe(admin, options.topic)
        login = {"bootstrap_servers": servers_of(options), **security_settings(options)}
        found = KeySampler().format_of(described, admin, login)
        return found._replace(spelling=None) if options.key_serializer else found
    return None


def _checking_times(lines: Iterable[_Line], admin: Client, topic: str, now: int) -> Iterator[_Line]:
    """The lines up to the first whose timestamp is refused."""
    from pabal.tables import TopicConfig
    from pabal.tables.record_times import TimeCheck

    check = TimeCheck(topic, TopicConfig(lambda: admin, topic), now, "--no-check-times")
    for number, record in lines:
        try:
            if isinstance(record, dict) and (time := record.get("timestamp")) is not None:
                check.allowed_around(timestamp(time, "timestamp"), is_number=isinstance(time, int))
        except ValueError as error:
            yield number, error
            return
        yield number, record


def _csv_format(options: Namespace) -> CsvFormat:
    form = CsvFormat(
        delimiter="\t" if options.delimiter in ("\\t", "tab") else options.delimiter,
        header_line=options.header_line,
        columns=options.columns.split(",") if options.columns else (),
        decimal=options.decimal,
        date_order=options.date_order,
        null_values=options.null_value,
        totals=options.totals,
        types={name: kind for name, _, kind in (one.rpartition("=") for one in options.type)},
    )
    if options.format != "csv" and form != CsvFormat():
        raise PabalError("the options for CSV need --format csv")
    try:
        form.check_format()
        check_encoding(options.encoding)
    except ValueError as error:
        raise PabalError(str(error)) from None
    return form


def _records(
    file: BufferedReader, form: CsvFormat, options: Namespace, shown: KeyFormat | None
) -> Iterator[_Line]:
    """The records of a file, up to the first line that is not understood."""
    name = "the input" if options.file in (None, "-") else options.file
    try:
        reader = LineReader(unpacked(file), options.encoding, _MAX_LINE_BYTES)
        if options.format == "csv":
            yield from _csv_records(name, reader, form, options, shown)
            return
    except READ_ERRORS as error:
        raise PabalError(f"{name}: {error}") from None
    values: Iterable[bytes] = map(reader.value, reader.lines())
    if options.format == "json" or options.key is not None:
        values = filter(bytes.strip, values)
    if options.format == "lines":
        values = _without_dumps(values, options)
    if options.key is not None:
        records = _keyed_json(values, options, shown)
    else:
        records = (record_of(value, options.format, options.key_separator) for value in values)
    try:
        for record in records:
            yield reader.line, record
    except READ_ERRORS as error:
        yield reader.line + 1, error
    except ValueError as error:
        yield reader.line, error


def _keyed_json(
    values: Iterable[bytes], options: Namespace, shown: KeyFormat | None
) -> Iterator[dict[str, Any]]:
    """Each JSON line as it is, with the key from its fields."""
    recipe = None
    for value in values:
        if not value.lstrip().startswith(b"{"):
            raise ValueError(
                "--key needs a JSON object on each line, or --format csv; for lines such as "
                "ann:tea, use --key-separator"
            )
        row = from_json(value, "the line")
        recipe = recipe or _keyed(options, row, shown)
        if missing := [name for name in recipe.key_fields if name not in row]:
            raise ValueError(f"--key: there is no field {missing[0]!r}")
        yield {"value": value, "key": recipe.key_of(row)}


def _csv_records(
    name: str, reader: LineReader, form: CsvFormat, options: Namespace, shown: KeyFormat | None
) -> Iterator[_Line]:
    """The rows of a CSV file. If one is bad, none is sent."""
    key_fields = [] if options.key is None else [options.key, *options.key.split(",")]
    padded = shown.padded_fields if shown else ()
    table = CsvRows(reader, form, [name for name in key_fields if name not in padded])
    for batch in _batches(table, reader):
        table.observe([row for _, row in batch])
    for note in table.notes():
        print(f"warning: {name}: {note}", file=sys.stderr)
    types = {column: kind or "text" for column, kind in table.kinds().items()}
    with user_errors():
        _refuse_export(options, types)
    write, headers = table.writer(types), [(changes.COLUMNS, changes.encode_columns(types))]
    recipe = None if options.key is None else _keyed(options, types, shown)
    for batch in _batches(table, reader) if form.types else ():  # Only these can refuse a cell.
        _values(write, batch)
    for batch in _batches(table, reader):
        for (number, _), value in zip(batch, _values(write, batch), strict=True):
            key = recipe and recipe.key_of(from_json(value))
            yield number, {"value": value, "key": key, "headers": headers}


def _keyed(options: Namespace, columns: Collection[str], shown: KeyFormat | None) -> Recipe:
    """Encodes keys as `pabal.Topic.write` does, so that both choose the same partitions."""
    from pabal.tables.chunks import Recipe

    names = [options.key] if options.key in columns else options.key.split(",")
    if missing := [name for name in names if name not in columns]:
        part = "column" if options.format == "csv" else "field"
        raise PabalError(f"--key: there is no {part} {missing[0]!r}, only {', '.join(columns)}")
    recipe = Recipe(options.topic, names)
    if shown:
        recipe.follow(shown)
    return recipe


def _batches(table: CsvRows, reader: LineReader) -> Iterator[list[tuple[int, Cells]]]:
    """All rows, with the numbers of their lines."""
    reader.seek(Place())
    batch: list[tuple[int, Cells]] = []
    start = 0
    for row in table.rows(reader, is_complete=True):
        if isinstance(row, BadRow):
            raise _refusal(row)
        batch.append((reader.line, row))
        if reader.place.position - start > _BATCH_BYTES:
            yield batch
            batch, start = [], reader.place.position
    yield batch


def _values(write: Writer, batch: Sequence[tuple[int, Cells]]) -> list[bytes]:
    bad: list[BadRow] = []
    [values] = written([write], batch, bad)
    if bad:
        raise _refusal(bad[0])
    return values


def _refusal(row: BadRow) -> PabalError:
    return PabalError(f"line {row.line}: {row.reason}; nothing was sent")


def _send_lines(lines: Iterable[_Line], producer: Producer, options: Namespace) -> int:
    """Send lines until one fails; returns the number of records."""
    failures: dict[int, Exception] = {}
    sender = LineSender(producer, options.topic, failures.__setitem__)
    number = 0
    beside = [sys.stdin] if options.file in (None, "-") else []
    progress = Progress(lambda: f"{counted(number, 'record')} sent", beside=beside)
    for number, record in lines:
        if isinstance(record, Exception):
            failures[number] = record
            break
        if options.partition is not None:
            record["partition"] = options.partition
        if options.header:
            record["headers"] = [*options.header, *record.get("headers", ())]
        sender.send(number, record)
        if failures:
            break
        if number % _UPDATE_EVERY == 0:
            progress.update()
    # If the last line timed out, the time to wait for the cluster is used up.
    sender.flush(0 if isinstance(failures.get(number), TimeoutError) else options.timeout)
    progress.clear()
    if failures:
        raise PabalError(_report(failures, number, sender.delivered_count))
    return sender.delivered_count


def _report(failures: dict[int, Exception], last_read: int, delivered_count: int) -> str:
    """The first failure, and what a user needs to know to send the remaining lines."""
    first, *others = sorted(failures)
    also = f"; also failed: {_ranges(others)}" if others else ""
    return (
        f"line {first}: {failures[first]}{also}; stopped after line {last_read} with "
        f"{counted(delivered_count, 'record')} delivered"
    )


def _ranges(numbers: Sequence[int]) -> str:
    """Sorted line numbers in short form.

    Examples
    --------
    >>> _ranges([2, 3, 4, 9])
    'lines 2-4, 9'
    """
    ranges = []
    for _, run in groupby(enumerate(numbers), lambda pair: pair[1] - pair[0]):
        first, *rest = (number for _, number in run)
        ranges.append(f"{first}-{rest[-1]}" if rest else str(first))
    more = f", ... ({len(numbers)} in all)" if len(ranges) > _RANGES_SHOWN else ""
    return f"line{'s' if len(numbers) > 1 else ''} {', '.join(ranges[:_RANGES_SHOWN])}{more}"
