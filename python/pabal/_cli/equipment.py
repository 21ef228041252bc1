"""The options that ``pabal run`` and ``pabal cluster up`` share: topics, security and registry."""

import secrets
from argparse import ArgumentTypeError, Namespace
from collections.abc import Iterable, Mapping

from pabal._base.arguments import topic_name
from pabal._base.plurals import counted
from pabal._cli.connection import user_errors
from pabal._cli.parser import CommandParser, FlagWithValue, partition_count
from pabal._client import requests
from pabal._client.requests import Client
from pabal._protocol.like_kafka import is_release_word, like_kafka_of
from pabal.errors import PabalError, TopicAlreadyExistsError
lazy from pabal.cluster import Security
lazy from pabal.cluster._environment import chosen_variables, usual_variables

__all__ = [
    "add_equipment_options",
    "add_variable_option",
    "create_topics",
    "passwords_of",
    "security_for",
    "variables_for",
]


def add_equipment_options(parser: CommandParser) -> None:
    """Add the options that say what a cluster has."""
    parser.add_argument(
        "-c",
        "--config",
        action="append",
        default=[],
        metavar="NAME=VALUE",
        help="a property of the brokers, e.g. num.partitions=3; repeatable",
    )
    parser.add_argument(
        "--topic",
        action="append",
        default=[],
        type=_topic,
        metavar="NAME[:PARTITIONS]",
        help="create a topic, e.g. orders:6; repeatable",
    )
    parser.add_argument(
        "--user",
        action="append",
        default=[],
        metavar="NAME[:PASSWORD]",
        help="require a login, and add a user, by default with a random password; repeatable",
    )
    parser.add_argument("--tls", action="store_true", help="encrypt the connections of clients")
    parser.add_argument("--registry", action="store_true", help="start a schema registry too")
    parser.add_argument(
        "--like-kafka",
        action=FlagWithValue,
        is_value=is_release_word,
        type=_like_kafka,
        help="use Kafka's defaults and answers, not pabal's; add e.g. 3.7 to imitate that release",
    )


def add_variable_option(parser: CommandParser) -> None:
    """Add the option that names further environment variables."""
    parser.add_argument(
        "-e",
        "--env",
        action="append",
        default=[],
        metavar="NAME[=TEMPLATE]",
        help="set this variable too, to the address or to a text such as kafka://{host}:{port}; "
        "repeatable",
    )


def _like_kafka(word: str) -> bool | str:
    try:
        return like_kafka_of(word)
    except (TypeError, ValueError) as error:
        raise ArgumentTypeError(str(error).removeprefix("like_kafka ")) from None


def _topic(word: str) -> tuple[str, int | None]:
    name, colon, partitions = word.partition(":")
    try:
        return topic_name(name), partition_count(partitions) if colon else None
    except (ValueError, PabalError) as error:
        raise ArgumentTypeError(str(error)) from None


def create_topics(client: Client, topics: Iterable[tuple[str, int | None]]) -> None:
    """Create the topics of ``--topic`` that do not exist yet."""
    for name, partitions in topics:
        try:
            requests.topics.create(client, name, partitions or -1)
        except TopicAlreadyExistsError:
            found = len(requests.topics.describe(client, name).partitions)
            if partitions not in (None, found):
                raise PabalError(
                    f"topic {name} exists with {counted(found, 'partition')}, not {partitions}: "
                    f"write --topic {name} to use it as it is"
                ) from None


def passwords_of(options: Namespace, known: Mapping[str, str]) -> dict[str, str]:
    """Return the users of ``--user``. Those without a password get the known or a random one."""
    passwords: dict[str, str] = {}
    for name, colon, password in (word.partition(":") for word in options.user):
        if name in passwords:
            raise PabalError(f"--user {name} is given twice")
        passwords[name] = password if colon else known.get(name) or secrets.token_hex(16)
    return passwords


def security_for(passwords: Mapping[str, str], *, tls: bool) -> Security | None:
    """Return the security of a cluster whose users may do everything; None for an open one."""
    if not passwords and not tls:
        return None
    with user_errors():
        return Security(
            tls=tls, users=passwords, mechanism="SCRAM-SHA-512" if passwords else None, acls=False
        )


def variables_for(
    options: Namespace, settings: Mapping[str, str], registry_url: str | None
) -> dict[str, str]:
    """Return the usual environment variables, and those of ``--env``."""
    with user_errors():
        chosen = chosen_variables(options.env, settings, registry_url)
    return usual_variables(settings, registry_url) | chosen
