"""`dohle restore --accept-loss` restores what is intact, and lists the rest."""
import json
import shlex

import handmade
import pytest
from support import Producer, backup, batch, consumed, dohle, moment, restore, write

# isort: split
import manual
from topic_client import create


def lose(archive, directory, point):
    paths = list(archive.glob(f"{directory}/{point:012}-*"))
    assert paths
    for path in paths:
        path.unlink()


def accept(archive, node, *options):
    return json.loads(restore(archive, node, "--accept-loss", "--json", *options).partition("\n")[0])


def missing(archive, node, *options):
    return [(loss["partition"], loss["start"], loss["end"], loss["reason"]) for loss in accept(archive, node, *options)["missing"]]


def values(node, topic, partition=0):
    return [value for _, value in consumed(node, topic, partition)]


def take_points(archive, source, topic, count=3):
    create(source, topic)
    for turn in range(count):
        write(source, topic, b"%d" % turn)
        backup(archive, source, "-t", topic)


@pytest.mark.parametrize(("directory", "point"), [("data", 1), ("data", 2), ("data", 3), ("manifests", 2)])
def test_one_object_loses_only_its_records(archive, source, target, directory, point):
    topic = f"lost-{directory}-{point}"
    take_points(archive, source, topic)
    lose(archive, directory, point)
    assert "--accept-loss" in restore(archive, target, status=1)
    assert missing(archive, target) == [(0, point - 1, point, "damaged")]
    assert write(target, topic, b"3") == 3
    assert consumed(target, topic) == [(at, b"%d" % at) for at in range(4) if at != point - 1]


def test_the_manual_for_a_damaged_archive(archive, source, target):
    take_points(archive, source, "by-manual")
    lose(archive, "data", 2)
    for block in manual.blocks("docs/backup.md", "sh", "Restore from a damaged archive"):
        words = shlex.split(block.replace("/mnt/backup/prod", str(archive)).replace("new:9092", target.address))[1:]
        assert "offsets 1 to 1 of by-manual-0 are missing" in dohle(*words)
    assert values(target, "by-manual") == [b"0", b"2"]


def test_an_unreadable_point_is_replaced(archive, source, target):
    take_points(archive, source, "stateless", 4)
    for point in (3, 4):
        lose(archive, "states", point)
    assert "--accept-loss" in restore(archive, target, status=1)
    assert accept(archive, target).items() >= {"point": 2, "unreadablePoint": 4}.items()
    assert values(target, "stateless") == [b"0", b"1", b"2", b"3"]


def test_a_damaged_manifest_after_two_simultaneous_ones(archive, target):
    names = [""]
    for sequence, writer in ((1, 1), (2, 2), (2, 1), (3, 1), (4, 1)):
        names.append(handmade.add_point(archive, "forked", batch(b"%d" % sequence, base=sequence - 1), sequence - 1, sequence, sequence, writer,
                                        names[-1], {"start": 0}))
    (archive / names[4]).write_bytes(b"damaged")
    assert missing(archive, target) == [(0, 1, 3, "damaged")]
    assert values(target, "forked") == [b"1", b"4"]


def test_an_earlier_copy_replaces_a_lost_one(archive, source, target):
    take_points(archive, source, "twice", 22)
    lose(archive, "data", 21)
    assert missing(archive, target) == [(0, 20, 21, "damaged")]
    assert values(target, "twice") == [b"%d" % at for at in range(22) if at != 20]


def test_a_restore_to_a_time_ends_before_a_loss(archive, source, target):
    take_points(archive, source, "timed")
    write(source, "timed", b"lost")
    at = moment()
    backup(archive, source, "-t", "timed")
    lose(archive, "data", 2)
    lose(archive, "data", 4)
    assert sorted(missing(archive, target, "--at", at)) == [(0, 1, 2, "damaged"), (0, 3, 4, "damaged")]
    assert values(target, "timed") == [b"0", b"2"]


@pytest.mark.parametrize("commits", [False, True], ids=["abort", "commit"])
def test_a_lost_marker_commits_only_with_proof(archive, source, target, commits):
    topic = f"marker-{commits}"
    create(source, topic, 2)
    producer = Producer(source, topic)
    producer.write(topic, b"first", (0, 1))
    backup(archive, source, "-t", topic)
    producer.end(commits)
    write(source, topic, b"<lost>")
    backup(archive, source, "-t", topic)
    producer.write(topic, b"second", (0, 1))
    producer.end(True)
    backup(archive, source, "-t", topic)
    for path in archive.glob("data/*"):
        path.write_bytes(path.read_bytes().replace(b"<lost>", b"<rust>"))
    assert missing(archive, target) == [(0, 1, 3, "damaged")] + [(0, 0, 1, "aborted")] * (not commits)
    assert values(target, topic, 0) == values(target, topic, 1) == [b"first"] * commits + [b"second"]


def test_a_hole_without_markers_ends_no_transaction(archive, source, target):
    create(source, "unmarked")
    producer = Producer(source, "unmarked")
    for step in (lambda: producer.write("unmarked", b"kept"), lambda: write(source, "unmarked", b"lost"), lambda: producer.end(True)):
        step()
        backup(archive, source, "-t", "unmarked")
    lose(archive, "data", 2)
    assert missing(archive, target) == [(0, 1, 2, "damaged")]
    assert values(target, "unmarked") == [b"kept"]


@pytest.mark.parametrize("continues", [False, True], ids=["last", "continued"])
def test_a_hole_with_fewer_offsets_than_transactions(archive, source, target, continues):
    topic = f"narrow-{continues}"
    create(source, topic)
    producers = [Producer(source, f"{topic}-{index}") for index in range(2)]
    for producer in producers:
        producer.write(topic, b"aborted")
    backup(archive, source, "-t", topic)
    producers[0].end(False)
    backup(archive, source, "-t", topic)
    producers[1].end(False)
    if continues:
        producers[0].write(topic, b"shares the marker")
        producers[0].end(True)
    write(source, topic, b"plain")
    backup(archive, source, "-t", topic)
    lose(archive, "data", 2)
    assert missing(archive, target) == [(0, 2, 3, "damaged"), (0, 1, 2, "aborted"), (0, 0, 5 if continues else 1, "aborted")]
    assert values(target, topic) == [b"plain"]
