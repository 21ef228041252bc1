"""A request with a field that no version has is refused before it is sent."""

import pytest

import pabal
from pabal._client.requests.sending import Api, send
from pabal._protocol.record_codec import encode
from pabal._protocol.record_layouts import APIS
from pabal.admin._admin import client_of


def test_a_misspelled_dry_run_creates_no_topic():
    api = Api("CreateTopics", "creating topics", "0.10")
    topic = {"name": "dry", "numPartitions": 1, "replicationFactor": 1}
    with pabal.Cluster() as cluster, cluster.admin() as admin:
        with pytest.raises(
            ValueError, match=r"CreateTopicsRequest has no field 'validate_only'; .* validateOnly"
        ):
            send(client_of(admin), api, {"topics": [topic], "validate_only": True})
        assert "dry" not in admin.list_topics()


def misspelled_messages(fields):
    """Yields a message for each struct at any depth, with an unknown field in that struct."""
    yield {"misspelled": 1}
    for field in fields:
        if field.type == "struct":
            for inner in misspelled_messages(field.fields):
                yield {field.name: [{}, inner] if field.array else inner}


def test_each_struct_refuses_an_unknown_field_even_in_a_version_without_that_struct():
    for _, request, _ in APIS.values():
        for message in misspelled_messages(request.fields):
            for version in (request.low, request.high):
                with pytest.raises(ValueError, match="has no field 'misspelled'"):
                    encode(request, version, message)


def test_a_field_of_another_version_is_left_out():
    _, request, _ = APIS["FindCoordinator"]
    assert encode(request, 0, {"key": "a", "coordinatorKeys": ["a"]}) == b"\0\1a"
