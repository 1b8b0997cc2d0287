"""The Go module, as a tag of a git repository. That is a repository of its own, because the module contains the programs."""
import os
import re
import shlex
import tarfile
from email.utils import parseaddr
from pathlib import Path

from channel import Failure, Item, Plan, Release, compare, is_newest, run


def plan(release: Release, destination: str, work: Path) -> Plan:
    remote = str(Path(destination).resolve()) if Path(destination).exists() else destination
    with tarfile.open(release.file(f"dohle-go-{release.version}.tar.gz")) as archive:
        archive.extractall(work, filter="data")
    name, address = parseaddr(release.names.maintainer)
    env = {"GIT_DIR": str(work / "git"), "GIT_WORK_TREE": str(work / "dohle-go"), "GIT_TERMINAL_PROMPT": "0",
           "GIT_AUTHOR_NAME": name, "GIT_AUTHOR_EMAIL": address, "GIT_COMMITTER_NAME": name, "GIT_COMMITTER_EMAIL": address}
    if key := os.environ.get("GO_SSH_KEY"):
        (work / "key").touch(0o600)
        (work / "key").write_text(f"{key.strip()}\n")
        env["GIT_SSH_COMMAND"] = shlex.join(["ssh", "-i", str(work / "key"), "-oIdentitiesOnly=yes", "-oBatchMode=yes", "-oStrictHostKeyChecking=accept-new"])

    def git(*arguments: str) -> str:
        return run("git", "-c", "core.autocrlf=false", *arguments, env=env, cwd=work / "dohle-go").strip()

    def fetched(ref: str) -> str:
        git("fetch", "--quiet", "--depth=1", "--no-tags", remote, ref)
        return git("rev-parse", "FETCH_HEAD^{commit}")

    git("init", "--quiet")
    git("add", "--force", ".")
    tree, tag, main = git("write-tree"), f"refs/tags/v{release.version}", "refs/heads/main"
    refs = [line.split()[1] for line in git("ls-remote", "--refs", "--", remote).splitlines()]
    # The upload replaces all files of main, so the repository may hold only an earlier version, or what a site puts into a new one.
    for branch in [main] if main in refs else [ref for ref in refs if ref.startswith("refs/heads/")]:
        files = git("ls-tree", "--name-only", fetched(branch)).splitlines()
        if "dohle.go" not in files and not all(re.match(r"README|LICENSE|\.git", file) for file in files):
            raise Failure(f"{destination} holds other code; give --go an empty repository for {release.names.go_module}")
    published = git("rev-parse", f"{fetched(tag)}^{{tree}}") if tag in refs else None

    def upload() -> None:
        commit = git("commit-tree", tree, *(["-p", fetched(main)] if main in refs else []), "-m", f"Dohle {release.version}")
        newest = is_newest(release.version, (ref.removeprefix("refs/tags/") for ref in refs))
        git("push", "--quiet", "--atomic", remote, f"{commit}:{tag}", *([f"{commit}:{main}"] if newest else []))

    return [Item(f"{release.names.go_module}@v{release.version}", compare(published, tree), upload)]
