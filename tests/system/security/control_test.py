"""Creating, listing and storing ACLs, users, quotas and tokens, compared with Kafka 4.4's stored
responses and files.
"""

from __future__ import annotations

import contextlib
import shutil
from collections.abc import Callable, Iterator
from datetime import timedelta
from pathlib import Path

import pytest

import pabal
from pabal.cluster._process import ServerProcess
from support.housekeeping import RARE_HOUSEKEEPING
from support.kafka import free_ports
from support.logins import log_in_plain, log_in_scram
from support.wire import Plain, Wire
from support.wire_requests import quota
from system.conformance.answers import as_json, differing, kept, normal
from system.conformance.record_security import DIRECTORIES
from system.conformance.scripts.security import (
    ANY,
    FOUNDER,
    PASSWORD,
    SECURED_SCRIPTS,
    SETTINGS,
    Answers,
    Clients,
    acl,
    acl_filter,
    credential,
    log_in_token,
    principals,
    secured,
    security_state,
)


@contextlib.contextmanager
def serving(directory: Path, *arguments: str, config: Plain = None) -> Iterator[Clients]:
    plain, sasl = free_ports(2)
    settings = secured(plain, sasl, 0) | {"log.dirs": str(directory)} | (config or {})
    server = ServerProcess(settings, arguments=arguments)
    try:
        server.wait(60)
        with Clients(plain, sasl) as clients:
            yield clients
    finally:
        server.stop(60)


def run(function: Callable[[Clients], Answers], clients: Clients) -> dict[str, Plain]:
    return as_json(normal(dict(function(clients)), {}))


def connect(broker: pabal.Broker) -> Wire:
    return Wire(int(broker.address.rpartition(":")[2]))


def errors(results: Plain) -> set[str]:
    return {result["error_code"] for result in results}


@pytest.mark.parametrize("function", SECURED_SCRIPTS, ids=lambda function: function.__name__)
def test_pabal_responds_as_kafka_does(
    function: Callable[[Clients], Answers], tmp_path: Path
) -> None:
    with serving(tmp_path, *FOUNDER) as clients:
        found = differing(kept(function), run(function, clients))
    assert not found, found


def test_a_directory_of_kafka_keeps_its_users_acls_quotas_and_tokens(tmp_path: Path) -> None:
    shutil.copytree(DIRECTORIES / "used", tmp_path, dirs_exist_ok=True)
    for source in ("Kafka's log", "the stored image"):
        with serving(tmp_path) as clients:
            assert differing(kept(security_state), run(security_state, clients)) == "", source


@pytest.mark.parametrize("by_kafka", [True, False])
def test_a_bootstrap_user_is_added_only_once(tmp_path: Path, by_kafka: bool) -> None:
    if by_kafka:
        shutil.copytree(DIRECTORIES / "formatted", tmp_path, dirs_exist_ok=True)
    for is_first_start in (True, False):
        with serving(tmp_path, *(() if by_kafka else FOUNDER)) as clients:
            assert log_in_scram(clients.connect(), "founder", PASSWORD) == is_first_start
            clients.admin.ask("alter_user_scram_credentials", 0, deletions=[credential("founder")])


def test_a_change_is_in_force_on_the_broker_that_responds() -> None:
    with pabal.Cluster(brokers=3, config=SETTINGS) as cluster:
        for count, broker in enumerate(cluster.brokers * 3, 1):
            name = f"name-{count}"
            with connect(broker) as wire:
                wire.ask("create_acls", 3, creations=[acl(name)])
                assert len(wire.ask("describe_acls", 3, **acl_filter())["resources"]) == 1
                wire.ask("delete_acls", 3, filters=[acl_filter()])
                assert wire.ask("describe_acls", 3, **acl_filter())["resources"] == []
                wire.ask("alter_user_scram_credentials", 0, upsertions=[credential(name)])
                assert len(wire.ask("describe_user_scram_credentials", 0)["results"]) == count
                entry = quota({"user": name}, producer_byte_rate=1)
                wire.ask("alter_client_quotas", 1, entries=[entry])
                assert len(wire.ask("describe_client_quotas", 1)["entries"]) == count


def test_a_token_from_any_broker_works_there_until_the_clusters_clock_expires_it() -> None:
    security = pabal.Security(tls=False, users={"ann": PASSWORD})
    config = {"delegation.token.secret.key": "key", **RARE_HOUSEKEEPING}
    with pabal.Cluster(brokers=3, security=security, config=config) as cluster:
        for broker in cluster.brokers:
            with connect(broker) as owner, connect(broker) as early:
                assert log_in_plain(owner, "ann", PASSWORD)
                token = owner.ask("create_delegation_token", 2)
                assert token["principal_name"] == "ann"
                assert log_in_token(early, token)
            cluster.clock.advance(timedelta(hours=25))
            with connect(broker) as late:
                assert not log_in_token(late, token)


def test_a_request_that_is_too_large_changes_nothing(tmp_path: Path) -> None:
    creations = [acl(f"{number:30000}") for number in range(300)]
    with serving(tmp_path) as clients:
        ask = clients.admin.ask
        assert errors(ask("create_acls", 3, creations=creations)["results"]) == {"policy_violation"}
        assert ask("describe_acls", 3, **acl_filter())["resources"] == []


def test_invalid_input_that_kafka_does_not_report_is_refused(tmp_path: Path) -> None:
    with serving(tmp_path) as clients:
        ask = clients.admin.ask
        fields = ("resource_type", "resource_pattern_type", "operation", "permission_type")
        creations = [acl(**{field: code}) for field in fields for code in (0, ANY)]
        assert errors(ask("create_acls", 3, creations=creations)["results"]) == {"invalid_request"}

        entries = [
            quota({"user": "ann"}, request_percentage=float("nan")),
            *(quota({"user": "bob"}, request_percentage=rate) for rate in (1, 2)),
        ]
        answer = ask("alter_client_quotas", 1, entries=entries)
        assert errors(answer["entries"]) == {"invalid_request"}
        assert ask("describe_client_quotas", 1)["entries"] == []

        user = credential("ann", salted_password=b"")
        answer = ask("alter_user_scram_credentials", 0, upsertions=[user])
        assert errors(answer["results"]) == {"unacceptable_credential"}

        renewers = principals("x" * 32767)
        answer = clients.user("ann").ask("create_delegation_token", 3, renewers=renewers)
        assert answer["error_code"] == "invalid_request"


def test_tokens_need_a_secret_key(tmp_path: Path) -> None:
    with serving(tmp_path, config={"delegation.token.secret.key": ""}) as clients:
        wire = clients.user("ann")
        verbs = ("create", "renew", "expire", "describe")
        answers = [wire.ask(f"{verb}_delegation_token", 2) for verb in verbs]
        assert errors(answers) == {"delegation_token_auth_disabled"}
