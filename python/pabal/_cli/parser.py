"""The argument parser of the command line, and the types of its options."""

from __future__ import annotations

import argparse
import math
import re
from collections.abc import Callable, Iterable, Iterator, Sequence
from itertools import pairwise
from typing import Any, NoReturn

from pabal._base.duration import duration_in
from pabal._base.notices import warn
lazy from pabal._base.guesses import did_you_mean
lazy from pabal._base.habits import COMMANDS, OPTIONS
lazy from pabal._base.sizes import bytes_in
lazy from pabal._cli.examples import EXAMPLES
lazy from pabal.errors import PabalError

__all__ = [
    "DEFAULT_ADDRESS",
    "CommandParser",
    "FlagWithValue",
    "byte_rate",
    "did_you_mean",
    "name_value_pairs",
    "settings_in",
    "topic_partitions",
    "whole",
]

DEFAULT_ADDRESS = "localhost:9092"
_INT16 = 2**15 - 1
_INT32 = 2**31 - 1
_INT64 = 2**63 - 1
_LONGEST = 1e8  # Three years, in seconds.

type Run = Callable[[argparse.Namespace], int]


class FlagWithValue(argparse.Action):
    """A flag that stores True, or the next word if ``is_value`` accepts it.

    With ``nargs="?"``, argparse would also take the name or the command that follows the flag.
    """

    def __init__(self, *, is_value: Callable[[str], bool], **options: Any) -> None:
        super().__init__(nargs=0, default=False, **options)
        self._is_value = is_value

    def prepare(self, args: Sequence[str]) -> None:
        """Expect a value if the first use of the flag has one. Later ones may be a command's."""
        for word, following in pairwise([*args, ""]):
            name, equals, _ = word.partition("=")
            if name[2:] and self.option_strings[0].startswith(name):
                self.nargs = None if equals or self._is_value(following) else 0
                return

    def __call__(
        self, parser: object, namespace: argparse.Namespace, value: object, option: object = None
    ) -> None:
        """Store the value."""
        setattr(namespace, self.dest, True if self.nargs == 0 else value)


