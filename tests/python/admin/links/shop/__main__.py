"""Moves a shop between two clusters under random faults, and compares it with a plain model.

PYTHONPATH=tests python -m python.admin.links.shop --minutes 60
"""

import argparse
import itertools
import math
import sys
from pathlib import Path

from pabal._base import real_time
from python.admin.links.shop.script import Script, Setup, script_of
from python.admin.links.shop.trial import run


def parse_arguments() -> argparse.Namespace:
    parser = argparse.ArgumentParser(
        description=__doc__, formatter_class=argparse.RawDescriptionHelpFormatter
    )
    add = parser.add_argument
    add("--seeds", type=int, nargs="+", default=[1], metavar="N", help="the first, and the last")
    add("--minutes", type=float, default=math.inf, help="start no seed after this time")
    add("--rounds", type=int, default=6, help="the moves of a script")
    add("--script", type=Path, help="run these printed steps instead of seeds")
    return parser.parse_args()


def passes(name: str, script: Script) -> bool:
    began = real_time.monotonic()
    fault = run(script)
    print(f"{name}, {real_time.monotonic() - began:.0f} s: {fault or 'passed'}", flush=True)
    return fault is None


def main() -> int:
    args = parse_arguments()
    if args.script:
        script = Script.parse(args.script.read_text(encoding="utf-8"))
        return 0 if passes(str(args.script), script) else 1
    first, *last = args.seeds
    deadline = real_time.monotonic() + args.minutes * 60
    results = []
    for seed in range(first, last[0] + 1) if last else itertools.count(first):
        if real_time.monotonic() > deadline:
            break
        results.append(passes(f"seed {seed}", script_of(seed, Setup.choose(seed), args.rounds)))
    print(f"{len(results)} seeds, of which {results.count(False)} failed")
    return 0 if all(results) else 1


if __name__ == "__main__":
    sys.exit(main())
