"""``pabal queue``: runs a command for each job of a topic, and sends dead letters back."""

import os
import signal
import sys
from argparse import BooleanOptionalAction, Namespace
from contextlib import closing

from pabal._base.plurals import counted
from pabal._cli.clients import add_client_config, consumer_timeouts, given_settings
from pabal._cli.connection import connected, nearest_topic, servers_of, user_errors
from pabal._cli.groups import add_redrive
from pabal._cli.job_commands import JobCommands, check_program
from pabal._cli.parser import CommandParser, seconds, seconds_or_zero, whole
from pabal._cli.terminal import print_json
from pabal._client import requests
from pabal._client.client_config import QUEUE
from pabal._queues import Queue
from pabal.errors import PabalError

__all__ = ["add_options"]

_SIGNALS = (signal.SIGINT, signal.SIGTERM)


def add_options(parser: CommandParser) -> None:
    """Add the subcommands of ``pabal queue``."""
    work = parser.add_request("work", "run a command for each job, until SIGTERM", _work)
    work.epilog = (
        "The command reads the job's value from its standard input. Exit status 0 accepts the job, "
        f"{os.EX_DATAERR} rejects it, and any other releases it for another try."
    )
    work.add_argument("topic", metavar="TOPIC")
    work.add_argument(
        "command", nargs="+", metavar="COMMAND", help="the command and its arguments, after --"
    )
    work.add_argument("-g", "--group", required=True, help="the share group")
    work.add_argument(
        "-j",
        "--concurrency",
        type=whole(1, 10_000),
        default=1,
        metavar="COUNT",
        help="how many commands run at a time; default: 1",
    )
    work.add_argument(
        "--tries",
        type=whole(1, 2**15 - 1),
        metavar="COUNT",
        help="how many times a job is tried; default: the group's setting, or 5",
    )
    for name, text in (
        ("--retry-delay", "how long a failed job waits; new groups: 1 s, doubling up to 60"),
        ("--max-retry-delay", "double the delay with each try, up to this"),
    ):
        work.add_argument(name, type=seconds_or_zero, metavar="DURATION", help=text)
    work.add_argument(
        "--job-timeout",
        type=seconds,
        default=300.0,
        metavar="DURATION",
        help="kill a command after this time; default: 300",
    )
    work.add_argument(
        "--dead-letters",
        action=BooleanOptionalAction,
        help="keep failed jobs in the topic dlq.GROUP; the default",
    )
    work.add_argument(
        "--until-empty", action="store_true", help="stop when the group has finished every job"
    )
    add_client_config(work)

    add_redrive(parser)


def _work(options: Namespace) -> int:
    check_program(options.command[0])
    with (
        _open_queue(options) as queue,
        closing(JobCommands(options.command, queue.stop)) as commands,
    ):
        _stop_on_signals(queue)
        queue.run(commands, concurrency=options.concurrency, until_empty=options.until_empty)
    if commands.error is not None:
        raise PabalError(commands.error)
    if options.json:
        return print_json({"accepted": commands.accepted_count, "failed": commands.failed_count})
    failures = counted(commands.failed_count, "failure")
    print(f"Finished {counted(commands.accepted_count, 'job')}, with {failures}.", file=sys.stderr)
    return 0


def _open_queue(options: Namespace) -> Queue:
    settings = consumer_timeouts(options.timeout * 1000)
    settings["client_id"] = "pabal-queue"
    with connected(options) as admin, nearest_topic(admin, options.topic):
        requests.topics.describe(admin, options.topic)
    with user_errors():
        return Queue(
            servers_of(options),
            options.topic,
            group=options.group,
            tries=options.tries,
            retry_delay=options.retry_delay,
            max_retry_delay=options.max_retry_delay,
            dead_letters=options.dead_letters,
            job_timeout=options.job_timeout,
            **settings | given_settings(options, QUEUE),
        )


def _stop_on_signals(queue: Queue) -> None:
    """The first signal lets the running commands finish, and the second one kills them."""
    is_under_nohup = signal.getsignal(signal.SIGHUP) == signal.SIG_IGN
    numbers = _SIGNALS if is_under_nohup else (*_SIGNALS, signal.SIGHUP)

    def stop(_number: int, _frame: object) -> None:
        queue.stop()
        for number in numbers:
            signal.signal(number, signal.default_int_handler)

    for number in numbers:
        signal.signal(number, stop)
