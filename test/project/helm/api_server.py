"""A Kubernetes API server with its etcd, on loopback. It validates and stores objects, but runs nothing."""
import contextlib
import json
import secrets
import ssl
import subprocess
import tempfile
import urllib.error
import urllib.request
from pathlib import Path

from certificates import Authority, openssl
from dohle import free_port
from nodes import wait_for


class ApiServer:
    def __init__(self, port, token, authority):
        self.url, self.token = f"https://127.0.0.1:{port}", token
        self.authority = authority
        context = ssl.create_default_context(cafile=authority.certificate)
        self.opener = urllib.request.build_opener(urllib.request.ProxyHandler({}), urllib.request.HTTPSHandler(context=context))

    def request(self, path, body=None, method=None):
        """The status, and the response with its warnings. POST if there is a body."""
        headers = {"Authorization": f"Bearer {self.token}", "Content-Type": "application/json"}
        try:
            response = self.opener.open(urllib.request.Request(self.url + path, body and json.dumps(body).encode(), headers, method=method), timeout=120)
        except urllib.error.HTTPError as error:
            response = error
        with response:
            return response.status, response.read().decode(), response.headers.get_all("Warning", [])

    def create(self, manifest, namespace=None):
        """Unknown fields are errors."""
        version = manifest["apiVersion"]
        path = f"/{'apis' if '/' in version else 'api'}/{version}" + (f"/namespaces/{namespace}" if namespace else "")
        return self.request(f"{path}/{manifest['kind'].lower()}s?fieldValidation=Strict", manifest)

    def helm_options(self):
        return ["--kube-apiserver", self.url, "--kube-token", self.token, "--kube-ca-file", str(self.authority.certificate), "--kubeconfig", "/dev/null"]

    def is_ready(self):
        with contextlib.suppress(OSError):
            return self.request("/readyz")[0] == 200
        return False


@contextlib.contextmanager
def api_server():
    with tempfile.TemporaryDirectory() as name, contextlib.ExitStack() as stack:
        folder, token, port = Path(name), secrets.token_hex(16), free_port()
        etcd, peer = f"http://127.0.0.1:{free_port()}", f"http://127.0.0.1:{free_port()}"
        authority = Authority(folder)
        identity = authority.issue("/CN=kubernetes", "IP:127.0.0.1")
        (folder / "tokens.csv").write_text(f"{token},admin,admin,system:masters\n")
        openssl("genrsa", "-out", folder / "accounts.key", "2048")
        commands = (
            ["etcd", f"--data-dir={folder}/etcd", f"--listen-client-urls={etcd}", f"--advertise-client-urls={etcd}", f"--listen-peer-urls={peer}"],
            ["kube-apiserver", f"--etcd-servers={etcd}", "--bind-address=127.0.0.1", "--advertise-address=127.0.0.1", f"--secure-port={port}",
             "--endpoint-reconciler-type=none", f"--tls-cert-file={identity.chain}", f"--tls-private-key-file={identity.key}",
             f"--token-auth-file={folder}/tokens.csv", "--service-account-issuer=https://127.0.0.1", "--disable-admission-plugins=ServiceAccount",
             f"--service-account-key-file={folder}/accounts.key", f"--service-account-signing-key-file={folder}/accounts.key"])
        log = stack.enter_context((folder / "log").open("w"))
        processes = []
        for command in commands:
            processes.append(stack.enter_context(subprocess.Popen(command, stdout=log, stderr=log)))
            stack.callback(processes[-1].kill)
        server = ApiServer(port, token, authority)

        def started():
            assert all(process.poll() is None for process in processes), (folder / "log").read_text()[-2000:]
            return server.is_ready()
        wait_for("the API server", started, 300)
        yield server
