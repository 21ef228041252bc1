"""An admin client notices that a broker serves other APIs after a restart."""

import pytest

import pabal
from pabal import errors
from pabal._client.requests.routes import BROKER
from pabal._client.requests.sending import Api, require, send
from pabal.admin._admin import client_of
from support.kafka import free_ports

# The broker offers this API only if a setting enables it, which stands in for an upgrade.
TELEMETRY = Api("GetTelemetrySubscriptions", "client metrics", "3.7")
CALLS = {
    "any broker": lambda client: send(client, TELEMETRY, {}),
    "one broker": lambda client: send(client, TELEMETRY._replace(route=BROKER), {}, 0),
    "without a request": lambda client: require(client, TELEMETRY),
}


@pytest.fixture
def start(tmp_path):
    """A function that starts the same broker at the same address, with or without that API."""
    (port,) = free_ports(1)
    return lambda is_served: pabal.Cluster(
        data_dir=tmp_path, port=port, config={"pabal.client.metrics.enable": is_served}
    )


@pytest.mark.parametrize("call", CALLS.values(), ids=CALLS)
def test_a_call_works_once_the_broker_has_gained_its_api(start, call):
    with start(is_served=False) as old, pabal.Admin(old.bootstrap_servers) as admin:
        with pytest.raises(errors.UnsupportedVersionError, match="client metrics"):
            call(client_of(admin))
        old.close()
        with start(is_served=True):
            call(client_of(admin))


def test_a_call_is_refused_once_the_broker_has_lost_its_api(start):
    with start(is_served=True) as new, pabal.Admin(new.bootstrap_servers) as admin:
        send(client_of(admin), TELEMETRY, {})
        new.close()
        with start(is_served=False), pytest.raises(errors.UnsupportedVersionError):
            send(client_of(admin), TELEMETRY, {})
