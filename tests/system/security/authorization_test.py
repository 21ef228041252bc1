"""What users without rights, and with just enough of them, get from brokers and controllers."""

from __future__ import annotations

import contextlib
import ipaddress
import struct
import urllib.request
from collections.abc import Iterator

import pytest

from support.clients_world import eventually
from support.messages import API_NAMES, layouts
from support.share_member import ACCEPT, ShareGroup
from support.streams_member import StreamsMember, counting
from support.wire import Closed, Plain, Wire, build, encoded
from system.security.guarded import OPERATIONS, Guarded, errors
from system.security.rights import CASES, JOIN, ORDERS, UNRESTRICTED, Case

FAILED = "_authorization_failed"
Versions = dict[str, range]


@pytest.fixture(scope="module")
def nodes(tmp_path_factory: pytest.TempPathFactory) -> Iterator[Guarded]:
    with contextlib.ExitStack() as stack:
        yield Guarded(tmp_path_factory.mktemp("guarded"), stack)


@pytest.fixture(autouse=True)
def _without_acls(nodes: Guarded) -> None:
    nodes.clear_acls()


@pytest.fixture
def ann(nodes: Guarded) -> Iterator[Wire]:
    with nodes.log_in("ann") as wire:
        yield wire


def served(wire: Wire) -> Versions:
    return {
        API_NAMES[api["api_key"]]: range(api["min_version"], api["max_version"] + 1)
        for api in wire.ask("api_versions", 0)["api_keys"]
    }


@pytest.fixture(scope="module")
def controller_apis(nodes: Guarded) -> Versions:
    with Wire(nodes.ports["nodes"]) as wire:
        return served(wire)


def refusals(response: Plain) -> dict[str, str]:
    """The kinds of resources that were refused, by the struct that has the error."""
    return {at: error.removesuffix(FAILED) for at, error in errors(response) if FAILED in error}


def check_case(nodes: Guarded, wire: Wire, case: Case) -> None:
    versions = [each for each in served(wire)[case.api] if each in case.versions]
    hidden = ""

    def shows(response: Plain) -> bool:
        return hidden in str(response).replace(nodes.orders_id, "orders")

    for right, expected in case.steps:
        responses = [nodes.ask(wire, case.api, each, **case.fields) for each in versions]
        if expected.startswith("hides "):
            hidden = expected.removeprefix("hides ")
            assert not [each for each in responses if shows(each) or refusals(each)]
        else:
            structs, _, kind = expected.partition(" as ")
            kind = kind or right.split()[1]
            assert refusals(responses[-1]) == dict.fromkeys(structs.split(), kind), right
            # Older versions may have other structs.
            assert all(set(refusals(each).values()) == {kind} for each in responses), right
        nodes.add_acls(f"{right} host=127.0.0.1")
    response = nodes.ask(wire, case.api, versions[-1], **case.fields)
    assert refusals(response) == {}
    assert shows(response)


@pytest.mark.parametrize("case", CASES, ids=str)
def test_a_request_needs_the_same_rights_as_in_kafka(
    nodes: Guarded, controller_apis: Versions, case: Case
) -> None:
    places = ["broker"]
    if case.api in controller_apis and case.api != "fetch":
        places.append("controller")
        if case.api not in ("describe_acls", "describe_configs"):
            places.append("forwarder")
    for place in places:
        nodes.clear_acls()
        nodes.create("old")
        with nodes.log_in("ann", place) as wire:
            check_case(nodes, wire, case)


def test_internal_topics_are_created_with_the_rights_of_the_member(
    nodes: Guarded, ann: Wire
) -> None:
    nodes.add_acls("read group sums", "describe topic orders", "describe topic sums-...")
    nodes.add_acls("create topic sums-keyed-repartition")
    member = StreamsMember(ann, "sums", "adder")
    (status,) = member.join(counting("sums", "orders"))["status"]
    assert "CREATE" in status["status_detail"].partition("; ")[2]
    assert "sums-" not in str(nodes.admin.ask("metadata", 12, topics=None))
    nodes.add_acls("create topic sums-...")
    eventually(lambda: not member.beat()["status"])
    assert len(member.tasks["active_tasks"]) == 2


def test_every_api_has_a_case(ann: Wire) -> None:
    assert set(served(ann)) == {case.api for case in CASES} | UNRESTRICTED


