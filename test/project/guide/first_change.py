"""The first change of docs/contributing.md, on copies of its two files and without a build."""
import re
import shutil
import subprocess
import tempfile
from pathlib import Path

import manual
from dohle import DOHLE, ROOT, Node

SOURCE, TEST = "src/admin/tasks/config_input.c", "test/cli/habits/test_configs.py"


def shell(script, folder):
    return subprocess.check_output(["sh", "-ec", script], cwd=folder, text=True)


def listed(command):
    """What a `./dev test` command selects."""
    return shell(command.replace("./dev test", "test/run test --list"), ROOT).splitlines()


def a_first_change():
    build, find, add_test, run_case, edit, run_all, undo = manual.blocks("docs/contributing.md", "sh", "A first change")
    assert build == "./dev build\n" and shell(find, ROOT) == f"{SOURCE}\n"
    assert undo == f"git restore {SOURCE} {TEST}\n"
    suite = f"{Path(TEST).parent}/run-test"
    assert listed(run_case) == [suite] and suite in listed(run_all)

    with Node() as node:  # The case fails as long as the program refuses its value.
        [config] = re.findall(r"-c ([\w.]+=\w+)", add_test)
        refused = subprocess.run([DOHLE, "topic", "create", "t", "-c", config, "-b", node.address], capture_output=True, text=True, check=False)
        assert refused.returncode == 1 and find.split("'")[1] in refused.stderr, refused

    with tempfile.TemporaryDirectory() as folder:
        for name in (SOURCE, TEST):
            Path(folder, name).parent.mkdir(parents=True)
            shutil.copy(ROOT / name, Path(folder, name))
        shell(add_test + edit.replace(f"./dev format {SOURCE}\n", ""), folder)
        assert run_case.strip().partition(":")[2] in compile(Path(folder, TEST).read_text(), TEST, "exec").co_names
        assert Path(folder, SOURCE).read_text() != (ROOT / SOURCE).read_text()
        shell(f"cc -std=gnu23 -D_GNU_SOURCE -Isrc -Ibuild -Wall -Werror -fsyntax-only {folder}/{SOURCE}", ROOT)
