"""``pabal backup`` and ``pabal restore``."""

import json

import pytest

from pabal._cli.cli import main
from python.admin.backups.contents import values


def test_a_deleted_topic_returns_from_an_earlier_backup(shop, folder, capsys, monkeypatch):
    def run(line, status=0):
        ended = main([str(folder) if word == "PATH" else word for word in line.split()])
        output = capsys.readouterr()
        assert ended == status, output.err
        return output.out + output.err

    monkeypatch.setenv("PABAL_BOOTSTRAP_SERVER", shop.bootstrap_servers)
    assert "no topic of the cluster matches ordres" in run("backup PATH --topics ordres", 1)
    assert "problem: no topic" in run("backup PATH --topics orders,mails", 3)
    shop.delete_topic("orders")
    assert json.loads(run("backup create PATH --json"))["number"] == 2
    assert [line.split()[2] for line in run("backup list PATH").splitlines()[1:]] == ["1", "0"]
    assert "restore number 1" in run("restore PATH --topics orders", 1)
    assert "has no group biling" in run("restore PATH --groups biling", 1)
    assert "until must be a time" in run("restore PATH --until 7", 1)
    assert "1 topic" in run("restore PATH --topics orders --number 1", 3)
    assert values(shop, "orders") == [b"tea", b"rice", b"soup"]
    assert "say which backups stay" in run("backup prune PATH", 1)
    with pytest.raises(SystemExit):
        run("backup prune PATH --older-than 3 --force")
    assert "with its unit" in capsys.readouterr().err
    assert "any topic of backup 1 (orders)" in run("backup prune PATH --keep 1", 1)
    assert run("backup prune PATH --keep 1 --force") == "deleted 1 backup, up to number 1\n"
    assert run("backup verify PATH") == "1 backup is intact\n"
