"""The everyday commands, sent to the broker that is not the controller."""
import subprocess

from dohle import check_dohle, run_dohle, until
from old_kafka import OldKafka, number_of
from topic_client import ask


def check_commands(version, folder):
    with OldKafka(version, folder, 2, {"num.partitions": 3, "default.replication.factor": 2, "log.retention.hours": 720}) as old:
        old.start().add_user("app@example", "secret")
        controller = until(lambda: ask(old, "Metadata", 4, {"Topics": []})["ControllerId"] + 1, "a controller") - 1
        address = old.brokers[2 - controller].address

        def run(line, **options):
            return check_dohle(*line.split(), "-b", address, "--timeout", 120, **options)

        def shows(line, text):
            until(lambda: text in run_dohle(*line.split(), "-b", address).stdout, f"{text} in {line}")

        def since(release, line, text=""):
            if number_of(version) >= number_of(release):
                shows(line, text) if text else run(line)
            else:
                assert f"needs Kafka {release}" in run(line, status=1).stderr

        run("topic create orders --config message.downconversion.enable=false")
        shows("topic describe orders", "3 partitions, 2 replicas")
        run("topic alter orders --partitions 4")
        shows("topic describe orders", "4 partitions")
        since("2.3", "topic alter orders --config retention.ms=7d")
        run("produce orders --partition 0", input="a\nb\n")
        assert run("consume orders --group billing").stdout == "a\nb\n"
        run("group reset-offsets billing --topic orders --to-earliest")
        shows("group describe billing", "orders")
        shows("group list", "Empty")
        with subprocess.Popen(["kcat", "-b", address, "-G", "running", "orders"], stdout=subprocess.DEVNULL, stderr=subprocess.DEVNULL) as consumer:
            try:
                shows("group list", "Stable")
            finally:
                consumer.kill()
        run(f"backup create {folder}/archive")
        run(f"restore {folder}/archive --offsets-only --overwrite-offsets --group billing --yes")
        run("topic delete-records orders --partition 0 --before-offset 1 --yes")
        assert run("consume orders").stdout == "b\n"
        run("group delete billing")
        if number_of(version) < (3, 0):
            run("topic create legacy --partitions 1 --config message.format.version=0.10.2")
            shows("topic describe legacy", "1 partition")
            assert "-X enable.idempotence=false" in run("produce legacy", input="a\n", status=1).stderr
            run("produce legacy -X enable.idempotence=false", input="a\n")
        run("acl add User:app read topic:orders")
        shows("acl list", "User:app")
        shows("topic usage orders", "orders")
        shows("cluster brokers", address)
        assert "deleted" in run("doctor --write").stdout
        assert "not checked: ZooKeeper" in run("cluster health --wait 120").stdout
        assert "uses ZooKeeper" in run("cluster quorum", status=1).stderr
        since("2.6", "quota set --user app producer_byte_rate=1000000")
        since("2.6", "quota list", "1000000")
        since("2.7", "user list", "app@example")
        since("3.0", "txn list")
        run("topic create inheriting")
        shows("topic list", "inheriting")
        export = run("export")
        assert "User:app" in export.stdout
        assert "log.retention.ms=2592000000" in export.stderr
        assert "message.downconversion.enable, which Kafka 4 and Dohle do not know" in export.stderr
        for release, section in (("2.6", "quotas"), ("2.7", "users")):
            visible = number_of(version) >= number_of(release)
            assert (f"{section}:" in export.stdout, f"the {section} are left out" in export.stderr) == (visible, not visible)
        run("topic delete orders")
