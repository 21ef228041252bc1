"""An empty controller founds a cluster by itself only if its settings name no other controller."""

import pytest

from security.hosts import may_make_hosts, network

SETTINGS = """cat > server.properties <<EOF
process.roles=broker,controller
node.id=1
log.dirs=data
listeners=PLAINTEXT://:9092,CONTROLLER://:9093
advertised.listeners=PLAINTEXT://localhost:9092{advertised}
controller.listener.names=CONTROLLER
controller.quorum.bootstrap.servers={servers}
EOF"""
SERVER = "pabal-server server.properties --cluster-id MkU3OEVBNTcwNTJENDM2Qg"
START = f"{SERVER} > ready 2>> log & until [ -s ready ]; do kill -0 $!; sleep 0.05; done"
STOP = "kill $!; wait $!; rm ready"

pytestmark = pytest.mark.slow


@pytest.fixture
def host(tmp_path):
    if not may_make_hosts():
        pytest.skip("FOUNDING IS NOT TRIED: this user may not create network namespaces")
    with network(tmp_path, ["alias.example.com", "other.example.com"]) as (host, _):
        # Unknown names are not looked up in the DNS.
        host.run("echo 'hosts: files' > nsswitch; mount --bind nsswitch /etc/nsswitch.conf")
        yield host


def configure(host, servers, advertised=None):
    own = f",CONTROLLER://{advertised}:9093" if advertised else ""
    addresses = ",".join(f"{server}:9093" for server in servers.split())
    host.run(SETTINGS.format(servers=addresses, advertised=own))


@pytest.mark.parametrize(
    ("servers", "advertised", "founds"),
    [
        ("localhost", None, True),
        ("alias.example.com", None, True),
        ("192.0.2.1 127.0.0.2", None, True),
        ("unknown.example.com", None, True),
        ("other.example.com", "other.example.com", True),  # As behind NAT.
        ("other.example.com", None, False),
        ("192.0.2.2", "alias.example.com", False),
        ("alias.example.com other.example.com", None, False),
        ("alias.example.com unknown.example.com", None, False),
        ("unknown.example.com", "alias.example.com", False),
    ],
)
def test_a_listener_without_a_host_stands_for_this_machine_only(host, servers, advertised, founds):
    configure(host, servers, advertised)
    said = host.run(f"{SERVER} --dry-run || true")
    assert ("would found a new cluster" if founds else "names other controllers") in said


@pytest.mark.parametrize(
    "setting",
    ["controller.quorum.auto.join.enable=true", "advertised.listeners=PLAINTEXT://b:9092"],
)
def test_an_unknown_name_is_another_node_if_anything_points_to_one(host, setting):
    configure(host, "unknown.example.com")
    assert "names other controllers" in host.run(f"! {SERVER} --dry-run --override {setting}")


def test_an_only_voter_with_data_goes_on_leading(host):
    configure(host, "localhost")
    host.run(f"{START}; pabal topic create orders; echo tea | pabal produce orders; {STOP}")
    configure(host, "alias.example.com other.example.com")
    assert host.run(f"{START}; pabal consume orders; {STOP}") == "tea\n"
    host.run("rm data/__cluster_metadata-0/quorum-state")
    assert host.run(f"{START}; pabal consume orders; {STOP}") == "tea\n"
    assert "is the only voter of its cluster" in host.run("cat log")
