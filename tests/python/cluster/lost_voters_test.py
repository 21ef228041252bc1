"""Bootstrap servers cannot replace the static voters of a quorum."""

import re

from support.server_processes import Servers, start


def test_a_controller_says_why_it_does_not_vote_at_each_start(tmp_path):
    reason = "this controller knows no voters"
    with Servers(tmp_path) as servers:
        controller, broker = servers.cluster("controller", "broker,controller")
        start(controller, broker)
        assert reason not in controller.process.log_tail()
        broker.stop()
        voters = controller.properties.pop("controller.quorum.voters")
        controller.properties["controller.quorum.bootstrap.servers"] = re.sub(r"\d@", "", voters)
        for _ in range(2):
            controller.stop()
            start(controller)
            assert reason in controller.process.log_tail()
        controller.stop()
        controller.properties["controller.quorum.voters"] = voters
        start(controller, broker)
