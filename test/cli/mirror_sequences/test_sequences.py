"""An operator changes the live cluster between any two of the mirror's commands, runs drills, and repeats, skips and misaddresses commands.

The model is only what the operator last did on the live cluster. No command that is not a switch may change what applications see there, and after a
switch that `status` called ready, they see exactly the model. The one exception is a demoted topic that retains more.
"""
import collections
import contextlib
import itertools
import re
import shlex

import config_client
import hypothesis
import topic_calls
import topic_client
from dohle import SEED, Node, check_dohle, run_dohle
from hypothesis import strategies as st
from hypothesis.stateful import RuleBasedStateMachine, invariant, rule, run_state_machine_as_test
from outside import Contents, Topic, contents_of
from secured import ANY_ACL, AUTHORIZER
from support import SMALL, accepted, commit, new_archive, write

SETTINGS = {**SMALL, "dohle.shards": 1, "authorizer.class.name": AUTHORIZER, "super.users": "User:ANONYMOUS", "dohle.ack.durability": "replicated"}
DAY_MS, DENY, ALLOW = 86400000, 2, 3
LASTING = "orders"  # Like most clusters, this one has a topic that is never deleted.
TOPICS, USERS = st.sampled_from([LASTING, "payments", "audit"]), st.sampled_from(["alice", "bob"])
CONFIGS = st.sampled_from([("retention.ms", DAY_MS), ("retention.ms", 30 * DAY_MS), ("retention.ms", -1), ("max.message.bytes", 5000)])
CHANGES = st.one_of(
    st.tuples(st.just("write"), TOPICS), st.tuples(st.just("delete_records"), TOPICS), st.tuples(st.just("toggle_topic"), TOPICS),
    st.tuples(st.just("add_partition"), TOPICS), st.tuples(st.just("set_config"), TOPICS, CONFIGS), st.tuples(st.just("toggle_user"), USERS),
    st.tuples(st.just("toggle_acl"), USERS, st.sampled_from([ALLOW, DENY])), st.tuples(st.just("commit"), USERS, TOPICS),
    st.tuples(st.just("delete_group"), USERS))


class Production:
    """The live cluster and its model. Each method changes both."""

    def __init__(self, node):
        self.node, self.model, self.numbers = node, Contents(), itertools.count()
        accepted(node, "FindCoordinator", 3, {"Key": "any"})
        for name in (LASTING, "payments"):
            self.toggle_topic(name)
            self.write(name)
        self.toggle_user("alice")
        self.toggle_acl("alice", ALLOW)
        self.commit("alice", LASTING)

    def run(self, *words, **options):
        check_dohle(*words, "-b", self.node.address, **options)

    def topic(self, name):
        if name not in self.model.topics:
            self.toggle_topic(name)
        return self.model.topics[name]

    def toggle_topic(self, name):
        if name not in self.model.topics:
            configs = {"retention.ms": 7 * DAY_MS, "max.message.bytes": 100000}
            topic_client.create(self.node, name, 1, configs)
            self.model.topics[name] = Topic([{}], [0], configs)
        elif name != LASTING:
            topic_client.delete(self.node, name)
            del self.model.topics[name]
            self.model.offsets = {key: at for key, at in self.model.offsets.items() if key[1] != name}

    def write(self, name):
        topic = self.topic(name)
        for index, records in enumerate(topic.partitions):
            records[topic.ends[index]] = value = b"%d" % next(self.numbers)
            write(self.node, name, value, partition=index)
            topic.ends[index] += 1

    def delete_records(self, name):
        if records := self.topic(name).partitions[0]:
            accepted(self.node, *topic_calls.delete_records(name, [0], min(records) + 1))
            del records[min(records)]

    def add_partition(self, name):
        topic = self.topic(name)
        topic.partitions.append({})
        topic.ends.append(0)
        self.run("topic", "alter", name, "--partitions", len(topic.ends))
        topic_client.wait_until_applied(self.node)

    def set_config(self, name, config):
        self.topic(name).configs.update([config])
        config_client.alter(self.node, config_client.TOPIC, name, dict([config]))

    def toggle_user(self, name):
        self.run("user", *(("delete", name) if name in self.model.users else ("set", name)), input="secret\n")
        self.model.users ^= {name}

    def toggle_acl(self, user, permission):
        acl = (f"User:{user}", LASTING, permission)
        self.run("acl", "remove" if acl in self.model.acls else "add", acl[0], "read", f"topic:{LASTING}", *["--deny"] * (permission == DENY))
        self.model.acls ^= {acl}

    def commit(self, group, name):
        self.model.offsets[group, name] = at = self.topic(name).ends[0]
        commit(self.node, group, name, at)

    def delete_group(self, group):
        if any(key[0] == group for key in self.model.offsets):
            accepted(self.node, "DeleteGroups", 2, {"GroupsNames": [group]})
            self.model.offsets = {key: at for key, at in self.model.offsets.items() if key[0] != group}


