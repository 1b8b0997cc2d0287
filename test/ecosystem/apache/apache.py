#!/usr/bin/env python3
"""Runs Apache Kafka's integration tests against Dohle and compares the results with expected.tsv. See README.md."""
import argparse
import collections
import dataclasses
import fnmatch
import hashlib
import os
import re
import shutil
import subprocess
import sys
import tempfile
import time
import zlib
from pathlib import Path

sys.path.insert(0, str(Path(__file__).resolve().parents[2] / "lib"))
import kafka
import preload
from dohle import DOHLE, ROOT, build_lock

HERE = Path(__file__).resolve().parent
LIBS = ROOT / "build/apache-libs"
BUILD = ROOT / "build/apache"
STREAMS_UNIT_TESTS = "kafka-streams-[0-9]*-test.jar"
SHARDS = {"main": 3, "one-shard": 1, "connect": 3, "streams": 3, "kerberos": 3}
KERBEROS_CLASSES = re.compile(r"Gssapi|MultipleListenersWith|\.Sasl(MultiMechanismConsumer|PlaintextConsumer|SslConsumer|SslAdminIntegration)Test#")
# Tests that must run alone although Catalog.java finds no global state: they use static fields, or TLS.
ALONE = re.compile(r"\.Ssl\w*#|\.ControllerMutationQuotaTest#|#.*(Intercept|ClusterResourceListener)")
CI_STRIDE = 8  # CI runs one in so many of a class's methods.
KINDS = ("wording", "difference", "internals", "plugin", "address", "release", "timing")
JVM_OPTIONS = ("-XX:TieredStopAtLevel=1", "-XX:+UseSerialGC", "-XX:-UsePerfData", "-XX:+UnlockDiagnosticVMOptions", "-XX:-BytecodeVerificationRemote")
# A full collection stops all tests of a JVM for up to 2 s.
FEW_PAUSES = ("-Xms1g", "-Xmn384m", "-XX:MetaspaceSize=512m", "-XX:+DisableExplicitGC")
# The tests that run alone spend their time in TLS and SCRAM, whose intrinsics only the C2 compiler has.
FAST_CRYPTOGRAPHY = ("-XX:TieredStopAtLevel=4", "-XX:-DisplayVMOutput", f"-XX:CompilerDirectivesFile={HERE / 'compiler-directives.json'}")


@dataclasses.dataclass(frozen=True)
class Test:
    jar: str
    name: str  # CLASS#METHOD
    flags: frozenset[str]  # See Catalog.java.

    @property
    def class_name(self) -> str:
        return self.name.partition("#")[0]

    def belongs_to(self, pass_name: str) -> bool:
        if self.jar.startswith("kafka-streams"):
            return pass_name == "streams"
        if self.jar.startswith("connect"):
            return pass_name == "connect"
        return pass_name in (("kerberos",) if KERBEROS_CLASSES.search(self.name) else ("main", "one-shard"))


@dataclasses.dataclass(frozen=True)
class Expectation:
    pattern: str
    kind: str
    outcome: str  # "not run", "fails", "varies", or "N assertions"
    reason: str


@dataclasses.dataclass(frozen=True)
class Result:
    """The fields that Runner.java writes after the name."""
    outcome: str
    milliseconds: str
    deferred: str
    emulated: str
    exits: str
    message: str

    def observed(self) -> str:
        """In the terms of expected.tsv."""
        if self.outcome == "passed" and self.deferred:
            return f"{len(self.deferred.split(','))} assertions"
        return {"failed": "fails", "passed": "passes"}.get(self.outcome, self.outcome)


def read_rows(path: Path) -> list[list[str]]:
    lines = path.read_text(errors="replace").split("\n")[:-1] if path.exists() else []  # Without a last line that was cut off.
    return [line.split("\t") for line in lines if line and not line.startswith("#")]


def jars(pattern: str) -> list[Path]:
    """Where a class is in both releases, the current one comes first."""
    return sorted(LIBS.glob(pattern), key=lambda jar: ("integration-tests" in jar.name or jar.match(STREAMS_UNIT_TESTS), jar.name))


def class_path(with_dohle: bool = False) -> str:
    return ":".join(map(str, [*([BUILD / "classes/servers"] if with_dohle else []), BUILD / "classes", *jars("*.jar")]))


