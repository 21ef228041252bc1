"""``pabal kafka-features``: describes, upgrades, downgrades and disables features."""

import sys
from argparse import Namespace
from collections.abc import Sequence
from typing import Literal

from pabal._cli.connection import address_of
from pabal._cli.kafka.tool import (
    UNREACHABLE,
    add_command_config,
    admin_settings,
    administrator,
    cluster_of,
    tool_parser,
)
from pabal._cli.parser import node_id
from pabal._cli.releases import (
    LATEST,
    METADATA_VERSION,
    features_at,
    level_of_release,
    release_of_level,
)
from pabal._cli.terminal import printable
from pabal.admin._admin import Admin
from pabal.errors import KafkaError, PabalError

__all__ = ["main"]

_ACTIONS = {
    "describe": ["node-id"],
    "upgrade": ["feature", "metadata", "release-version", "dry-run"],
    "downgrade": ["feature", "metadata", "release-version", "dry-run", "unsafe"],
    "disable": ["feature", "dry-run", "unsafe"],
    "version-mapping": ["release-version"],
}


def main(arguments: Sequence[str]) -> int:
    """Run the tool; returns the exit status."""
    parser = tool_parser("kafka-features")
    add_command_config(parser)
    parser.add_controller_option()
    parser.add_argument("--node-id", type=node_id, metavar="ID")
    parser.add_argument("--feature", action="append", default=[], metavar="NAME[=LEVEL]")
    parser.add_argument("--metadata", metavar="RELEASE")
    parser.add_argument("--release-version", metavar="RELEASE")
    parser.add_argument("--dry-run", action="store_true")
    parser.add_argument("--unsafe", action="store_true")
    options = parser.parse_action(arguments, _ACTIONS)
    parser.forbid("release-version", "feature", "metadata")
    if options.action == "describe":
        return _describe(options)
    if options.action == "version-mapping":
        return _print_mapping(options.release_version or LATEST)
    levels = _given_levels(options)
    if not levels and not options.release_version:
        parser.error(f"You must specify at least one feature to {options.action}")
    with administrator(options) as admin:
        return _update(admin, levels or _levels_of_release(admin, options), options)


def _describe(options: Namespace) -> int:
    servers, settings = admin_settings(options)
    if options.node_id is not None:
        servers = address_of(options.node_id, cluster_of(options, servers, settings), servers)
    with Admin(servers, **settings) as admin:
        features = admin.describe_features()
    for name, supported in sorted(features.supported.items()):
        least, most, level = (
            (release_of_level(one) or f"UNKNOWN {one}") if name == METADATA_VERSION else one
            for one in (*supported, features.finalized.get(name, 0))
        )
        print(
            f"Feature: {printable(name):<40}  SupportedMinVersion: {least:<15}  "
            f"SupportedMaxVersion: {most:<15}  FinalizedVersionLevel: {level:<15}  "
            f"Epoch: {features.epoch if features.epoch >= 0 else '-'}"
        )
    return 0


def _print_mapping(release: str) -> int:
    level = level_of_release(release)
    print(f"{METADATA_VERSION}={level} ({release})")
    for name, default in features_at(level).items():
        print(f"{name}={default}")
    return 0


def _given_levels(options: Namespace) -> dict[str, int]:
    levels = {}
    if options.metadata is not None:
        print(" `metadata` flag is deprecated and may be removed in a future release.")
        levels[METADATA_VERSION] = level_of_release(options.metadata)
    for word in options.feature:
        pair = f"{word}=0" if options.action == "disable" else word
        name, _, level = (part.strip() for part in pair.partition("="))
        if not level.isdecimal():
            expected = "NAME" if options.action == "disable" else "NAME=NUMBER"
            raise PabalError(f"invalid --feature {word!r}: expected {expected}")
        if name in levels:
            raise PabalError(f"feature {name} is given twice")
        if options.action == "upgrade" and int(level) == 0:
            raise PabalError(f"{name} cannot be upgraded to 0: use disable")
        levels[name] = int(level)
    return levels


def _levels_of_release(admin: Admin, options: Namespace) -> dict[str, int]:
    """Leaves out features that the cluster lacks. With them, nothing at all would change."""
    level = level_of_release(options.release_version)
    supported = admin.describe_features().supported
    levels = {METADATA_VERSION: level}
    for name, default in features_at(level).items():
        if default > 0 and supported.get(name, (0, 0))[1] == 0:
            print(f"WARNING: {name} is left out: the cluster does not support it", file=sys.stderr)
        elif default > 0 or options.action == "downgrade":
            levels[name] = default
    return levels


def _update(admin: Admin, levels: dict[str, int], options: Namespace) -> int:
    action = options.action
    kind: Literal["safe", "unsafe"] = "unsafe" if options.unsafe else "safe"
    refusal = None
    try:
        admin.update_features(
            levels, downgrade=None if action == "upgrade" else kind, dry_run=options.dry_run
        )
    except UNREACHABLE:
        raise
    except KafkaError as error:
        refusal = error
    for name, level in sorted(levels.items()):
        target = "" if action == "disable" else f" to {level}"
        if refusal is None:
            line = f"{name} {'can be' if options.dry_run else 'was'} {action}d{target}."
        else:
            line = f"{'Can' if options.dry_run else 'Could'} not {action} {name}{target}. {refusal}"
        print(printable(line))
    if refusal is not None:
        raise PabalError(f"{len(levels)} out of {len(levels)} operation(s) failed.")
    return 0
