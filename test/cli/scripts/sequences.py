"""A user types the same command lines into Kafka's tools and Dohle's scripts, each with a server of its own. Some lines have a slip.

Kafka's tools are the model. After each line, the servers must look the same to clients, and the exit codes and outputs must agree. A script may
refuse a line with a slip, if it changes nothing.
"""
import collections
import contextlib
import itertools
import re
import shlex
import tempfile
import time
from pathlib import Path

import hypothesis
import kafka
from comparison import CLASSES, NOTICES, SETTINGS, normalized
from dohle import DEADLINE_SECONDS, Node, check_dohle, run_dohle, until
from hypothesis import strategies as st
from hypothesis.stateful import RuleBasedStateMachine, precondition, rule, run_state_machine_as_test
from server_state import state_of
from topic_client import ask

STEPS = 20
TOPICS, GROUPS, USERS = ("orders", "payments", "audit"), ("billing", "search"), ("alice", "bob")
PLANS = {"one": "orders,0,1\n", "named": "billing,orders,1,0\nsearch,orders,0,1\n", "heading": "topic,partition,offset\norders,0,0\n"}
EMPTY_PARTITION = re.compile(r"\nWarn: Partition \d+ from topic .*\n")


def line(*parts):
    """A list of options. Each part is one option with its value, or a tuple of alternatives."""
    return st.tuples(*(st.sampled_from(part if isinstance(part, tuple) else (part,)) for part in parts)).map(
        lambda chosen: [shlex.split(option) for part in chosen for option in part.split(" + ") if option])


def each(template, names):
    return tuple(template.format(name) for name in names)


TOPIC, GROUP, PRINCIPAL = each("--topic {}", TOPICS), each("--group {}", GROUPS), each("--allow-principal User:{}", USERS)
PATTERN = (*TOPIC, "--topic 'pay.*'", "--topic payments,audit")
ENTITY = (*TOPIC, *each("--entity-type topics + --entity-name {}", TOPICS))
CLIENT = (*each("--user {}", USERS), "--entity-type users + --entity-name bob", "--user-defaults", "--client app", "--client app + --user alice")
RESET = ("--to-earliest", "--to-latest", "--to-current", "--to-offset 1", "--shift-by -1", "--to-datetime 2020-01-01T00:00:00.000", "--by-duration PT1H")
RIGHT = ("", "--operation Read", "--operation Write + --operation Describe", "--producer", "--consumer + --group billing", "--allow-host 192.0.2.1")
KIND = ("", "--resource-pattern-type prefixed")
LINES = {
    "topics": st.one_of(
        line("--create", TOPIC, ("", "--partitions 2", "--replica-assignment 1,1,1"), ("", "--config retention.ms=700000000"), ("", "--if-not-exists")),
        line("--alter", PATTERN, each("--partitions {}", (2, 4, 5))), line("--delete", PATTERN, ("", "--if-exists")),
        line(("--list", "--describe"), ("--exclude-internal", *TOPIC))),
    "configs": st.one_of(
        line("--alter", ENTITY, ("--add-config retention.ms=800000000", "--add-config 'segment.ms=900000000,retention.bytes=-1'",
                                 "--delete-config retention.ms", "--delete-config segment.ms + --add-config max.message.bytes=5000")),
        line("--alter", CLIENT, ("--add-config producer_byte_rate=1024", "--delete-config producer_byte_rate", "--delete-config SCRAM-SHA-256",
                                 "--add-config SCRAM-SHA-256=[password=a]", "--add-config SCRAM-SHA-512=[iterations=5000,password=b]")),
        line("--alter", "--broker-defaults", ("--add-config log.retention.ms=600000000", "--delete-config log.retention.ms")),
        line("--describe", ENTITY + CLIENT)),
    "acls": st.one_of(
        line("--add", PRINCIPAL, RIGHT, TOPIC, KIND), line("--add", "--deny-principal User:bob", (*TOPIC, *GROUP, "--cluster")),
        line("--remove", "--force", PRINCIPAL, RIGHT, TOPIC, KIND), line("--remove", "--force", TOPIC, (*KIND, "--resource-pattern-type match")),
        line("--list", ("", *TOPIC))),
    "consumer-groups": st.one_of(
        line("--reset-offsets", GROUP, (*TOPIC, "--topic orders:0,1", "--all-topics"), RESET, ("--execute", "--dry-run", "")),
        line("--reset-offsets", "--all-groups", "--all-topics", RESET, "--execute"),
        line("--reset-offsets", (*GROUP, "--all-groups"), each("--from-file FILES/{}", PLANS), "--execute"),
        line("--delete-offsets", GROUP, (*TOPIC, "--topic orders:1")), line("--delete", (*GROUP, "--all-groups")), line("--describe", GROUP), line("--list")),
    "get-offsets": line(TOPIC, ("", "--time -2")),
}
# Values that are nearly right.
MISTYPED = {"--partitions": ("-1", "0"), "--topic": ("'payments','audit'", "orders|${TOPIC}", "[[:alpha:]]+"),
            "--add-config": ("retention.ms=5=6", "SCRAM-SHA-256=password=a", "SCRAM-SHA-256=[password=a],SCRAM-SHA-512=[password=a]"),
            "--delete-config": ("SCRAM-SHA-256,SCRAM-SHA-512",), "--operation": ("DESCRIBE_CONFIGS", "read"), "--to-datetime": ("2020-01-01", "2020-01-01T00:00:00"),
            "--to-offset": ("-1",)}