class CommandParser(argparse.ArgumentParser):
    """An argument parser with subcommands that suggests the nearest name for a misspelled one.

    Examples
    --------
    >>> parser = CommandParser(prog="pabal")
    >>> parser.add_command("topic", "manage topics").description
    'Manage topics.'
    """

    _commands: argparse._SubParsersAction[CommandParser] | None = None
    default_command = ""  # The subcommand for arguments that name none.

    @property
    def examples(self) -> Sequence[str]:
        """The command lines that this command's help shows."""
        return EXAMPLES.get(self.prog, ())

    def format_help(self, formatter: argparse.HelpFormatter | None = None) -> str:
        """As in argparse, followed by the examples, which an epilog would rewrap."""
        examples = "".join(f"  {line}\n" for line in self.examples)
        return super().format_help(formatter) + (examples and f"\nexamples:\n{examples}")

    def add_command(self, name: str, text: str) -> CommandParser:
        """Add a subcommand; ``text`` describes it in the list of commands and in its own help.

        Without a subcommand, this parser's command prints its help and ends with status 2.
        """
        if self._commands is None:
            self._commands = self.add_subparsers(metavar="COMMAND", parser_class=CommandParser)
            self.set_defaults(run=self._print_help)
        description = f"{text[0].upper()}{text[1:]}."
        return self._commands.add_parser(name, help=text, description=description)

    def add_request(self, name: str, text: str, run: Run) -> CommandParser:
        """Add a subcommand that sends requests to a cluster."""
        command = self.add_command(name, text)
        command.add_request_options(run)
        return command

    def add_request_options(self, run: Run) -> None:
        """Add the options of every command that sends requests to a cluster."""
        self.add_argument(
            "-b",
            "--bootstrap-server",
            metavar="HOST:PORT",
            help=f"a broker's address; default: $PABAL_BOOTSTRAP_SERVER, or {DEFAULT_ADDRESS}",
        )
        self.add_argument(
            "--command-config",
            metavar="FILE",
            help="a properties file with Kafka's settings for TLS and the login",
        )
        self.add_result_options(run)

    def add_controller_option(self, *aliases: str) -> None:
        """Add the option with which a command works while no broker runs (KIP-919)."""
        self.add_argument(
            "--bootstrap-controller",
            *aliases,
            metavar="HOST:PORT",
            help="a controller's address, instead of a broker's",
        )

    def add_result_options(self, run: Run) -> None:
        """Add ``--json`` and ``--timeout``; ``run`` carries the command out."""
        self.add_argument("--json", action="store_true", help="print JSON")
        self.add_argument(
            "--timeout",
            type=seconds,
            default=30.0,
            metavar="DURATION",
            help="how long to wait for the cluster; default: 30s",
        )
        self.set_defaults(run=run)

    def parse_known_args(  # type: ignore[override]
        self, args: Sequence[str] | None = None, namespace: argparse.Namespace | None = None
    ) -> tuple[argparse.Namespace, list[str]]:
        """As in argparse, but unknown arguments are an error.

        argparse reports them from the outermost parser, with the usage of the wrong command.
        """
        if self.default_command and self._commands and args:
            is_named = args[0] in (*self._commands.choices, "-h", "--help")
            args = args if is_named else [self.default_command, *args]
        for action in self._actions:
            if isinstance(action, FlagWithValue):
                action.prepare(args or ())
        options, left = super().parse_known_args(args, namespace or argparse.Namespace())
        if left and not self._add_to_last_positional(options, left):
            names = [word.partition("=")[0] for word in left if word.startswith("-")]
            hint = next(filter(None, map(self._hint, names)), "")
            self.error(f"unrecognized arguments: {' '.join(left)}{hint}")
        return options, []

    def _hint(self, name: str) -> str:
        known = self._option_string_actions
        for line, guesses in OPTIONS.items():
            if name in guesses.split() and line.split()[0] in known:
                return f"; write {line}"
        long_options = [one for one in known if one.startswith("--")]
        return did_you_mean(name, long_options) if name.startswith("--") else ""

    def _add_to_last_positional(self, options: argparse.Namespace, words: list[str]) -> bool:
        """Take words after an option, as in ``produce orders -K : FILE``; argparse leaves them."""
        positionals = self._get_positional_actions()
        if not positionals or any(word.startswith("-") and word != "-" for word in words):
            return False
        last = positionals[-1]
        value = getattr(options, last.dest, None)
        if last.nargs == "?" and len(words) == 1 and value is None:
            setattr(options, last.dest, words[0])
        elif last.nargs == "*" and not value:
            setattr(options, last.dest, words)
        else:
            return False
        return True

    def _check_value(self, action: argparse.Action, value: object) -> None:
        self.suggest_on_error = False  # argparse would suggest a name too.
        try:
            super()._check_value(action, value)
        except argparse.ArgumentError as error:
            choices = list(map(str, action.choices or ()))
            meant = [name for name in choices if value in COMMANDS.get(name, "").split()]
            error.message += did_you_mean(meant[0] if meant else str(value), choices)
            raise

    def _print_help(self, _options: argparse.Namespace) -> int:
        self.print_help()
        return 2


def name_value_pairs(words: Iterable[str]) -> Iterator[tuple[str, str]]:
    """The settings that a command line gives as ``NAME=VALUE``.

    Examples
    --------
    >>> list(name_value_pairs(["retention.ms=-1"]))
    [('retention.ms', '-1')]
    """
    for word in words:
        name, equals, value = word.partition("=")
        if not equals or not name:
            # What follows another separator may be a password.
            shown = re.sub(r"(?s)([:\s]).+", r"\1…", word)
            raise PabalError(f"invalid setting {shown!r}: expected NAME=VALUE")
        yield name, value


