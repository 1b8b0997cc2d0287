#!/usr/bin/env python3
"""Share and streams groups under test/storage/powercut.

    powercut.py write DIR        accepts records and rejoins until it is killed; prints what the node confirms
    powercut.py check DIR ACKS   starts the node, and fails if it has lost any of that
"""
import os
import sys
from pathlib import Path

sys.path.insert(0, str(Path(__file__).resolve().parents[2] / "node/streams_groups"))
sys.path.insert(0, str(Path(__file__).resolve().parents[2] / "node/share"))
sys.path.insert(0, str(Path(__file__).resolve().parents[2] / "lib"))
import scenarios
from cases_test import join
from dohle import Node
from members import ACCEPT, SETTINGS, Client, Group, Member


class Retrying(Client):
    def request(self, api, version, values):
        return self.ask(api, version, values)


def open_groups(node):
    client = Retrying(node.port)
    client.ask("FindCoordinator", 3, {"Key": "t"})
    return Group(client, "t", {"share.auto.offset.reset": "earliest"}, start=None), client


def write(node):
    os.unlink(node.log.name)  # This process will be killed.
    node.start()
    group, client = open_groups(node)
    join(group)
    worker, stream = Member(group, "a"), scenarios.Member(client, "s", "a", [scenarios.reading("t")])
    while True:
        group.produce(3)
        ranges = worker.take()
        assert worker.ack(*((first, last, ACCEPT) for first, last, _ in ranges)) == 0
        os.write(1, b"finished %d\n" % (ranges[-1][1] + 1))
        os.write(1, b"epoch %d\n" % stream.beat(RackId=f"r{ranges[-1][1]}").epoch)


def check(node, acks):
    promised = {kind: int(number) for kind, number in map(str.split, Path(acks).read_text().splitlines())}
    if not promised:
        return
    with node:
        group, client = open_groups(node)
        end = client.fetch("t", 0)["HighWatermark"]
        assert promised["finished"] <= group.finished() <= end, (promised, group.finished(), end)
        if "epoch" in promised:
            (member,) = scenarios.describe(client, "s")["Members"]
            assert member["MemberEpoch"] >= promised["epoch"] and len(scenarios.tasks(member["Assignment"]["ActiveTasks"])) == 3, (promised, member)


if __name__ == "__main__":
    server = Node({**SETTINGS, **scenarios.SETTINGS}, data=sys.argv[2])
    if sys.argv[1] == "write":
        write(server)
    else:
        check(server, sys.argv[3])
