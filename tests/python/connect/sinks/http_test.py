"""HttpSink against a service on loopback."""

from __future__ import annotations

from collections.abc import AsyncIterator
from typing import Any

import pytest
from aiohttp import web
from aiohttp.test_utils import RawTestServer

from pabal.connect import ConfigError, Context
from pabal.connect._sinks.http import HttpSink
from pabal.connect._transforms import ConnectRecord
from python.connect.sinks.targets import record


class Service:
    """Gives the planned answers to a body, and then accepts it."""

    def __init__(self) -> None:
        self.server = RawTestServer(self._answer, host="127.0.0.1")
        self.planned: dict[bytes, list[int]] = {}  # 0 drops the connection.
        self.requests: list[web.BaseRequest] = []
        self.accepted: list[bytes] = []
        self.rejected: dict[int, str] = {}
        self.pauses: list[float] = []
        self.context = Context(reject=lambda one, why: self.rejected.update({one.offset: why}))

    async def _answer(self, request: web.BaseRequest) -> web.Response:
        self.requests.append(request)
        body = await request.read()
        status = (self.planned.get(body) or [200]).pop(0)
        if status == 200:
            self.accepted.append(body)
        if status == 0:
            request.transport.close()
        headers = {"Retry-After": "900"} if status == 429 else {"Location": "/elsewhere"}
        return web.Response(status=status or 500, text="no such tea", headers=headers)

    async def _note_pause(self, seconds: float) -> bool:
        self.pauses.append(seconds)
        return True

    async def send(self, *records: ConnectRecord, path: str = "/s3cr3t", **settings: Any) -> None:
        sink = HttpSink(f"http://127.0.0.1:{self.server.port}{path}", **settings)
        sink.context = self.context
        if not self.context.stopping.is_set():
            sink._pause = self._note_pause
        await sink.open()
        try:
            await sink.write(records)
        finally:
            await sink.close()


@pytest.fixture
async def service() -> AsyncIterator[Service]:
    service = Service()
    async with service.server:
        yield service


def at(offset: int, value: object, key: object = None) -> ConnectRecord:
    return record(value, key).replace(partition=0, offset=offset)


async def test_a_retry_has_the_same_key_and_keeps_the_order(service: Service) -> None:
    service.planned[b"b"] = [503, 0, 429]
    await service.send(at(0, "a"), at(1, "b"), at(1, "c"), headers={"Authorization": "Bearer t"})
    assert service.accepted == [b"a", b"b", b"c"]
    keys = [request.headers["Idempotency-Key"] for request in service.requests]
    assert keys == ["orders-0-0", *["orders-0-1"] * 4, "orders-0-1.1"]
    assert service.pauses == [0.1, 0.2, 900]
    assert service.requests[0].headers["Authorization"] == "Bearer t"
    assert service.requests[0].content_type == "application/json"


async def test_one_refused_record_of_a_thousand_repeats_no_other(service: Service) -> None:
    service.planned[b"617"] = [422]
    await service.send(*(at(number, number) for number in range(1000)))
    assert list(map(int, service.accepted)) == [number for number in range(1000) if number != 617]
    assert list(service.rejected) == [617]
    assert "422" in service.rejected[617] and service.rejected[617].endswith("no such tea")


@pytest.mark.parametrize(
    ("status", "error"),
    [(401, ConfigError), (307, ConfigError), (500, ConnectionError), (0, ConnectionError)],
)
async def test_trouble_with_the_service_rejects_nothing(
    service: Service, status: int, error: type[Exception]
) -> None:
    service.planned[b"a"] = [status] * 10
    with pytest.raises(error, match="127.0.0.1") as raised:
        await service.send(at(0, "a"), at(1, "b"))
    assert "s3cr3t" not in str(raised.value)
    assert (service.accepted, service.rejected) == ([], {})


async def test_stopping_ends_a_long_pause(service: Service) -> None:
    service.planned[b"a"] = [429]
    service.context.stopping.set()
    with pytest.raises(ConnectionError, match="429"):
        await service.send(at(0, "a"))


async def test_keys_stay_one_part_of_the_path(service: Service) -> None:
    service.planned[b""] = [404]
    records = at(0, "a", "../x?y#z"), at(1, None, "ann"), at(2, "b", ".."), at(3, "c")
    await service.send(*records, path="/{topic}/{key}", method="PUT")
    assert [(request.method, request.raw_path) for request in service.requests] == [
        ("PUT", "/orders/..%2Fx%3Fy%23z"),
        ("DELETE", "/orders/ann"),
    ]
    assert list(service.rejected) == [2, 3]


@pytest.mark.parametrize("url", ["127.0.0.1/x", "http://", "http://127.0.0.1:x", "http://{key}/"])
def test_invalid_urls_are_refused(url: str) -> None:
    with pytest.raises(ConfigError, match="invalid url"):
        HttpSink(url).check()


async def test_a_conflict_with_the_own_first_request_is_tried_again(service: Service) -> None:
    service.planned = {b"a": [0, 409], b"b": [409]}
    await service.send(at(0, "a"), at(1, "b"))
    assert (service.accepted, list(service.rejected)) == ([b"a"], [1])


async def test_the_proxy_of_the_environment_is_used(
    service: Service, monkeypatch: pytest.MonkeyPatch
) -> None:
    monkeypatch.setenv("http_proxy", f"http://127.0.0.1:{service.server.port}")
    monkeypatch.setenv("no_proxy", "")
    monkeypatch.setattr("pabal.connect._sinks.http._is_loopback", lambda _: False)
    await service.send(at(0, "a"))
    assert service.requests[0].raw_path.startswith("http://")
