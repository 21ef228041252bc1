"""The example of `Application` defines a test, which doctest alone would never call."""

import doctest

from pabal.cluster._faults import Application


def test_the_example_passes(pabal_cluster, pabal_application):
    names = {}
    exec(doctest.script_from_examples(Application.__doc__), names)
    names["test_it_gets_the_address"](pabal_cluster, pabal_application)
