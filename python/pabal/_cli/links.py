"""``pabal link``: copies topics from another cluster, and moves their writes here."""

import sys
from argparse import BooleanOptionalAction, Namespace
from collections.abc import Iterable, Iterator
from contextlib import contextmanager
from dataclasses import fields, is_dataclass
from datetime import datetime
from pathlib import Path
from typing import Any

from pabal._base.display import printable
from pabal._cli.client_properties import settings_of
from pabal._cli.connection import administrator
from pabal._cli.parser import CommandParser, byte_rate, did_you_mean
from pabal._cli.terminal import print_json, print_table
from pabal._client.client_config import SECURITY
from pabal.admin._links import FailOver
from pabal.admin._links.link import Link
from pabal.errors import PabalError

__all__ = ["add_options"]

_UNSET = sentinel("_UNSET")


def add_options(parser: CommandParser) -> None:
    """Add the subcommands of ``pabal link``."""
    parser.add_request("list", "list the links with their state and lag", _list)
    commands = {
        name: parser.add_request(name, text, run)
        for name, text, run in (
            ("create", "start to copy topics and group offsets from another cluster", _create),
            ("describe", "show the lag; exit with 1 if something is not copied", _describe),
            ("wait", "wait until the copies have what the source has now", _wait),
            ("verify", "read both clusters and compare them; exit with 1 if they differ", _verify),
            ("alter", "change the patterns, the throttle or the connection to the source", _alter),
            ("pause", "stop copying for a while", _pause),
            ("resume", "continue after a pause, a stopped partition or a drill", _resume),
            ("promote", "switch writes to this cluster without losing a record", _promote),
            ("fail-over", "accept writes here at once, because the source is lost", _fail_over),
            ("reverse", "make the old source the copy of this cluster", _reverse),
            ("delete", "remove a link that has no copies left", _delete),
        )
    }

    def add(names: str, *flags: str, **options: Any) -> None:
        for name in names.split():
            commands[name].add_argument(*flags, **options)

    def add_flag(names: str, flag: str, text: str) -> None:
        add(names, flag, action="store_true", help=text)

    add(" ".join(commands), "name", metavar="LINK")
    commands["create"].add_argument(
        "--source", required=True, metavar="HOST:PORT", help="the source cluster's brokers"
    )
    add("alter", "--source", metavar="HOST:PORT", help="new addresses of the same cluster")
    add(
        "create alter verify promote reverse",
        "--source-config",
        metavar="FILE",
        help="a properties file with Kafka's settings for TLS and the login at the source",
    )
    many: dict[str, Any] = {"action": "extend", "nargs": "+"}
    text = "regular expressions that match whole names; default for a new link: all"
    for option in ("--topics", "--groups"):
        add("create alter", option, metavar="PATTERN", help=text, **many)
    text = "topics that are not copied although they match; '' for none"
    add("create alter", "--exclude", metavar="PATTERN", help=text, **many)
    text = "only these topics, by name"
    add(
        "wait verify pause resume promote fail-over reverse",
        "--topics",
        metavar="TOPIC",
        help=text,
        **many,
    )
    text = "bytes per second that each broker may copy, such as 50MB, or none"
    add("create alter", "--throttle", type=byte_rate, default=_UNSET, metavar="RATE", help=text)
    text = "copy the source's ACLs now and at a failover, or keep this cluster's own access rules"
    add("create alter", "--acls", action=BooleanOptionalAction, help=text)
    add_flag("resume", "--truncate", "remove records that the source lacks; this undoes a drill")
    add_flag("resume", "--skip", "skip records that the source deleted before they were copied")
    add_flag(
        "promote", "--writers-stopped", "confirm that producers have stopped; needed for Kafka"
    )
    add_flag("promote", "--force", "go on although topics or offsets are left behind")
    add_flag("promote fail-over reverse", "--dry-run", "only report what would be missing")
    add("resume reverse", "--save-to", metavar="FOLDER", help="save the removed records there")
    add_flag("resume", "--discard", "let --truncate remove what was written since a fail-over")
    add_flag("reverse", "--discard", "remove the records that only the old source has")
    add("reverse", "--as", dest="new_name", metavar="LINK", help="name of the old source's link")


@contextmanager
def _named(options: Namespace) -> Iterator[Link]:
    with administrator(options) as admin:
        links = admin.links()
        if options.name not in links:
            raise PabalError(f"there is no link {options.name}{did_you_mean(options.name, links)}")
        yield links[options.name]


def _source_config(options: Namespace) -> dict[str, Any] | None:
    if options.source_config is None:
        return None
    settings = settings_of(SECURITY, options.source_config)
    return {name: value for name, value in settings.items() if name in SECURITY}


def _document(value: object) -> object:
    """A report as JSON."""
    if is_dataclass(value):
        return {field.name: _document(getattr(value, field.name)) for field in fields(value)}
    if isinstance(value, tuple) and (names := getattr(value, "_fields", None)):
        return dict(zip(names, map(_document, value), strict=True))
    if isinstance(value, dict):  # Counts by partition.
        return [{**partition._asdict(), "records": count} for partition, count in value.items()]
    if isinstance(value, tuple | list):
        return [*map(_document, value)]
    if isinstance(value, datetime):
        return value.isoformat()
    return str(value) if isinstance(value, Path) else value


