"""``pabal kafka-storage``: makes cluster ids, and formats and describes log directories."""

import subprocess
from argparse import Namespace
from collections.abc import Sequence

from pabal._cli.kafka.server_files import ServerFile, identity_of
from pabal._cli.kafka.tool import ToolParser
from pabal._cli.releases import LATEST, level_of_release
from pabal._host.programs import native_program
from pabal.cluster._directory import new_cluster_id
from pabal.errors import PabalError

__all__ = ["main"]

_VOTERS = ("standalone", "no-initial-controllers", "initial-controllers")
_LEVELS = ("release-version", "feature")
_ACTIONS = {
    "random-uuid": [],
    "info": ["config!"],
    "format": ["config!", "cluster-id!", "ignore-formatted", "add-scram", *_LEVELS, *_VOTERS],
}


def main(arguments: Sequence[str]) -> int:
    """Run the tool; returns the exit status."""
    parser = ToolParser(prog="kafka-storage", allow_abbrev=False)
    parser.add_argument("--config", "-c", metavar="FILE")
    parser.add_argument("--cluster-id", "-t", metavar="ID")
    parser.add_argument("--ignore-formatted", "-g", action="store_true")
    parser.add_argument("--release-version", "-r", default=LATEST, help=f"only {LATEST}")
    parser.add_argument("--feature", "-f", action="append", help="not supported")
    parser.add_argument("--add-scram", "-S", action="append", help="an option of pabal-server")
    voters = parser.add_mutually_exclusive_group()
    voters.add_argument("--standalone", "-s", action="store_true")
    voters.add_argument("--no-initial-controllers", "-N", action="store_true")
    voters.add_argument("--initial-controllers", "-I", metavar="ID@HOST:PORT:DIRECTORY,...")
    options = parser.parse_action(arguments, _ACTIONS)
    if options.action == "random-uuid":
        print(new_cluster_id())
        return 0
    server = ServerFile(options.config)
    return _print_info(server) if options.action == "info" else _format(server, options)


def _format(server: ServerFile, options: Namespace) -> int:
    if options.add_scram:
        raise PabalError("--add-scram is not supported here: give it to the server's first start")
    if options.feature or level_of_release(options.release_version) != level_of_release(LATEST):
        raise PabalError(
            f"a new cluster starts with the features of {LATEST}: leave out --release-version and "
            "--feature, and change the levels with kafka-features afterwards"
        )
    empty = [path for path in server.directories if identity_of(path) is None]
    formatted = [path for path in server.directories if path not in empty]
    if formatted and not options.ignore_formatted:
        raise PabalError(
            f"Log directory {formatted[0]} is already formatted. Use --ignore-formatted to ignore "
            "this directory and format the others."
        )
    words = ["--format", f"--config={server.path}", "--cluster-id", options.cluster_id]
    words += ["--standalone"] * options.standalone
    words += ["--no-initial-controllers"] * options.no_initial_controllers
    if options.initial_controllers is not None:
        words += ["--initial-controllers", options.initial_controllers]
    if subprocess.run([native_program("pabal-server"), *words], check=False).returncode != 0:
        return 1
    for path in empty:
        if identity_of(path) is None:  # A server starts without a disk that has failed.
            raise PabalError(f"log directory {path} cannot be written: check its disk and owner")
        print(f"Formatted log directory {path}.")
    if not empty:
        print("All of the log directories are already formatted.")
    return 0


def _print_info(server: ServerFile) -> int:
    found = [path for path in server.directories if path.is_dir()]
    first = next(filter(None, map(identity_of, found)), {})
    problems = []
    for path in server.directories:
        identity = identity_of(path)
        if path not in found:
            problems += [f"{path} {'is not a directory' if path.exists() else 'does not exist'}"]
        elif identity is None:
            problems += [f"{path} is not formatted."]
        else:
            problems += [
                f"{path} has {name}={identity.get(name)}, not {first.get(name)}"
                for name in ("cluster.id", "node.id")
                if identity.get(name) != first.get(name)
            ]
    _print_list("log directory", "log directories", found)
    if first:
        print(f"Found metadata: {{{', '.join(map('='.join, sorted(first.items())))}}}\n")
    _print_list("problem", "problems", problems)
    return 1 if problems else 0


def _print_list(singular: str, plural: str, lines: Sequence[object]) -> None:
    if lines:
        print(f"Found {singular if len(lines) == 1 else plural}:", *lines, sep="\n  ", end="\n\n")
