"""``pabal kafka-console-share-consumer``: prints the records that it takes for a share group."""

import argparse
import math
import sys
from collections.abc import Sequence
from contextlib import closing

from pabal._base.arguments import INT64
from pabal._base.real_time import monotonic
from pabal._cli.client_properties import properties_of, settings_of
from pabal._cli.clients import consumer_timeouts
from pabal._cli.kafka.console_consumer import add_formatting, formatter_of
from pabal._cli.kafka.formatters import Formatter
from pabal._cli.kafka.tool import ToolParser, servers_of, tool_parser
from pabal._cli.parser import whole
from pabal._cli.terminal import discard_output
from pabal._client.client_config import QUEUE
from pabal._queues.client import QueueClient
from pabal._queues.job import Job
from pabal.errors import PabalError

__all__ = ["main"]

_WAIT = 0.1  # Seconds of one poll.
_MOST = 500  # Records of one poll.
_GROUP_SETTINGS = ("auto.offset.reset", "isolation.level")


def main(arguments: Sequence[str]) -> int:
    """Run the tool; returns the exit status."""
    options = _parser().parse_args(arguments)
    printer = _Printer(formatter_of(options), options)
    member = _member(options)
    try:
        with closing(member.connect()) as clients:
            clients.admin.describe_cluster()  # A cluster that cannot be reached is not an idle one.
        printer.run(member)
    except BrokenPipeError:
        discard_output()
    except KeyboardInterrupt:
        pass
    finally:
        member.close()
    print(f"Processed a total of {printer.count} messages", file=sys.stderr)
    if options.enable_systest_events:
        print("shutdown_complete")
    return 1 if printer.has_failed else 0


def _parser() -> ToolParser:
    parser = tool_parser("kafka-console-share-consumer")
    parser.add_argument("--topic", required=True)
    parser.add_argument("--group")
    parser.add_argument("--max-messages", type=whole(-1, INT64), default=-1)
    parser.add_argument("--timeout-ms", type=whole(-1, INT64), default=-1)
    decision = parser.add_mutually_exclusive_group()
    decision.add_argument("--release", action="store_true")
    decision.add_argument("--reject", action="store_true")
    parser.add_properties("--command-property", "--consumer-property")
    parser.add_argument("--command-config", "--consumer-config", metavar="FILE")
    add_formatting(parser)
    parser.add_argument("--reject-message-on-error", action="store_true")
    parser.add_argument("--enable-systest-events", action="store_true")
    return parser


def _member(options: argparse.Namespace) -> QueueClient:
    """Return a client that is not started, so that it leaves the group's settings as they are."""
    of_file = properties_of(options.command_config)
    given = of_file | properties_of(None, options.command_property)
    groups = {options.group, of_file.get("group.id"), given.get("group.id")} - {None}
    if len(groups) > 1:
        raise PabalError(f"--group and group.id must agree, but are {sorted(map(str, groups))}")
    group = next(iter(groups), "console-share-consumer")
    for name in _GROUP_SETTINGS:
        if name in given:
            raise PabalError(
                f"{name} cannot be set for a member of a share group: set it for the group with "
                f"pabal config set group {group} share.{name}={given[name]}"
            )
    settings = consumer_timeouts(options.timeout)
    settings["client_id"] = "console-share-consumer"
    settings |= settings_of(QUEUE, options.command_config, options.command_property)
    servers = servers_of(options, settings)
    return QueueClient(servers, (options.topic,), group=str(group), job_timeout=None, **settings)


class _Printer:
    """Prints records until a limit of the options is reached, or one cannot be formatted."""

    def __init__(self, formatter: Formatter, options: argparse.Namespace) -> None:
        self.count = 0
        self.has_failed = False
        self._formatter = formatter
        self._options = options

    def run(self, member: QueueClient) -> None:
        options = self._options
        wanted_count = INT64 if options.max_messages < 0 else options.max_messages
        idle_seconds = math.inf if options.timeout_ms < 0 else options.timeout_ms / 1000
        deadline = monotonic() + idle_seconds
        while self.count < wanted_count and not self.has_failed:
            if jobs := member.poll(_WAIT, min(_MOST, wanted_count - self.count)):
                printed = [job for job in jobs if not self.has_failed and self._print(job)]
                # A record that has not left the buffer may never reach the reader of a pipe.
                sys.stdout.buffer.flush()
                for job in printed:
                    self._decide(job)
                deadline = monotonic() + idle_seconds
            elif monotonic() > deadline:
                return

    def _print(self, job: Job) -> bool:
        self.count += 1
        try:
            sys.stdout.buffer.write(self._formatter(job))
        except ValueError as error:
            place = f"{job.topic}-{job.partition} at offset {job.offset}"
            print(f"ERROR: {place}: {error}", file=sys.stderr)
            if self._options.reject_message_on_error:
                job.reject(str(error))
            else:
                self.has_failed = True
            return False
        return True

    def _decide(self, job: Job) -> None:
        if self._options.release:
            job.release()
        elif self._options.reject:
            job.reject()
        else:
            job.accept()
