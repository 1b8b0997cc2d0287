#!/usr/bin/env python3
"""Write the language packages and the Helm chart: archives.py KIND[,KIND]... VERSION OUT [BUNDLE]...

Each BUNDLE was made by bundle.py. There is a wheel and a tar file for each; the npm and Maven packages hold them all.
File times are fixed, so the same input gives the same bytes.
"""
import base64
import gzip
import hashlib
import io
import json
import re
import shutil
import subprocess
import sys
import tarfile
import tempfile
import zipfile
from collections.abc import Iterator
from pathlib import Path

HERE = Path(__file__).resolve().parent
ROOT = HERE.parent
MTIME = 315532800  # 1980, the earliest that a zip file can hold.

Files = dict[str, bytes]  # By the path in the archive.


def read(directory: Path, prefix: str, pattern: str = "**/*") -> Files:
    return {f"{prefix}{path.relative_to(directory)}": path.read_bytes() for path in sorted(directory.glob(pattern))
            if path.is_file() and "__pycache__" not in path.parts}


def terms(prefix: str) -> Files:
    return read(ROOT, prefix, "LICENSE") | read(ROOT, prefix, "NOTICE")


def platform(bundle: Path) -> list[str]:
    """The CPU and the oldest glibc."""
    return (bundle / "platform").read_text().split()


def mode(name: str) -> int:
    return 0o755 if name.endswith(("/bin/dohle", "/cli.js")) else 0o644


def write_zip(path: Path, files: Files) -> Path:
    with zipfile.ZipFile(path, "w") as archive:
        for name, data in files.items():
            entry = zipfile.ZipInfo(name)
            entry.external_attr = (0o100000 | mode(name)) << 16
            archive.writestr(entry, data, zipfile.ZIP_DEFLATED)
    return path


def write_tar(path: Path, files: Files) -> Path:
    with gzip.GzipFile(path, "wb", 6, mtime=0) as compressed, tarfile.open(fileobj=compressed, mode="w") as archive:
        for name, data in files.items():
            entry = tarfile.TarInfo(name)
            entry.size, entry.mode, entry.mtime = len(data), mode(name), MTIME
            archive.addfile(entry, io.BytesIO(data))
    return path


def wheel(version: str, out: Path, bundles: list[Path]) -> Iterator[Path]:
    info = f"dohle-{version}.dist-info/"
    for bundle in bundles:
        cpu, glibc = platform(bundle)
        tag = f"py3-none-manylinux_{glibc.replace('.', '_')}_{cpu}"
        files = read(HERE / "python/dohle", "dohle/") | read(bundle, "dohle/native/") | terms(f"{info}licenses/")
        files |= read(HERE / "python", info, "entry_points.txt")
        files[f"{info}METADATA"] = (HERE / "python/METADATA").read_text().replace("@VERSION@", version).encode()
        files[f"{info}WHEEL"] = f"Wheel-Version: 1.0\nGenerator: dohle\nRoot-Is-Purelib: false\nTag: {tag}\n".encode()
        record = "".join(f"{name},sha256={base64.urlsafe_b64encode(hashlib.sha256(data).digest()).decode().rstrip('=')},{len(data)}\n"
                         for name, data in files.items())
        files[f"{info}RECORD"] = f"{record}{info}RECORD,,\n".encode()
        yield write_zip(out / f"dohle-{version}-{tag}.whl", files)


def npm(version: str, out: Path, bundles: list[Path]) -> Iterator[Path]:
    files = read(HERE / "node", "package/", "*") | terms("package/")
    files["package/package.json"] = json.dumps(json.loads(files["package/package.json"]) | {"version": version}, indent=2).encode()
    for bundle in bundles:
        files |= read(bundle, f"package/native/{platform(bundle)[0]}/")
    yield write_tar(out / f"dohle-{version}.tgz", files)


def compile_java(pom: Path) -> Files:
    if not shutil.which("mvn") or not shutil.which("javac"):
        sys.exit("package: the Maven package needs a JDK and Maven; run apt-get install default-jdk-headless maven")
    with tempfile.TemporaryDirectory() as work:
        subprocess.run(["mvn", "-q", "-B", "-f", pom, "dependency:copy-dependencies", f"-DoutputDirectory={work}/jars"],
                       check=True, stdout=sys.stderr)
        subprocess.run(["javac", "--release", "11", "-g", "-Xlint:all", "-Werror", "-cp", f"{work}/jars/*", "-d", f"{work}/classes",
                        *sorted(HERE.glob("java/src/**/*.java"))], check=True)
        return read(Path(work, "classes"), "")


def maven(version: str, out: Path, bundles: list[Path]) -> Iterator[Path]:
    pom = out / f"dohle-junit-{version}.pom"
    pom.write_text((HERE / "java/pom.xml").read_text().replace("${revision}", version))
    manifest = f"Manifest-Version: 1.0\nAutomatic-Module-Name: dohle\nImplementation-Version: {version}\n"
    files = {"META-INF/MANIFEST.MF": manifest.encode(), "META-INF/maven/dohle/dohle-junit/pom.xml": pom.read_bytes()}
    files |= terms("META-INF/") | compile_java(pom)
    for bundle in bundles:
        prefix = f"dohle/native/{platform(bundle)[0]}/"
        native = read(bundle, "")
        # For Program.java: the name of the directory to unpack into, then the files.
        digest = hashlib.sha256(b"".join(native.values())).hexdigest()[:16]
        native["index"] = "\n".join([f"{version}-{digest}", *native]).encode()
        files |= {prefix + name: data for name, data in native.items()}
    yield write_zip(out / f"dohle-junit-{version}.jar", files)
    yield pom


def go(version: str, out: Path, bundles: list[Path]) -> Iterator[Path]:
    yield write_tar(out / f"dohle-go-{version}.tar.gz", read(HERE / "go", "dohle-go/") | terms("dohle-go/"))


def tar(version: str, out: Path, bundles: list[Path]) -> Iterator[Path]:
    for bundle in bundles:
        yield write_tar(out / f"dohle-{version}-linux-{platform(bundle)[0]}.tar.gz", read(bundle, "dohle/"))


def helm(version: str, out: Path, bundles: list[Path]) -> Iterator[Path]:
    files = read(HERE / "helm/dohle", "dohle/") | terms("dohle/")
    files["dohle/Chart.yaml"] = re.sub(rb"(?m)^version: .*", f'version: {version}\nappVersion: "{version}"'.encode(), files["dohle/Chart.yaml"])
    yield write_tar(out / f"dohle-chart-{version}.tgz", files)


def main(kinds: str, version: str, out: str, *bundles: str) -> None:
    writers = {writer.__name__: writer for writer in (wheel, npm, maven, go, tar, helm)}
    for kind in kinds.split(","):
        for path in writers[kind](version, Path(out), [Path(bundle) for bundle in bundles]):
            print(f"package: {path}, {path.stat().st_size} bytes", file=sys.stderr)


if __name__ == "__main__":
    if len(sys.argv) < 4:
        sys.exit(__doc__)
    main(*sys.argv[1:])
