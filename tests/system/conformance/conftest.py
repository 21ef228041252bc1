import pytest

from support.server_processes import Servers


@pytest.fixture
def servers(tmp_path):
    with Servers(tmp_path) as made:
        yield made
