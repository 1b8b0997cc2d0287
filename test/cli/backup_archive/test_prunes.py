"""A prune beside other commands, after failed backups, and on a damaged archive."""
import pytest
from support import backup, batch, contents, dohle, new_archive, objects_of, prune_to_one_point, restore, write

# isort: split
import handmade
import s3_mock
from topic_client import create


@pytest.mark.parametrize("options", [(), ("--full",)], ids=["incremental", "full"])
def test_a_backup_adds_no_point_that_counts_as_pruned(archive, source, options):
    topic = f"emptied{len(options)}"
    create(source, topic)
    write(source, topic, b"v")
    for _ in range(4):
        backup(archive, source, "-t", topic, *options)
    prune_to_one_point(archive)
    max(archive.glob("manifests/*")).unlink()
    assert "with a new directory or prefix" in dohle("backup", "create", archive, "-b", source.address, "-t", topic, status=1)
    assert backup(new_archive(), source, "-t", topic)["addedRecords"] == 1


def test_a_prune_deletes_the_data_of_failed_backups_but_not_of_a_running_one(source, target):
    class WithoutManifests(s3_mock.Handler):
        def single(self, key):
            if self.command == "PUT" and key.startswith("manifests/"):
                raise s3_mock.S3Error(403, "AccessDenied")
            return super().single(key)

    class PruningBeforeManifests(s3_mock.Handler):
        def s3(self, path):
            if self.command == "PUT" and "manifests/" in path:
                dohle("backup", "prune", *remote, "--before", "now", "--yes")
            return super().s3(path)
    create(source, "failing")
    write(source, "failing", bytes(100000))
    with s3_mock.S3Mock() as store:
        remote = ("s3://bucket", "--s3-endpoint", store.url)
        for store.RequestHandlerClass, status in ((WithoutManifests, 1), (WithoutManifests, 1), (s3_mock.Handler, 0), (PruningBeforeManifests, 0)):
            write(source, "failing", b"v")
            dohle("backup", "create", *remote, "-b", source.address, "-t", "failing", status=status)
        assert sum(map(len, store.objects.values())) < 150000
        restore(remote[0], target, *remote[1:])
    assert contents(target, "failing") == contents(source, "failing")


def test_late_manifests_of_failed_backups_replace_no_point(archive, source, target):
    create(source, "overtaken")
    delayed = []
    for _ in range(10):
        delayed += [path.rename(archive.parent / path.name) for path in archive.glob("manifests/*")]
        for path in archive.glob("confirmed/*"):  # A failed backup writes none.
            path.unlink()
        write(source, "overtaken", b"v")
        backup(archive, source, "-t", "overtaken")
    prune_to_one_point(archive)
    for path in delayed:
        path.rename(archive / "manifests" / path.name)
    dohle("backup", "verify", archive)
    restore(archive, target)
    assert contents(target, "overtaken") == contents(source, "overtaken")


@pytest.mark.parametrize("later_points", [0, 2])
def test_a_late_manifest_with_the_highest_id_replaces_no_point(archive, source, target, later_points):
    create(source, topic := f"confirmed{later_points}")
    write(source, topic, b"old", b"acknowledged")
    for _ in range(1 + later_points):
        backup(archive, source, "-t", topic)
    prune_to_one_point(archive)
    assert len(list(archive.glob("confirmed/*"))) <= len(list(archive.glob("manifests/*")))
    handmade.add_point(archive, topic, batch(b"old"), 0, 1, writer=(1 << 64) - 1)
    restore(archive, target)
    assert contents(target, topic) == contents(source, topic)
    assert backup(archive, source, "-t", topic)["addedRecords"] == 0
    dohle("backup", "verify", archive)


def test_a_manifest_that_was_not_alone_is_not_confirmed(source):
    class Rival(s3_mock.Handler):
        def s3(self, path):
            if self.command == "PUT" and "manifests/" in path:
                store.objects[f"manifests/{1:012}-{0:016x}-1.point"] = b"never read"
            return super().s3(path)

    create(source, "rivalled")
    with s3_mock.S3Mock() as store:
        store.RequestHandlerClass = Rival
        command = ("backup", "create", "s3://bucket", "--s3-endpoint", store.url, "-b", source.address, "-t", "rivalled")
        assert "repeat this command" in dohle(*command, status=1)
        assert "restore point 2 " in dohle(*command)


def test_a_prune_keeps_data_whose_late_manifest_would_be_valid(archive, source):
    create(source, "contested")
    write(source, "contested", b"v")
    backup(archive, source, "-t", "contested")
    rival = archive / "data" / f"{1:012}-{'f' * 16}-000000"
    rival.write_bytes(b"records")
    prune_to_one_point(archive)
    assert rival.exists()
    backup(archive, source, "-t", "contested")
    dohle("backup", "prune", archive, "--before", "-1d", "--yes")
    assert not rival.exists()


@pytest.mark.parametrize("versioned", [False, True])
def test_a_prune_says_that_a_versioned_bucket_frees_nothing(archive, source, versioned):
    for _ in range(2):
        backup(archive, source, "--exclude-topic", "*")
    with s3_mock.S3Mock() as store:
        store.objects, store.versioned = objects_of(archive), versioned
        assert ("lifecycle rule" in dohle("backup", "prune", "s3://bucket", "--s3-endpoint", store.url, "--before", "now", "--yes")) == versioned


@pytest.mark.parametrize("command", [("verify",), ("prune", "--before", "SECOND", "--yes")], ids=["verify", "prune"])
def test_a_simultaneous_prune_is_no_damage(archive, source, command):
    class PrunedBeforeData(s3_mock.Handler):
        def single(self, key):
            if key.startswith("data/"):
                self.server.objects = pruned
            return super().single(key)
    topic = f"overtaken-{command[0]}"
    create(source, topic)
    write(source, topic, b"v")
    times = [backup(archive, source, "-t", topic, "--full")["timeMs"] for _ in range(3)]
    with s3_mock.S3Mock() as store:
        store.objects, store.RequestHandlerClass = objects_of(archive), PrunedBeforeData
        prune_to_one_point(archive)
        pruned = objects_of(archive)
        output = dohle("backup", *(times[1] if word == "SECOND" else word for word in command), "s3://bucket", "--s3-endpoint", store.url)
        assert "checking again from restore point 3" in output and store.objects == objects_of(archive)
