"""Runs the commands of the guide to a server. fail_over_test.py starts its properties file."""

from pathlib import Path

import pabal
from support.manual import read_page, run_page


def test_the_commands_run(tmp_path: Path) -> None:
    with pabal.Cluster() as cluster:
        page = read_page("guides/servers")
        run_page(page, tmp_path, PABAL_BOOTSTRAP_SERVER=cluster.bootstrap_servers)
