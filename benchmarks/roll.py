"""How long writes wait in a rolling update by the Kubernetes manifest, with stale DNS.

Network namespaces stand for the pods, so this needs root. A run takes three minutes.
"""

import sys

from benchmarks.report import spread, table
from system.chaos.network import NetworkMissing
from system.chaos.pods import on_site
from system.chaos.rolling import DNS_AGE_SECONDS, roll


def run(runs: int) -> None:
    """Prints the table."""
    try:
        results = [on_site(roll, 1) for _ in range(runs)]
    except NetworkMissing as missing:
        print(f"THE ROLL IS NOT MEASURED: {missing}", file=sys.stderr)
        return
    rows = [[client, spread(waits[client] for waits in results), "≤ 3"] for client in results[0]]
    print(f"\n## A rolling update with DNS answers that are {DNS_AGE_SECONDS} s old\n")
    print(table(["producer", "longest wait in seconds", "aim"], rows))