def build_shim() -> list[Test]:
    """Compiles the shim, patches Kafka's classes and lists the tests, unless the inputs are unchanged."""
    sources = sorted((HERE / "shim").glob("*.java"))
    digest = hashlib.sha256(b"".join(path.read_bytes() for path in [*sources, HERE / "pom.xml"])).hexdigest()
    stamp, classes, catalog = BUILD / "stamp", BUILD / "classes", BUILD / "catalog.tsv"
    with build_lock("apache"):
        if not stamp.exists() or stamp.read_text() != digest:
            stamp.unlink(missing_ok=True)
            shutil.rmtree(classes, ignore_errors=True)
            classes.mkdir(parents=True)
            test_jars = [jar for jar in jars("*-test.jar") if not jar.match(STREAMS_UNIT_TESTS)]
            java = ["java", *JVM_OPTIONS, "-cp", class_path()]
            subprocess.run(["javac", *(f"-J{option}" for option in JVM_OPTIONS), "-Xlint:all", "-Werror", "-proc:none",
                            "-cp", class_path(), "-d", classes, *sources], check=True)
            catalog.write_bytes(subprocess.run([*java, "shim.Catalog", *test_jars], stdout=subprocess.PIPE, check=True).stdout)
            (classes / "servers").mkdir()
            (classes / "org").rename(classes / "servers/org")  # PreboundSocketFactoryManager, which Kafka's servers cannot use.
            subprocess.run([*java, "shim.Patcher", classes, *test_jars, *LIBS.glob("*-test-fixtures.jar")], check=True)
            stamp.write_text(digest)
    return [Test(jar, name, frozenset(flags.split(","))) for jar, name, flags in read_rows(catalog)]


def read_expectations(tests: list[Test]) -> dict[str, Expectation]:
    """By test name. The first matching line applies. Exits if the list is malformed or out of date."""
    found: dict[str, Expectation] = {}
    names = [test.name for test in tests]
    problems = []
    for row in read_rows(HERE / "expected.tsv"):
        if len(row) != 4 or row[1] not in KINDS or not re.fullmatch(r"not run|fails|varies|[1-9]\d* assertions", row[2]) or not row[3]:
            problems.append(f"malformed line: {' | '.join(row)}")
            continue
        matches = [name for name in fnmatch.filter(names, row[0]) if name not in found]
        found.update(dict.fromkeys(matches, Expectation(*row)))
        if not matches:
            problems.append(f"no test matches {row[0]}")
    problems += [f"{test.name} has a fixed address and must be listed as not run" for test in tests
                 if "address" in test.flags and (test.name not in found or found[test.name].outcome != "not run")]
    if problems:
        sys.exit("\n".join(f"expected.tsv: {problem}" for problem in problems))
    return found


def problem_of(result: Result | None, expectation: Expectation | None) -> str | None:
    """Why this result fails the suite, or None."""
    if result is None:
        return "no result"
    if result.exits:
        return result.exits
    allowed = ("passes", "disabled") if expectation is None else ("passes", "fails") if expectation.outcome == "varies" else (expectation.outcome,)
    if result.observed() in allowed:
        return None
    listed = f", but is listed as \"{expectation.outcome}\"" if expectation else ""
    return f"{result.observed()}{listed}: {result.deferred} {result.message}".rstrip(": ")


def category_of(result: Result | None, expectation: Expectation | None) -> str:
    if expectation is not None:
        return f"{expectation.kind}, not run" if expectation.outcome == "not run" else expectation.kind
    assert result is not None
    return "disabled by Kafka" if result.outcome == "disabled" else "passed with emulation" if result.emulated else "passed"


def namespace_command() -> list[str]:
    """A prefix that runs a command with only a loopback interface, and ends all of its processes with it."""
    user = [] if os.geteuid() == 0 else ["--map-root-user"]
    return ["setpriv", "--pdeathsig", "KILL", "unshare", *user, "--net", "--pid", "--mount-proc", "--kill-child",
            "sh", "-c", 'ip link set lo up && exec "$@"', "sh"]


