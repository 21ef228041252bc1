"""``pabal run``: runs a command with a temporary cluster in its environment."""

import sys
from argparse import REMAINDER, Namespace
from contextlib import ExitStack

from pabal._cli.connection import user_errors
from pabal._cli.equipment import (
    add_equipment_options,
    add_variable_option,
    create_topics,
    passwords_of,
    security_for,
    variables_for,
)
from pabal._cli.fault_socket import VARIABLE, serving_faults
from pabal._cli.foreground import NotStarted, run_in_foreground
from pabal._cli.parser import CommandParser, broker_count, port, settings_in
from pabal.cluster._cluster import Cluster, parts_of
from pabal.cluster._environment import cluster_variables, environment_without
from pabal.errors import PabalError

__all__ = ["add_options"]


def add_options(parser: CommandParser) -> None:
    """Add the options of this command."""
    parser.usage = "%(prog)s [OPTION ...] -- COMMAND [ARGUMENT ...]"
    parser.epilog = (
        "The command finds the cluster in $KAFKA_BOOTSTRAP_SERVERS, the first user in "
        "$KAFKA_SASL_USERNAME and $KAFKA_SASL_PASSWORD, the certificate in $KAFKA_SSL_CA_LOCATION, "
        "and the registry in $SCHEMA_REGISTRY_URL. The exit status is that of the command."
    )
    parser.add_argument(
        "-n",
        "--brokers",
        type=broker_count,
        default=1,
        metavar="COUNT",
        help="the number of brokers; default: 1",
    )
    parser.add_argument(
        "-p", "--port", type=port, help="port of the first broker; default: a free one"
    )
    add_equipment_options(parser)
    parser.add_argument(
        "--registry-port",
        type=port,
        metavar="PORT",
        help="the schema registry's port; default: a free one",
    )
    parser.add_argument("--faults", action="store_true", help="let the command call pabal fault")
    add_variable_option(parser)
    parser.add_argument(
        "words", nargs=REMAINDER, metavar="COMMAND", help="a program and its arguments"
    )
    parser.set_defaults(run=_run)


def _run(options: Namespace) -> int:
    command = options.words[1:] if options.words[:1] == ["--"] else options.words
    if not command or not command[0]:
        raise PabalError("the command is missing: write e.g. pabal run -- python -m unittest")
    passwords = passwords_of(options, {})
    with user_errors():
        cluster = Cluster(
            options.brokers,
            port=options.port,
            config=settings_in(options.config),
            security=security_for(passwords, tls=options.tls),
            like_kafka=options.like_kafka,
        )
    with cluster, ExitStack() as stack:
        create_topics(parts_of(cluster).admin(), options.topic)
        registry_url = None
        if options.registry or options.registry_port is not None:
            registry_url = cluster.registry(port=options.registry_port or 0).url
        settings = cluster.client_settings(next(iter(passwords), None), "librdkafka")
        environment = environment_without(cluster_variables())
        environment |= variables_for(options, settings, registry_url)
        if options.faults:
            environment[VARIABLE] = stack.enter_context(serving_faults(parts_of(cluster)))
        try:
            return run_in_foreground(command, environment)
        except NotStarted as error:
            print(f"pabal: {error}", file=sys.stderr)
            return error.status
