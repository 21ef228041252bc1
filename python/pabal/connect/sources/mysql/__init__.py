"""The source for MySQL and MariaDB."""

from pabal.connect.api import require

require("pymysql", "PyMySQL[rsa]")

from pabal.connect.sources.mysql.source import MysqlSource

__all__ = ["MysqlSource"]