class Pass:
    """One pass over some tests. Its results stay in build/apache/NAME, so that it can be resumed."""

    def __init__(self, name: str, tests: list[Test], expectations: dict[str, Expectation], options: argparse.Namespace) -> None:
        self.name = name
        self.tests = tests
        self.expectations = expectations
        self.options = options
        self.directory = BUILD / (f"{name}-kafka" if options.kafka else name)

    def results(self) -> dict[str, Result]:
        """The newest result of each test."""
        return {row[0]: Result(*row[1:]) for path in sorted(self.directory.glob("results-*.tsv")) for row in read_rows(path)}

    def runs(self, test: Test) -> bool:
        return test.name not in self.expectations or self.expectations[test.name].outcome != "not run"

    def pending(self) -> list[Test]:
        results = self.results()
        return [test for test in self.tests if self.runs(test) and (
            test.name not in results or self.options.retry and problem_of(results[test.name], self.expectations.get(test.name)))]

    def jobs(self, tests: list[Test]) -> list[str]:
        """Lines for Runner.java. Methods that share a cluster are one job, because it can start only once in a JVM."""
        grouped = collections.defaultdict(list)
        # A fixed shuffle, so that classes that mostly wait run beside those that mostly compute.
        for test in sorted(tests, key=lambda test: zlib.crc32(test.name.encode())):
            grouped[test.class_name if "shared" in test.flags else test.name].append(test)
        return ["\t".join([group[0].class_name, "defer" if any(map(self.defers, group)) else "stop",
                           "discard" if all(map(self.is_listed_as_failing, group)) else "keep",
                           *(test.name.partition("#")[2] for test in group)]) for group in grouped.values()]

    def defers(self, test: Test) -> bool:
        return test.name in self.expectations and self.expectations[test.name].outcome.endswith("assertions")

    def is_listed_as_failing(self, test: Test) -> bool:
        return test.name in self.expectations and self.expectations[test.name].outcome == "fails"

    def kept_files(self, test: Test) -> Path:
        """Where Runner.java keeps the nodes' files after a failure."""
        return self.directory / "failures" / test.name

    def start_jvm(self, jobs: list[str], alone: bool, scratch: Path) -> subprocess.Popen[bytes]:
        scratch.mkdir()
        (scratch / "jobs").write_text("".join(f"{job}\n" for job in jobs))
        properties = {
            "java.io.tmpdir": scratch, "log4j.configurationFile": HERE / "log4j2.properties", "shim.log.level": "info" if alone else "off",
            "shim.dohle": Path(DOHLE).resolve(), "shim.shards": SHARDS[self.name], "shim.alone": str(alone).lower(),
            "org.bouncycastle.rsa.max_mr_tests": 0,  # Or it tests the key again for each certificate that it signs.
            "jdk.lang.Process.launchMechanism": "vfork",
            # Tests block in these pools, whose size would depend on the number of cores. Below 2, each task gets its own thread.
            "java.util.concurrent.ForkJoinPool.common.parallelism": 1,
            "scala.concurrent.context.minThreads": 64, "scala.concurrent.context.maxThreads": 64,
        }
        return subprocess.Popen(
            [*namespace_command(), "java", *JVM_OPTIONS, *(FAST_CRYPTOGRAPHY if alone else ()), "-Xmx1g" if alone else "-Xmx3g", *FEW_PAUSES,
             "-XX:ReservedCodeCacheSize=128m", "-XX:+UseTransparentHugePages", "--add-opens=java.security.jgss/sun.security.krb5=ALL-UNNAMED",
             "-Djava.util.concurrent.ForkJoinPool.common.parallelism=256",  # The tests that run side by side block in its tasks.
             *(f"-D{name}={value}" for name, value in properties.items()),
             "-cp", class_path(not self.options.kafka), "shim.Runner", scratch / "jobs", self.directory / f"results-{time.time_ns()}.tsv",
             self.directory / "failures", "1" if alone else str(self.options.threads), str(self.options.limit)],
            cwd=scratch, env=os.environ | preload.environment(ROOT / "test/lib/no_reserve.c"), stdin=subprocess.DEVNULL)

    def run(self) -> None:
        if not (self.options.resume or self.options.retry):
            shutil.rmtree(self.directory, ignore_errors=True)
        (self.directory / "failures").mkdir(parents=True, exist_ok=True)
        pending = self.pending()
        for test in pending:
            (self.directory / "failures" / f"{test.name}.txt").unlink(missing_ok=True)
            shutil.rmtree(self.kept_files(test), ignore_errors=True)
        alone = [test for test in pending if "alone" in test.flags or ALONE.search(test.name) or self.name in ("connect", "kerberos")]
        serial = self.jobs(alone)
        count = min(self.options.serial_jvms, 1 + len(serial) // 10)
        lanes = [(self.jobs([test for test in pending if test not in alone]), False), *((serial[i::count], True) for i in range(count))]
        with tempfile.TemporaryDirectory(prefix="dohle-apache-") as scratch:
            jvms = [self.start_jvm(jobs, is_alone, Path(scratch, str(i))) for i, (jobs, is_alone) in enumerate(lanes) if jobs]
            try:
                for jvm in jvms:
                    jvm.wait()  # If it fails, its tests have no result.
            finally:
                for jvm in jvms:
                    jvm.kill()
                    jvm.wait()

    def report(self) -> tuple[int, int]:
        """Prints the problems and the counts. Returns the numbers of tests that ran as expected and that did not."""
        results = self.results()
        counts: collections.Counter[str] = collections.Counter()
        for test in self.tests:
            result, expectation = results.get(test.name), self.expectations.get(test.name)
            problem = problem_of(result, expectation) if self.runs(test) else None
            if problem:
                print(f"FAIL {test.name}: {problem}")
                if self.kept_files(test).exists():
                    print(f"     the nodes' logs, log directories and remote storage are in {self.kept_files(test)}")
            counts["unexpected" if problem else category_of(result, expectation)] += 1
        print(f"{self.name}: {len(self.tests)} test methods; failures are described in {self.directory / 'failures'}")
        for category, count in sorted(counts.items()):
            print(f"{count:6}  {category}")
        return sum(map(self.runs, self.tests)) - counts["unexpected"] - counts["disabled by Kafka"], counts["unexpected"]


def parse_options() -> argparse.Namespace:
    parser = argparse.ArgumentParser(description=__doc__)
    parser.add_argument("patterns", nargs="*", metavar="CLASS[#METHOD]", help="run only these; the package is optional and * is a wildcard")
    parser.add_argument("--pass", dest="passes", action="append", choices=SHARDS, help="may be repeated (default: main)")
    parser.add_argument("--ci", action="store_true", help="only a fixed part of each class, without the tests that depend on timing")
    parser.add_argument("--kafka", action="store_true", help="run with Kafka's own servers, to find out whether a test fails there too")
    parser.add_argument("--resume", action="store_true", help="keep earlier results, and run only the tests without one")
    parser.add_argument("--retry", action="store_true", help="like --resume, and run the tests with an unexpected result again")
    parser.add_argument("--report", action="store_true", help="run nothing; judge the earlier results")
    parser.add_argument("--threads", type=int, default=14, help="the most tests that run at once in the shared JVM (default: %(default)s)")
    parser.add_argument("--serial-jvms", type=int, default=2, help="JVMs for tests that must run one at a time (default: %(default)s)")
    parser.add_argument("--limit", type=int, default=400, metavar="SECONDS", help="for one test (default: %(default)s)")
    options = parser.parse_intermixed_args()
    if min(options.threads, options.serial_jvms, options.limit) < 1:
        parser.error("--threads, --serial-jvms and --limit must be at least 1")
    return options


def matches(test: Test, pattern: str) -> bool:
    full = pattern if "#" in pattern else f"{pattern}#*"
    return fnmatch.fnmatchcase(test.name, full) or fnmatch.fnmatchcase(test.name, f"*.{full}")


def select_for_ci(tests: list[Test], expectations: dict[str, Expectation]) -> list[Test]:
    """Exits if a line of soak-only.txt matches no test."""
    left_out = {test for test in tests if "flaky" in test.flags
                or test.name in expectations and expectations[test.name].outcome in ("varies", "not run", "fails")}
    for [line] in read_rows(HERE / "soak-only.txt"):
        found = {test for test in tests if matches(test, line)}
        if not found:
            sys.exit(f"soak-only.txt: no test matches {line}")
        left_out |= found
    classes = collections.defaultdict(list)
    for test in sorted(set(tests) - left_out, key=lambda test: test.name):
        classes[test.class_name].append(test)
    # Methods with similar names test similar things, so a stride spreads over a class's subjects.
    return [test for methods in classes.values() for test in methods[::CI_STRIDE]]


def why_unavailable() -> str | None:
    probe = subprocess.run([*namespace_command(), "true"], capture_output=True, text=True, check=False)
    if probe.returncode != 0:
        return f"no network namespace: {probe.stderr.strip()}"
    reason: str | None = kafka.jars(HERE / "pom.xml", LIBS)
    return reason


def main() -> int:
    options = parse_options()
    if reason := why_unavailable():
        print(f"SKIP apache: {reason}")
        return 77
    tests = build_shim()
    expectations = read_expectations(tests)
    if options.kafka:
        expectations = {name: expectation for name, expectation in expectations.items() if expectation.kind == "address"}
    if options.ci:
        tests = select_for_ci(tests, expectations)
    passes = [Pass(name, [test for test in tests if test.belongs_to(name) and any(matches(test, p) for p in options.patterns or ["*"])],
                   expectations, options) for name in options.passes or ["main"]]
    for pattern in options.patterns:
        if not any(matches(test, pattern) for selected in passes for test in selected.tests):
            sys.exit(f"no test of the selected passes matches {pattern}; {BUILD / 'catalog.tsv'} lists all tests")
    passed = failed = 0
    for selected in passes:
        if not options.report:
            selected.run()
        as_expected, unexpected = selected.report()
        passed += as_expected
        failed += unexpected
    print(f"{passed} passed, {failed} failed")
    return int(failed > 0)


if __name__ == "__main__":
    sys.exit(main())
