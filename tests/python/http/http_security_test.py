"""Logins and TLS of the HTTP server and its client, and the settings that describe them."""

import logging
import os
import pickle
import socket
import ssl
import threading
from collections.abc import Callable, Iterator
from concurrent.futures import ThreadPoolExecutor
from contextlib import ExitStack, closing
from http.client import HTTPConnection, HTTPResponse, HTTPSConnection
from pathlib import Path
from typing import Any

import pytest

from pabal._http import server as server_module
from pabal._http.client import AccessError, HttpClient
from pabal._http.logins import basic_header
from pabal._http.monitoring import monitoring_server
from pabal._http.properties import server_settings
from pabal._http.server import HttpError, HttpServer, Response, Route
from pabal._http.settings import checked, of_server
from pabal.cluster._certificates import LOOPBACK, CertificateAuthority

Serve = Callable[..., HttpServer]

ROUTES = [Route("GET", "/cups", lambda _: 3), Route("POST", "/cups", lambda _: 4)]


@pytest.fixture
def serve() -> Iterator[Serve]:
    with ExitStack() as stack:
        yield lambda **given: stack.enter_context(HttpServer(ROUTES, settings=of_server(given)))


@pytest.fixture
def ca(tmp_path: Path) -> CertificateAuthority:
    return CertificateAuthority(tmp_path, "ca")


@pytest.fixture
def certificate(ca: CertificateAuthority, tmp_path: Path) -> Path:
    return ca.issue(tmp_path / "host.pem", "first", LOOPBACK)


def cups(server: HttpServer, **given: Any) -> object:
    return HttpClient(checked(given)).request("GET", f"{server.url}/cups", timeout=60)[1]


def response_to(
    server: HttpServer, request: str = "GET /cups", body: bytes | None = None, **headers: str
) -> HTTPResponse:
    with closing(HTTPConnection("127.0.0.1", server.port, timeout=60)) as connection:
        method, path = request.split()
        connection.request(method, path, body, headers)
        with connection.getresponse() as response:
            response.reason = response.read().decode()
            return response


def served_name(server: HttpServer, ca: CertificateAuthority) -> str:
    context = ssl.create_default_context(cafile=ca.certificate)
    context.verify_flags &= ~ssl.VERIFY_X509_STRICT
    with closing(HTTPSConnection("localhost", server.port, context=context)) as connection:
        connection.connect()
        return str(connection.sock.getpeercert()["subject"][0][0][1])


def halves(path: Path) -> tuple[str, str]:
    key, marker, rest = path.read_text().partition("-----BEGIN CERTIFICATE")
    return key, marker + rest


def test_nothing_is_revealed_without_a_login(
    serve: Serve, caplog: pytest.LogCaptureFixture
) -> None:
    caplog.set_level(logging.DEBUG, "pabal")
    server = serve(http_token="sesame", http_username="ann", http_password="p@ss:wört")
    for header in (
        *("", "Bearer", "Bearer sesam", "Bearer sesame2", "Bearer sésame", "sesame", "Basic ?"),
        *("Bearer ann:p@ss", basic_header("sesame"), basic_header("bob:p@ss:wört"), "Basic é"),
    ):
        for request in ("GET /cups", "GET /unknown", "OPTIONS /cups", "HEAD /cups"):
            response = response_to(server, request, Authorization=header)
            assert response.status == 401 and "sesam" not in response.reason
    response = response_to(server, "POST /cups", bytes(3 << 20))
    assert response.status == 401
    assert response.headers.get_all("WWW-Authenticate") == [
        'Basic realm="pabal"',
        'Bearer realm="pabal"',
    ]
    assert "wrong token or password from 127.0.0.1" in caplog.text and "sesam" not in caplog.text
    assert cups(server, http_token="sesame\n") == 3
    assert cups(server, http_username="ann", http_password="p@ss:wört") == 3
    in_latin_1 = "basic YW5uOnBAc3M6d/ZydA=="
    assert response_to(server, Authorization=in_latin_1).status == 200


