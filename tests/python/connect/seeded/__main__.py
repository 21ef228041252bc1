"""Runs random statements under a source and a sink, and compares each table with its copy.

With --reports, a random program runs between them, and its results are compared with their SQL.

    PYTHONPATH=tests python -m python.connect.seeded postgres --seeds 1 --minutes 60

PABAL_POSTGRES_BIN, PABAL_MARIADB_BIN or PABAL_MYSQL_BIN may name the folder of the server.
"""

import argparse
import itertools
import math
import sys
from collections import Counter
from pathlib import Path

from pabal._base import real_time
from python.connect.databases import Server
from python.connect.seeded.script import Script
from python.connect.seeded.trial import DIALECTS, LENGTH, reduced, rehearsed, run, script_of

SERVERS = {kind.__name__.lower(): kind for kind in DIALECTS}


def parse_arguments() -> argparse.Namespace:
    parser = argparse.ArgumentParser(
        description=__doc__, formatter_class=argparse.RawDescriptionHelpFormatter
    )
    add = parser.add_argument
    add("server", choices=SERVERS)
    add("--reports", action="store_true", help="compare reports instead of copies")
    add("--seeds", type=int, nargs="+", default=[1], metavar="N", help="the first, and the last")
    add("--minutes", type=float, default=math.inf, help="start no seed after this time")
    add("--length", type=int, default=LENGTH, help="the steps of a script")
    add("--reduce", type=float, default=120, metavar="SECONDS", help="to shorten a failed script")
    add("--script", type=Path, help="run this printed script instead of seeds")
    add("--verbose", action="store_true", help="print the log after a fault")
    return parser.parse_args()


def passes(
    server: Server, name: str, script: Script, args: argparse.Namespace, tally: Counter[str]
) -> bool:
    if (fault := run(server, script, tally)) is None:
        print(f"{name}: passed", flush=True)
        return True
    script, fault = reduced(server, script, fault, args.reduce)
    print(f"{name}: {fault}\n{script}\n{fault.log if args.verbose else ''}", flush=True)
    return False


def main() -> int:
    args = parse_arguments()
    tally = Counter[str]()
    with SERVERS[args.server]() as server:
        if args.script:
            script = rehearsed(server, Script.parse(args.script.read_text(encoding="utf-8")))
            return 0 if passes(server, str(args.script), script, args, tally) else 1
        first, *last = args.seeds
        deadline = real_time.monotonic() + args.minutes * 60
        results = []
        for seed in range(first, last[0] + 1) if last else itertools.count(first):
            if real_time.monotonic() > deadline:
                break
            script = script_of(server, seed, args.length, has_reports=args.reports)
            results.append(passes(server, f"seed {seed}", script, args, tally))
    for outcome, count in sorted(tally.items()):
        print(f"{count:6} {outcome}")
    print(f"{len(results)} seeds, of which {results.count(False)} failed")
    return 0 if all(results) else 1


if __name__ == "__main__":
    sys.exit(main())