@st.composite
def with_a_slip(draw, script, options):
    at = draw(st.integers(0, len(options) - 1))
    name, *value = options[at]
    other = draw(LINES[script])
    replacements = [
        [options[at], next((option for option in other if option[0] == name), options[at])],  # Repeated.
        [options[at], draw(st.sampled_from(other))],  # From another line.
        [],
        [["--"], options[at]],
        *([[name, wrong]] for wrong in ("", *MISTYPED.get(name, ())) if value),
    ]
    return [*options[:at], *draw(st.sampled_from(replacements)), *options[at + 1:]]


def comparable(text):
    """Without the order of Kafka's hash tables, and without the number of commits, which depends on timing."""
    text = re.sub(r"(?<=consumer groups \().*(?=\) was)", lambda names: ", ".join(sorted(names[0].split(", "))), text)
    return normalized(re.sub(r"(?<=^__consumer_offsets:0:)\d+", "N", text, flags=re.M), [], "", ["ids", "items", "lines"])


class User(RuleBasedStateMachine):
    tools = counts = None  # For all sequences.

    def __init__(self):
        super().__init__()
        self.stack, self.numbers = contextlib.ExitStack(), itertools.count()
        self.files = Path(self.stack.enter_context(tempfile.TemporaryDirectory()))
        for name, text in PLANS.items():
            (self.files / name).write_text(text)
        self.model, self.subject = (self.start_node() for _ in range(2))
        self.state = state_of(self.model)
        self.counts["sequences"] += 1

    def start_node(self):
        node = self.stack.enter_context(Node(SETTINGS | {"dohle.shards": 1}))
        until(lambda: ask(node, "FindCoordinator", 3, {"Key": "any"})["ErrorCode"] == 0, "the coordinator")
        for name, partitions in ("orders", 3), ("payments", 1):
            check_dohle("topic", "create", name, "--partitions", partitions, "-b", node.address)
            check_dohle("produce", name, "-p", 0, "-b", node.address, input="first\nsecond\n")
        return node

    def teardown(self):
        self.stack.close()

    def run_kafka(self, script, words, data):
        code, text = self.tools.run(CLASSES[script], "--bootstrap-server", self.model.address, *words, data=data.encode(), seconds=120)
        hypothesis.note(f"  Kafka: exit code {code}, {text[:300]!r}")
        return code, EMPTY_PARTITION.sub("", NOTICES.sub("", text))

    def compare_servers(self):
        """A coordinator removes the offsets of a deleted topic a little later."""
        deadline = time.monotonic() + DEADLINE_SECONDS
        while (seen := state_of(self.subject)) != (wanted := state_of(self.model)) and time.monotonic() < deadline:
            time.sleep(0.05)
        for part in wanted:
            assert seen[part] == wanted[part], f"other {part}: {seen[part]} instead of {wanted[part]}"
        self.counts["steps that changed the server"] += wanted != self.state
        self.state = wanted

    def type_line(self, script, options, data="", has_slip=False, is_slow=lambda: False):
        words = [word.replace("FILES", str(self.files)) for option in options for word in option]
        done = run_dohle(f"kafka-{script}", "--bootstrap-server", f"PLAINTEXT://{self.subject.address}", *words, input=data)
        hypothesis.note(f"$ kafka-{script} {shlex.join(words)}\n  Dohle: exit code {done.returncode}, {done.stdout[:300]!r}, {done.stderr!r}")
        self.counts["steps"] += 1
        self.counts[script] += 1
        self.counts["slips"] += has_slip
        assert done.returncode in (0, 1)
        has_group_error = script == "consumer-groups" and "Error" in done.stdout  # Kafka's tool must print one too.
        if has_slip and done.returncode == 1 and not has_group_error and state_of(self.subject) == self.state:
            self.counts["refused slips"] += 1
            return
        code, text = self.run_kafka(script, words, data)
        until(lambda: not is_slow() or self.run_kafka(script, words, data) is None, "Kafka's consumer")
        self.compare_servers()
        # Kafka's kafka-consumer-groups prints most errors, and exits with 0.
        failed = code != 0 or "Error" in text
        assert (done.returncode != 0 or "Error" in done.stdout) == failed, "only one side failed"
        if not failed:
            assert comparable(done.stdout) == comparable(text), "other output"

    @rule(script=st.sampled_from(sorted(LINES)), data=st.data())
    def administer(self, script, data):
        self.type_line(script, data.draw(LINES[script]))

    @rule(script=st.sampled_from(["topics", "consumer-groups"]), data=st.data())
    def change_topics_or_groups(self, script, data):
        self.administer(script, data)

    @rule(script=st.sampled_from(sorted(LINES)), data=st.data())
    def slip(self, script, data):
        options = data.draw(LINES[script])
        self.type_line(script, data.draw(with_a_slip(script, options)), has_slip=True)

    @rule(topic=st.sampled_from(TOPICS), keys=st.lists(st.sampled_from("abcdef"), min_size=1, max_size=4))
    def produce(self, topic, keys):
        self.type_line("console-producer", [["--topic", topic], ["--property", "parse.key=true"]], "".join(f"{key}\t{next(self.numbers)}\n" for key in keys))

    @precondition(lambda self: self.state["records"])
    @rule(group=st.sampled_from(GROUPS), from_beginning=st.booleans(), stops_early=st.booleans(), data=st.data())
    def consume(self, group, from_beginning, stops_early, data):
        """It stops early only where the order of the records is fixed."""
        topic = data.draw(st.sampled_from(sorted(self.state["records"])))
        partitions, offsets = self.state["records"][topic], self.state["group offsets"].get(group, {})
        unread = [len(records) - offsets.get((topic, index), 0 if from_beginning else len(records)) for index, records in enumerate(partitions)]
        if sum(unread) == 0 and all((topic, index) in offsets for index in range(len(partitions))):
            self.produce(topic, "ab")  # The consumer would only wait.
            return
        count = 1 if stops_early and sum(unread) == max(unread) > 0 else sum(unread)
        limits = ["--max-messages", str(count), "--timeout-ms", "30000"] if count else ["--timeout-ms", "300"]
        limits += ["--command-property", "fetch.max.wait.ms=20"]

        def has_not_joined():
            """On a busy machine, the short timeout can end Kafka's consumer first."""
            committed = state_of(self.model)["group offsets"].get(group, {})
            return count == 0 and any((topic, index) not in committed for index in range(len(partitions)))

        self.type_line("console-consumer", [["--topic", topic], ["--group", group], ["--from-beginning"] * from_beginning, limits], is_slow=has_not_joined)


def run_sequences(count, seed, phases):
    """Returns how often each kind of step was taken."""
    User.counts = collections.Counter()
    settings = hypothesis.settings(max_examples=count, stateful_step_count=STEPS, deadline=None, database=None, phases=phases,
                                   suppress_health_check=list(hypothesis.HealthCheck))
    with contextlib.closing(kafka.Tools()) as User.tools:
        run_state_machine_as_test(hypothesis.seed(seed)(User), settings=settings)
    return User.counts
