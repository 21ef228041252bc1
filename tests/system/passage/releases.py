"""Any release of Apache Kafka with KRaft, for nodes that each have a JVM of their own."""

from pathlib import Path

from support.kafka import DEPENDENCIES, VERSION, QuickKafka, install_jars


class Release(QuickKafka):
    """An installation of one release. Maven fetches it on first use."""

    def __init__(self, version=VERSION):
        self._version = version
        super().__init__()

    def java(self, log, level="info"):
        """Returns the command line up to the main class."""
        return self._command("384m", log, level)

    def _find_libs(self):
        if self._version == VERSION:
            return super()._find_libs()
        libs = Path.home() / ".cache" / "pabal" / f"kafka-{self._version}" / "libs"
        if not libs.exists():
            logging = [jar for jar in DEPENDENCIES if jar[1].startswith("log4j")]
            install_jars(libs, [("org.apache.kafka", "kafka_2.13", self._version), *logging])
        # Kafka 3 brings a second logging backend, whose classes are missing.
        for jar in libs.glob("slf4j-reload4j-*.jar"):
            jar.unlink(missing_ok=True)
        return libs

    def _logging_options(self, log, level):
        with_time = "-Dorg.apache.logging.log4j.simplelog.showdatetime=true"
        return [*super()._logging_options(log, level), with_time]