def test_some_apis_need_no_right(nodes: Guarded, ann: Wire) -> None:
    for api in ("renew_delegation_token", "expire_delegation_token"):
        assert ann.ask(api, 2)["error_code"] == "delegation_token_not_found"
    for api in ("sasl_handshake", "sasl_authenticate"):
        with nodes.log_in("ann") as wire:
            assert wire.ask(api, 1)["error_code"] == "illegal_sasl_state"


def test_only_nodes_may_use_the_apis_between_nodes(
    nodes: Guarded, ann: Wire, controller_apis: Versions
) -> None:
    nodes.add_acls("all topic *", "all cluster", "deny cluster_action cluster")
    with nodes.log_in("ann", "controller") as wire:
        for api in ["fetch", *sorted(controller_apis.keys() - served(ann).keys())]:
            responses = [wire.ask(api, version) for version in controller_apis[api]]
            assert refusals(responses[-1]) == {".": "cluster"}, api
        assert wire.ask("describe_cluster", 1, endpoint_type=2)["error_code"] == "none"
        nodes.add_acls("deny alter cluster")
        assert refusals(wire.ask("describe_cluster", 1, endpoint_type=2)) == {".": "cluster"}


MATCHING = {
    "read describe": [
        "read topic orders",
        "read topic ord...",
        "read topic orders...",
        "read topic *",
        "read topic orders principal=User:*",
        "read topic orders host=127.0.0.1",
        "read topic orders host=127.0.0.0/8",  # Since Kafka 4.4.
    ],
    "write describe": ["write topic orders"],
    "describe": ["delete topic orders", "alter topic orders", "describe topic orders"],
    "describe_configs": ["describe_configs topic orders", "alter_configs topic orders"],
    "read write describe describe_configs": ["all topic orders"],
    "write describe describe_configs": ["all topic orders, deny read topic orders"],
    "read": ["read topic orders, deny describe topic orders"],
    "": [
        "all group orders",
        "create topic orders",
        "all topic orders, deny all topic or...",
        "all topic orders, deny all topic *",
        "read topic ord",
        "read topic orders-eu...",
        "read topic *...",
        "read topic orders principal=User:bob",
        "read topic orders principal=user:ann",
        "read topic orders host=10.1.2.3",
        "read topic orders host=localhost",
        "read topic orders host=10.0.0.0/8",
    ],
}


@pytest.mark.parametrize(
    ("acls", "allowed"), [(acls, allowed) for allowed in MATCHING for acls in MATCHING[allowed]]
)
def test_acls_match_as_in_kafka(nodes: Guarded, ann: Wire, acls: str, allowed: str) -> None:
    nodes.add_acls(*acls.split(", "))
    resources = [{"resource_type": 2, "resource_name": "orders"}]
    responses = {
        "read": nodes.ask(ann, "fetch", 12),
        "write": nodes.ask(ann, "produce", 9),
        "describe": nodes.ask(ann, "list_offsets", 7),
        "describe_configs": ann.ask("describe_configs", 4, resources=resources),
    }
    assert [name for name, each in responses.items() if not refusals(each)] == allowed.split()


def test_responses_list_the_authorized_operations(nodes: Guarded, ann: Wire) -> None:
    flags = {f"include_{of}authorized_operations": True for of in ("", "topic_", "cluster_")}

    def names(bits: int) -> list[str]:
        return [name for name, bit in OPERATIONS.items() if bits >> bit & 1]

    for right, expected in [("create", []), ("alter", ["create", "alter", "describe"])]:
        nodes.add_acls(f"{right} cluster")
        for api, version in [("metadata", 8), ("describe_cluster", 1)]:
            assert (
                names(ann.ask(api, version, **flags)["cluster_authorized_operations"]) == expected
            )
    nodes.add_acls("write topic orders", "read group *")
    for api, version in [("metadata", 8), ("describe_topic_partitions", 0)]:
        (topic,) = nodes.ask(ann, api, version, **flags)["topics"]
        assert names(topic["topic_authorized_operations"]) == ["write", "describe"]
    for api, version in [("describe_groups", 5), ("consumer_group_describe", 1)]:
        (group,) = ann.ask(api, version, groups=["billing"], group_ids=["shipping"], **flags)[
            "groups"
        ]
        assert names(group["authorized_operations"]) == ["read", "describe"]


def test_a_refused_produce_without_acks_closes_the_connection(nodes: Guarded, ann: Wire) -> None:
    before = nodes.ask(nodes.admin, "fetch", 12)
    with pytest.raises(Closed):
        nodes.ask(ann, "produce", 9, acks=0)
    assert nodes.ask(nodes.admin, "fetch", 12) == before


