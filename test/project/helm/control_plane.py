"""A Kubernetes cluster of one node. The caller has run isolation.prepare(), so the ports are free and the processes end with it."""
import json
import os
import resource
import secrets
import socket
import subprocess
import time
import urllib.error
import urllib.request
from collections.abc import Callable
from pathlib import Path
from typing import Any

from certificates import Authority, openssl
from debian_root import run
from dohle import ROOT
from images import SANDBOX
from programs import CNI_PLUGINS

NODE, ZONE = "node", "zone-a"
HOST = "10.9.0.1"  # The node's address, at which pods also reach the test.
PODS, SERVICES = "10.9.0.0/16", "10.96.0.0/16"
URL = f"https://{HOST}:6443"
VOLUME_COUNT = 120  # None is used twice.
LOGS = Path(os.environ.get("DOHLE_TEST_LOGS", ROOT / "build/logs"), "kubernetes").resolve()
CONTROLLERS = "statefulset,job,endpoint,endpointslice,disruption,garbagecollector,namespace,nodelifecycle,serviceaccount,persistentvolume-binder,pvc-protection"


def eventually(what: str, condition: Callable[[], Any], seconds: int = 300) -> Any:
    """As nodes.wait_for(), with a longer pause, because each try is a request to the API server."""
    deadline = time.monotonic() + seconds
    while not (result := condition()):
        assert time.monotonic() < deadline, f"timed out after {seconds} s waiting for {what}"
        time.sleep(0.5)
    return result


