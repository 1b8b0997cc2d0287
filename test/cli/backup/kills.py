"""Copies one replicated cluster to another, through S3 or with a mirror, while commands and leaders are killed and the store fails."""
import random
import signal
import time

from support import SMALL, backup, consumed, dohle, running, unchanged_part

# isort: split
from batches import Batch, split
from dohle import find_files, segment_bytes, until
from nodes import Cluster, wait_for
from s3_mock import S3Mock

PARTITIONS = 3
SETTINGS = {"broker.session.timeout.ms": 2000, "broker.heartbeat.interval.ms": 200}


def await_leader(cluster, topic, partition=0):
    """A partition has no leader while a stall has expired the sessions of its in-sync replicas."""
    return wait_for("a leader", lambda: [cluster[each["LeaderId"]] for each in cluster.partitions(topic)
                                         if each["PartitionIndex"] == partition and each["LeaderId"] >= 0])[0]


def disturb(rng, command, cluster, store, victim):
    """Starts the command, and strikes shortly after a random request to the store. Returns its exit status and output."""
    for operation in ("PutObject", "GetObject", "ListObjects"):
        store.inject(operation, *rng.choices(["", "", "", "503", "reset"], k=2))
    moment = len(store.requests) + rng.randrange(1, 12)
    with running(*command, "-b", cluster.bootstrap) as process:
        if victim == "leader" and command[0] == "restore":
            until(lambda: process.poll() is not None or any(each["Topic"] == "t" for each in cluster.partitions()), "the topic")
        while len(store.requests) < (moment if victim != "leader" else 0) and process.poll() is None:
            time.sleep(0.001)
        time.sleep(rng.random() ** 3 * 0.5)
        if victim == "leader":
            leader = await_leader(cluster, "t", rng.randrange(PARTITIONS))
            leader.kill()
            leader.start()
        else:
            process.send_signal(victim)
        output = process.communicate(timeout=300)[0]
    assert process.returncode in (0, 1) or (victim != "leader" and process.returncode == -victim), output
    return process.returncode, output


def read(cluster):
    """From the files, once both replicas have the same."""
    def agreed():
        one, other = ([segment_bytes(node.directory / f"t-{index}") for index in range(PARTITIONS)] for node in cluster.brokers)
        return one == other and one
    return [[unchanged_part(Batch(each)) for each in split(data)] for data in until(agreed, "equal replicas")]


def run(seed, kills, leader_kills):
    rng = random.Random(seed)
    victims = rng.choices([signal.SIGKILL, signal.SIGKILL, signal.SIGTERM], k=kills) + ["leader"] * leader_kills
    rng.shuffle(victims)
    with S3Mock() as store:
        archive = ("s3://bucket/a/b", "--s3-endpoint", store.url)
        store.page_size, store.denied, seen = 3, {"DeleteObject"}, {}
        with Cluster(controllers=["dohle"], brokers=["dohle"] * 2, settings=SETTINGS) as source:
            source.start()
            source.create_topic("t", PARTITIONS, 2)
            for victim in victims:
                lines = "".join(f"{rng.random()}:{rng.randbytes(40).hex()}\n" for _ in range(300))
                source.kcat("-P", "-t", "t", "-K:", "-X", "enable.idempotence=true", "-X", "batch.num.messages=20", data=lines.encode())
                status, output = disturb(rng, ("backup", "create", *archive, "--rate", 100000), source, store, victim)
                assert (status == 0 or victim != "leader") and "again from its start" not in output, output
                with store.lock:
                    assert seen.items() <= store.objects.items(), "an object was changed"
                    seen = dict(store.objects)
                source.wait_in_sync("t")
            backup(archive[0], source.any_broker(), *archive[1:])
            expected = read(source)
        assert sum(each[-1][1] + 1 for each in expected) == 300 * len(victims)
        assert f"records {300 * len(victims):,} " in dohle("backup", "verify", *archive)
        with Cluster(controllers=["dohle"], brokers=["dohle"] * 2, settings=SETTINGS) as target:
            target.start()
            for victim in sorted(victims, key=lambda each: each == "leader")[:kills + 1]:
                status, output = disturb(rng, ("restore", *archive, "--yes", "--rate", 20000 * len(victims)), target, store, victim)
                assert status != 1 or "overwrites nothing" in output, output  # An earlier attempt may have finished.
            assert read(target) == expected


