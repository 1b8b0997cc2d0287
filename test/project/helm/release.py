"""A Helm release named as in the manual, in a namespace of its own that enforces the restricted pod security level."""
from __future__ import annotations

import contextlib
import json
import os
import secrets
import shutil
import subprocess
from collections.abc import Iterator
from pathlib import Path
from typing import Any

from control_plane import NODE, Kubernetes, eventually

NAME = "birds"
BATCH = 100
# Prints the first number of each batch that was acknowledged.
PRODUCER = f"""for ((n = 0; ; n += {BATCH})); do
    if output=$(seq $n $((n + {BATCH - 1})) | dohle produce "$@" 2>&1); then echo $n; else echo failed at $(date +%T): $output; fi
    sleep 0.2
done"""


class Pod:
    def __init__(self, release: Release, name: str) -> None:
        self.release, self.cluster, self.name, self.path = release, release.cluster, name, f"{release.path}/pods/{name}"

    def get(self) -> Any:
        return self.cluster.get(self.path)

    def container(self) -> Any:
        """The status of its only container. It is empty until the kubelet has reported one."""
        return self.get().get("status", {}).get("containerStatuses", [{}])[0]

    def log(self) -> str:
        return self.cluster.request(f"{self.path}/log")[1]

    @property
    def data(self) -> Path:
        return self.cluster.work / "volumes" / self.cluster.get(f"{self.release.path}/persistentvolumeclaims/data-{self.name}")["spec"]["volumeName"]

    def execute(self, *words: str) -> str:
        return self.release.run("kubectl", "exec", self.name, "--", *words)

    def await_log(self, text: str) -> None:
        eventually(f"{self.name} to log {text!r}", lambda: text in self.log())

    def await_refusal(self, text: str) -> None:
        self.await_log(text)
        assert eventually(f"{self.name} to exit", lambda: self.container().get("lastState", {}).get("terminated"))["exitCode"] == 1

    def kill(self, container: Any) -> None:
        """It may have exited already."""
        self.release.attempt("ctr", "--namespace=k8s.io", "task", "kill", "--signal=SIGKILL", container["containerID"].partition("://")[2])

    def crash(self) -> None:
        """Kills the server, and waits until the kubelet has restarted it."""
        before = self.container()
        self.kill(before)
        eventually(f"{self.name} to restart", lambda: (now := self.container())["restartCount"] > before["restartCount"] and now["ready"])

    def delete(self) -> int:
        """Deletes the pod gracefully, and returns the server's exit code. A finalizer keeps the pod until that is known."""
        patch = ("kubectl", "patch", "pod", self.name, "--type=merge", "--patch")
        self.release.run(*patch, '{"metadata": {"finalizers": ["dohle.test/exit-code"]}}')
        self.release.run("kubectl", "delete", "pod", self.name, "--wait=false")
        ended = eventually(f"{self.name} to exit", lambda: self.container()["state"].get("terminated"))
        self.release.run(*patch, '{"metadata": {"finalizers": null}}')
        return ended["exitCode"]

    def wipe(self) -> None:
        shutil.rmtree(self.data / "log")

    def start(self) -> None:
        """Ends Release.down() for this pod alone."""
        self.cluster.create("Binding", self.name, self.release.namespace, target={"kind": "Node", "name": NODE})


