"""Generated topologies. Kafka visits subtopologies in the hash order of their ids, and finds the largest input only if each comes after its
writers. It gets that order; Dohle gets other ids and shuffled lists, and must create the same topics."""
import random

import topic_calls
from dohle import until

SOURCES = {"one": 1, "two": 2, "four": 4}
MISSING_INTERNAL_TOPICS = 3


def generate(group, seed):
    chance, parts = random.Random(seed), []
    for index in range(chance.randint(3, 7)):
        inputs = [{"Name": f"{group}-r{index}.{i}", "Partitions": 3 * (chance.random() < 0.1)} for i in range(chance.randint(0, 2) if index > 1 else 0)]
        for topic in inputs:
            chance.choice(parts)["RepartitionSinkTopics"].append(topic["Name"])
        sources = [chance.choice(sorted(SOURCES))] if not inputs or chance.random() < 0.3 else []
        joined = {"SourceTopics": list(range(len(sources))), "RepartitionSourceTopics": list(range(len(inputs)))}
        parts.append({"SubtopologyId": str(index), "SourceTopics": sources, "RepartitionSourceTopics": inputs, "RepartitionSinkTopics": [],
                      "StateChangelogTopics": [{"Name": f"{group}-c{index}"}] * (chance.random() < 0.3),
                      "CopartitionGroups": [joined] * (chance.random() < 0.5)})
    return parts


def shuffle(parts, seed):
    chance = random.Random(seed)
    for part, number in zip(parts, chance.sample(range(30), len(parts)), strict=True):
        part["SubtopologyId"] = str(number)
        chance.shuffle(part["RepartitionSinkTopics"])
        chance.shuffle(part["RepartitionSourceTopics"])  # A copartition group has all of them.
    chance.shuffle(parts)


def create_sources(server):
    for name, count in SOURCES.items():
        server.client.ask(*topic_calls.create(name, count))
    server.client.await_coordinators()


def outcome(server, seed, shuffled):
    """The statuses, the number of tasks and the internal topics, once none is being created. The group is deleted."""
    group = f"topology{seed}"
    parts = generate(group, seed)
    if shuffled:
        shuffle(parts, seed)

    def settled():
        response = server.ask("StreamsGroupHeartbeat", 1, GroupId=group, MemberId="m", RebalanceTimeoutMs=60000, ProcessId="p",
                              Topology={"Subtopologies": parts}, ActiveTasks=[], StandbyTasks=[], WarmupTasks=[])
        assert response["ErrorCode"] == 0, response
        return all(status["StatusCode"] != MISSING_INTERNAL_TOPICS for status in response["Status"]) and response
    response = until(settled, f"the topics of {group}")
    topics = {topic["Name"]: len(topic["Partitions"]) for topic in server.ask("Metadata", 12, Topics=None)["Topics"] if topic["Name"].startswith(f"{group}-")}
    server.ask("StreamsGroupHeartbeat", 1, GroupId=group, MemberId="m", MemberEpoch=-1)
    assert server.ask("DeleteGroups", 2, GroupsNames=[group])["Results"][0]["ErrorCode"] == 0
    return [status["StatusCode"] for status in response["Status"]], sum(len(ids["Partitions"]) for ids in response["ActiveTasks"]), topics
