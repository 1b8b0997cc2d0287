"""Unpacks the programs of a Kubernetes node under build/. Nothing is installed on the machine, so no service starts."""
import shutil
import tempfile
from pathlib import Path

from debian_root import run
from dohle import ROOT, build_lock

PREFIX = ROOT / "build/kubernetes"
PATH = f"{PREFIX}/bin:{PREFIX}/usr/bin:{PREFIX}/usr/sbin"
CNI_PLUGINS = PREFIX / "usr/lib/cni"
CONDA_FORGE = ("kubernetes-server=1.34", "kubernetes-node=1.34", "kubernetes-client=1.34", "kubernetes-helm", "etcd", "coredns")
DEBIAN = ("containerd", "runc", "containernetworking-plugins")


def install() -> None:
    stamp, wanted = PREFIX / "installed", " ".join(CONDA_FORGE + DEBIAN)
    with build_lock("kubernetes"), tempfile.TemporaryDirectory() as downloads:
        if stamp.exists() and stamp.read_text() == wanted:
            return
        shutil.rmtree(PREFIX, ignore_errors=True)
        run("micromamba", "create", "-y", "-q", "-p", PREFIX, "--override-channels", "-c", "conda-forge", *CONDA_FORGE)
        run("apt-get", "download", *DEBIAN, cwd=downloads)
        for package in Path(downloads).glob("*.deb"):
            run("dpkg-deb", "--extract", package, PREFIX)
        stamp.write_text(wanted)
