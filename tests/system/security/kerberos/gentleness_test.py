"""What pabal's clients ask of a KDC, as its log shows it."""

import os
import shutil
import subprocess
import sys
from concurrent.futures import ThreadPoolExecutor

import pytest

import pabal
from pabal.errors import SaslAuthenticationFailedError
from support.clients_world import eventually
from support.kdc import REALM, SERVICE, program, write_keytab
from system.security.kerberos.listener import FROM_KINIT, JAAS, RULES, TOKENS, user_at

exhaustive = pytest.mark.exhaustive


def error_at(address, **login):
    with pytest.raises(SaslAuthenticationFailedError) as caught:
        user_at(address, **login)
    return str(caught.value)


def test_an_outdated_keytab_is_tried_once_by_all_clients(serve, realm, tmp_path, monkeypatch):
    server = serve(TOKENS)
    login = realm.login("alice")
    realm.administer("addpol", "-maxfailure", "2", "lockout")
    realm.administer("modprinc", "-policy", "lockout", "alice")
    renewed = realm.change_key("alice")
    copy = shutil.copy(realm.keytab("alice"), tmp_path / "copy.keytab")
    monkeypatch.setenv("KRB5_CLIENT_KTNAME", str(copy))
    logins = [
        login,
        {"security_protocol": "SASL_PLAINTEXT", "sasl_jaas_config": realm.jaas("alice")},
        FROM_KINIT | {"sasl_kerberos_keytab": copy},
        FROM_KINIT,
    ]
    with ThreadPoolExecutor(4) as pool:
        errors = [*pool.map(lambda each: error_at(server.address, **each), logins * 3)]
    assert all("outdated" in error and "for 5 minutes" in error for error in errors), errors
    assert realm.request_count("PREAUTH_FAILED") == 1
    renewed.replace(realm.keytab("alice"))
    assert user_at(server.address, **login) == "alice"


@exhaustive
def test_the_pause_after_a_wrong_password_grows(server, realm, tmp_path):
    login = realm.login("alice")
    realm.change_key("alice")
    clock = tmp_path / "clock"
    clock.write_text("+0")
    script = f"""
import pabal, pathlib
for minutes in (0, 4, 6, 25, 27, 106):
    pathlib.Path("{clock}.new").write_text(f"+{{minutes}}m")
    pathlib.Path("{clock}.new").replace("{clock}")
    try:
        pabal.Admin({server.address!r}, **{login}).list_topics()
    except pabal.errors.SaslAuthenticationFailedError as error:
        print(str(error).partition("again for ")[2].split()[0])
"""
    library = f"{program('faketime').removesuffix('bin/faketime')}$LIB/faketime/libfaketimeMT.so.1"
    variables = {
        "LD_PRELOAD": library,
        "FAKETIME_TIMESTAMP_FILE": str(clock),
        "FAKETIME_NO_CACHE": "1",
    }
    printed = subprocess.check_output([sys.executable, "-c", script], env=os.environ | variables)
    assert printed.split() == [b"5", b"5", b"20", b"20", b"80", b"80"]
    assert realm.request_count("PREAUTH_FAILED") == 3


@exhaustive
def test_an_account_works_again_once_it_is_enabled(serve, realm):
    server = serve(TOKENS)
    login = realm.login("alice")
    realm.administer("modprinc", "-allow_tix", "alice")
    attempt_count = 30
    for _ in range(attempt_count):
        assert "locked or disabled" in error_at(server.address, **login)
    assert 0 < realm.request_count("AS_REQ", "alice") < 6
    realm.administer("modprinc", "+allow_tix", "alice")

    def is_accepted():
        try:
            return user_at(server.address, **login) == "alice"
        except SaslAuthenticationFailedError:
            return False

    eventually(is_accepted)


def test_clients_share_tickets_only_if_they_have_the_same_keys(serve, realm, tmp_path):
    server = serve(TOKENS)
    both = write_keytab(tmp_path / "both.keytab", realm.keys("alice") + realm.keys("bob"))
    login = FROM_KINIT | {"sasl_kerberos_keytab": both}
    users = ["alice", "bob"] * 6
    with ThreadPoolExecutor(6) as pool:
        names = pool.map(
            lambda user: user_at(server.address, **login, sasl_kerberos_principal=user), users
        )
        assert [*names] == users
    with pabal.Cluster.connect(server.address, **login) as cluster:
        orders = cluster.create_topic("orders")
        request_count = realm.request_count("_REQ")
        orders.write(["tea"])
        assert orders.read().values == ["tea"]
        assert realm.request_count("_REQ") == request_count
    assert realm.first_ticket_count("alice") == realm.first_ticket_count("bob") == 1
    write_keytab(both, [key._replace(secret=key.secret[::-1]) for key in realm.keys("alice")])
    assert "outdated" in error_at(server.address, **login)


@exhaustive
def test_clients_that_start_together_send_one_request_for_each_ticket(serve, realm):
    server = serve(TOKENS)
    login = realm.login("alice")
    assert user_at(server.address, **realm.login("bob")) == "bob"
    with ThreadPoolExecutor(40) as pool:
        assert {*pool.map(lambda _: user_at(server.address, **login), range(40))} == {"alice"}
    assert realm.request_count("_REQ", " alice@") == realm.request_count("_REQ", " bob@")


