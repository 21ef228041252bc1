"""What the check advises when its view may come from a sick broker."""

from dataclasses import replace

import pabal
from pabal._health.replica_findings import of_leaderless
from pabal._protocol.descriptions import TopicPartition
from python.health.inspection import layout_of


def test_an_outdated_view_advises_no_unclean_election() -> None:
    with pabal.Cluster(brokers=2) as cluster, cluster.admin() as admin:
        cluster.create_topic("orders")
        well = layout_of(admin)
    for layout in (replace(well, is_controller_silent=True), replace(well, sick={0: "stalled"})):
        layout.leaders[TopicPartition("orders", 0)] = -1
        (finding,) = of_leaderless(layout, None)
        assert finding.advice.endswith("check through another broker.")
