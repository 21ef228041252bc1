"""A realm of MIT Kerberos in a temporary folder, whose KDC listens on loopback only."""

import os
import shutil
import signal
import socket
import struct
import subprocess
from contextlib import ExitStack, contextmanager
from typing import NamedTuple
from unittest.mock import patch

import pytest

from pabal._host import watchdog
from support.clients_world import eventually
from support.kafka import free_ports

REALM = "PABAL.TEST"
SERVICE = "kafka/localhost"
_PATH = f"{os.environ['PATH']}:/usr/sbin"
_CLIENTS = """\
[libdefaults]
    default_realm = {default_realm}
    dns_lookup_kdc = false
    dns_lookup_realm = false
    qualify_shortname = ""
    udp_preference_limit = 1
[realms]
    {realm} = {{
        kdc = 127.0.0.1:{port}
    }}
"""
_CIPHERS = {"(aes128-cts-hmac-sha1-96)": 17, "(aes256-cts-hmac-sha1-96)": 18}
_KDC = """\
[realms]
    {realm} = {{
        kdc_listen = 127.0.0.1:{port}
        kdc_tcp_listen = 127.0.0.1:{port}
        database_name = {directory}/principals
        key_stash_file = {directory}/stash
        max_life = 1h
        default_principal_flags = +preauth
    }}
[logging]
    kdc = FILE:{directory}/kdc.log
"""


class Key(NamedTuple):
    """An entry of a keytab."""

    principal: str
    version: int
    cipher: int
    secret: bytes


def program(name):
    """Returns the path of a program that `make check-kerberos` installs, or skips the test."""
    return shutil.which(name, path=_PATH) or pytest.skip(f"KERBEROS NOT TESTED: {name} is missing")


def write_keytab(file, keys):
    def counted(content):
        return struct.pack(">H", len(content)) + content

    content = b"\5\2"
    for key in keys:
        name, _, realm = key.principal.encode().partition(b"@")
        parts = name.split(b"/")
        entry = struct.pack(">H", len(parts)) + b"".join(map(counted, [realm, *parts]))
        entry += struct.pack(">IIBH", 1, 0, key.version % 256, key.cipher) + counted(key.secret)
        entry += struct.pack(">I", key.version)
        content += struct.pack(">I", len(entry)) + entry
    file.write_bytes(content)
    return file


class Realm(ExitStack):
    """Within ``with``, this process and its children use the realm, also those in Java."""

    def __init__(self, directory, name=REALM):
        super().__init__()
        self.name = name
        self.directory = directory
        self.cache = directory / "tickets"
        (self.port,) = free_ports(1)
        self._kdc = None
        self._keytabs = {}

    def __enter__(self):
        programs = [program(name) for name in ("kdb5_util", "krb5kdc", "kadmin.local", "kinit")]
        self.directory.mkdir()
        self.file = self.configuration("krb5.conf")
        profile = self.directory / "kdc.conf"
        profile.write_text(_KDC.format(realm=self.name, port=self.port, directory=self.directory))
        variables = {
            "KRB5_CONFIG": str(self.file),
            "KRB5CCNAME": f"FILE:{self.cache}",
            "KRB5_CLIENT_KTNAME": f"FILE:{self.directory}/none",
            "JAVA_TOOL_OPTIONS": f"-Djava.security.krb5.conf={self.file}",
        }
        self._of_kdc = os.environ | variables | {"KRB5_KDC_PROFILE": str(profile)}
        with ExitStack() as stack:
            stack.enter_context(patch.dict(os.environ, variables))
            _run(programs[0], "-r", self.name, "create", "-s", "-P", "master", env=self._of_kdc)
            stack.callback(self.stop)
            self.start()
            self.push(stack.pop_all())
        return self

    def configuration(self, name, default_realm=REALM):
        """Writes a krb5.conf."""
        file = self.directory / name
        file.write_text(
            _CLIENTS.format(default_realm=default_realm, realm=self.name, port=self.port)
        )
        return file

    def start(self):
        command = [program("krb5kdc"), "-n", "-r", self.name]
        self._kdc = subprocess.Popen(command, env=self._of_kdc, start_new_session=True)
        watchdog.watch_process(self._kdc.pid)
        eventually(self._is_listening, "the KDC does not start")

    def stop(self):
        if self._kdc:
            self._kdc.kill()
            self._kdc.wait()

    @contextmanager
    def silent(self):
        """Within this block, the KDC accepts connections and never answers."""
        self._kdc.send_signal(signal.SIGSTOP)
        try:
            yield
        finally:
            self._kdc.send_signal(signal.SIGCONT)

    def keytab(self, principal, lifetime="1h"):
        """Returns the keytab of a principal, which is created on first use."""
        if principal not in self._keytabs:
            self._keytabs[principal] = self.directory / f"{len(self._keytabs)}.keytab"
            self.administer("addprinc", "-randkey", "-maxlife", lifetime, principal)
            self.change_key(principal).replace(self._keytabs[principal])
        return self._keytabs[principal]

    def keys(self, principal):
        """Returns the keys in the principal's keytab."""
        lines = _run(program("klist"), "-k", "-K", "-e", self.keytab(principal)).splitlines()[3:]
        return [
            Key(name, int(version), _CIPHERS[cipher], bytes.fromhex(secret[3:-1]))
            for version, name, cipher, secret in map(str.split, lines)
        ]

    def change_key(self, principal):
        """Gives a principal a new key, and returns a new keytab that has only this key."""
        file = self.directory / "new.keytab"
        file.unlink(missing_ok=True)
        self.administer("ktadd", "-k", file, principal)
        return file

    def kinit(self, principal, *options):
        _run(program("kinit"), "-k", "-t", self.keytab(principal), *options, principal)

    def jaas(self, principal):
        """Returns a JAAS entry, as Kafka's documentation writes it."""
        return (
            "com.sun.security.auth.module.Krb5LoginModule required useKeyTab=true storeKey=true "
            f'keyTab="{self.keytab(principal)}" principal="{principal}@{self.name}";'
        )

    def login(self, principal, protocol="SASL_PLAINTEXT"):
        """Returns the settings of pabal's clients."""
        return {
            "security_protocol": protocol,
            "sasl_kerberos_keytab": str(self.keytab(principal)),
            "sasl_kerberos_principal": principal,
        }

    def first_ticket_count(self, principal):
        """Returns how often the principal has got a ticket with its keytab."""
        return self.request_count("ISSUE", f" {principal}@{self.name} for krbtgt")

    def request_count(self, *texts):
        """Returns how many lines of the KDC's log have all of these texts."""
        lines = (self.directory / "kdc.log").read_text().splitlines()
        return sum(all(text in line for text in texts) for line in lines)

    def administer(self, *words):
        _run(program("kadmin.local"), "-r", self.name, *words, env=self._of_kdc)

    def _is_listening(self):
        with socket.socket() as probe:
            return probe.connect_ex(("127.0.0.1", self.port)) == 0


def _run(*command, env=None):
    done = subprocess.run(command, env=env, capture_output=True, text=True, check=False)
    assert done.returncode == 0, done.stderr
    return done.stdout
