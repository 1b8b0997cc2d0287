"""Builds the cluster's images without a registry, as one archive in the format of `docker save`."""
import hashlib
import json
import re
import shutil
import tempfile
from pathlib import Path

import debian_root
from debian_root import run
from dohle import DOHLE, ROOT
from history import RELEASE, extract, released_program

CURRENT, RELEASED, SANDBOX = "localhost/dohle:current", "localhost/dohle:released", "localhost/sandbox:1"


def current_files(tree: Path, work: Path) -> None:
    """The Containerfile's steps, on a root from debootstrap."""
    run(ROOT / "packaging/package", "container", "--binary", DOHLE, "--out", work)
    debian_root.create_bare()
    debian_root.copy_bare(tree)
    shutil.copytree(work / "container", tree / "tmp/dohle")
    debian_root.chroot(tree, "sh", "-c", "sh /tmp/dohle/setup && rm -rf /tmp/dohle && apt-get clean")


def released_files(tree: Path, work: Path) -> None:
    """The release's program and entry point, as a layer over the current image."""
    extract(RELEASE, work, "packaging/container")
    shutil.copytree(work / "packaging/container", tree / "etc/kafka/docker")
    run("install", "-D", released_program(), tree / "usr/bin/dohle")


def configuration() -> dict[str, object]:
    lines = dict(re.findall(r"^([A-Z]+) (.*)", (ROOT / "packaging/container/Containerfile").read_text(), re.M))
    return {"User": lines["USER"], "Cmd": json.loads(lines["CMD"]), "Volumes": {path: {} for path in json.loads(lines["VOLUME"])},
            "Env": ["PATH=/usr/sbin:/usr/bin:/sbin:/bin"]}


def build(archive: Path) -> None:
    with tempfile.TemporaryDirectory(dir=archive.parent) as name:
        work, contents = Path(name), Path(name, "contents")
        contents.mkdir()
        digests, manifest = {}, []
        for layer, write in (("current", current_files), ("released", released_files)):
            write(work / layer, work)
            run("tar", "--numeric-owner", "-C", work / layer, "-cf", contents / layer, ".")
            with (contents / layer).open("rb") as file:
                digests[layer] = f"sha256:{hashlib.file_digest(file, 'sha256').hexdigest()}"
        images = ((CURRENT, ["current"], configuration()), (RELEASED, ["current", "released"], configuration()),
                  (SANDBOX, ["current"], {"Entrypoint": ["/bin/sleep", "infinity"]}))
        for number, (tag, layers, config) in enumerate(images):
            description = {"os": "linux", "architecture": run("dpkg", "--print-architecture").strip(), "config": config,
                           "rootfs": {"type": "layers", "diff_ids": [digests[layer] for layer in layers]}}
            (contents / f"{number}.json").write_text(json.dumps(description))
            manifest.append({"Config": f"{number}.json", "RepoTags": [tag], "Layers": layers})
        (contents / "manifest.json").write_text(json.dumps(manifest))
        run("tar", "-C", contents, "-cf", archive, *(path.name for path in contents.iterdir()))
