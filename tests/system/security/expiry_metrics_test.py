"""The metrics tell when a listener stops working because a certificate expires."""

import re
import time
import urllib.request

import pytest

from support.kafka import free_ports
from system.security.listeners import DAY, certificate_in, issue, serving


@pytest.mark.parametrize("store", ["key store", "trust store"])
def test_the_authorities_count_too(tmp_path, store):
    authority = issue("servers", None, (-1, 3))
    own = issue("broker", authority, (-1, 365))
    trusted = "".join(certificate_in(issue("clients", None, (-1, days))) for days in (2, 1))
    stores = {"key store": own, "trust store": trusted}
    stores[store] += certificate_in(authority)
    for name, content in stores.items():
        (tmp_path / name).write_text(content)
    address = f"127.0.0.1:{free_ports(1)[0]}"
    config = {
        "ssl.keystore.location": tmp_path / "key store",
        "ssl.truststore.location": tmp_path / "trust store",
        "pabal.metrics.listener": address,
    }
    with (
        serving(tmp_path, "SSL", config),
        urllib.request.urlopen(f"http://{address}/metrics", timeout=30) as response,
    ):
        served = response.read().decode()

    def days_left(series):
        return round((int(re.search(rf"\n{series}.* (\d+)", served)[1]) - time.time()) / DAY)

    assert days_left("pabal_certificate_expiry_timestamp_seconds") == 3
    assert days_left('pabal_authority_expiry_timestamp_seconds.*"CN=clients"') == 2
