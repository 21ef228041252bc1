"""A cluster whose topics can be compared with those of Apache Kafka."""

from unittest import mock

import pabal
from pabal.cluster._defaults import keeping_properties


def seven_day_cluster(*arguments, **options):
    """Only the retention is `like_kafka`. In `config`, it would not be described as a default."""

    def like_kafka(**given):
        return keeping_properties(**given | {"like_kafka": True})

    with mock.patch("pabal.cluster._local_backend.keeping_properties", like_kafka):
        return pabal.Cluster(*arguments, **options)
