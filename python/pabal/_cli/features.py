"""``pabal feature``: describes, upgrades and downgrades the feature levels of a cluster."""

from argparse import Namespace
from typing import Literal

from pabal._cli.connection import administrator
from pabal._cli.parser import CommandParser, did_you_mean, name_value_pairs
from pabal._cli.releases import METADATA_VERSION, level_of_release, release_of_level
from pabal._cli.terminal import print_json, print_table
from pabal._protocol.descriptions import FeatureDescription
from pabal.errors import PabalError

__all__ = ["add_options"]


def add_options(parser: CommandParser) -> None:
    """Add the subcommands of ``pabal feature``."""
    describe = parser.add_request(
        "describe", "print the levels in force, and those that one node supports", _describe
    )
    upgrade = parser.add_request("upgrade", "raise the levels of features, all or none", _update)
    downgrade = parser.add_request("downgrade", "lower the levels; 0 disables a feature", _update)
    for command in (describe, upgrade, downgrade):
        command.add_controller_option()
    for command in (upgrade, downgrade):
        command.add_argument(
            "levels",
            nargs="+",
            metavar="FEATURE=LEVEL",
            help="e.g. kraft.version=1; metadata.version also takes a release, such as 4.4",
        )
        command.add_argument("--dry-run", action="store_true", help="check, but change nothing")
        command.set_defaults(is_upgrade=command is upgrade, unsafe=False)
    downgrade.add_argument(
        "--unsafe", action="store_true", help="downgrade even if metadata may be lost"
    )


def _describe(options: Namespace) -> int:
    with administrator(options) as admin:
        features = admin.describe_features()
    levels = {
        name: (features.finalized.get(name, 0), *features.supported.get(name, (0, 0)))
        for name in sorted(features.supported.keys() | features.finalized.keys())
    }
    if options.json:
        return print_json(
            [
                {"name": name, "level": level, "min_level": least, "max_level": most}
                for name, (level, least, most) in levels.items()
            ]
        )
    print_table(
        ("FEATURE", "LEVEL", "LOWEST", "HIGHEST"),
        [(name, *(_text(name, level) for level in three)) for name, three in levels.items()],
    )
    return 0


def _update(options: Namespace) -> int:
    kind: Literal["safe", "unsafe"] = "unsafe" if options.unsafe else "safe"
    with administrator(options) as admin:
        features = admin.describe_features()
        levels = _levels(options.levels, features)
        before = {name: features.finalized.get(name, 0) for name in levels}
        for name, level in levels.items():
            if level != before[name] and options.is_upgrade != (level > before[name]):
                other = "downgrade" if options.is_upgrade else "upgrade"
                raise PabalError(f"{name} is {before[name]}: use `pabal feature {other}` instead")
        admin.update_features(
            levels, downgrade=None if options.is_upgrade else kind, dry_run=options.dry_run
        )
    if options.json:
        changes = [{"name": one, "before": before[one], "level": levels[one]} for one in levels]
        return print_json({"features": changes, "dry_run": options.dry_run})
    for name, level in levels.items():
        old, new = _text(name, before[name]), _text(name, level)
        verb = "can change" if options.dry_run else "changed"
        print(f"{name} is {new} already" if old == new else f"{name} {verb} from {old} to {new}")
    return 0


def _levels(words: list[str], features: FeatureDescription) -> dict[str, int]:
    known = features.supported.keys() | features.finalized.keys()
    levels: dict[str, int] = {}
    for name, text in name_value_pairs(words):
        if name not in known:
            raise PabalError(f"there is no feature {name}{did_you_mean(name, known)}")
        if name in levels:
            raise PabalError(f"feature {name} is given twice")
        if text.isdecimal():
            levels[name] = int(text)
        elif name == METADATA_VERSION:
            levels[name] = level_of_release(text)
        else:
            raise PabalError(f"invalid level {text!r} of {name}: expected a whole number")
    return levels


def _text(name: str, level: int) -> str:
    release = release_of_level(level) if name == METADATA_VERSION else None
    return f"{level} ({release})" if release else str(level)