def run_mirror(seed, kills, leader_kills):
    """Two mirrors run at once, and the second is never killed."""
    rng = random.Random(seed)
    settings = {**SMALL, "offsets.topic.replication.factor": 2, "transaction.state.log.replication.factor": 2, "transaction.state.log.min.isr": 1,
                **(SETTINGS if leader_kills else {})}
    source, target = (Cluster(controllers=["dohle"], brokers=["dohle"] * 2, settings=settings) for _ in range(2))
    victims = rng.choices([signal.SIGKILL, signal.SIGKILL, signal.SIGTERM], k=kills) + [source, target] * leader_kills
    rng.shuffle(victims)
    with source, target:
        source.start()
        target.start()
        source.create_topic("t", PARTITIONS, 2)
        clusters = ("--from", source.bootstrap, "-b", target.bootstrap)
        dohle("mirror", "run", *clusters, "--once")
        with running("mirror", "run", *clusters, "--rate", 20000) as survivor:
            for victim in victims:
                lines = "".join(f"{rng.random()}:{rng.randbytes(40).hex()}\n" for _ in range(300))
                producer = "transactional.id=kills" if leader_kills and rng.random() < 0.5 else "enable.idempotence=true"
                source.kcat("-P", "-t", "t", "-K:", "-X", producer, "-X", "batch.num.messages=20", data=lines.encode())
                with running("mirror", "run", *clusters, "--rate", 100000, "--once") as process:
                    time.sleep(rng.random() * 0.3)
                    if victim in (source, target):
                        leader = await_leader(victim, "t", rng.randrange(PARTITIONS))
                        leader.kill()
                        leader.start()
                        victim.wait_in_sync()
                    else:
                        process.send_signal(victim)
                    output = process.communicate(timeout=300)[0]
                assert process.returncode == 0 or -process.returncode == victim, output
            dohle("mirror", "promote", *clusters, "--yes")
            assert survivor.poll() is None, survivor.stdout.read()
        expected = read(source)
        assert sum(each[-1][1] + 1 for each in expected) >= 300 * len(victims) and read(target) == expected


def run_backlog(seed, _, leader_kills):
    """Without a rate limit, a mirror has requests in flight on both sides when a leader dies."""
    rng = random.Random(seed)
    source, target = (Cluster(controllers=["dohle"], brokers=["dohle"] * 2, settings={**SMALL, **SETTINGS, "offsets.topic.replication.factor": 2}) for _ in range(2))

    def copied():
        return sum(path.stat().st_size for path in find_files(target.brokers[0].directory, "t-*/*.log"))
    with source, target:
        source.start()
        target.start()
        source.create_topic("t", PARTITIONS, 2)
        for victim in ([source, target] * leader_kills)[seed % 2:][:leader_kills]:
            source.kcat("-P", "-t", "t", "-K:", "-X", "enable.idempotence=true", data=b"".join(b"%f:%s\n" % (rng.random(), b"%05d" % i * 2000) for i in range(4000)))
            leader, moment = rng.choice(victim.brokers), copied() + rng.randrange(1, 10 << 20)
            with running("mirror", "run", "--from", source.bootstrap, "-b", target.bootstrap, "--once") as process:
                while copied() < moment and process.poll() is None:
                    time.sleep(0.001)
                leader.kill()
                leader.start()
                output = process.communicate(timeout=300)[0]
            assert process.returncode == 0, output
            victim.wait_in_sync()
            victim.restore_preferred_leaders()
        expected, found = ([consumed(cluster.any_broker(), "t", index) for index in range(PARTITIONS)] for cluster in (source, target))
        assert found == expected and sum(map(len, found)) == 4000 * leader_kills


def soak(test, seed):
    def case():
        test(seed, 12, 3)
    case.__name__ = f"kills.{test.__name__}[{seed}]"
    return case