def test_a_login_counts_for_one_request_only(serve: Serve) -> None:
    with closing(HTTPConnection("127.0.0.1", serve(http_token="sesame").port)) as connection:
        for headers, status in (({"Authorization": "Bearer sesame"}, 200), ({}, 401)):
            connection.request("GET", "/cups", headers=headers)
            with connection.getresponse() as response:
                assert response.read() and response.status == status


def test_a_login_admits_any_host_name_but_no_web_page(serve: Serve) -> None:
    server, login = serve(http_token="sesame"), {"Authorization": "Bearer sesame"}
    assert response_to(server, Host="registry.test", **login).status == 200
    assert response_to(server, "POST /cups", Origin="http://page.test", **login).status == 403
    with HttpServer(ROUTES, allowed_hosts=["a.test"], settings={"http_token": "sesame"}) as strict:
        assert response_to(strict, Host="b.test", **login).status == 403


def test_changed_files_of_logins_apply_at_once(serve: Serve, tmp_path: Path) -> None:
    (tokens := tmp_path / "tokens").write_bytes(b"\xef\xbb\xbfold\r\n# next year\r\nnew \r\n")
    (passwords := tmp_path / "passwords").write_text("ann=tea\r\nbob: a#b=c \r\n", "utf-8-sig")
    server = serve(http_token_file=tokens, http_password_file=passwords)
    assert cups(server, http_token="old") == cups(server, http_token="new") == 3
    assert cups(server, http_username="bob", http_password="a#b=c") == 3
    assert cups(server, http_password_file=passwords) == 3
    client = HttpClient(checked({"http_token_file": tokens}))
    tokens.write_text("new")
    assert client.request("GET", f"{server.url}/cups", timeout=60) == (200, 3)
    with pytest.raises(AccessError, match="token or password is wrong"):
        cups(server, http_token="old")
    for spoil in (lambda: tokens.write_text(""), tokens.unlink):
        spoil()
        assert response_to(server, Authorization="Bearer new").status == 503
        assert response_to(server, Authorization="Bearer ").status == 503


def test_a_token_may_come_from_a_pipe(serve: Serve) -> None:
    reading, writing = os.pipe()
    os.write(writing, b"sesame\n")
    os.close(writing)
    server = serve(http_token_file=f"/dev/fd/{reading}")
    os.close(reading)
    assert cups(server, http_token="sesame") == 3


@pytest.mark.parametrize(
    ("given", "content", "message"),
    [
        ({"http_token": ""}, "", "http_token is empty"),
        ({"http_token": "s3cr3t\nmore"}, "", "one word"),
        ({"http_token": "${env:TOKEN}"}, "", "is a reference"),
        ({"http_token": b"s3cr3t"}, "", "must be a str"),
        ({"http_tokn": "s3cr3t"}, "", r"did you mean http_token\?"),
        ({"http_token": "s3cr3t", "http_token_file": ...}, "a", "exclude each other"),
        ({"http_token_file": ...}, "# none\n", "has no token"),
        ({"http_token_file": ...}, "a\ns3cr3t b", "line 2 must be one word"),
        ({"http_token_file": "/missing/token"}, "", "cannot read http_token_file"),
        ({"http_password": "s3cr3t"}, "", "needs http_username"),
        ({"http_username": "ann"}, "", "needs http_password"),
        ({"http_username": "a:s3cr3t", "http_password": "b"}, "", "colon"),
        ({"http_username": "bob", "http_password_file": ...}, "ann=s3cr3t", "has no user bob"),
        ({"http_password_file": ...}, "s3cr3t", "USER=PASSWORD"),
        ({"http_password_file": ...}, r"ann=s3cr3t\u1", "backslash"),
        ({"http_password_file": ...}, "ann:$2y$05$s3cr3t", "hashed"),
        ({"http_password_file": ...}, "ann: MD5:s3cr3t,admin", "hashed"),
        ({"http_key_file": ...}, "", "needs http_certificate_file"),
        ({"http_ca_file": ...}, "", "no effect"),
        ({"http_client_auth": "required"}, "", "needs http_certificate_file and http_ca_file"),
        ({"http_min_tls_version": "TLSv1.3"}, "", "needs http_certificate_file"),
        ({"http_certificate_file": ...}, "0s3cr3t", "not a PEM file"),
        ({"http_certificate_file": ...}, "-----BEGIN s3cr3t", "damaged"),
        ({"http_certificate_file": "-----BEGIN s3cr3t"}, "", "path of a file"),
    ],
)
def test_a_setting_that_cannot_protect_is_refused(
    serve: Serve, tmp_path: Path, given: dict[str, object], content: str, message: str
) -> None:
    (file := tmp_path / "file").write_text(content)
    with pytest.raises((TypeError, ValueError), match=message) as caught:
        serve(**{name: file if value is ... else value for name, value in given.items()})
    assert "s3cr3t" not in str(caught.value).replace(str(file), "")