def retains_more(seen, wanted):
    """The model's topic with the longer retention and the older records of the one that was seen."""
    retention_ms = max(seen.configs["retention.ms"], wanted.configs["retention.ms"], key=lambda ms: ms % 2**63)
    partitions = [{at: value for at, value in older.items() if at < min(records, default=end)} | records
                  for older, records, end in zip(seen.partitions + [{}] * len(wanted.ends), wanted.partitions, wanted.ends, strict=False)]
    return Topic(partitions, wanted.ends, wanted.configs | {"retention.ms": retention_ms})


def options_of(command):
    return {"run": ["--once"], "demote": ["--yes", "--set-aside", new_archive()], "promote": ["--yes"], "status": []}[command]


class Operator(RuleBasedStateMachine):
    counts = None  # Of what has happened in all sequences.

    def __init__(self):
        super().__init__()
        self.nodes = contextlib.ExitStack()
        self.live, self.standby = Production(self.nodes.enter_context(Node(SETTINGS))), self.nodes.enter_context(Node(SETTINGS))
        self.demoted = set()  # The topics that the standby had when it was live.
        check_dohle("user", "set", "alice", "-b", self.standby.address, input="secret\n")
        assert self.mirror("run", "--once").returncode == 0
        self.counts["sequences"] += 1

    def teardown(self):
        self.nodes.close()

    def dohle(self, *words):
        done = run_dohle(*words, input="secret\n")
        hypothesis.note(f"$ dohle {' '.join(map(str, words))}  # exit {done.returncode}\n{done.stdout}{done.stderr}")
        assert done.returncode in (0, 1), done
        return done

    def mirror(self, *words, is_exchanged=False):
        source, destination = (self.live.node, self.standby)[::-1 if is_exchanged else 1]
        return self.dohle("mirror", *words, "--from", source.address, "-b", destination.address)

    def paste(self, command):
        words = [new_archive() if word == "ARCHIVE" else word for word in shlex.split(command)]
        is_destructive = "demote" in words or words[:2] in (["topic", "delete"], ["group", "delete-offsets"])
        self.counts["commands from hints"] += 1
        return self.dohle(*words, *["--yes"] * is_destructive)

    def follow_advice(self, done):
        """Runs the first whole command of each line that offers no mere alternative. Returns whether there was one."""
        commands = [found[1] for line in done.stderr.splitlines() if (found := re.search(r"run `dohle ([^`]* -b [^`]*)`", line))
                    and not re.match(r"hint: (if no|if your|before|to keep|to leave|to save|to see|to copy a) ", line)]
        for command in commands:
            self.paste(command)
        return bool(commands)

    def follow_first_hint(self, done):
        """Whatever it says."""
        if done.returncode != 0 and (found := re.search(r"^hint: .*?`dohle ([^`]* -b [^`]*)`", done.stderr, re.MULTILINE)):
            self.paste(found[1])

    def demote(self):
        """If that is refused, the operator chooses the hint for the cluster on which the applications run."""
        done = self.mirror("demote", "--yes", "--set-aside", new_archive())
        if found := re.search(f"if your applications (?:really )?run on {self.live.node.address}, run `dohle ([^`]*)`", done.stderr):
            assert self.paste(found[1]).returncode == 0, "the hint does not end the refusal"
            self.counts["forced demotions"] += 1

    def is_mirror(self):
        return not contents_of(self.standby).topics[LASTING].is_writable

    def exchange(self):
        self.demoted = set(self.live.model.topics)
        self.live.node, self.standby = self.standby, self.live.node

    @rule(changes=st.lists(CHANGES, min_size=1, max_size=3))
    def change(self, changes):
        for name, *arguments in changes:
            getattr(self.live, name)(*arguments)
            self.counts["changes"] += 1

    @rule(command=st.sampled_from(["run", "demote", "promote"]), follows_advice=st.booleans())
    def exchange_the_addresses(self, command, follows_advice):
        done = self.mirror(command, *options_of(command), is_exchanged=True)
        if follows_advice:
            self.follow_advice(done)
            self.follow_advice(self.mirror("status", is_exchanged=True))
        self.counts[f"exchanged {command} with exit {done.returncode}"] += 1

    @rule(demotes=st.booleans(), runs=st.booleans())
    def mirror_back_or_forth(self, demotes, runs):
        if demotes:
            self.mirror("demote", "--yes", "--set-aside", new_archive())
        if runs or not demotes:
            self.mirror("run", "--once")

    def make_ready(self):
        for _ in range(5):
            self.mirror("run", "--once")
            if (done := self.mirror("status", "--max-lag", 300)).returncode == 0:
                return
            if not self.follow_advice(done):  # What the manual says.
                self.demote()
        raise AssertionError(f"the advice does not make the standby ready: {done.stdout}{done.stderr}")

    @rule(insists=st.booleans(), changes=st.lists(CHANGES, max_size=2))
    def switch(self, insists, changes):
        if insists:
            self.make_ready()
        self.change(changes)
        if self.mirror("status", "--max-lag", 300).returncode != 0:
            self.counts["switches that were not ready"] += 1
            return
        assert self.mirror("promote", "--yes").returncode == 0, "a ready standby was not promoted"
        seen, topics = contents_of(self.standby).topics, self.live.model.topics
        topics.update({name: retains_more(seen[name], topics[name]) for name in self.demoted & set(seen) & set(topics)})
        self.exchange()
        self.counts["switches"] += 1

    @rule()
    def fail_over(self):
        """It accepts the loss of whatever was not copied."""
        if not self.is_mirror():
            return
        done = self.dohle("mirror", "promote", "--without-source", "--yes", "-b", self.standby.address)
        assert done.returncode == 0, "an emergency promotion was refused"
        self.follow_advice(done)
        self.exchange()
        self.live.model = contents_of(self.live.node)
        assert all(topic.is_writable for topic in self.live.model.topics.values())
        self.counts["failovers"] += 1

    @rule(changes=st.lists(CHANGES, max_size=2))
    def drill_on_a_copy(self, changes):
        self.make_ready()
        here, copy = ("-b", self.standby.address), f"drill.{LASTING}"
        for resource in (f"topic:{copy}", "group:drill"):
            check_dohle("acl", "add", "User:tester", "read", resource, *here)
        assert self.mirror("run", "--once", "--topic", LASTING, "--rename", f"{LASTING}={copy}", "--skip", "groups").returncode == 0
        check_dohle("mirror", "promote", "--without-source", "--topic", copy, "--yes", *here)
        write(self.standby, copy, b"a test")
        self.mirror("run", "--once")
        assert self.mirror("status", "--max-lag", 300).returncode == 0, "a drill has made the standby unready"
        self.change(changes)
        topic_client.delete(self.standby, copy)
        accepted(self.standby, "DeleteAcls", 3, {"Filters": [{**ANY_ACL, "ResourceNameFilter": name} for name in (copy, "drill")]})
        self.counts["drills on a copy"] += 1

    @rule(tests=st.booleans(), is_quiet=st.booleans(), command=st.sampled_from(["demote", "run", "status"]))
    def drill_on_the_real_topics(self, tests, is_quiet, command):
        """The applications stay where they are. Only their later records can show that an exchanged demotion is a slip."""
        if not self.is_mirror():
            return
        check_dohle("mirror", "promote", "--without-source", "--yes", "-b", self.standby.address)
        if tests:
            write(self.standby, LASTING, b"a test")
        if not is_quiet:
            self.live.write(LASTING)
            self.follow_first_hint(self.mirror("demote", *options_of("demote"), is_exchanged=True))
        self.follow_first_hint(self.mirror(command, *options_of(command)))
        self.applications_see_the_model()
        self.demote()
        self.demoted = set(contents_of(self.standby).topics)
        self.counts["drills on the real topics"] += 1

    @invariant()
    def applications_see_the_model(self):
        seen = contents_of(self.live.node)
        for part, wanted in vars(self.live.model).items():
            assert getattr(seen, part) == wanted, f"the live cluster has other {part}: {getattr(seen, part)} instead of {wanted}"
        self.counts["steps"] += 1


def run_sequences(count, seed, phases):
    """Returns how often each kind of step was taken."""
    Operator.counts = collections.Counter()
    settings = hypothesis.settings(max_examples=count, stateful_step_count=25, deadline=None, database=None, phases=phases,
                                   suppress_health_check=list(hypothesis.HealthCheck))
    run_state_machine_as_test(hypothesis.seed(seed)(Operator), settings=settings)
    return Operator.counts


def test_no_order_of_commands_harms_production():
    counts = run_sequences(6, SEED, [hypothesis.Phase.generate])
    print(dict(counts))
    assert counts["switches"] + counts["failovers"] > 0
