"""What a learner can see without writing code, on a new topic with three brokers."""


def a_rebalance(learner):
    learner.click("Add a partition")
    learner.sees("2 partitions")
    learner.click("Add a consumer to readers")
    learner.sees("Rebalance in readers: consumer 1 has partitions 0 and 1")
    learner.click("Add a consumer to readers")
    shares = learner.sees(r"consumer 1 has partition (\d); consumer 2 has partition (\d)")
    assert sorted(shares.groups()) == ["0", "1"]
    learner.click("Remove consumer 1")
    learner.sees("Rebalance in readers: consumer 2 has partitions 0 and 1")


def a_redelivery(learner):
    learner.click("0.2 s", within="per record")
    learner.click("Add a consumer to readers")
    for offset, key in enumerate(["ann", "bob", "cy", "dan", "eve", "민수"]):
        learner.send(key)
        learner.sees(f"have {key}: acknowledged at partition 0, offset {offset}")
    learner.sees("partition position commit lag 0 6 5 1")
    learner.click("Crash consumer 1")
    learner.sees("consumer 1 has crashed, with 1 record read but not committed")
    learner.click("Add a consumer to readers")
    learner.sees(r"Redelivery: consumer 2 gets 민수 again \(partition 0, offset 5\)")
    assert learner.text().count("Redelivery:") == 1


def a_failover(learner):
    old = learner.leader()
    learner.click(f"Kill broker {old}")
    learner.sees(rf"cluster\.broker\({old}\)\.kill\(\)")
    new = int(learner.sees(r"Broker (\d) now leads partition 0")[1])
    assert old != new == learner.leader()
    assert "does not answer" not in learner.text()
    learner.send("ann")
    learner.sees("All in-sync replicas have ann")
    learner.click(f"Start broker {old}")
    learner.sees(f"broker {old} Cut off Kill partition 0 follower ann 0")
    learner.sees(f"Broker {old} is in sync in partition 0")


def a_lost_record(learner):
    old = learner.leader()
    learner.click("1", within="acks")
    learner.send("ann", "Cut off its leader and send")
    learner.sees("The leader has ann: acknowledged at partition 0, offset 0")
    learner.sees("Lost: ann was acknowledged with acks=1")
    learner.sees(f"broker {old} cut off Reconnect Kill partition 0 not in sync ann 0")
    learner.click(f"Reconnect broker {old}")
    learner.sees(f"Broker {old} has dropped 1 record of partition 0")


EXPERIENCES = [a_rebalance, a_redelivery, a_failover, a_lost_record]
