"""Runs the pods of a rendered chart without Kubernetes: each in its own network, under bubblewrap, as process 1.

The caller must be in a network namespace of its own.
"""
import contextlib
import itertools
import os
import shutil
import signal
import subprocess
import urllib.request
from pathlib import Path

from dohle import DOHLE, ROOT
from nodes import wait_for

ADDRESSES = itertools.count(2)
ASSIGNED_USER = 1000660000  # As OpenShift gives to a pod that names none.
HOST = "10.9.0.1"  # Where the pods reach the test itself.


def run(*command):
    subprocess.run([str(word) for word in command], check=True)


def make_network():
    run("ip", "link", "set", "lo", "up")
    run("ip", "link", "add", "pods", "type", "bridge")
    run("ip", "address", "add", f"{HOST}/24", "dev", "pods")
    run("ip", "link", "set", "pods", "up")


class Pod:
    def __init__(self, release, name, spec):
        self.release, self.name, self.spec = release, name, spec
        self.data, self.log = release.folder / name, release.folder / f"{name}.log"
        self.data.mkdir(exist_ok=True)
        self.network = self.process = self.address = None

    @property
    def container(self):
        return self.spec["containers"][0]

    def connect(self):
        """A new network namespace, with an address that no pod had before."""
        self.kill()
        number = next(ADDRESSES)
        self.address = f"10.9.0.{number}"
        self.network = subprocess.Popen(["unshare", "--net", "sh", "-c", "echo; exec sleep infinity"], stdout=subprocess.PIPE)
        self.network.stdout.readline()
        run("ip", "link", "add", f"pod{number}", "master", "pods", "up", "type", "veth", "peer", "eth0", "netns", self.network.pid)
        run("nsenter", "-n", "-t", self.network.pid, "sh", "-ec",
            f"ip link set lo up; ip address add {self.address}/24 dev eth0; ip link set eth0 up")
        self.release.publish()

    def command(self, words):
        fields = {"metadata.name": self.name, "metadata.labels['topology.kubernetes.io/zone']": f"zone-{self.name[-1]}"}
        variables = {entry["name"]: entry.get("value") or fields[entry["valueFrom"]["fieldRef"]["fieldPath"]]
                     for entry in self.container.get("env", [])}
        for source in self.container.get("envFrom", []):
            variables |= {file.name: file.read_text() for file in (self.release.folder / source["secretRef"]["name"]).iterdir()}
        sources = {volume["name"]: volume.get("configMap", {}).get("name") or volume["secret"]["secretName"] for volume in self.spec["volumes"]}
        options = ["--unshare-user", "--uid", self.spec["securityContext"].get("runAsUser", ASSIGNED_USER),
                   "--unshare-pid", "--as-pid-1", "--die-with-parent",
                   "--unshare-uts", "--hostname", self.name, "--proc", "/proc", "--dev", "/dev", "--ro-bind", "/usr", "/usr",
                   "--ro-bind", Path(DOHLE).resolve(), "/image/dohle", "--ro-bind", ROOT / "packaging/container", "/etc/kafka/docker",
                   "--ro-bind", self.release.hosts, "/etc/hosts", "--ro-bind", "/etc/alternatives", "/etc/alternatives", "--clearenv"]
        for folder in ("bin", "lib", "lib64"):
            options += ["--symlink", f"usr/{folder}", f"/{folder}"]
        for mount in self.container["volumeMounts"]:
            source = sources.get(mount["name"])
            options += ["--ro-bind", self.release.folder / source] if source else ["--bind", self.data]
            options.append(mount["mountPath"])
        for name, value in {"PATH": "/image:/usr/bin", "DOHLE": "/image/dohle", **variables}.items():
            options += ["--setenv", name, value]
        return [str(word) for word in ("nsenter", "-n", "-t", self.network.pid, "bwrap", *options, "--remount-ro", "/", *words)]

    def execute(self, *words, data=None):
        done = subprocess.run(self.command(words), input=data, capture_output=True, text=True, timeout=700, check=False)
        assert done.returncode == 0, f"{words}: {done.stdout}{done.stderr}"
        return done.stdout

    def start(self):
        self.connect()
        with self.log.open("w") as log:
            self.process = subprocess.Popen(self.command(self.container["command"]), stdin=subprocess.DEVNULL, stdout=log, stderr=log)

    def passes(self, probe):
        assert self.process.poll() is None, self.log.read_text()[-2000:]
        request = self.container[probe]["httpGet"]
        port = next(port["containerPort"] for port in self.container["ports"] if port["name"] == request["port"])
        with contextlib.suppress(OSError):
            urllib.request.build_opener(urllib.request.ProxyHandler({})).open(f"http://{self.address}:{port}{request['path']}", timeout=10).close()
            return True
        return False

    def await_ready(self):
        for probe in ("startupProbe", "livenessProbe", "readinessProbe"):
            wait_for(f"{probe} of {self.name}", lambda probe=probe: self.passes(probe), 180)

    def stop(self, hook=True):
        if hook:
            self.execute(*self.container["lifecycle"]["preStop"]["exec"]["command"])
        os.kill(int(Path(f"/proc/{self.process.pid}/task/{self.process.pid}/children").read_text()), signal.SIGTERM)
        assert self.process.wait(60) == 0, self.log.read_text()[-2000:]

    def kill(self):
        for process in (self.process, self.network):
            if process is not None:
                process.kill()
                process.wait()

    def wipe(self):
        shutil.rmtree(self.data)
        self.data.mkdir()


