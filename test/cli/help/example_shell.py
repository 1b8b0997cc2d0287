"""Reads the examples of `dohle help`, and runs them in Bash with the test's own addresses and paths."""
import contextlib
import os
import re
import subprocess
import tempfile
from pathlib import Path

import manual
from dohle import check_dohle, check_not_crashed, free_port, until

SCREEN = check_dohle("help").stdout
MAN_PAGE = check_dohle("man").stdout.replace("\\-", "-")
PAGES = {name: check_dohle("help", *name.split()).stdout for name in re.findall(r'^\.SS "dohle (.*)"', MAN_PAGE, re.M)}
COVERED = set()  # The examples that a case has run, or has left out with a reason.
PORT_OR_PATH = re.compile(r"\b[89]\d{3}\b|[ =]/|://")


def examples_of(name):
    text = re.sub(r" \\\n +", " ", PAGES[name].partition("\nExamples:\n")[2])
    return re.findall(r"^  ([^#].*)", text, re.M)


class Shell:
    """A working and home directory in which each command's examples are taken in their order.

    `replacements` maps the addresses and paths of the examples to those of the test. An example that has any other is refused.
    """

    def __init__(self, bootstrap=None, replacements=None):
        self.temporary = tempfile.TemporaryDirectory(prefix="dohle-help-")
        self.directory = Path(self.temporary.name)
        self.bootstrap = bootstrap or f"127.0.0.1:{free_port()}"
        self.replacements = {"localhost:9092": self.bootstrap, "prod:9092": self.bootstrap, **(replacements or {})}
        self.environment = {"PATH": f"{self.directory}:{manual.ENVIRONMENT['PATH']}", "HOME": str(self.directory),
                            "TMPDIR": tempfile.gettempdir(), "DOHLE_BOOTSTRAP": self.bootstrap}
        self.remaining = {name: examples_of(name) for name in PAGES}

    def __enter__(self):
        return self

    def __exit__(self, *unused):
        self.temporary.cleanup()

    def write(self, name, text):
        path = self.directory / name
        path.parent.mkdir(parents=True, exist_ok=True)
        path.write_text(text)
        return path

    def take(self, name):
        """The command's next example, with the replacements made."""
        example = self.remaining[name].pop(0)
        COVERED.add(example)
        known = re.compile("|".join(map(re.escape, self.replacements)))
        assert not PORT_OR_PATH.search(known.sub("X", example)), f"an address or a path needs a replacement: {example}"
        return known.sub(lambda match: str(self.replacements[match[0]]), example)

    def leave_out(self, name, reason):
        example = self.take(name)
        assert all(f" {option}" in PAGES[name].partition("\nExamples:\n")[0] for option in re.findall(r"--[a-z-]+", example)), example
        print(f"     not run: {example} ({reason})")

    @contextlib.contextmanager
    def spawn(self, line, typed=b""):
        """Yields the process and a function that returns its output so far. Its standard input is a terminal."""
        keyboard, terminal = os.openpty()
        os.write(keyboard, typed)
        with tempfile.NamedTemporaryFile() as file:
            process = subprocess.Popen(["bash", "-o", "pipefail", "-c", line], cwd=self.directory, env=self.environment,
                                       stdin=terminal, stdout=file, stderr=file)
            try:
                yield process, lambda: Path(file.name).read_text(errors="replace")
            finally:
                process.kill()
                process.wait()
                os.close(keyboard)
                os.close(terminal)

    def run(self, line, pattern=""):
        """Answers yes to a question. Repeats the line until it succeeds and prints the pattern, because earlier changes reach nodes late."""
        outputs = []

        def succeeded():
            with self.spawn(line, b"y\n") as (process, output):
                status = process.wait(120)
                outputs.append(output())
            assert status in (0, 1), f"{line}: exit status {status}\n{outputs[-1]}"
            return status == 0 and re.search(pattern, outputs[-1], re.S)
        until(succeeded, lambda: f"{line}\nexpected {pattern!r}; first output:\n{outputs[0]}\nlast output:\n{outputs[-1]}")

    def example(self, name, *patterns, options=""):
        """Runs one example of the command for each pattern."""
        for pattern in patterns:
            self.run(f"{self.take(name)} {options}", pattern)

    @contextlib.contextmanager
    def background(self, line, pattern):
        """For a command that does not end by itself. Yields its output once that has the pattern, and then stops it."""
        with self.spawn(f"exec {line}") as (process, output):
            until(lambda: process.poll() is not None or re.search(pattern, output()), lambda: f"{line}\n{output()}")
            assert process.poll() is None, f"{line}: exit status {process.returncode}\n{output()}"
            yield output()
            process.terminate()
            process.wait(120)
            check_not_crashed(process, output)

    def endless_example(self, name, pattern, options=""):
        with self.background(f"{self.take(name)} {options}", pattern):
            pass
