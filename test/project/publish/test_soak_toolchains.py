"""The workflow's job `test` in a new Debian 12, until its toolchains are ready. GitHub's actions cannot run here, so copies stand in for them."""
import re
import shutil

import workflow
from clean_root import Root
from debian_root import run
from dohle import ROOT
from registries import need


def stand_in(root, step):
    match step["uses"].partition("@")[0]:
        case "actions/checkout":
            run("git", "clone", "-q", ROOT, root.tree / "checkout")
        case "mamba-org/setup-micromamba":
            shutil.copy(shutil.which("micromamba"), root.tree / step["with"]["micromamba-binary-path"].lstrip("/"))
        case "actions/setup-go":
            root.add("go")
            assert f" go{step['with']['go-version']}." in root.shell("go version")
        case "dtolnay/rust-toolchain":
            root.add("rust")
            assert f"rustc {step['with']['toolchain']}." in root.shell("rustc --version")
        case action:
            raise AssertionError(f"{action} has no stand-in")


def test_the_test_job_gets_every_toolchain():
    need("go", "rust")
    job = workflow.job("test")
    assert job["container"]["image"] == "debian:12"
    with Root("toolchains") as root:
        (root.tree / "checkout").mkdir()
        for step in workflow.expanded(job["steps"]):
            if "uses" in step:
                stand_in(root, step)
            elif step["run"].startswith(".ci/run"):
                break
            else:
                root.shell(step["run"], folder="/checkout")
        # All of .ci/run but its last line, which runs the suites.
        installs = (root.tree / "checkout/.ci/run").read_text().rpartition("exec test/run")[0]
        (root.tree / "checkout/.ci/run").write_text(installs)
        root.shell(".ci/run\nbuild/tidy-venv/bin/pytest --version", folder="/checkout")
        names = re.findall(r"^    (\w+)\)", (ROOT / "test/toolchains/need").read_text(), re.M)
        assert {"go", "java", "node", "rust"} < set(names)
        root.shell("\n".join(f"test/toolchains/need {name}" for name in names), folder="/checkout")
        versions = root.shell("gcc --version; python3 --version; node --version; npm --version; javac --version; mvn --version", folder="/checkout")
        for expected in (") 16.", f"Python {(ROOT / '.python-version').read_text().strip()}.", "\nv26.", "javac 25", "Java version: 25"):
            assert expected in versions, versions
        root.shell("cargo fetch --locked", folder="/checkout/test/ecosystem/clients/rust")
        root.shell("go mod download", folder="/checkout/test/ecosystem/clients/go")
