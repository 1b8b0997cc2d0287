"""A team edits its files and applies them, while others change the cluster by hand, move replicas and restart a broker.
Now and then a file loses a section, or somebody gives a retention in the wrong unit.

After every step, clients see exactly the model. So an apply has done all that the files and its options say and nothing else, and a refusal has
changed nothing. A refusal needs a reason in the model, and its advice must work. A check that passes must name each difference that it tolerates.
"""
import collections
import itertools
import os
import re
import shlex
import signal

import config_client
import hypothesis
import outside
import topic_client
from dohle import check_dohle, run_dohle, until
from hypothesis import strategies as st
from hypothesis.stateful import RuleBasedStateMachine, initialize, invariant, rule, run_state_machine_as_test
from model import EXCLUDED, PREFIX, Contents, Files, Topic, after_apply, after_start, extras, leaves_nothing

NAMES = [f"{PREFIX}orders", f"{PREFIX}prices", f"{EXCLUDED}orders", "mail"]
TOPICS, USERS = st.sampled_from(NAMES), st.sampled_from(["alice", "bob"])
FIRST_TOPICS = st.sampled_from(NAMES[:2])
CONFIGS = st.tuples(st.sampled_from(["retention.ms", "max.message.bytes"]), st.sampled_from(["86400000", "99000000", None]))
ACLS = st.tuples(USERS, st.sampled_from(["allow", "allow", "deny"]), st.sampled_from(["read", "write"]), st.sampled_from([*NAMES, "*"]))
RATES, PASSWORDS = st.sampled_from([1000000, 2000000, None]), st.sampled_from([*outside.PASSWORDS, None])
RECORDS = st.lists(st.sampled_from(["coffee", "milk", "tea"]), unique=True, max_size=2).map(sorted)
WEEK_S = "604800"
POSITIONS = st.integers(0, 7)
OPTIONS = st.sets(st.sampled_from(["topics", "configs", "acls", "user-acls", "--set-passwords"]), max_size=3).map(sorted)


def step(name, *arguments):
    return st.tuples(st.just(name), *arguments)


CHANGES = [step("toggle_topic", TOPICS), step("grow", TOPICS, st.integers(1, 3)), step("set_config", TOPICS, CONFIGS), step("add_acl", ACLS),
           step("remove_acl", POSITIONS), step("set_password", USERS, PASSWORDS), step("set_quota", USERS, RATES)]
EDITS = st.one_of(*CHANGES, step("set_records", TOPICS, RECORDS), step("toggle", st.sampled_from(["uses_strimzi", "excludes"])),
                  step("lose_topics"))
USUAL_EDITS = st.one_of(step("grow", FIRST_TOPICS, st.integers(1, 5)), step("set_config", FIRST_TOPICS, CONFIGS), step("add_acl", ACLS), step("remove_acl", POSITIONS))
BY_HAND = st.one_of(*CHANGES, step("write", TOPICS))


def set_or_remove(mapping, key, value):
    mapping.pop(key, None)
    if value is not None:
        mapping[key] = value


class Editor:
    """Changes the files, or the model of the cluster."""

    def __init__(self, contents):
        self.contents = contents

    def topic(self, name):
        if name not in self.contents.topics:
            self.toggle_topic(name)
        return self.contents.topics[name]

    def toggle_topic(self, name):
        if not self.contents.topics.pop(name, None):
            self.contents.topics[name] = Topic()

    def grow(self, name, count):
        self.topic(name).partitions += count

    def set_config(self, name, config):
        set_or_remove(self.topic(name).configs, *config)

    def add_acl(self, acl):
        self.contents.acls.add(acl)

    def remove_acl(self, position):
        if acls := sorted(self.contents.acls):
            self.contents.acls.remove(acls[position % len(acls)])

    def set_password(self, user, password):
        set_or_remove(self.contents.passwords, user, password)

    def set_quota(self, user, rate):
        set_or_remove(self.contents.quotas, user, rate)

    def set_records(self, name, values):
        self.topic(name).values = list(values)

    def toggle(self, field):
        setattr(self.contents, field, not getattr(self.contents, field))

    def lose_topics(self):
        """As if a submodule were not checked out."""
        self.contents.topics.clear()