class Kubernetes:
    def __init__(self, work: Path) -> None:
        self.work, self.token, self.authority = work, secrets.token_hex(16), Authority(work)
        self.processes: dict[str, subprocess.Popen[bytes]] = {}

    def request(self, path: str, body: object = None, method: str | None = None) -> tuple[int, str, list[str]]:
        """The status, and the response with its warnings. POST if there is a body. The status is 0 if the connection fails."""
        for name, process in self.processes.items():
            assert process.poll() is None, f"{name} has exited:\n{(LOGS / name).read_text()[-2000:]}"
        headers = {"Authorization": f"Bearer {self.token}", "Content-Type": "application/json"}
        request = urllib.request.Request(URL + path, json.dumps(body).encode() if body else None, headers, method=method)
        try:
            response = urllib.request.urlopen(request, timeout=120, context=self.authority.context())
        except urllib.error.HTTPError as error:
            response = error
        except OSError as error:
            return 0, str(error), []
        with response:
            return response.status, response.read().decode(), response.headers.get_all("Warning", [])

    def get(self, path: str) -> Any:
        """The object, or an empty one if it does not exist."""
        status, text, _ = self.request(path)
        assert status in (200, 404), text
        return json.loads(text) if status == 200 else {}

    def submit(self, manifest: Any, namespace: str | None = None, query: str = "") -> tuple[int, str, list[str]]:
        """Unknown fields are errors."""
        version = manifest["apiVersion"]
        path = f"/{'apis' if '/' in version else 'api'}/{version}" + (f"/namespaces/{namespace}" if namespace else "")
        return self.request(f"{path}/{manifest['kind'].lower()}s?fieldValidation=Strict&{query}", manifest)

    def create(self, kind: str, name: str, namespace: str | None = None, labels: dict[str, str] | None = None, **fields: object) -> None:
        status, text, _ = self.submit({"apiVersion": "v1", "kind": kind, "metadata": {"name": name, "labels": labels}, **fields}, namespace)
        assert status == 201, text

    def write(self, name: str, content: object) -> Path:
        path = self.work / name
        path.parent.mkdir(exist_ok=True)
        path.touch(0o600)
        path.write_text(content if isinstance(content, str) else json.dumps(content))
        return path

    def kubeconfig(self, namespace: str) -> Path:
        return self.write(f"kubeconfig/{namespace}", {
            "apiVersion": "v1", "kind": "Config", "current-context": "test", "users": [{"name": "admin", "user": {"token": self.token}}],
            "clusters": [{"name": "test", "cluster": {"server": URL, "certificate-authority": str(self.authority.certificate)}}],
            "contexts": [{"name": "test", "context": {"cluster": "test", "user": "admin", "namespace": namespace}}]})

    def launch(self, program: str, *options: str) -> None:
        LOGS.mkdir(parents=True, exist_ok=True)
        with (LOGS / program).open("w") as log:
            self.processes[program] = subprocess.Popen([program, *options], cwd=self.work, stdin=subprocess.DEVNULL, stdout=log, stderr=log)

    def start_api_server(self) -> None:
        identity, key = self.authority.issue("/CN=kubernetes", f"IP:{HOST}"), self.work / "accounts.key"
        tokens = self.write("tokens.csv", f"{self.token},admin,admin,system:masters\n")
        openssl("genrsa", "-out", key, "2048")
        self.launch("etcd", "--unsafe-no-fsync")
        self.launch("kube-apiserver", "--etcd-servers=http://127.0.0.1:2379", f"--advertise-address={HOST}", f"--service-cluster-ip-range={SERVICES}",
                    f"--tls-cert-file={identity.chain}", f"--tls-private-key-file={identity.key}", f"--token-auth-file={tokens}",
                    f"--service-account-issuer={URL}", f"--service-account-key-file={key}", f"--service-account-signing-key-file={key}",
                    "--kubelet-preferred-address-types=InternalIP",
                    "--feature-gates=PodTopologyLabelsAdmission=true,SizeBasedListCostEstimate=false")  # The second needs a newer etcd.

    def start_containerd(self, images: Path) -> None:
        network = self.write("cni/pods.conflist", {"cniVersion": "1.0.0", "name": "pods", "plugins": [
            {"type": "bridge", "bridge": "pods", "isDefaultGateway": True, "hairpinMode": True, "ipam": {"type": "host-local", "subnet": PODS}}]})
        config = self.write("containerd.toml", f"""
            version = 2
            disabled_plugins = ["io.containerd.internal.v1.opt", "io.containerd.snapshotter.v1.aufs"]
            [plugins."io.containerd.grpc.v1.cri"]
            sandbox_image = "{SANDBOX}"
            disable_apparmor = true  # A profile would stay loaded.
            restrict_oom_score_adj = true  # The OOM killer must not prefer the machine's other processes.
            cni = {{bin_dir = "{CNI_PLUGINS}", conf_dir = "{network.parent}"}}
            """)
        self.launch("containerd", f"--config={config}")
        eventually("containerd", Path("/run/containerd/containerd.sock").exists, 120)
        run("ctr", "--namespace=k8s.io", "images", "import", images)

    def start_node(self, kubeconfig: Path) -> None:
        oom_score = int(Path("/proc/self/oom_score_adj").read_text())
        config = self.write("kubelet.json", {
            "apiVersion": "kubelet.config.k8s.io/v1beta1", "kind": "KubeletConfiguration",
            "authentication": {"anonymous": {"enabled": True}, "webhook": {"enabled": False}}, "authorization": {"mode": "AlwaysAllow"},
            "clusterDNS": [HOST], "clusterDomain": "cluster.local", "resolvConf": "", "makeIPTablesUtilChains": False,
            "protectKernelDefaults": True, "failSwapOn": False, "oomScoreAdj": oom_score, "maxOpenFiles": resource.getrlimit(resource.RLIMIT_NOFILE)[1],
            "volumePluginDir": "/var/lib/kubelet/volume-plugins", "evictionHard": {"nodefs.available": "100Mi"}, "imageGCHighThresholdPercent": 100,
            "syncFrequency": "10s"})  # A changed Secret reaches the pods that soon.
        self.launch("kubelet", f"--kubeconfig={kubeconfig}", f"--config={config}", f"--node-ip={HOST}", f"--node-labels=topology.kubernetes.io/zone={ZONE}")
        self.launch("kube-proxy", f"--kubeconfig={kubeconfig}", "--proxy-mode=nftables", f"--cluster-cidr={PODS}", f"--oom-score-adj={oom_score}",
                    "--conntrack-max-per-core=0")
        corefile = self.write("Corefile", f".:53 {{\nerrors\nkubernetes cluster.local in-addr.arpa {{\nkubeconfig {kubeconfig} test\n}}\n}}\n")
        self.launch("coredns", f"-conf={corefile}")

    def create_volumes(self) -> None:
        """Like a new ext4 disk, each belongs to root and has a lost+found."""
        here = {"required": {"nodeSelectorTerms": [{"matchExpressions": [{"key": "kubernetes.io/hostname", "operator": "In", "values": [NODE]}]}]}}
        for number in range(VOLUME_COUNT):
            path = self.work / f"volumes/volume-{number}"
            (path / "lost+found").mkdir(0o700, parents=True)
            self.create("PersistentVolume", path.name,
                        spec={"capacity": {"storage": "10Gi"}, "accessModes": ["ReadWriteOnce"], "local": {"path": str(path)}, "nodeAffinity": here})

    def start(self, images: Path) -> None:
        socket.sethostname(NODE)
        # Without an address of its own, a bridge changes its address whenever a pod comes or goes.
        for command in ("link set lo up", "link add pods address 02:00:00:00:00:01 up type bridge", f"address add {HOST}/16 dev pods", "route add default dev pods"):
            run("ip", *command.split())
        self.start_api_server()
        self.start_containerd(images)
        eventually("the API server", lambda: self.request("/readyz")[0] == 200)
        kubeconfig = self.kubeconfig("default")
        common = (f"--kubeconfig={kubeconfig}", "--leader-elect=false", "--secure-port=0")
        self.launch("kube-controller-manager", *common, f"--controllers={CONTROLLERS}", "--flex-volume-plugin-dir=/var/lib/kubelet/volume-plugins")
        self.launch("kube-scheduler", *common)
        self.start_node(kubeconfig)
        self.create_volumes()
        eventually("the node", lambda: (node := self.get(f"/api/v1/nodes/{NODE}")) and not node["spec"].get("taints"))