def test_the_environment_completes_the_settings(monkeypatch: pytest.MonkeyPatch) -> None:
    monkeypatch.setenv("PABAL_HTTP_TOKEN", "sesame")
    monkeypatch.setenv("PABAL_HTTP_PORT", "tcp://10.0.0.1:80")
    assert of_server({}) == {"http_token": "sesame"}
    assert of_server({"http_token_file": "tokens"}) == {"http_token_file": "tokens"}
    monkeypatch.setenv("PABAL_HTTP_TOKEN", "")
    with pytest.raises(ValueError, match="PABAL_HTTP_TOKEN is empty"):
        of_server({})
    monkeypatch.delenv("PABAL_HTTP_TOKEN")
    monkeypatch.setenv("PABAL_HTTP_TOKENS", "sesame")
    with pytest.raises(ValueError, match=r"did you mean PABAL_HTTP_TOKEN\?"):
        of_server({})


def test_a_client_verifies_the_server(
    serve: Serve, ca: CertificateAuthority, certificate: Path, tmp_path: Path
) -> None:
    server = serve(http_certificate_file=certificate)
    assert server.url.startswith("https://")
    client = pickle.loads(pickle.dumps(HttpClient(checked({"http_ca_file": ca.certificate}))))
    assert client.request("GET", f"{server.url}/cups", timeout=60) == (200, 3)
    elsewhere = serve(http_certificate_file=ca.issue(tmp_path / "other.pem", "b", ["b.test"]))
    for wrong, given in ((server, {}), (elsewhere, {"http_ca_file": ca.certificate})):
        with pytest.raises(AccessError, match="certificate is not trusted"):
            cups(wrong, **given)
    with pytest.raises(AccessError, match="has no TLS"):
        cups(serve(), http_ca_file=ca.certificate, http_token="sesame")
    assert "write https://" in response_to(server).reason


def test_a_server_verifies_its_clients(
    serve: Serve, ca: CertificateAuthority, certificate: Path, tmp_path: Path
) -> None:
    trust = {"http_ca_file": ca.certificate}
    server = serve(http_certificate_file=certificate, http_client_auth="required", **trust)
    assert cups(server, http_certificate_file=ca.issue(tmp_path / "ann.pem", "ann"), **trust) == 3
    foreign = CertificateAuthority(tmp_path, "foreign").issue(tmp_path / "bob.pem", "bob")
    for own in (None, foreign):
        with pytest.raises(AccessError, match="refuses the TLS handshake"):
            cups(server, http_certificate_file=own, **trust)
    assert response_to(server).status == 400


def test_tls_12_can_be_refused(serve: Serve, ca: CertificateAuthority, certificate: Path) -> None:
    context = ssl.SSLContext(ssl.PROTOCOL_TLS_CLIENT)
    context.load_verify_locations(ca.certificate)
    context.maximum_version = ssl.TLSVersion.TLSv1_2
    client = HttpClient({}, context)
    url = serve(http_certificate_file=certificate).url
    assert client.request("GET", f"{url}/cups", timeout=60) == (200, 3)
    url = serve(http_certificate_file=certificate, http_min_tls_version="TLSv1.3").url
    with pytest.raises(AccessError, match="PROTOCOL_VERSION"):
        client.request("GET", f"{url}/cups", timeout=60)