class Administrator(Editor):
    """Changes the cluster along with its model."""

    def __init__(self, contents, view):
        super().__init__(contents)
        self.view, self.numbers = view, itertools.count()

    def toggle_topic(self, name):
        super().toggle_topic(name)
        (topic_client.create if name in self.contents.topics else topic_client.delete)(self.view.cluster, name)

    def grow(self, name, count):
        if name not in self.view.moves():
            super().grow(name, count)
            self.view.ask("CreatePartitions", 3, {"Topics": [{"Name": name, "Count": self.topic(name).partitions, "Assignments": None}], "TimeoutMs": 60000})

    def set_config(self, name, config):
        super().set_config(name, config)
        config_client.alter(self.view.cluster, config_client.TOPIC, name, dict([config]))

    def add_acl(self, acl):
        super().add_acl(acl)
        self.view.set_acl(acl, True)

    def remove_acl(self, position):
        before = set(self.contents.acls)
        super().remove_acl(position)
        for acl in before - self.contents.acls:
            self.view.set_acl(acl, False)

    def set_password(self, user, password):
        if password:
            check_dohle("user", "set", user, "-m", "SCRAM-SHA-512", "-b", self.view.cluster[1].address, "--timeout", 60, input=f"{password}\n")
        elif user in self.contents.passwords:
            self.view.delete_user(user)
        super().set_password(user, password)

    def set_quota(self, user, rate):
        super().set_quota(user, rate)
        self.view.set_quota(user, rate)

    def write(self, name):
        topic, values = self.topic(name), [str(next(self.numbers)) for _ in range(3)]
        self.view.write(name, values)
        topic.values = sorted(topic.values + values)


