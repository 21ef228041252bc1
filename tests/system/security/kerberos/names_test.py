"""Runs the tests of names_inside.py, which need a hosts file and a DNS server of their own."""

import subprocess
import sys
from pathlib import Path

import pytest

from support.kdc import program
from system.security.hosts import may_make_hosts

pytestmark = pytest.mark.exhaustive

FILES = {
    "hosts": "127.0.0.1 localhost\n127.0.0.2 b1.cluster.test b1\n127.0.0.3 b2.cluster.test b2\n"
    "127.0.0.2 all.cluster.test\n127.0.0.3 all.cluster.test\n",
    "resolv.conf": "nameserver 127.0.0.1\noptions timeout:1 attempts:1\n",
    "nsswitch.conf": "hosts: files dns\n",
}
OWN_MACHINE = (
    'for name in $(ls "$0"); do mount --bind "$0/$name" "/etc/$name" || exit; done; '
    'ip link set lo up && hostname localhost && exec "$@"'
)


@pytest.mark.parametrize(
    "marker", ["not reference", pytest.param("reference", marks=pytest.mark.reference)]
)
def test_on_a_machine_without_a_network(tmp_path, marker):
    if not may_make_hosts():
        pytest.skip("needs namespaces")
    program("krb5kdc")
    (etc := tmp_path / "etc").mkdir()
    for name, text in FILES.items():
        (etc / name).write_text(text)
    inside = ["unshare", "--net", "--mount", "--uts", "sh", "-c", OWN_MACHINE, etc, sys.executable]
    tests = [Path(__file__).with_name("names_inside.py"), "--suite=all", "-m", marker]
    options = ["-s", f"--basetemp={tmp_path / 'tests'}"]
    assert subprocess.call([*inside, "-m", "pytest", *tests, *options]) == 0