def test_renewed_files_are_served_once_they_are_usable(
    serve: Serve, ca: CertificateAuthority, certificate: Path, caplog: pytest.LogCaptureFixture
) -> None:
    files = [certificate.with_name(name) for name in ("tls.key", "tls.crt")]

    def renew(name: str, *hosts: str, **options: float) -> None:
        texts = halves(ca.issue(certificate, name, hosts, **options))
        for file, text in zip(files, texts, strict=True):
            file.write_text(text, "utf-8-sig", newline="\r\n")

    renew("first", *LOOPBACK)
    server = serve(http_key_file=files[0], http_certificate_file=files[1])
    key, chain = halves(ca.issue(certificate, "second", [*LOOPBACK, "more.test"]))
    files[1].write_text(chain)
    assert served_name(server, ca) == served_name(server, ca) == "first"
    assert caplog.text.count("does not belong to it; the earlier files stay in use") == 1
    files[0].write_text(key)
    assert served_name(server, ca) == "second"
    for spoil, problem in (
        (lambda: renew("elsewhere", "more.test"), "lacks 127.0.0.1, localhost"),
        (lambda: renew("old", *LOOPBACK, "more.test", expires=1e9), "has expired"),
        (files[0].unlink, "cannot read http_key_file"),
    ):
        spoil()
        assert served_name(server, ca) == "second" and problem in caplog.text


def test_a_client_follows_its_renewed_authorities(
    serve: Serve, ca: CertificateAuthority, certificate: Path, tmp_path: Path
) -> None:
    trusted = CertificateAuthority(tmp_path, "former").certificate
    client = HttpClient(checked({"http_ca_file": trusted}))
    url = f"{serve(http_certificate_file=certificate).url}/cups"
    trusted.write_text(f"{trusted.read_text()}# Zoë's\n{ca.certificate.read_text()}", "utf-8")
    assert client.request("GET", url, timeout=60) == (200, 3)


def test_a_stalled_handshake_holds_up_nothing(
    serve: Serve, ca: CertificateAuthority, certificate: Path
) -> None:
    server = serve(http_certificate_file=certificate)
    address = ("127.0.0.1", server.port)
    with socket.create_connection(address) as silent, socket.create_connection(address) as slow:
        slow.sendall(b"\x16\x03")
        assert cups(server, http_ca_file=ca.certificate) == 3
        server.close()
        assert silent.recv(1) == b""


def test_a_response_stays_encrypted_while_the_server_closes(
    ca: CertificateAuthority, certificate: Path
) -> None:
    entered, may_answer = threading.Event(), threading.Event()
    route = Route("GET", "/cups", lambda _: entered.set() or may_answer.wait(60))
    settings = checked({"http_certificate_file": certificate})
    with HttpServer([route], settings=settings) as server, ThreadPoolExecutor(2) as pool:
        with socket.create_connection(("127.0.0.1", server.port), 60) as idle:
            answer = pool.submit(cups, server, http_ca_file=ca.certificate)
            assert entered.wait(60)
            pool.submit(server.close)
            assert idle.recv(1) == b""
        may_answer.set()
        assert answer.result() is True


@pytest.mark.parametrize("is_loopback", [True, False])
@pytest.mark.parametrize("uses_cluster_login", [True, False])
def test_a_port_needs_a_login_on_a_network_or_with_a_login_at_the_cluster(
    is_loopback: bool,
    uses_cluster_login: bool,
    ca: CertificateAuthority,
    certificate: Path,
    monkeypatch: pytest.MonkeyPatch,
) -> None:
    def starts(**given: Any) -> bool:
        try:
            HttpServer(
                ROUTES, settings=checked(given), uses_cluster_login=uses_cluster_login
            ).close()
        except ValueError as error:
            assert "needs a login" in str(error) and "--http-open" in str(error)
            return False
        return True

    monkeypatch.setattr(server_module, "is_loopback", lambda _: is_loopback)
    tls = {"http_certificate_file": certificate}
    for no_login in ({}, tls, {"http_open": False}, {"http_open": "false"}):
        assert starts(**no_login) == (is_loopback and not uses_cluster_login)
    assert starts(http_open=True) and starts(http_open="true") and starts(http_token="sesame")
    assert starts(**tls, http_client_auth="required", http_ca_file=ca.certificate)
    monitoring_server([], "127.0.0.1", 0).close()