def _show(options: Namespace, report: object) -> int:
    if options.json:
        return print_json(_document(report))
    print(report)
    return 0


def _show_switch(options: Namespace, report: FailOver) -> int:
    # Once the writes have moved, a script must go on to move the clients.
    return _show(options, report) or int(report.is_dry_run and not report.is_complete)


def _done(options: Namespace, state: str) -> int:
    if options.json:
        return print_json({"name": options.name, "state": state})
    print(f"link {options.name} is {state}")
    return 0


def _warn(label: str, texts: Iterable[str]) -> None:
    for text in texts:
        print(printable(f"{label}: {text}"), file=sys.stderr)


def _list(options: Namespace) -> int:
    with administrator(options) as admin:
        statuses = [link.status(timeout=options.timeout) for link in admin.links().values()]
    if options.json:
        return print_json(_document(statuses))
    rows = [
        (
            one.name,
            one.source,
            one.state,
            str(len({part.topic for part in one.partitions})),
            "-" if one.state == "failed-over" else str(one.lag),
        )
        for one in statuses
    ]
    print_table(("LINK", "SOURCE", "STATE", "TOPICS", "LAG"), rows)
    return 0


def _create(options: Namespace) -> int:
    config = _source_config(options)
    with administrator(options) as admin:
        link = admin.create_link(
            options.name,
            options.source,
            topics=options.topics or ".*",
            exclude=options.exclude or (),
            groups=options.groups or ".*",
            source_config=config,
            throttle=None if options.throttle is _UNSET else options.throttle,
            acls=options.acls,
        )
        status = link.status(timeout=options.timeout)
    _warn("left behind", status.left_behind)
    return _done(options, "created")


def _describe(options: Namespace) -> int:
    with _named(options) as link:
        status = link.status(timeout=options.timeout)
    return _show(options, status) or int(bool(status.problems or status.left_behind))


def _wait(options: Namespace) -> int:
    with _named(options) as link:
        link.wait_until_in_sync(options.topics, strict=True, timeout=options.timeout)
    return _done(options, "in sync")


def _verify(options: Namespace) -> int:
    with _named(options) as link:
        config = _source_config(options)
        report = link.verify(options.topics, source_config=config, timeout=options.timeout)
    return _show(options, report) or int(bool(report.differences))


def _alter(options: Namespace) -> int:
    throttle = None if options.throttle is _UNSET else options.throttle or 0
    patterns = (options.topics, options.exclude, options.groups)
    others = (throttle, options.acls, options.source, options.source_config)
    if all(one is None for one in (*patterns, *others)):
        raise PabalError(
            "give --topics, --groups, --exclude, --throttle, --acls, --source or --source-config"
        )
    with _named(options) as link:
        link.alter(
            topics=options.topics,
            exclude=options.exclude,
            groups=options.groups,
            throttle=throttle,
            acls=options.acls,
            source=options.source,
            source_config=_source_config(options),
            timeout=options.timeout,
        )
    return _done(options, "changed")


def _pause(options: Namespace) -> int:
    with _named(options) as link:
        link.pause(options.topics, timeout=options.timeout)
    return _done(options, "paused")


def _resume(options: Namespace) -> int:
    with _named(options) as link:
        lost = link.resume(
            options.topics,
            truncate=options.truncate,
            skip=options.skip,
            save_to=options.save_to,
            discard=options.discard,
            timeout=options.timeout,
        )
    if options.truncate:
        return _show(options, lost)
    _warn("note", lost.notes)
    return _done(options, "resumed" if lost.notes else "copying")


def _promote(options: Namespace) -> int:
    with _named(options) as link:
        report = link.promote(
            options.topics,
            writers_stopped=options.writers_stopped,
            source_config=_source_config(options),
            dry_run=options.dry_run,
            force=options.force,
            timeout=options.timeout,
        )
    return _show_switch(options, report)


def _fail_over(options: Namespace) -> int:
    with _named(options) as link:
        report = link.fail_over(options.topics, dry_run=options.dry_run, timeout=options.timeout)
    return _show_switch(options, report)


def _reverse(options: Namespace) -> int:
    shared = {"source_config": _source_config(options), "timeout": options.timeout}
    with _named(options) as link:
        if options.dry_run:
            return _show(options, link.count_lost(options.topics, **shared))
        back = link.reverse(
            options.topics,
            save_to=options.save_to,
            discard=options.discard,
            name=options.new_name,
            **shared,
        )
    if options.json:
        return print_json({"name": back.name, "lost": _document(back.lost)})
    print(f"{back.lost}\nthe old source now copies from this cluster, by its link {back.name}")
    return 0


def _delete(options: Namespace) -> int:
    with _named(options) as link:
        link.delete(timeout=options.timeout)
    return _done(options, "deleted")
