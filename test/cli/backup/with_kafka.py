"""Apache Kafka is mirrored to Dohle, and backed up and restored into it. Then Kafka starts on the restored directory."""
from support import SMALL, Producer, accepted, backup, commit, committed, consumed, contents, dohle, mirror, new_archive, offset, restore, write

# isort: split
import kafka
import topic_calls
from dohle import Node, Skip
from topic_client import create


def kafka_is_a_source_and_takes_the_restored_logs_back():
    if reason := kafka.available():
        raise Skip(reason)
    archive = new_archive()
    with kafka.Kafka(settings=SMALL) as source, Node(SMALL) as standby:
        source.format()
        source.start()
        create(source, "t", configs={"max.message.bytes": 500000})
        source.wait_until_leading("t")
        for value in (b"deleted", b"a"):
            write(source, "t", value, value, compress="gzip")
        accepted(source, *topic_calls.delete_records("t", [0], 3))
        for topic, fields in (("untimed", {"first_ms": -1}), ("timed", {})):
            create(source, topic)
            source.wait_until_leading(topic)
            for value in (b"deleted", b"kept"):
                write(source, topic, value, **fields)
            accepted(source, *topic_calls.delete_records(topic, [0], 1))
        backup(archive, source)
        mirror("run", source, standby, "--once")
        producer = Producer(source, "p")
        for value in (b"committed", b"aborted"):
            producer.write("t", value)
            producer.end(value == b"committed")
        producer.write("t", b"open")
        commit(source, "g", "t", 4)
        point = backup(archive, source)
        assert (point["addedRecords"], point["warnings"]) == (3, ""), point
        expected = contents(source, "t")
        assert "new records 3 " in mirror("run", source, standby, "--once")
        assert (contents(standby, "t"), committed(standby, "g", "t")) == (expected, 4)
        dohle("mirror", "promote", "--without-source", "-b", standby.address, "--yes")
        write(standby, "t", b"new")
        assert consumed(standby, "t") == [(3, b"a"), (4, b"committed"), (10, b"new")]
        assert "Apache Kafka, which has no mirror topics" in mirror("demote", standby, source, "--yes", "--set-aside", new_archive(), status=1)
        assert "__dohle_mirror" not in dohle("group", "list", "-b", source.address)
        assert "all run Dohle" in restore(archive, source, "-t", "t", "--rename", "t=u", status=1)
    with Node(SMALL) as node:
        restore(archive, node)
        assert contents(node, "t")[:-1] == expected
        assert node.stop() == 0
        with kafka.Kafka(data=node.directory, settings=SMALL) as back:
            back.start()
            back.wait_until_leading("untimed")
            assert consumed(back, "untimed") == [(1, b"kept")]
            back.wait_until_leading("timed")
            assert offset(back, "timed", timestamp=-3) == 1, "the largest timestamp follows a gap"
            back.wait_until_leading("t")
            assert (offset(back, "t", 0, -2), committed(back, "g", "t")) == (3, 4)
            producer = Producer(back, "p")
            producer.write("t", b"new")
            producer.end(True)
            assert consumed(back, "t") == [(3, b"a"), (4, b"committed"), (10, b"new")]
