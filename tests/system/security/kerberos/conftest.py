from contextlib import ExitStack

import pytest

from support.kdc import Realm
from system.security.kerberos.listener import serving_kerberos


@pytest.fixture
def realm(tmp_path):
    with Realm(tmp_path / "realm") as started:
        yield started


@pytest.fixture
def serve(realm, tmp_path):
    """Starts a server whose listener CLIENT offers GSSAPI, with further settings."""
    with ExitStack() as stack:
        yield lambda *given: stack.enter_context(serving_kerberos(realm, tmp_path, *given))


@pytest.fixture
def server(serve):
    return serve()
