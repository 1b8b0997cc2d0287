"""Installs the wheel and the Debian package on a new Debian system without a checkout, and runs the README's examples there."""
import re
import shutil
from pathlib import Path

from packages import ROOT, blocks

import debian_root
import manual

USER = "user"


def shell(tree: Path, script: str, *, online: bool = False) -> str:
    """Unless it is `online`, the script has a network of its own, so the README's ports are free."""
    return debian_root.run(*debian_root.login(tree, USER, f"set -e\n{script}", online=online))


def apt_install(tree: Path, *arguments: str) -> None:
    debian_root.chroot(tree, "DEBIAN_FRONTEND=noninteractive", "apt-get", "install", "-y", "-q", *arguments)


def create(tree: Path, release: str) -> None:
    """Replaces `tree` with a minimal system that has Python, a user, and the manual's schemas."""
    debian_root.bootstrap(tree, release)
    debian_root.share_download_settings(tree)
    debian_root.chroot(tree, "useradd", "--create-home", "--shell", "/bin/bash", USER)
    debian_root.chroot(tree, "apt-get", "update", "-q")
    debian_root.share_python(tree)
    shutil.copytree(ROOT / "examples/schemas", tree / "home" / USER / "examples/schemas")


def with_server(tree: Path, program: str, start: str, commands: list[str]) -> str:
    """Runs the commands with `program` in place of `dohle` and `build/dohle`, and returns their output. The server must stop cleanly."""
    script = ["data=$(mktemp -d)", "trap '[ $? = 0 ] || cat server.log' EXIT", f"{start} --data $data > server.log 2>&1 &",
              "dohle ready --data $data --wait 120 > /dev/null", *commands, "kill $!", "wait $!"]
    return shell(tree, re.sub(r"\b(build/)?dohle ", f"{program} ", "\n".join(script)))


def check_examples(tree: Path, program: str, start: str, examples: list[list[str]]) -> None:
    output = with_server(tree, program, start, [command for command, _ in examples])
    assert manual.masked(output) == manual.masked("".join(expected for _, expected in examples)), output


def check_registry_example(tree: Path, program: str) -> None:
    decode = ["dohle consume orders --decode", '{"id":1,"item":"tea","note":null}\n']
    check_examples(tree, program, "dohle start --registry", [*manual.commands("docs/registry.md"), decode])


def check_wheel(tree: Path, wheel: Path) -> None:
    """Call this before check_debian_package(), whose libraries would hide one that the wheel lacks."""
    home = tree / "home" / USER
    shutil.copy(wheel, home)
    (home / "test_orders.py").write_text(*blocks("In your tests", "python", "README.md"))
    (home / "kafka.yaml").write_text(*blocks("In your tests", "yaml", "README.md"))
    [steps] = blocks("In your tests", "sh", "README.md")
    shell(tree, steps.split("\n", 1)[1].replace("build/package/", ""), online=True)  # The first step has built the wheel.
    assert "2 passed" in (output := shell(tree, ". build/venv/bin/activate\npytest test_orders.py")), output
    check_registry_example(tree, "build/venv/bin/dohle")


def check_debian_package(tree: Path, package: Path) -> None:
    shutil.copy(package, tree / "tmp")
    apt_install(tree, f"/tmp/{package.name}")
    check_registry_example(tree, "dohle")
    # That example has no Protobuf, but this library's C++ interface differs between its versions.
    record, options = '{"orderId":7}', "refunds --value-schema examples/schemas/order.proto --value-message Refund"
    output = with_server(tree, "dohle", "dohle start", [f"echo '{record}' | dohle produce {options} --create", f"dohle consume {options}"])
    assert output.splitlines()[-1] == record, output
    apt_install(tree, "kcat")
    check_examples(tree, "dohle", "dohle start", [*manual.commands("README.md"), ["kcat -b localhost:9092 -t birds -C -e -q", "jackdaw\n"]])