def settings_in(words: Iterable[str]) -> dict[str, str]:
    """The same by name. Of two different values the last one counts, with a warning.

    Examples
    --------
    >>> settings_in(["retention.ms=7d"])
    {'retention.ms': '7d'}
    """
    settings: dict[str, str] = {}
    for name, value in name_value_pairs(words):
        if settings.get(name, value) != value:
            # The values may be passwords.
            warn(f"{name} is given twice, and the last value counts; write a list as {name}=A,B")
        settings[name] = value
    return settings


def topic_partitions(word: str) -> tuple[str, list[int] | None]:
    """The topic and the partitions that ``TOPIC:0,2`` names; None for all partitions.

    Examples
    --------
    >>> topic_partitions("orders:0,2"), topic_partitions("orders")
    (('orders', [0, 2]), ('orders', None))
    """
    topic, colon, numbers = word.partition(":")
    if not colon:
        return topic, None
    try:
        return topic, [int(number) for number in numbers.split(",")]
    except ValueError:
        raise PabalError(f"invalid partitions in {word!r}: expected e.g. {topic}:0,1") from None


def _refuse(text: str, expected: str) -> NoReturn:
    raise argparse.ArgumentTypeError(f"invalid value {text[:40]!r}: expected {expected}")


def byte_rate(text: str) -> int | None:
    """Bytes per second, or None for ``none``.

    Examples
    --------
    >>> byte_rate("50MB"), byte_rate("1KiB/s")
    (50000000, 1024)
    """
    if text.lower() == "none":
        return None
    rate = bytes_in(text.lower().removesuffix("/s"))
    if rate is None or not 1 <= rate < 2**63:
        raise argparse.ArgumentTypeError(
            f"invalid rate {text[:40]!r}: expected bytes per second such as 50MB or 1GiB, or none"
        )
    return rate


def whole(least: int, most: int) -> Callable[[str], int]:
    """A type for argparse: whole numbers within these bounds.

    Examples
    --------
    >>> whole(1, 9)("7")
    7
    >>> whole(1, 9)("10")
    Traceback (most recent call last):
        ...
    argparse.ArgumentTypeError: invalid value '10': expected a whole number from 1 to 9
    """

    def number(text: str) -> int:
        try:
            # int() takes quadratic time for very long texts.
            value = int(text) if len(text) <= 20 else None
        except ValueError:
            value = None
        if value is None or not least <= value <= most:
            _refuse(text, f"a whole number from {least} to {most}")
        return value

    return number


broker_count = whole(1, 1000)
count = whole(1, _INT64)
node_id = whole(0, _INT32)
offset = whole(0, _INT64)
partition = whole(0, _INT32)
partition_count = whole(1, _INT32)
port = whole(0, 65535)
record_size = whole(1, _INT32)
replication_factor = whole(1, _INT16)


def _measure(unit: str, least: float, most: float, per_second: int = 0) -> Callable[[str], float]:
    """A type for argparse: a number. A unit of time, with ``per_second``, also takes ``5m``."""
    others = ", or a duration such as 500ms, 30s, 5m or 1h" if per_second else ""

    def number(text: str) -> float:
        try:
            value = float(text)
        except ValueError:
            written = duration_in(text) if per_second else None
            value = math.nan if written is None else written.total_seconds() * per_second
        if not least <= value <= most:
            _refuse(text, f"a number of {unit} from {least:g} to {most:g}{others}")
        return value

    return number


many_seconds = _measure("seconds", 1, 1e9, per_second=1)
milliseconds = _measure("milliseconds", 1, _LONGEST * 1000, per_second=1000)
rate = _measure("records per second", 0.001, 1e12)
seconds = _measure("seconds", 0.001, _LONGEST, per_second=1)
seconds_or_zero = _measure("seconds", 0, _LONGEST, per_second=1)