@exhaustive
def test_a_client_pauses_its_search_for_a_principal_until_that_exists(serve, realm):
    server = serve({JAAS: realm.jaas("log/localhost")})
    realm.administer("renprinc", "-force", "log/localhost", "away")
    with pabal.Admin(
        server.address, **realm.login("alice"), sasl_kerberos_service_name="log"
    ) as admin:

        def refusal():
            try:
                admin.list_topics()
            except SaslAuthenticationFailedError as error:
                return str(error)

        assert f"log/127.0.0.1@{REALM} not found" in refusal()
        of_one_search = realm.request_count("TGS_REQ")
        assert all(refusal() for _ in range(50))
        assert realm.request_count("TGS_REQ") <= 6 * of_one_search
        realm.administer("renprinc", "-force", "away", "log/localhost")
        eventually(lambda: refusal() is None)


@exhaustive
def test_a_second_key_is_tried_only_if_java_and_mit_disagree_on_the_newest(serve, realm, tmp_path):
    server = serve(TOKENS)

    def keys(version, *, is_right):
        step = 1 if is_right else -1
        return [
            key._replace(version=version, secret=key.secret[::step]) for key in realm.keys("ann")
        ]

    def login(*entries):
        return FROM_KINIT | {"sasl_kerberos_keytab": write_keytab(tmp_path / "keytab", entries)}

    right = keys(1, is_right=True)
    assert "outdated" in error_at(server.address, **login(*right, *keys(2, is_right=False)))
    assert user_at(server.address, **login(*keys(1, is_right=False), *right)) == "ann"
    assert realm.request_count("PREAUTH_FAILED") == 1
    for version in (1, 255):
        assert user_at(server.address, **login(*right, *keys(version, is_right=False))) == "ann"
    assert realm.request_count("PREAUTH_FAILED") == 3


@exhaustive
def test_one_keytab_serves_brokers_with_different_service_names(serve, realm):
    servers = {"kafka": serve(TOKENS), "log": serve(TOKENS | {JAAS: realm.jaas("log/localhost")})}
    for name in [*servers] * 2:
        login = realm.login("alice") | {"sasl_kerberos_service_name": name}
        assert user_at(servers[name].address, **login) == "alice"
    assert realm.first_ticket_count("alice") == 1


@exhaustive
def test_a_new_client_replaces_shared_tickets_that_predate_the_brokers_key(serve, realm):
    server = serve(TOKENS)
    assert user_at(server.address, **realm.login("alice")) == "alice"
    realm.change_key(SERVICE).replace(realm.keytab(SERVICE))
    with pabal.Cluster.connect(server.address, **realm.login("alice")) as cluster:
        assert cluster.create_topic("orders").name == "orders"
    assert realm.first_ticket_count("alice") == 2


@exhaustive
def test_a_broker_that_refuses_each_ticket_does_not_make_clients_flood_the_kdc(serve, realm):
    server = serve({RULES: "RULE:[2:$1]"})
    for _ in range(15):
        assert "no rule" in error_at(server.address, **realm.login("alice"))
        with pytest.raises(SaslAuthenticationFailedError, match="no rule"):
            pabal.Cluster.connect(server.address, **realm.login("alice"))
    assert realm.first_ticket_count("alice") < 6


@exhaustive
def test_the_default_client_keytab_never_replaces_the_user_of_kinit(serve, realm, monkeypatch):
    server = serve(TOKENS | {RULES: "RULE:[1:$1](bob)"})
    monkeypatch.setenv("KRB5_CLIENT_KTNAME", str(realm.keytab("bob")))
    assert user_at(server.address, **FROM_KINIT) == "bob"
    realm.kinit("alice")
    assert "no rule" in error_at(server.address, **FROM_KINIT)


@exhaustive
@pytest.mark.parametrize("has_keytab", [True, False])
def test_a_kdc_that_outlasts_the_login_timeout_does_not_fail_connect(serve, realm, has_keytab):
    server = serve({"pabal.login.timeout.ms": 1500})
    realm.kinit("alice")
    login = realm.login("alice") if has_keytab else FROM_KINIT
    with ThreadPoolExecutor(1) as pool:
        with realm.silent():
            connected = pool.submit(pabal.Cluster.connect, server.address, **login)
            server.await_log("did not log in within")
        with connected.result() as cluster:
            assert cluster.create_topic("orders").name == "orders"


@exhaustive
def test_a_forked_child_does_not_wait_for_the_request_of_its_parent(server, realm):
    script = f"""
import contextlib, os, sys, pabal
login = {realm.login("alice")}
with contextlib.suppress(pabal.errors.PabalError):
    pabal.Admin({server.address!r}, **login).list_topics(timeout=1)
if os.fork() == 0:
    print("forked", flush=True)
    print(pabal.Admin({server.address!r}, **login).list_topics(), flush=True)
    os._exit(0)
os.wait()
"""
    with realm.silent():
        parent = subprocess.Popen([sys.executable, "-c", script], stdout=subprocess.PIPE, text=True)
        assert parent.stdout.readline() == "forked\n"
    with parent:
        assert parent.stdout.read() == "[]\n"
