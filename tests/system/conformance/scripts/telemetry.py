"""Client telemetry (KIP-714): subscriptions, and the requests of clients. Both brokers answer
these also while they do not advertise them.
"""

import uuid
from collections.abc import Iterator

from support.propagation import await_applied
from support.wire import Plain, Wire
from system.conformance.scripts import script

METRICS = 16
SET, DELETE, APPEND, SUBTRACT = range(4)
NO_ID = uuid.UUID(int=0)


def change(wire: Wire, name: str, settings: dict[str, str], operation: int = SET) -> Plain:
    configs = [
        {"name": key, "value": value, "config_operation": operation}
        for key, value in settings.items()
    ]
    resource = {"resource_type": METRICS, "resource_name": name, "configs": configs}
    answer = wire.ask("incremental_alter_configs", 1, resources=[resource])
    await_applied(wire)
    return answer


def remove(wire: Wire, name: str) -> Plain:
    return change(wire, name, {"metrics": "", "interval.ms": "", "match": ""}, DELETE)


def describe(wire: Wire, name: str) -> Plain:
    resource = {"resource_type": METRICS, "resource_name": name, "configuration_keys": None}
    return wire.ask("describe_configs", 4, resources=[resource], include_synonyms=True)


@script
def metric_subscriptions(wire: Wire) -> Iterator[tuple[str, Plain]]:
    yield "describe absent", describe(wire, "billing")
    yield "describe no name", describe(wire, "")
    yield "no name", change(wire, "", {"metrics": "*"})
    for settings in (
        {"no.such": "1"},
        {"interval.ms": "99"},
        {"interval.ms": "3600001"},
        {"interval.ms": "soon"},
        {"match": "client_id"},
        {"match": "client_name=a"},
        {"match": "client_id=("},
        {"match": "client_id=a=b"},
        {"match": "client_id="},
        {"metrics": ""},
        {"metrics": "a,a"},
        {"metrics": "org.apache.kafka.producer.", "interval.ms": "100"},
        {"match": "client_id = billing-.*, client_software_name=apache-kafka-java"},
    ):
        yield f"set {settings}", change(wire, "billing", settings)
    yield "append", change(wire, "billing", {"metrics": "org.apache.kafka.consumer."}, APPEND)
    yield "append to a number", change(wire, "billing", {"interval.ms": "1"}, APPEND)
    yield "describe", describe(wire, "billing")
    for version in range(2):
        yield f"list v{version}", wire.ask("list_config_resources", version, resource_types=[16])
    yield "remove", remove(wire, "billing")
    yield "list none", wire.ask("list_config_resources", 0)


class Client:
    """One instance of a client."""

    def __init__(self, wire: Wire, instance: uuid.UUID = NO_ID) -> None:
        self.wire = wire
        self.instance = instance
        self.subscription = 0

    def subscribe(self) -> Plain:
        answer = self.wire.ask("get_telemetry_subscriptions", 0, client_instance_id=self.instance)
        instance, subscription = answer.pop("client_instance_id"), answer.pop("subscription_id")
        if answer["error_code"] == "none":
            assert self.instance in (NO_ID, uuid.UUID(str(instance)))
            self.instance, self.subscription = uuid.UUID(str(instance)), subscription
        answer["requested_metrics"].sort()
        return answer

    def push(self, **fields: Plain) -> Plain:
        usual = {"client_instance_id": self.instance, "subscription_id": self.subscription}
        return self.wire.ask("push_telemetry", 0, **(usual | fields))


@script
def telemetry_requests(wire: Wire) -> Iterator[tuple[str, Plain]]:
    client = Client(wire)
    yield "push without an id", client.push()
    yield "push with a reserved id", client.push(client_instance_id=uuid.UUID(int=1))
    yield "no subscription", client.subscribe()
    yield "too early", client.subscribe()
    change(wire, "all", {"metrics": "a,b", "interval.ms": "900000"})
    yield "outdated", client.push()
    yield "at most five minutes", client.subscribe()
    change(wire, "own", {"metrics": "b,c", "interval.ms": "60000", "match": "client_id=conf.*"})
    change(wire, "other", {"metrics": "*", "interval.ms": "100", "match": "client_id=conf"})
    yield "two subscriptions", client.subscribe()
    yield "push", client.push()
    yield "push too early", client.push()
    yield "last push", client.push(terminating=True)
    yield "push after the last", client.push(terminating=True)

    for label, fields in {
        "wrong id": {"subscription_id": 1},
        "unknown codec": {"compression_type": 9},
        "too large": {"metrics": bytes(2**20 + 1)},
    }.items():
        client = Client(wire, uuid.uuid4())
        client.subscribe()
        yield label, client.push(**fields)
        yield f"after {label}", client.subscribe()

    change(wire, "other", {"match": "client_source_address=127.0.0.1"})
    yield "everything", Client(wire).subscribe()
    for name in ("all", "own", "other"):
        remove(wire, name)
