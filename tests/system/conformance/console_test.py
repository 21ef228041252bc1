"""Compares pabal's versions of Kafka's console tools with the originals: standard output byte by
byte, exit status, and the records sent. Both talk to pabal's brokers, so only the tools differ.

The results of Kafka's tools are stored in ``console/*.txt``, so the comparison needs no Java. To
add a case, add its command there; ``PABAL_REWRITE=1`` in the environment stores Kafka's results.
"""

from __future__ import annotations

import os
from collections.abc import Iterator
from difflib import unified_diff
from pathlib import Path

import pytest

from support.kafka import KafkaReference
from system.conformance.console import clusters
from system.conformance.console.tools import kafkas_tools, pabals_tool
from system.conformance.console.transcript import Tool, replayed

FOLDER = Path(__file__).with_name("console")
CLUSTERS = {
    "consumer_groups": clusters.shop_with_members,
    "streams_groups": clusters.shop_with_applications,
    "streams_application_reset": clusters.shop_with_applications,
    "share_groups": clusters.shop_with_share_groups,
    "console_share_consumer": clusters.shop_with_share_groups,
    "broker_down": clusters.broker_down,
    "brokers": clusters.broker_down,
    "leader_election": clusters.broker_back,
    "acls": clusters.secured,
    "delegation_tokens": clusters.secured,
    "users_and_quotas": clusters.secured,
}


@pytest.fixture(scope="module")
def kafkas_tool(kafka: KafkaReference) -> Iterator[Tool]:
    with kafkas_tools(kafka) as tool:
        yield tool


@pytest.mark.parametrize("file", sorted(FOLDER.glob("*.txt")), ids=lambda file: file.stem)
def test_the_results_are_those_of_kafkas_tools(
    file: Path, request: pytest.FixtureRequest, tmp_path: Path
) -> None:
    def session(tool: Tool) -> list[str]:
        with CLUSTERS.get(file.stem, clusters.shop)() as cluster:
            return list(replayed(file.read_text("utf-8"), tool, cluster, tmp_path))

    if os.environ.get("PABAL_REWRITE"):
        lines = session(request.getfixturevalue("kafkas_tool"))
        file.write_text("\n".join(lines) + "\n", "utf-8")
    expected = file.read_text("utf-8").splitlines()
    differences = list(unified_diff(expected, session(pabals_tool), "Kafka", "pabal", lineterm=""))
    if differences:
        pytest.fail("\n".join(differences), pytrace=False)
