"""The latest manifest is lost, and only its confirmation shows that."""
import pytest
from support import backup, batch, contents, dohle, objects_of, prune_to_one_point, restore, running, write

# isort: split
import handmade
import s3_mock
from dohle import until
from topic_client import create


def add_points(archive, source, topic, count):
    """Returns the manifests."""
    create(source, topic)
    for _ in range(count):
        write(source, topic, b"v")
        backup(archive, source, "-t", topic)
    return sorted(archive.glob("manifests/*.point"))


def stem(manifest):
    return manifest.name.rpartition("-")[0]


@pytest.mark.parametrize(("count", "late_write"), [(1, False), (2, False), (1, True)])
def test_lost_points_are_named_and_their_numbers_not_reused(archive, source, target, count, late_write):
    topic = f"vanished-{count}-{late_write}"
    first, *lost = add_points(archive, source, topic, 1 + count)
    for path in lost:
        path.unlink()
    if late_write:
        handmade.add_point(archive, topic, batch(b"late", base=1), 1, 2, 2, parent=f"manifests/{first.name}")
    output = dohle("backup", "verify", archive, status=1)
    assert all(stem(path) in output for path in lost) and "--before now" in output
    for command, *options in (("list",), ("list", "--max-age", 86400), ("prune", "--before", "now", "--yes")):
        assert stem(lost[-1]) in dohle("backup", command, archive, *options, status=1)
    for options in ((), ("--at", "now")):
        assert stem(lost[-1]) in restore(archive, target, *options, status=1)
    restore(archive, target, "--point", 1, "--dry-run")
    assert f'"unreadablePoint":{1 + count}' in restore(archive, target, "--accept-loss", "--json", "--rename", "*=old-*")
    assert contents(target, f"old-{topic}") == contents(source, topic)[:1]

    assert backup(archive, source, "-t", topic)["point"] == 2 + count
    restore(archive, target)
    assert contents(target, topic) == contents(source, topic)
    assert stem(lost[-1]) in dohle("backup", "verify", archive, status=1)
    prune_to_one_point(archive)
    dohle("backup", "verify", archive)


def test_a_lost_manifest_can_be_put_back_after_a_backup(archive, source):
    _, lost = add_points(archive, source, "returned", 2)
    saved = lost.rename(archive.parent / "saved")
    backup(archive, source, "-t", "returned")
    saved.rename(lost)
    assert "restore points 3," in dohle("backup", "verify", archive)


def test_a_following_backup_outlasts_a_lost_point(source, target):
    class Losing(s3_mock.Handler):
        def single(self, key):
            if key.startswith(f"confirmed/{2:012}"):
                store.objects = {name: data for name, data in store.objects.items() if not name.startswith(f"manifests/{2:012}")}
            return super().single(key)

    create(source, "outlasting")
    write(source, "outlasting", b"v")
    with s3_mock.S3Mock() as store:
        store.RequestHandlerClass, endpoint = Losing, ("--s3-endpoint", store.url)
        with running("backup", "create", "s3://bucket", *endpoint, "-b", source.address, "-t", "outlasting", "--follow", "--interval", 1):
            until(lambda: any(name.startswith(f"confirmed/{3:012}") for name in store.objects.copy()))
        restore("s3://bucket", target, *endpoint)
    assert contents(target, "outlasting") == contents(source, "outlasting")


def test_a_point_that_is_added_between_two_listings_is_not_lost(archive, source):
    class Overtaking(s3_mock.Handler):
        def s3(self, path):
            if "confirmed" in self.path:
                store.objects = objects_of(archive)
            return super().s3(path)

    add_points(archive, source, "meanwhile", 1)
    with s3_mock.S3Mock() as store:
        store.RequestHandlerClass, store.objects = Overtaking, objects_of(archive)
        backup(archive, source, "-t", "meanwhile")
        assert "restore points 2," in dohle("backup", "verify", "s3://bucket", "--s3-endpoint", store.url)


def test_confirmations_that_an_older_release_leaves_are_no_damage(archive, source):
    _, lost = add_points(archive, source, "ignored", 2)
    lost.unlink()
    saved = (archive / "confirmed").rename(archive.parent / "saved")
    assert backup(archive, source, "-t", "ignored", "--full")["point"] == 2
    prune_to_one_point(archive)
    (archive / "confirmed").rename(archive.parent / "unused")
    saved.rename(archive / "confirmed")
    dohle("backup", "verify", archive)
    assert backup(archive, source, "-t", "ignored")["addedRecords"] == 0
