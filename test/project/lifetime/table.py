"""The table of cases, and how each language runs its tests."""
import contextlib
import json
import os
import re
import shutil
import signal
import subprocess
import sys
import tempfile
from collections.abc import Callable, Iterator
from pathlib import Path

HERE = Path(__file__).resolve().parent
sys.dont_write_bytecode = True
sys.path.insert(0, str(HERE.parent / "packaging"))
from packages import ROOT, left_behind, need, private_tmp, python_tools, run  # noqa: E402

import kafka  # noqa: E402
from dohle import DOHLE, Skip, free_port  # noqa: E402
from nodes import wait_for  # noqa: E402

TIMEOUT_S = 4
LOG = re.compile(r"Dohle log.*\n\s*\d{4}-")
# The command for a test of a language: its name, and whether it is to time out.
Runner = Callable[[str, bool], list[object]]


def python(work: Path) -> Runner:
    pytest = ["env", f"PYTHONPATH={ROOT}/packaging/python", python_tools() / "bin/python", "-B", "-m", "pytest", "-p", "dohle.pytest_plugin",
              "-p", "no:cacheprovider", f"--rootdir={work}"]
    return lambda test, timeout: [*pytest, f"{HERE}/python/test_cases.py::test_{test}", *[f"--timeout={TIMEOUT_S}"] * timeout]


def python_with_timeout_thread(work: Path) -> Runner:
    return lambda test, timeout: [*python(work)(test, timeout), "--timeout-method=thread"]


def node(work: Path) -> Runner:
    need("node")
    shutil.copytree(ROOT / "packaging/node", work / "node_modules/dohle")
    shutil.copy(HERE / "node/cases.cjs", work)
    return lambda test, timeout: ["node", "--expose-gc", work / "cases.cjs", test, *[TIMEOUT_S * 1000] * timeout]


def go(work: Path) -> Runner:
    need("go")
    shutil.copy(HERE / "go/cases_test.go", work)
    (work / "go.mod").write_text(f"module example.test/cases\n\ngo 1.27\n\nrequire dohle v0.0.0\n\nreplace dohle => {ROOT}/packaging/go\n")
    run("go", "test", "-vet=off", "-c", cwd=work)
    return lambda test, timeout: [work / "cases.test", "-test.parallel=2", f"-test.run=Test{test.title()}", *[f"-test.timeout={TIMEOUT_S}s"] * timeout]


def java(work: Path) -> Runner:
    libs = ROOT / "build/lifetime-libs"
    if missing := kafka.jars(HERE / "java/pom.xml", libs):
        raise Skip(missing)
    run("javac", "--release", "25", "-cp", f"{libs}/*", "-d", work, HERE / "java/Cases.java", *ROOT.glob("packaging/java/src/**/*.java"))
    (work / "META-INF/services").mkdir(parents=True)
    (work / "META-INF/services/org.junit.platform.launcher.TestExecutionListener").write_text("Cases$Listener\n")

    def command(test: str, timeout: bool) -> list[object]:
        settings = ["testclass.order.default=org.junit.jupiter.api.ClassOrderer$ClassName", *[f"execution.timeout.default={TIMEOUT_S}s"] * timeout]
        if test == "parallel":
            settings += [f"execution.parallel.{setting}" for setting in (
                "enabled=true", "mode.classes.default=concurrent", "config.strategy=fixed", "config.fixed.parallelism=4")]
        return ["java", "-XX:TieredStopAtLevel=1", "-cp", f"{libs}/*:{work}", *(f"-Djunit.jupiter.{setting}" for setting in settings),
                "org.junit.platform.console.ConsoleLauncher", "execute", f"--scan-classpath={work}", f"--include-classname={test.title()}.*"]

    return command


class Run:
    """A test runner in a process group of its own."""

    def __init__(self, command: list[object], directory: str) -> None:
        self.events, self.output = Path(directory, "events"), Path(directory, "output")
        self.events.write_text("")
        with self.output.open("w") as output:
            self.process = subprocess.Popen(
                [str(word) for word in command], cwd=directory, stdin=subprocess.DEVNULL, stdout=output, stderr=output, start_new_session=True,
                preexec_fn=lambda: signal.signal(signal.SIGINT, signal.SIG_DFL),  # noqa: PLW1509 (a background job ignores it)
                env=os.environ | {"DOHLE": str(DOHLE), "TMPDIR": directory, "EVENTS": str(self.events), "PORT": str(free_port())})

    def ready(self) -> dict:
        wait_for("the test", lambda: self.events.read_text().endswith("\n") or self.process.poll() is not None)
        assert self.process.poll() is None, self.output.read_text()
        return json.loads(self.events.read_text())

    def expect(self, event: str) -> None:
        self.process.wait(300)
        assert event in self.events.read_text().splitlines(), self.output.read_text()


@contextlib.contextmanager
def running(command: list[object], directory: str) -> Iterator[Run]:
    started = Run(command, directory)
    try:
        yield started
    finally:
        started.process.kill()
        started.process.wait()


def interrupt(runner: Runner, directory: str) -> None:
    with running(runner("hang", False), directory) as test:
        test.ready()
        os.killpg(test.process.pid, signal.SIGINT)
        test.expect("teardown")


def kill(runner: Runner, directory: str) -> None:
    with running(runner("hang", False), directory) as test:
        ready = test.ready()
        os.kill(ready["pid"], signal.SIGKILL)
    wait_for("the processes to end", lambda: left_behind(directory) == [Path(ready["data"]).name])
    with running(runner("hang", False), directory) as test:
        test.ready()
        assert not Path(ready["data"]).exists()
        os.killpg(test.process.pid, signal.SIGKILL)


def timeout(runner: Runner, directory: str) -> None:
    with running(runner("hang", True), directory) as test:
        assert test.process.wait(300) != 0 and LOG.search(test.output.read_text()), test.output.read_text()


def parallel(runner: Runner, directory: str) -> None:
    with running(runner("parallel", False), directory) as test:
        test.expect("done")
        assert test.process.returncode == 0, test.output.read_text()


def shared(runner: Runner, directory: str) -> None:
    with running(runner("shared", False), directory) as test:
        test.expect("done")
        assert test.process.returncode == 0, test.output.read_text()


Case = Callable[[Runner, str], None]
TABLE: tuple[Case, ...] = (interrupt, kill, timeout, parallel, shared)
WORK = tempfile.TemporaryDirectory(prefix="lifetime-")
_runners: dict[object, Runner] = {}


def tests(language: Callable[[Path], Runner], cases: tuple[Case, ...] = TABLE) -> Iterator[Callable[[], None]]:
    """A test for each case. After it, no server and no file of one may remain."""
    for case in cases:
        def test(case: Case = case) -> None:
            if language not in _runners:
                _runners[language] = language(Path(tempfile.mkdtemp(dir=WORK.name)))
            with private_tmp() as directory:
                case(_runners[language], directory)

        test.__name__ = f"{language.__name__}_{case.__name__}"
        yield test
