"""A member of a streams group (KIP-1071) that sends single heartbeats, and its topologies."""

from __future__ import annotations

from support.wire import Plain, Wire
from support.wire_requests import settled

ROLES = ("active_tasks", "standby_tasks", "warmup_tasks")


def subtopology(name: str, *sources: str, **fields: Plain) -> Plain:
    return {"subtopology_id": name, "source_topics": list(sources), **fields}


def counting(application: str, source: str) -> list[Plain]:
    """The subtopologies of an application that groups a topic by a new key, and counts."""
    repartition = f"{application}-keyed-repartition"
    compact = [{"key": "cleanup.policy", "value": "compact"}]
    changelog = {"name": f"{application}-total-changelog", "topic_configs": compact}
    return [
        subtopology("0", source, repartition_sink_topics=[repartition]),
        subtopology(
            "1",
            repartition_source_topics=[{"name": repartition}],
            state_changelog_topics=[changelog],
        ),
    ]


class StreamsMember:
    """The only thread of a process. Each heartbeat confirms the tasks of the last response."""

    def __init__(self, wire: Wire, group: str, name: str, version: int = 1) -> None:
        self.epoch = 0
        self.tasks: dict[str, Plain] = {role: [] for role in ROLES}
        self.wire = wire
        self._ids = {"group_id": group, "member_id": name}
        self._version = version

    def join(self, subtopologies: list[Plain], epoch: int = 0, **fields: Plain) -> Plain:
        usual = {
            "member_epoch": 0,
            "topology": {"epoch": epoch, "subtopologies": subtopologies},
            "rebalance_timeout": 60_000,
            "process_id": self._ids["member_id"],
            "client_tags": [],
        }
        return self.beat(**usual | {role: [] for role in ROLES} | fields)

    def beat(self, **fields: Plain) -> Plain:
        # With an epoch that no coordinator has, every response contains the endpoints.
        usual = (
            self._ids | self.tasks | {"member_epoch": self.epoch, "endpoint_information_epoch": -1}
        )
        answer = settled(self.wire, "streams_group_heartbeat", self._version, **usual | fields)
        if answer["error_code"] == "none":
            self.epoch = answer["member_epoch"]
            if answer["active_tasks"] is not None:
                self.tasks = {role: answer[role] for role in ROLES}
        return answer

    def settle(self) -> None:
        """Sends heartbeats until the member has active tasks."""
        while not self.tasks["active_tasks"]:
            assert self.beat()["error_code"] == "none"

    def leave(self, **fields: Plain) -> Plain:
        return self.beat(**{"member_epoch": -1} | fields)