def test_only_the_allowed_part_of_a_request_is_carried_out(nodes: Guarded) -> None:
    nodes.add_acls("create topic part-own...", "describe topic *")
    topics = [
        {"name": name, "num_partitions": 1, "replication_factor": 1}
        for name in ("part-foreign", "part-own")
    ]
    with nodes.log_in("ann", "forwarder") as wire:
        wire.ask("create_topics", 7, topics=topics)
        missing = [{"name": "part-foreign-auto"}, {"name": "part-own-auto"}]
        eventually(lambda: len(list(errors(wire.ask("metadata", 12, topics=missing)))) == 1)
    names = [topic["name"] for topic in nodes.admin.ask("metadata", 12)["topics"]]
    assert [name for name in names if name.startswith("part-")] == ["part-own", "part-own-auto"]


@pytest.mark.parametrize("api", ["alter_configs", "incremental_alter_configs"])
def test_a_broker_validates_settings_after_the_right(nodes: Guarded, ann: Wire, api: str) -> None:
    setting = {"name": "listener.name.users.plain.sasl.jaas.config", "value": "unfinished"}
    resources = [{"resource_type": 4, "resource_name": "0", "configs": [setting]}]
    assert refusals(ann.ask(api, 1, resources=resources)) == {"responses": "cluster"}
    nodes.add_acls("alter_configs cluster")
    (result,) = ann.ask(api, 1, resources=resources)["responses"]
    assert "sasl.jaas.config is malformed" in result["error_message"]
    nodes.log_in("bob").close()


def test_a_topic_id_does_not_reveal_the_name(nodes: Guarded, ann: Wire) -> None:
    for api, version in [("produce", 13), ("metadata", 12), ("delete_topics", 6)]:
        response = nodes.ask(ann, api, version, topics=[{"topic_id": nodes.orders_id}])
        assert list(refusals(response).values()) == ["topic"]
        assert "orders" not in str(response)


def test_a_refusal_is_explained_on_both_sides(nodes: Guarded) -> None:
    nodes.add_acls("deny write topic or... principal=User:eve")
    with nodes.log_in("eve") as eve:
        response = nodes.ask(eve, "produce", 9, topic_data=[ORDERS] * 25)
    assert "Topic authorization failed. User:eve needs WRITE on topic orders." in str(response)
    rule = 'rule="DENY User:eve from * WRITE on topic prefix or"'
    line = "principal=User:eve address=127.0.0.1 api=Produce operation=WRITE resource=topic"
    assert nodes.server.log_tail(1 << 20).count(f"{line} name=orders {rule}") == 10
    direct = urllib.request.build_opener(urllib.request.ProxyHandler({}))
    with direct.open(f"http://127.0.0.1:{nodes.ports['metrics']}/metrics") as page:
        metrics = page.read().decode()
    assert f'refusals_total{{principal="User:eve",address="127.0.0.1",{rule}}} 25\n' in metrics


def test_a_message_abridges_a_long_name(ann: Wire) -> None:
    message = ann.ask("find_coordinator", 1, key="é" * 16_383)["error_message"]
    assert message.endswith(f"DESCRIBE on group {'é' * 124}.")


@pytest.mark.parametrize("version", [12, 17])
def test_rights_change_within_a_fetch_session(nodes: Guarded, ann: Wire, version: int) -> None:
    name = f"session-{version}"
    topics = [ORDERS | {"name": name, "topic": name, "topic_id": nodes.create(name)}]
    nodes.add_acls(f"read topic {name}")
    session = ann.ask("fetch", version, topics=topics, session_epoch=0)["session_id"]

    def fetch(epoch: int) -> list[tuple[str, bool]]:
        response = ann.ask("fetch", version, session_id=session, session_epoch=epoch)
        partitions = [each for topic in response["responses"] for each in topic["partitions"]]
        return [(each["error_code"], bool(each["records"])) for each in partitions]

    assert fetch(1) == []
    nodes.clear_acls()
    assert fetch(2) == [("topic_authorization_failed", False)]
    nodes.ask(nodes.admin, "produce", 9, topic_data=topics)
    assert fetch(3) == [("topic_authorization_failed", False)]
    nodes.add_acls(f"read topic {name}")
    assert fetch(4) == [("none", True)]


