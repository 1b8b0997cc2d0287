"""A release with the real packaging around programs that are one-line scripts, and the command that publishes it."""
import gzip
import hashlib
import io
import json
import os
import re
import subprocess
import sys
import tarfile

from debian_root import run
from dohle import ROOT

REPOSITORY = "https://github.com/Example-Owner/dohle"
# A variable of the machine must not send a test to a real registry, or give it a real login.
CLEAN = {name: value for name, value in os.environ.items()
         if not re.match(r"(GITHUB|GH|ACTIONS|TWINE|MAVEN_(USERNAME|PASSWORD|GPG)|REGISTRY|NPM_TOKEN|GO_SSH)", name)}
sys.path.append(str(ROOT / "packaging"))
import names  # noqa: E402

[VERSION] = re.findall(r'DOHLE_VERSION +"(.*)"', (ROOT / "src/cli/version.h").read_text())


def write_checksums(folder):
    files = sorted(path.name for path in folder.glob("dohle*"))
    (folder / "SHA256SUMS").write_text(run("sha256sum", *files, cwd=folder))


def tar_of(files):
    with tarfile.open(fileobj=(data := io.BytesIO()), mode="w") as archive:
        for name, content in files.items():
            entry = tarfile.TarInfo(name)
            entry.size = len(content)
            archive.addfile(entry, io.BytesIO(content))
    return data.getvalue()


def image(version, text):
    files = {"oci-layout": b'{"imageLayoutVersion": "1.0.0"}'}

    def blob(kind, content):
        content = content if isinstance(content, bytes) else json.dumps(content).encode()
        files[f"blobs/sha256/{(digest := hashlib.sha256(content).hexdigest())}"] = content
        return {"mediaType": f"application/vnd.oci.image.{kind}", "digest": f"sha256:{digest}", "size": len(content)}

    def listing(kind, **members):
        return blob(f"{kind}.v1+json", {"schemaVersion": 2, "mediaType": f"application/vnd.oci.image.{kind}.v1+json", **members})

    def manifest(platform):
        layer = tar_of({"text": text.encode()})
        config = platform | {"config": {"Labels": {"org.opencontainers.image.version": version}},
                             "rootfs": {"type": "layers", "diff_ids": [f"sha256:{hashlib.sha256(layer).hexdigest()}"]}}
        return listing("manifest", config=blob("config.v1+json", config), layers=[blob("layer.v1.tar+gzip", gzip.compress(layer, mtime=0))]) | {"platform": platform}

    index = listing("index", manifests=[manifest({"os": "linux", "architecture": arch}) for arch in ("amd64", "arm64")])
    return tar_of(files | {"index.json": json.dumps({"schemaVersion": 2, "manifests": [index]}).encode()})


def build(work, kinds, version=VERSION, text="first", registry=""):
    """Returns the release's folder. Builds with another `text` differ, like two builds of one commit."""
    folder = work / f"{version}-{text}"
    folder.mkdir()
    bundles = [work / f"{version}-{text}-{cpu}" for cpu in ("x86_64", "aarch64")]
    for bundle in bundles:
        (bundle / "bin").mkdir(parents=True)
        (bundle / "bin/dohle").write_text(f"#!/bin/sh\necho {text}\n")
        (bundle / "platform").write_text(f"{bundle.name.rpartition('-')[2]} 2.34\n")
    named = folder / f"dohle-{version}-release.json"
    named.write_text(json.dumps(names.derive(VERSION, REPOSITORY, registry, f"{text} <{text}@example.test>")._replace(version=version)._asdict()))
    run(sys.executable, ROOT / "packaging/archives.py", "--names", named, kinds, version, folder, *bundles)
    if registry:
        (folder / f"dohle-{version}-image.tar").write_bytes(image(version, text))
    write_checksums(folder)
    return folder


def publish(*arguments, code=0, env=None, cwd=None):
    done = subprocess.run([ROOT / "dev", "publish", *arguments], env=CLEAN | (env or {}), cwd=cwd, stdin=subprocess.DEVNULL,
                          stdout=subprocess.PIPE, stderr=subprocess.STDOUT, text=True, timeout=1800, check=False)
    assert done.returncode == code and "Traceback" not in done.stdout, done.stdout
    return done.stdout


def uploads(output):
    return re.findall(r"^publish: ([\w-]+): published (.*)", output, re.M)


def snapshot(folder):
    return {path: path.read_bytes() for path in folder.rglob("*") if path.is_file()}