class Release(contextlib.AbstractContextManager["Release"]):
    def __init__(self, cluster: Kubernetes) -> None:
        self.cluster, self.namespace = cluster, f"test-{secrets.token_hex(3)}"
        self.path, self.domain = f"/api/v1/namespaces/{self.namespace}", f"{NAME}-nodes.{self.namespace}.svc"
        self.variables = os.environ | {"KUBECONFIG": str(cluster.kubeconfig(self.namespace))}
        cluster.create("Namespace", self.namespace, labels={"pod-security.kubernetes.io/enforce": "restricted"})
        eventually("the service account", lambda: cluster.get(f"{self.path}/serviceaccounts/default"))

    def attempt(self, *words: str | Path, data: object = None) -> subprocess.CompletedProcess[str]:
        """The command's input is `data` as JSON."""
        return subprocess.run(words, input=json.dumps(data), env=self.variables, capture_output=True, text=True, timeout=900, check=False)

    def run(self, *words: str | Path, data: object = None) -> str:
        done = self.attempt(*words, data=data)
        assert done.returncode == 0, f"{words}: {done.stdout[-2000:]}{done.stderr[-2000:]}"
        return done.stdout

    def apply(self, manifests: list[Any]) -> None:
        self.run("kubectl", "apply", "--validate=false", "-f", "-", data={"apiVersion": "v1", "kind": "List", "items": manifests})

    def store_secret(self, name: str, files: dict[str, str]) -> None:
        self.apply([{"apiVersion": "v1", "kind": "Secret", "metadata": {"name": name}, "stringData": files}])

    def broker(self, number: int) -> Pod:
        return Pod(self, f"{NAME}-broker-{number}")

    def controller(self, number: int) -> Pod:
        return Pod(self, f"{NAME}-controller-{number}")

    def stateful_sets(self) -> Any:
        return self.cluster.get(f"/apis/apps/v1/namespaces/{self.namespace}/statefulsets")["items"]

    def await_ready(self) -> None:
        """Until every node runs with the newest spec. The pods decide, because a StatefulSet's counts lag behind them."""
        def is_ready(item: Any) -> bool:
            name, status = item["metadata"]["name"], item["status"]
            pods = [pod for pod in self.cluster.get(f"{self.path}/pods")["items"] if pod["metadata"]["name"].startswith(name)]
            return status.get("observedGeneration") == item["metadata"]["generation"] and len(pods) == item["spec"]["replicas"] and all(
                pod["metadata"]["labels"]["controller-revision-hash"] == status["updateRevision"] and "deletionTimestamp" not in pod["metadata"]
                and pod["status"].get("containerStatuses", [{}])[0].get("ready") for pod in pods)

        eventually("all nodes to be ready", lambda: all(map(is_ready, self.stateful_sets())))

    def restart(self) -> None:
        self.run("kubectl", "rollout", "restart", "statefulset")
        self.await_ready()

    def client(self, *command: str) -> Pod:
        """A running pod with the image, the client settings and the certificate of the nodes."""
        spec = self.stateful_sets()[0]["spec"]["template"]["spec"]
        node, pod = spec["containers"][0], Pod(self, f"client-{secrets.token_hex(3)}")
        container = {"name": "client", "image": node["image"], "securityContext": node["securityContext"], "command": command or ["sleep", "infinity"],
                     "volumeMounts": [mount for mount in node["volumeMounts"] if mount["name"] != "data"]}
        self.cluster.create("Pod", pod.name, self.namespace, spec=spec | {"containers": [container], "terminationGracePeriodSeconds": 1})
        eventually("the client", lambda: pod.container().get("ready"))
        return pod

    @contextlib.contextmanager
    def down(self, *pods: Pod) -> Iterator[None]:
        """Kills the pods. Meanwhile their replacements are pending, because the node is cordoned."""
        self.run("kubectl", "cordon", NODE)
        try:
            for pod in pods:
                container = pod.container()
                assert self.cluster.request(f"{pod.path}?gracePeriodSeconds=1", method="DELETE")[0] == 200
                pod.kill(container)
            eventually("pending pods", lambda: all((found := pod.get()) and "nodeName" not in found["spec"] for pod in pods))
            yield
        finally:
            self.run("kubectl", "uncordon", NODE)

    @contextlib.contextmanager
    def load(self, topic: str = "load", options: tuple[str, ...] = ("-b", f"{NAME}:9092")) -> Iterator[None]:
        """Produces from a pod before, during and after the block. Then checks that every acknowledged record is there."""
        self.broker(0).execute("dohle", "topic", "create", topic, "-p", "6", *options)
        producer = self.client("bash", "-c", PRODUCER, "producer", topic, *options)

        def acknowledged() -> list[int]:
            return [int(line) for line in producer.log().splitlines() if line.isdigit()]

        eventually("a first record", acknowledged)
        yield
        count = len(acknowledged())
        eventually("further records", lambda: len(acknowledged()) > count + 1)
        expected = {str(first + i) for first in acknowledged() for i in range(BATCH)}
        failures = [line for line in producer.log().splitlines() if not line.isdigit()]
        self.run("kubectl", "delete", "pod", producer.name)
        lost = expected - set(self.broker(0).execute("dohle", "consume", topic, *options).split())
        print(f"     {len(expected)} records acknowledged, {len(lost)} lost", *failures, sep="\n     ", flush=True)
        assert not lost, sorted(lost)[:100]

    def __exit__(self, failure: object, *unused: object) -> None:
        if failure:
            print(self.attempt("sh", "-c", "kubectl get pods; kubectl events --types=Warning | tail -n 10").stdout)
            for item in self.cluster.get(f"{self.path}/pods")["items"]:
                print(f"{item['metadata']['name']}:", *Pod(self, item["metadata"]["name"]).log().splitlines()[-20:], sep="\n", flush=True)
        # A namespace that is being deleted admits no new pods. The old ones need not wait for each other.
        self.cluster.request(self.path, method="DELETE")
        self.cluster.request(f"{self.path}/pods?gracePeriodSeconds=1", method="DELETE")