def test_an_open_port_still_demands_the_login_that_it_is_given(serve: Serve) -> None:
    assert response_to(serve(http_open=True, http_token="sesame")).status == 401


def test_a_login_that_crosses_a_network_without_tls_gets_a_warning(
    serve: Serve,
    certificate: Path,
    caplog: pytest.LogCaptureFixture,
    monkeypatch: pytest.MonkeyPatch,
) -> None:
    serve(http_token="sesame")
    monkeypatch.setattr(server_module, "is_loopback", lambda _: False)
    serve(http_token="sesame", http_certificate_file=certificate)
    serve(http_open=True)
    assert caplog.messages == []
    serve(http_token="sesame")
    assert [text.split()[3] for text in caplog.messages] == ["TLS,"]


def test_probes_need_no_login_and_get_no_error_texts() -> None:
    health = Response({"status": "unhealthy", "message": "a record"}, 503)
    routes = [*ROUTES, Route("GET", "/health", lambda _: health)]
    with HttpServer(routes, settings={"http_token": "sesame"}) as server:
        response = response_to(server, "GET /health")
        assert (response.status, response.reason) == (503, '{"status": "unhealthy"}')
        assert "record" in response_to(server, "GET /health", Authorization="Bearer sesame").reason
        assert response_to(server, "GET /health", Host="rebound.test").status == 403
        for request in ("POST /health", "GET /health/../cups", "GET /cups?/health"):
            assert response_to(server, request).status == 401


def test_the_port_for_metrics_shows_no_errors() -> None:
    def fail(_: object) -> None:
        raise HttpError(503, "a record")

    health = Response({"status": "unhealthy", "message": "a record"}, 503)
    routes = [*ROUTES, Route("GET", "/health", lambda _: health), Route("GET", "/metrics", fail)]
    with monitoring_server(routes, "127.0.0.1", 0) as server:
        assert response_to(server, "GET /cups").status == 404
        assert response_to(server, "GET /health", Host="rebound.test").status == 403
        for path in ("/health", "/metrics"):
            response = response_to(server, f"GET {path}")
            assert response.status == 503 and "record" not in response.reason


def test_a_response_is_bounded() -> None:
    with (
        HttpServer([Route("GET", "/", lambda _: "x" * 100)]) as server,
        pytest.raises(ConnectionError, match="larger than 50 bytes"),
    ):
        HttpClient({}).request("GET", f"{server.url}/", timeout=60, max_bytes=50)


def test_javas_properties_are_translated() -> None:
    properties = {
        "listeners": "https://:8443",
        "authentication.method": "BASIC",
        "http.password.file": "passwords",
        "ssl.keystore.location": "host.pem",
        "ssl.keystore.type": "PEM",
        "ssl.truststore.location": "ca.pem",
        "ssl.client.authentication": "REQUIRED",
        "ssl.enabled.protocols": "TLSv1.3",
    }
    assert server_settings(properties, "ssl.", {"http_password_file": "others"}) == {
        "http_password_file": "others",
        "http_certificate_file": "host.pem",
        "http_ca_file": "ca.pem",
        "http_client_auth": "required",
        "http_min_tls_version": "TLSv1.3",
    }


@pytest.mark.parametrize(
    "line",
    [
        "listeners=https://:8443",
        "authentication.method=BASIC",
        "authentication.method=BEARER",
        "authentication.roles=admin",
        "rest.extension.classes=com.shop.Guard",
        "schema.registry.resource.extension.class=com.shop.Guard",
        "ssl.cipher.suites=TLS_AES_256_GCM_SHA384",
        "ssl.client.auth=always",
        "ssl.enabled.protocols=TLSv1.1",
    ],
)
def test_a_property_that_is_not_honoured_is_named(line: str) -> None:
    name, _, value = line.partition("=")
    with pytest.raises(ValueError, match=name):
        server_settings({name: value}, "ssl.", {})
