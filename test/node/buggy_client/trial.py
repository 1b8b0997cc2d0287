"""One trial: a new cluster, episodes of the buggy client, and an inspection of what it has left."""
import dataclasses
import functools
import os
import random
import re
import signal
import subprocess

import node_http
import nodes
import permissions
from bystander import CANARY, NAME, SUBJECT, Bystander
from dohle import DEADLINE_SECONDS, free_port, process_status
from operator_steps import COMPACTED, MEMORY_MAX_BYTES, TOPICS, VALIDATED, Operator, TrialCluster, directory_id
from players import Client
from registry_player import RegistryPlayer
from report import Report
from topic_calls import values_of
from usual_values import METADATA_TOPIC, World

ADMINISTRATOR, RESTRICTED, IMPOSTOR = "administrator", "restricted", "impostor"
MADE_UP_NODES = [11, 12, 13, 14]
INTERNAL_TOPICS = ["__consumer_offsets", "__transaction_state", "__share_group_state", "__remote_log_metadata", METADATA_TOPIC, "_schemas"]
# Fields that say which node sends a request, or which node it removes.
NODE_FIELDS = ("BrokerId", "ReplicaId", "ControllerId", "LeaderId", "CandidateId")
DUPLICATE_ID = "duplicate node.id"
COMMANDS = ["topic list", "topic describe own-plain", "group list", "txn list", "acl list", "quota list", "user list", "cluster health", "export", "repair"]


@dataclasses.dataclass
class Setup:
    """An administrator has all rights, but leaves the bystander's resources and the real nodes alone. An impostor does not."""

    role: str
    nodes: int = 1
    shards: int | None = None
    dynamic: bool = False
    sanitized: bool = True

    def __str__(self):
        return "-".join([self.role, f"{self.nodes}_nodes" if self.nodes > 1 else f"{self.shards}_shards",
                         *["dynamic_quorum"] * self.dynamic, *["unsanitized"] * (not self.sanitized)])