class Release(contextlib.AbstractContextManager):
    """`secrets` maps the name of each Secret to its files."""

    def __init__(self, folder, manifests, secrets):
        self.folder, self.hosts = Path(folder), Path(folder, "hosts")
        self.pods, self.jobs, self.clients, self.specs = [], [], [], {}
        self.apply(manifests, secrets)

    def apply(self, manifests, secrets):
        """Stores the objects. Existing pods keep their spec until update() replaces them; new ones are not started."""
        volumes, self.jobs = dict(secrets), []
        for manifest in manifests:
            name, kind = manifest["metadata"]["name"], manifest["kind"]
            if kind == "ConfigMap":
                volumes[name] = manifest["data"]
            elif kind == "Job":
                self.jobs.append(Pod(self, name, manifest["spec"]["template"]["spec"]))
            elif kind == "StatefulSet":
                self.domain = f"{manifest['spec']['serviceName']}.default.svc"
                for pod in (f"{name}-{i}" for i in range(manifest["spec"]["replicas"])):
                    if pod not in self.specs:
                        self.pods.append(Pod(self, pod, manifest["spec"]["template"]["spec"]))
                    self.specs[pod] = manifest["spec"]["template"]["spec"]
        for name, files in volumes.items():
            (self.folder / name).mkdir(exist_ok=True)
            for file, text in files.items():
                (self.folder / name / file).write_text(text)

    def publish(self):
        with self.hosts.open("r+" if self.hosts.exists() else "w") as hosts:  # In place: the file is mounted.
            hosts.write("".join(f"{pod.address or '#':15} {pod.name}.{self.domain}\n" for pod in self.pods))

    def start(self):
        for pod in self.pods:
            pod.start()
        for pod in self.pods:
            pod.await_ready()
        return self.run_jobs()

    def update(self):
        """A rolling update, after the new pods have started."""
        added = [pod for pod in self.pods if pod.process is None]
        for pod in added:
            pod.start()
        for pod in reversed(self.pods):
            if pod not in added:
                pod.stop()
                pod.spec = self.specs[pod.name]
                pod.start()
            pod.await_ready()
        return self.run_jobs()

    def run_jobs(self):
        for job in self.jobs:
            job.connect()
            try:
                job.execute(*job.container["command"])
            finally:
                job.kill()
        return self

    def __exit__(self, failure, *unused):
        for pod in self.pods + self.clients:
            pod.kill()
            if failure and pod.log.exists():
                print(f"{pod.name}:\n{pod.log.read_text()[-3000:]}")
