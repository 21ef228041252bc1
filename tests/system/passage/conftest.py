"""These tests fetch six releases of Kafka and take an hour, so they have a target of their own."""

import os

import pytest


def pytest_runtest_setup():
    if not os.getenv("PABAL_PASSAGE"):
        pytest.skip("REPLACING KAFKA NOT TESTED: `make check-passage`")