class Trial:
    def __init__(self, setup, seed):
        self.setup, self.rng, self.report = setup, random.Random(seed), Report()
        self.made_up_brokers = set()

    def run(self, requests, only_certain):
        """With `only_certain`, a fault that is not certain is printed, and does not fail the trial."""
        with TrialCluster(self.setup.nodes, self.setup.shards, self.setup.dynamic) as self.cluster:
            self.prepare()
            cause = None
            try:
                self.play(requests)
                self.inspect()
            except (AssertionError, OSError, EOFError, subprocess.TimeoutExpired) as error:
                cause = error
                self.report.fault(str(error).partition("\n")[0][:300], self.recent_requests())
            self.report_crashes(self.cluster)
            if self.report.certain_faults() if only_certain else self.report.faults:
                raise AssertionError(self.summary()) from cause
            if self.report.faults:
                print(f"     only the soak fails for this: {self.summary()}", flush=True)

    def recent_requests(self):
        return "\n    ".join(["after these requests:", *map(str, self.report.recent)])

    def report_crashes(self, cluster):
        for reason in self.crashes(cluster):
            self.report.fault(f"a node has stopped: {reason}", self.recent_requests())

    def summary(self):
        return "; ".join(self.report.certain_faults() or self.report.faults) + "".join(f"\n{kind}: {detail}" for kind, detail in self.report.faults.items())

    def crashes(self, cluster):
        """Why nodes have stopped by themselves. A node rightly stops if an impostor has registered with its id."""
        found = []
        for node in (node for node in cluster.nodes if node.process and not node.running and node.process.returncode not in (0, -signal.SIGKILL)):
            log = node.log.read_text(errors="replace").rpartition(" starting dohle\n")[2]
            reasons = re.findall(r"runtime error: .*|ERROR: \w+Sanitizer: [\w -]+? ", log)[:1] + re.findall(r"#\d+ 0x\w+ in (\w+ \S+)", log)[:3]
            if reasons or node.process.returncode < 0 or self.setup.role != IMPOSTOR or DUPLICATE_ID not in log:
                found.append(" < ".join(reasons or re.findall(r" error (.*)", log)[-1:] or [f"status {node.process.returncode}"]))
        return found

    # ---- set-up

    def prepare(self):
        cluster, role = self.cluster.start(), self.setup.role
        real = {node.id: (node.controller_port, directory_id(node)) for node in cluster.nodes}
        foreign = {ADMINISTRATOR: {}, IMPOSTOR: {"topicName": INTERNAL_TOPICS}, RESTRICTED: {
            "topicName": [NAME] * 4 + [permissions.READABLE, permissions.WRITABLE] * 3 + INTERNAL_TOPICS + ["other", "hidden"],
            "groupId": [NAME, NAME, "other"], "transactionalId": [NAME, NAME, "other"]}}[role]
        self.world = World(cluster.id, list(TOPICS), foreign, real, MADE_UP_NODES + list(real) * (role != ADMINISTRATOR), free_port(),
                           log_dirs=[str(path) for path in cluster[1].log_dirs])
        self.operator = operator = Operator(cluster, self.world)
        self.world.features = operator.features()
        operator.create(NAME, {"retention.ms": -1, "retention.bytes": -1, "cleanup.policy": "delete"}, 1)
        self.bystander = Bystander(operator)
        self.world.schema_id = operator.registry.register(f"{VALIDATED}-value", '"string"')
        operator.ask("FindCoordinator", 6, {"KeyType": 2, "CoordinatorKeys": ["g:AAAAAAAAAAAAAAAAAAAAAg:0"]})
        self.kept = [NAME]
        operator.prepare_topics(self.rng, self.kept)
        operator.retry("the internal topics, which must not get a made-up broker", lambda: set(INTERNAL_TOPICS) - set(operator.topics()) == {METADATA_TOPIC})
        if role == ADMINISTRATOR:
            operator.undo = functools.partial(operator.undo_cluster_changes, self.made_up_brokers)
        user, judge, judge_text = "admin", lambda *unused: [], lambda data: []
        if role == RESTRICTED:
            permissions.prepare(operator)
            cluster.grant(*permissions.ACLS)
            self.kept, self.before = permissions.TOPICS, permissions.view(operator)
            self.world.topic_ids["hidden"] = self.world.topic_ids[CANARY]
            self.world.stolen = self.bystander.producer | {"MemberId": self.bystander.member["MemberId"], "MemberEpoch": self.bystander.member["GenerationId"]}
            user, judge, judge_text = permissions.USER, functools.partial(permissions.judge, self.world), permissions.leaks
        self.client = Client(cluster, self.world, self.rng, user, self.report, judge, self.allows)
        self.registry_player = RegistryPlayer(cluster.registry_ports, self.rng, user, self.report, judge_text, [SUBJECT, "other"] * (role == RESTRICTED))

    def allows(self, api, request):
        """False for what an administrator may do, but what would rightly stop the bystander for good."""
        if self.setup.role == RESTRICTED:
            return True
        self.world.has_quotas |= api == "AlterClientQuotas"
        if api == "BrokerRegistration" and request["BrokerId"] not in self.world.real_nodes:
            self.made_up_brokers.add(request["BrokerId"])
        sender = {"UpdateRaftVoter": "VoterId", "AlterPartition": "BrokerId"}.get(api)
        senders = [request[sender]] if sender else [value for name in NODE_FIELDS for value in values_of(request, name)]
        return self.setup.role == IMPOSTOR or not set(senders) & set(self.world.real_nodes)

    # ---- the episodes

    def play(self, requests):
        while self.report.requests.total() < requests:
            has_registry = self.setup.role != IMPOSTOR or not self.registry_player.failures
            player = self.registry_player if self.rng.random() < 0.1 and has_registry else self.client
            player.play_episode()
            if self.setup.role == IMPOSTOR:
                self.try_to_recover()
                continue
            self.operator.check_nodes()
            if self.rng.random() < 0.03:
                self.crash_a_node()
            if self.setup.role == ADMINISTRATOR and player is self.client:
                self.operator.undo_cluster_changes(self.made_up_brokers)
            elif self.setup.role == ADMINISTRATOR:
                self.operator.undo_registry_changes()
            self.bystander.work()
            self.operator.prepare_topics(self.rng, self.kept)
        self.client.finish()
        if self.setup.role == IMPOSTOR:
            self.try_to_recover()
        self.check_memory()

    def try_to_recover(self):
        """An impostor may leave the cluster unusable. A restart usually helps, and must always succeed."""
        self.operator.seconds = 3
        try:
            self.operator.undo_cluster_changes(self.made_up_brokers)
            self.operator.prepare_topics(self.rng, self.kept)
            restart = self.rng.random() < 0.1
        except AssertionError as error:
            restart = True
            if "malformed" in str(error) or self.crashes(self.cluster):
                raise
        if restart:
            self.cluster.kill(self.cluster.nodes)
            self.cluster.start()
        self.operator.seconds = DEADLINE_SECONDS

    def crash_a_node(self):
        self.check_memory()
        node = self.rng.choice(self.cluster.nodes)
        node.kill()
        node.start()

    def check_memory(self):
        """The sanitizers' own memory is resident too, so only the ordinary program can be measured from outside."""
        for node in self.cluster.nodes:
            used = node_http.metrics(node)["memory_bytes"] if self.setup.sanitized else process_status(node.process, "VmHWM") * 1024
            if used > MEMORY_MAX_BYTES:
                self.report.fault("a node has exceeded dohle.memory.max", f"{used} bytes")

    # ---- afterwards

    def inspect(self):
        self.report.recent.clear()
        if self.setup.role == RESTRICTED:
            for name, value in permissions.view(self.operator).items():
                if value != self.before[name]:
                    self.report.fault(f"the restricted user has changed the {name}", f"from {self.before[name]}\n    to {value}")
        self.run_commands()
        self.restart()
        for node in self.cluster.nodes:  # These fail until every coordinator has loaded its records.
            self.operator.ask("ListGroups", 4, {}, nodes=[node])
            self.operator.ask("ListTransactions", 0, {}, nodes=[node])
        if self.setup.role != IMPOSTOR:
            if self.operator.undo:
                self.operator.undo()
            self.operator.prepare_topics(self.rng, self.kept)
            self.bystander.work()
            self.bystander.check_records()
            self.check_copy()
            self.check_compaction()
            self.cluster.wait_in_sync()

    def command(self, *arguments):
        done = subprocess.run([nodes.DOHLE, *map(str, arguments)], capture_output=True, text=True, errors="replace", timeout=DEADLINE_SECONDS,
                              env=os.environ | {"ASAN_OPTIONS": "handle_sigill=1:exitcode=99:detect_leaks=0", "UBSAN_OPTIONS": "exitcode=99"})
        if done.returncode < 0 or done.returncode == 99:
            self.report.fault(f"a command has crashed: dohle {arguments[0]}", f"{arguments}\n{done.stderr[-3000:]}")
        return done

    def run_commands(self):
        """They show what the client has left. They may find problems, but must not crash."""
        for line in COMMANDS:
            self.check_command(line.split(), self.cluster, (0, 1))

    def check_command(self, arguments, cluster, statuses=(0,)):
        done = self.command(*arguments, "-b", cluster.bootstrap)
        if done.returncode not in statuses:
            self.report.fault(f"dohle {arguments[0]} has exited with {done.returncode}", f"{arguments}\n{done.stderr[-3000:]}")

    def check_copy(self):
        archive = self.cluster.directory / "archive"
        self.check_command(["backup", "create", archive, "--retry-for", DEADLINE_SECONDS // 4], self.cluster)
        with TrialCluster(1, None, False) as target:
            try:
                self.check_command(["restore", archive, "--yes", "--replication-factor", 1, "--retry-for", DEADLINE_SECONDS // 4,
                                    "--topic-config", "retention.ms=-1", "--topic-config", "retention.bytes=-1"], target.start())
            finally:
                self.report_crashes(target)

    def restart(self):
        for node in self.cluster.nodes:
            node.process.terminate()
        for node in self.cluster.nodes:
            assert node.process.wait(DEADLINE_SECONDS) == 0
            done = self.command("log", "check", *node.log_dirs)
            if done.returncode != 0:
                self.report.fault("log check has failed", (done.stdout + done.stderr)[-3000:])
        self.cluster.start()

    def check_compaction(self):
        """Whatever a topic has accepted, it can be compacted."""
        operator, topics = self.operator, self.operator.topics()
        names = [name for name in TOPICS if name in topics and not operator.configure(name, COMPACTED | {"internal.segment.bytes": 1024})]
        offsets = {(name, p["PartitionIndex"]): operator.write(name, p["PartitionIndex"], b"older", b"operator") for name in names for p in topics[name][:2]}
        while offsets:
            operator.retry(f"the compaction of {sorted(offsets)}", lambda: [offsets.pop(key) for key in list(offsets) if operator.is_compacted(*key, offsets[key])])