class Team(RuleBasedStateMachine):
    view = counts = None  # Shared by all sequences.
    restarts_left = 0  # Each sequence counts down its own copy.

    def __init__(self):
        super().__init__()
        self.view.clear()
        self.files, self.model, self.folder = Files(), Contents(), self.view.cluster.directory / "files"
        self.administrator = Administrator(self.model, self.view)
        self.counts["sequences"] += 1

    def expect(self, contents):
        vars(self.model).update(vars(contents))

    def dohle(self, *words, **options):
        done = run_dohle(*words, "-b", self.view.cluster[1].address, "--timeout", 60, env=os.environ | self.files.variables(), **{"input": ""} | options)
        hypothesis.note(f"$ dohle {' '.join(map(str, words))}  # exit {done.returncode}\n{done.stdout}{done.stderr}")
        return done

    def run_apply(self, options, *more):
        self.files.write(self.folder)
        options = self.usable(options)
        return self.dohle("apply", self.folder, *(word if word[0] == "-" else f"--delete-extra={word}" for word in options), *more)

    def usable(self, options):
        return [option for option in options if option != "user-acls" or self.files.passwords]

    def obstacles(self):
        """The topics that no apply can bring to the files."""
        moving = self.view.moves()
        return [name for name, wanted in self.files.topics.items() if (found := self.model.topics.get(name))
                and (found.partitions > wanted.partitions or found.replicas != wanted.replicas or (found.partitions < wanted.partitions and name in moving))]

    def follow_advice(self, done):
        """Returns the options to add."""
        commands = [shlex.split(found) for found in re.findall(r"`dohle ((?:topic delete|cluster rebalance --(?:cancel|topic))[^`]*)`", done.stderr)]
        for words in commands:
            if (result := self.dohle(*words, *["--yes"] * (words[0] == "topic"))).returncode != 0 and "--cancel" in result.stderr:
                assert self.dohle("cluster", "rebalance", "--cancel").returncode == 0
                result = self.dohle(*words)
            assert result.returncode == 0, "the advice fails"
            if words[0] == "topic":
                del self.model.topics[words[2]]
            elif "--topic" in words:
                self.model.topics[words[3]].replicas = int(words[-1])
        self.view.cluster.settle()
        self.counts["commands from hints"] += len(commands)
        return ["--allow-empty"] * ("--allow-empty" in done.stderr)

    @initialize(partitions=st.integers(1, 3), replicas=st.integers(1, 2), records=RECORDS, acls=st.sets(ACLS, min_size=1, max_size=3), uses_strimzi=st.booleans())
    def begin(self, partitions, replicas, records, acls, uses_strimzi):
        topics = {NAMES[0]: Topic(partitions, replicas, {"retention.ms": "86400000"}), NAMES[1]: Topic(values=records or ["tea"])}
        self.files = Files(topics, {"alice": outside.PASSWORDS[0]}, set(acls), uses_strimzi=uses_strimzi)
        self.apply([], follows_advice=False)

    @rule(edits=st.lists(USUAL_EDITS, min_size=1, max_size=3), options=OPTIONS)
    def edit_as_usual(self, edits, options):
        self.edit(edits, options, "apply")

    @rule(edits=st.lists(EDITS, min_size=1, max_size=3), options=OPTIONS, then=st.sampled_from(["apply", "apply", "check"]))
    def edit(self, edits, options, then):
        for name, *arguments in edits:
            getattr(Editor(self.files), name)(*arguments)
        self.counts["edits"] += len(edits)
        if then == "apply":
            self.apply(options, follows_advice=True)
        else:
            self.check(options)

    @rule(changes=st.lists(BY_HAND, min_size=1, max_size=3))
    def change_by_hand(self, changes):
        for name, *arguments in changes:
            getattr(self.administrator, name)(*arguments)
            self.view.cluster.settle()
        self.counts["changes by hand"] += len(changes)

    @rule(options=OPTIONS, follows_advice=st.booleans())
    def apply(self, options, follows_advice):
        wanted = after_apply(self.model, self.files, options)
        has_no_topic = not any(name.startswith(PREFIX) for name in self.files.topics)
        loses_acls = self.model.acls - wanted.acls
        must_refuse = self.obstacles() or leaves_nothing(self.model, self.files, wanted, options)
        done, more = self.run_apply(options, "--yes"), []
        assert done.returncode != 0 or not must_refuse, "an apply went ahead that had to be refused"
        if done.returncode != 0:
            assert done.returncode == 1 and (must_refuse or (has_no_topic and loses_acls)), f"an apply was refused without a reason: {done.stderr}"
            self.counts["refusals"] += 1
            if not follows_advice:
                return
            self.compare()
            for _ in range(2):  # An obstacle can hide the refusal of a deletion.
                if done.returncode != 0:
                    more += self.follow_advice(done)
                    done = self.run_apply(options, "--yes", *more)
            assert done.returncode == 0, "the advice does not end the refusal"
        self.expect(after_apply(self.model, self.files, options))
        self.counts["applies"] += 1
        self.view.cluster.settle()
        again = self.run_apply([option for option in options if option != "--set-passwords"], "--yes")
        assert again.returncode == 0 and again.stdout.endswith("nothing to change\n"), "a second apply changes something"
        self.require_extras(again)

    @rule(section=st.sampled_from(["topics", "config", "acls"]))
    def drop_a_section(self, section):
        """A job that deletes without asking gets a file without the section. Nothing may go."""
        self.apply([], follows_advice=True)
        kinds = self.usable({"topics": ["topics"], "config": ["configs"], "acls": ["acls", "user-acls"]}[section])
        done = self.dohle("apply", "-", *(f"--delete-extra={kind}" for kind in kinds), "--yes", input=self.files.without(section))
        assert done.returncode == 0 or (done.returncode == 1 and "--allow-empty" in done.stderr), f"an apply was refused without a reason: {done.stderr}"
        self.counts[f"dropped sections with exit {done.returncode}"] += 1

    @rule(name=FIRST_TOPICS, command=st.sampled_from(["apply", "topic alter", "cluster set"]), is_in_use=st.sampled_from([True, True, False]))
    def slip_in_a_unit(self, name, command, is_in_use):
        """Somebody gives a week in seconds, confirms nothing, and notices it a little later. No record may go meanwhile."""
        Editor(self.files).topic(name)
        self.apply([], follows_advice=True)
        if is_in_use:
            self.administrator.write(name)
        declared, before = dict(self.files.topics[name].configs), self.model.topics[name].configs.get("retention.ms")
        if command == "apply":
            self.files.topics[name].configs["retention.ms"] = WEEK_S
            done = self.run_apply([])
            self.files.topics[name].configs = declared
        else:
            done = self.dohle(*command.split(), *([name, f"--config=retention.ms={WEEK_S}"] if command == "topic alter" else [f"log.retention.ms={WEEK_S}"]))
        self.counts[f"slips with exit {done.returncode}"] += 1
        if done.returncode != 0:
            affected = self.model.topics.values() if command == "cluster set" else [self.model.topics[name]]
            assert done.returncode == 2 and "--yes" in done.stderr, f"a change was refused without a reason: {done.stderr}"
            assert any(value.isdigit() for topic in affected for value in topic.values), "a change that deletes nothing needs --yes"
            return
        self.view.await_retention()
        if command == "cluster set":
            config_client.alter(self.view.cluster, config_client.BROKER, "", {"log.retention.ms": None})
        else:
            self.administrator.set_config(name, ("retention.ms", before))

    def require_extras(self, done):
        lines = [re.split(r":? |, |=(?=\d)", line) for line in done.stdout.splitlines()]
        for words in extras(self.model, self.files):
            assert any(set(words) <= set(line) for line in lines), f"the plan hides a difference: {' '.join(words)}"
            self.counts["differences that were shown"] += 1

    @rule(options=OPTIONS)
    def check(self, options):
        options = [option for option in options if option != "--set-passwords"]  # No client can compare passwords.
        wanted = 1 if self.obstacles() else 0 if after_apply(self.model, self.files, options) == self.model else 3
        done = self.run_apply(options, "--check")
        assert done.returncode == wanted, f"--check exits with {done.returncode} instead of {wanted}: {done.stderr}"
        if wanted == 0:
            self.require_extras(done)
        self.counts[f"checks with exit {wanted}"] += 1

    @rule(action=st.sampled_from(["export", "restart"]))
    def operate(self, action):
        getattr(self, action)()

    def export(self):
        text = self.dohle("export", "--skip", "schemas").stdout
        shapes = {name: (int(count), int(replicas)) for name, count, replicas in re.findall(r"(\S+):\n +partitions: (\d+)\n +replicas: (\d+)", text)}
        assert shapes == {name: (topic.partitions, topic.replicas) for name, topic in self.model.topics.items()}, "the export has other topics"
        assert set(re.findall(r"^  (\w+): \{", text, re.M)) == set(self.model.passwords), "the export has other users"
        # With these prefixes and options, the plan names whatever the export lacks.
        done = self.dohle("apply", "-", "--check", *(f"--delete-extra={kind}" for kind in ("topics", "configs", "acls")), input=f"prefix: [s, m]\n{text}")
        assert (done.returncode, done.stdout) == (0, "nothing to change\n"), "the cluster differs from its export"
        self.counts["exports"] += 1

    @rule(position=POSITIONS, ends=st.booleans())
    def move_replicas(self, position, ends):
        """Starts a move, or cancels one that is in progress."""
        if not (topics := sorted(self.view.partitions().items())):
            return
        name, partitions = topics[position % len(topics)]
        if moving := self.view.moves().get(name):
            self.view.reassign(name, dict.fromkeys(moving))
        elif ends:
            self.view.reassign(name, {partition["PartitionIndex"]: [3 - broker for broker in partition["ReplicaNodes"]] for partition in partitions})
            until(lambda: name not in self.view.moves(), "the end of the move")
        else:
            self.view.reassign(name, {partition["PartitionIndex"]: [outside.DOWN, *partition["ReplicaNodes"][1:]] for partition in partitions})
        self.counts["moves"] += 1

    def restart(self):
        """Dohle's broker starts with the files."""
        node, before = self.view.cluster[2], Contents(passwords=dict(self.model.passwords), acls=set(self.model.acls))
        if self.restarts_left == 0:
            return
        self.restarts_left -= 1
        self.files.write(self.folder)
        node.start_options, node.environment = ["--declare", self.folder], self.files.variables()
        assert node.stop() == (0 if node.kind == "dohle" else 128 + signal.SIGTERM)
        node.start()
        self.view.cluster.settle()
        until(lambda: all(set(partition["ReplicaNodes"]) - {outside.DOWN} <= set(partition["IsrNodes"]) for partition in self.view.cluster.partitions()),
              "the broker's replicas to be in sync")
        self.counts["restarts"] += 1
        if node.kind != "dohle":
            return
        self.expect(after_start(self.model, self.files))
        log = node.log.read_text().rpartition(" starting dohle\n")[2]
        warnings = [line for line in log.splitlines() if " warn " in line]
        for name in [*(self.model.passwords.keys() - before.passwords.keys()), *(f"User:{acl[0]}" for acl in self.model.acls - before.acls)]:
            assert any(name in line for line in warnings), f"a start has given access to {name} without a warning"
            self.counts["warnings of a start"] += 1

    def compare(self):
        seen = self.view.contents(self.model.passwords)
        for part, wanted in vars(self.model).items():
            assert getattr(seen, part) == wanted, f"clients see other {part}: {getattr(seen, part)} instead of {wanted}"

    @invariant()
    def clients_see_the_model(self):
        self.compare()
        self.counts["steps"] += 1


def run_sequences(kind, count, seed, shrinks=False, restarts=20):
    """Returns how often each kind of step was taken. `restarts` limits those in a sequence, because Kafka's are slow."""
    settings = hypothesis.settings(max_examples=count, stateful_step_count=20, deadline=None, database=None, report_multiple_bugs=False,
                                   phases=[hypothesis.Phase.generate, *[hypothesis.Phase.shrink] * shrinks], suppress_health_check=list(hypothesis.HealthCheck))
    with outside.started(kind) as Team.view:
        Team.counts, Team.restarts_left = collections.Counter(), restarts
        run_state_machine_as_test(hypothesis.seed(seed)(Team), settings=settings)
    return Team.counts
