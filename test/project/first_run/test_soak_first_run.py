"""The manual's steps for GCC 16 and the README's two commands on a new Debian 13, in a path with a space.

It tests the commit HEAD, without git's history or IPv6. Each command first runs with --help and this machine's network, to install its packages.
The root stays in build-roots/first-run until the next run.
"""
import re

import debian_13
import manual
import pytest
from debian_13 import shell


@pytest.fixture(scope="module", autouse=True)
def system():
    debian_13.create()
    refusal = shell("if ./dev build; then false; fi", online=True)
    install, export = manual.blocks("docs/install.md", "sh", "Getting GCC 16")
    assert '"gcc" is GCC 14' in refusal and install in refusal and export in refusal, refusal
    shell(install, online=True)
    with (debian_13.TREE / "home" / debian_13.USER / ".profile").open("a") as profile:
        profile.write(export)


def with_dev_run(*commands):
    """Returns what the commands print."""
    output = shell(f"""exec 3< <(exec ./dev run 2> ~/server.log); server=$!
                       trap 'cat ~/server.log' ERR
                       head -n 1 <&3
                       {"; ".join(commands)}
                       kill $server; wait $server""")
    ready, rest = output.split("\n", 1)
    assert ready.startswith(f"dohle is ready: 127.0.0.1:9092, node 1, in /home/{debian_13.USER}/{debian_13.SOURCE}/dohle-data")
    return rest


def test_dev_run_serves_the_example():
    """The example needs only what ./dev installs. Afterwards, kcat reads its record."""
    shell("./dev run --help", online=True)
    commands, outputs = zip(*manual.commands("README.md"), strict=True)
    assert manual.masked(with_dev_run(*commands)) == manual.masked("".join(outputs))
    shell("sudo apt-get install -y -qq --no-install-recommends kcat", online=True)
    assert with_dev_run("kcat -b localhost:9092 -t birds -C -e -q") == "jackdaw\n"


def test_dev_test_passes():
    shell("./dev test --help", online=True)
    output = shell("./dev test")
    print(*(f"     {line}" for line in output.rpartition("\n\n")[2].splitlines()), sep="\n")
    assert re.search(r"\n[1-9]\d* passed, 0 failed, \d+ skipped\n$", output)
    assert [line for line in re.findall(r"^skipped: .*", output, re.M) if not re.search(r"needs root|ipv6", line, re.I)] == []


def test_apt_can_install_every_list():
    shell("apt-get install --simulate --no-install-recommends $(sed 's/#.*//' tools/packages-*)")
