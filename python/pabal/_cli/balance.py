"""``pabal balance``: spreads replicas and leaders evenly, or empties brokers."""

import re
import signal
import warnings
from argparse import Namespace
from typing import Any

from pabal._base.plurals import counted
from pabal._cli.connection import administrator, user_errors
from pabal._cli.parser import CommandParser, byte_rate, node_id, replication_factor
from pabal._cli.terminal import print_json
from pabal._host.signals import interrupted_by
from pabal.admin._balancing import Plan, cancel_moves, plan_balance
from pabal.admin._balancing.defaults import DEFAULT_THROTTLE
from pabal.errors import PabalError

__all__ = ["add_options"]


def add_options(parser: CommandParser) -> None:
    """Add the options of ``pabal balance``."""
    parser.add_request_options(_balance)
    parser.add_argument("--dry-run", action="store_true", help="only print the plan")
    parser.add_argument(
        "--remove",
        action="append",
        default=[],
        type=node_id,
        metavar="BROKER",
        help="move all replicas off this broker, and cordon it if it runs; repeatable",
    )
    parser.add_argument(
        "--topic", action="append", default=[], help="a topic for --replication-factor; repeatable"
    )
    parser.add_argument(
        "--replication-factor",
        type=replication_factor,
        metavar="COUNT",
        help="the new replication factor of each --topic",
    )
    for name, text in (("--only", "change only"), ("--exclude", "do not change")):
        parser.add_argument(
            name, action="append", metavar="TOPIC", help=f"{text} this topic; repeatable"
        )
    parser.add_argument(
        "--throttle",
        type=byte_rate,
        default=DEFAULT_THROTTLE,
        metavar="RATE",
        help="bytes per second that each broker may send and receive, or none; default: 50MB",
    )
    parser.add_argument(
        "--cancel", action="store_true", help="cancel all running moves, and end their throttles"
    )


def _balance(options: Namespace) -> int:
    if bool(options.topic) != (options.replication_factor is not None):
        raise PabalError(
            "--topic and --replication-factor need each other: give both, "
            "or use --only to balance some topics"
        )
    if options.cancel and (options.dry_run or options.remove or options.topic):
        raise PabalError("--cancel takes none of --dry-run, --remove and --topic")
    if options.cancel and (options.only or options.exclude):
        raise PabalError("--cancel ends all moves, so it takes neither --only nor --exclude")
    with administrator(options) as admin, user_errors():
        if options.cancel:
            cancelled = cancel_moves(admin)
            if options.json:
                return print_json({"cancelled": cancelled})
            print(f"{counted(cancelled, 'move')} cancelled")
            return 0
        factors = dict.fromkeys(options.topic, options.replication_factor or 0)
        plan = plan_balance(
            admin,
            remove=options.remove,
            replication_factors=factors,
            only=options.only,
            exclude=options.exclude or (),
        )
        if not options.json:
            print(plan, flush=True)
        with warnings.catch_warnings():
            for shown in plan.warnings:
                warnings.filterwarnings("ignore", re.escape(shown))
            if not options.dry_run:
                _run(plan, options.throttle)
    if options.json:
        return print_json(_document(plan))
    if not options.dry_run:
        print(f"\n{_result(plan)}")
        for broker in options.remove:
            print(
                f"broker {broker} is empty: stop it; if it is a controller, run pabal quorum "
                f"remove {broker}; then run pabal kafka-cluster unregister --id {broker}"
            )
    return 0


def _result(plan: Plan) -> str:
    if not (plan.warnings or plan.notes):
        return "the cluster is balanced"
    return "the moves have ended" if plan.moves else "nothing was moved"


def _run(plan: Plan, throttle: int | None) -> None:
    """Run a plan so that SIGTERM and a closed terminal clean up as Ctrl-C does."""
    with interrupted_by(signal.SIGTERM, signal.SIGHUP):
        plan.run(throttle=throttle)


def _document(plan: Plan) -> dict[str, Any]:
    return {
        "moves": [move._asdict() for move in plan.moves],
        "copied_bytes": plan.copied_bytes,
        "brokers": [
            {"id": broker, "before": before._asdict(), "after": plan.after[broker]._asdict()}
            for broker, before in plan.before.items()
        ],
        "warnings": plan.warnings,
        "notes": plan.notes,
    }
