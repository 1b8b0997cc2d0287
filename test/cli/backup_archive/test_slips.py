"""Mistyped commands, missing permissions and a full store."""
import handmade
import pytest
from secured import PASSWORD, Secured, acl
from support import SMALL, backup, batch, dohle, listed, mirror, objects_of, restore, running, write

# isort: split
import s3_mock
from dohle import Node, until
from topic_client import create, delete


def test_a_prune_shows_its_time_in_words(archive):
    handmade.add_point(archive, "t", batch(b"v"), 0, 1)
    for before, words in (("-6m", "6 minutes"), ("-6mo", "6 months"), ("-365d", "1 year"), ("-2y1m", "2 years and 1 minute")):
        assert f"--before {before} is {words} ago: 20" in dohle("backup", "prune", archive, "--before", before, "--dry-run")
    for before in ("-6M", "-6mon", "-999999999y"):
        dohle("backup", "prune", archive, "--before", before, "--dry-run", status=2)


@pytest.mark.parametrize("location", ["s3:/bucket", "S3:bucket", "s3//bucket"])
def test_a_mistyped_url_is_no_directory(source, tmp_path, monkeypatch, location):
    monkeypatch.chdir(tmp_path)
    assert "put ./ before it" in dohle("backup", "create", location, "-b", source.address, status=2)
    assert not list(tmp_path.iterdir())
    backup(f"./{location}", source, "--exclude-topic", "*")
    for command in (("create", "-b", source.address, "--exclude-topic", "*"), ("verify",)):
        assert "is a directory on this machine" in dohle("backup", *command, location)
    assert "warning" not in dohle("backup", "verify", f"./{location}")


def test_a_new_archive_and_an_empty_run_are_named(archive, source):
    for is_new in (True, False):
        output = dohle("backup", "create", archive, "-b", source.address, "--exclude-topic", "*")
        assert ("started a new archive" in output) == is_new and "copied no topic" in output


def test_a_time_beyond_the_archive_is_named(archive, target):
    handmade.add_point(archive, "beyond", batch(b"v"), 0, 1)
    for at, words in (("2999-01-01", "in the future"), ("-1m", "after the latest restore point")):
        assert words in restore(archive, target, "--at", at, "--dry-run")


def assert_incomplete(archive, output, problem):
    """The output is that of the backup, and the checks of the archive repeat its error."""
    for text in (output, dohle("backup", "list", archive, "--max-age", 3600, status=1), dohle("backup", "verify", archive, status=1)):
        assert problem in text and "`dohle backup create`" in text, text


def assert_complete(archive):
    dohle("backup", "list", archive, "--max-age", 3600)
    dohle("backup", "verify", archive)


def test_hidden_topics_and_groups_fail_the_backup(archive, target):
    with Secured() as cluster:
        cluster.start()
        for topic in ("open", "hidden"):
            cluster.create_topic(topic, 1, 1)
            write(cluster.brokers[0], topic, b"v")
        cluster.grant(acl("bob", "All Topic open"), acl("carol", "All Topic open"), acl("carol", "Describe Cluster"), acl("alice", "All Topic *"))

        def command(user, *options):
            return ("backup", "create", archive, "-b", f"127.0.0.1:{cluster.brokers[0].sasl_ports[0]}", "-Xsecurity.protocol=SASL_PLAINTEXT",
                    "-Xsasl.mechanism=PLAIN", f"-Xsasl.username={user}", f"-Xsasl.password={PASSWORD}", "--skip", "acls", "--skip", "quotas", *options)

        for words, problem, remedy in ((("carol",), 'topic "hidden" is not backed up', ("--exclude-topic", "hidden")),
                                       (("bob", "--skip", "groups"), 'topics that match "*" may be missing', ("--topic", "open")),
                                       (("bob", "--topic", "open"), 'groups that match "*" may be missing', ("--skip", "groups"))):
            output = dohle(*command(*words), status=1)
            assert_incomplete(archive, output, problem)
            assert remedy[0] in output
            restore(archive, target, "--topic", "open", "--dry-run")
            dohle(*command(*words, *remedy))
            assert_complete(archive)

        metrics = archive.with_name("metrics")
        with running(*command("carol", "--exclude-topic", "hidden", "--follow", "--interval", 1, "--metrics-file", metrics)) as follower:
            until(metrics.exists, "the first restore point")
            cluster.create_topic("later", 1, 1)
            created = listed(archive)[-1]["point"]
            assert any('"later" is not backed up' in line for line in follower.stdout)
            assert listed(archive)[-1]["point"] < created + 30
            metrics.unlink()
            assert any('"later" is not backed up' in line for line in follower.stdout) and not metrics.exists()
        dohle(*command("alice", "--skip", "groups"))
        assert_complete(archive)


def test_a_mirror_topic_fails_the_backup(archive, source):
    create(source, "mirrored")
    with Node(SMALL) as standby:
        create(standby, "own")
        mirror("run", source, standby, "--once", "-t", "mirrored")
        assert_incomplete(archive, dohle("backup", "create", archive, "-b", standby.address, status=1), 'topic "mirrored" is not backed up')
        backup(archive, standby, "--exclude-topic", "mirrored")
        assert_complete(archive)


def test_a_mistyped_topic_fails_the_backup_but_a_deleted_one_does_not(archive, source, target):
    for topic in ("spelled", "dropped"):
        create(source, topic)
    options = ("-t", "spelled", "-t", "dropped")
    backup(archive, source, *options)
    assert_incomplete(archive, dohle("backup", "create", archive, "-b", source.address, *options, "-t", "speled", status=1), 'topic "speled" is not backed up')
    assert 'its backup left out "speled"' in restore(archive, target, "--dry-run")
    delete(source, "dropped")
    for _ in range(2):
        backup(archive, source, *options, "-t", "future-*")
        assert_complete(archive)


def test_a_prune_makes_room_in_a_full_store(archive, source):
    create(source, "full")
    write(source, "full", b"v")
    points = [backup(archive, source, "-t", "full", "--full")["point"] for _ in range(2)]
    objects = objects_of(archive)

    class Full(s3_mock.Handler):
        def single(self, key):
            if self.command == "PUT" and len(self.server.objects) >= len(objects):
                raise s3_mock.S3Error(507, "XMinioStorageFull")
            return super().single(key)
    with s3_mock.S3Mock() as store:
        store.objects, store.denied, store.RequestHandlerClass = dict(objects), {"PutObject"}, Full
        remote = ("s3://bucket", "--s3-endpoint", store.url)
        prune = ("backup", "prune", *remote, "--before", "now", "--yes", "--retry-for", 0)
        assert "could not write pruned/" in dohle(*prune, status=1) and store.objects == objects
        store.denied = set()
        dohle(*prune)
        assert [row["point"] for row in listed(*remote)] == points[1:]
        dohle("backup", "verify", *remote)