def test_a_fetch_session_belongs_to_its_principal(nodes: Guarded, ann: Wire) -> None:
    nodes.add_acls("read topic orders principal=User:*")
    session = nodes.ask(ann, "fetch", 12, session_epoch=0)["session_id"]
    for _shard in range(2):
        with nodes.log_in("bob") as bob:
            response = bob.ask("fetch", 12, session_id=session, session_epoch=1)
            assert response["error_code"] == "fetch_session_id_not_found"
            bob.ask("fetch", 12, session_id=session, session_epoch=-1)
    assert ann.ask("fetch", 12, session_id=session, session_epoch=1)["error_code"] == "none"


def test_rights_change_within_a_share_session(nodes: Guarded, ann: Wire) -> None:
    with ShareGroup(nodes.admin, "shared", topic_id=nodes.create("shared")) as group:
        group.produce(2)
        member = group.joined("sender")
        member.wire.close()
        member.wire = ann
        nodes.add_acls(f"read group {group.id}", "read topic shared")
        assert member.take()[0]["acquired"] == [[0, 1, 1]]
        nodes.clear_acls()
        nodes.add_acls(f"read group {group.id}")
        group.produce(1)
        refused = {"index": 0, "error": "topic_authorization_failed"}
        assert member.fetch(partitions=[]) == member.acknowledge((0, 1, ACCEPT)) == [refused]
        assert member.fetch((0, 1, ACCEPT)) == [refused | {"acknowledge_error": 29}]
        nodes.add_acls("read topic shared")
        assert member.take((0, 1, ACCEPT)) == [
            {"index": 0, "acquired": [[2, 2, 1]], "batches": [[2, 2]]}
        ]


def test_a_regular_expression_matches_what_all_subscribers_may_see(
    nodes: Guarded, ann: Wire
) -> None:
    def target() -> set[str]:
        (group,) = nodes.admin.ask("consumer_group_describe", 1, group_ids=["audit"])["groups"]
        targets = [member["target_assignment"]["topic_partitions"] for member in group["members"]]
        return {topic["topic_name"] for topics in targets for topic in topics}

    nodes.create("log-a")
    nodes.create("log-b")
    nodes.add_acls("read group audit principal=User:*", "read topic log-a host=127.0.0.1")
    join = JOIN | {
        "group_id": "audit",
        "subscribed_topic_names": [],
        "subscribed_topic_regex": "log-.*",
    }
    ann.ask("consumer_group_heartbeat", 1, **join)
    assert target() == {"log-a"}
    nodes.add_acls("read topic log-b principal=User:*")
    assert target() == {"log-a", "log-b"}
    with nodes.log_in("bob") as bob:
        bob.ask("consumer_group_heartbeat", 1, **join | {"member_id": "bob"})
        assert target() == {"log-b"}
        bob.ask("consumer_group_heartbeat", 1, group_id="audit", member_id="bob", member_epoch=-1)
    assert target() == {"log-a", "log-b"}
    nodes.clear_acls()
    assert target() == set()


def envelope(nodes: Guarded, api: str, **fields: Plain) -> Plain:
    """Forwards version 0 of a request for ann, as a broker does."""
    request, _ = layouts(api, 0)
    header = struct.pack(">hhihb", request.__api_key__, 0, 0, 0, 0)
    usual = {
        "request_data": header + encoded(request, build(request, {})),
        "request_principal": b"\0\0\x05User\x04ann\0\0",
        "client_host_address": bytes(4),
    }
    with Wire(nodes.ports["nodes"]) as wire:
        return wire.ask("envelope", 0, **usual | fields)


@pytest.mark.parametrize("host", ["192.0.2.1", "2001:db8:0:0:0:0:0:1"])
def test_a_controller_judges_the_client_in_an_envelope(nodes: Guarded, host: str) -> None:
    nodes.add_acls(f"describe cluster host={host}")
    for distance, refused in [(0, False), (1, True)]:
        address = (ipaddress.ip_address(host) + distance).packed
        response = envelope(nodes, "list_partition_reassignments", client_host_address=address)
        assert (b"User:ann needs DESCRIBE on cluster" in response["response_data"]) == refused


def test_a_controller_rejects_invalid_envelopes(nodes: Guarded) -> None:
    nodes.add_acls("all cluster")
    for api in ("vote", "broker_heartbeat", "envelope", "sasl_handshake"):
        assert envelope(nodes, api)["error_code"] == "invalid_request"
    response = envelope(nodes, "describe_quorum", client_host_address=b"\x01")
    assert response["error_code"] == "invalid_request"
    for principal in (None, b"", b"\0\0\x05Us", b"\0\x01\x05User\x04ann\0\0"):
        response = envelope(nodes, "describe_quorum", request_principal=principal)
        assert response["error_code"] == "principal_deserialization_failure"
