"""Renders the manual's values for the console, and logs in to a node with the resulting settings."""
import os
import subprocess

import manual
import yaml
from certificates import Authority
from chart import helm
from dohle import DOHLE, ROOT, free_port
from fixture import Client
from nodes import wait_for
from openid import OpenIdProvider
from services import Key

SECURE = {"tls": {"secretName": "tls"}, "scram": {"secretName": "users"}, "brokers": {"replicas": 1}}


def documents(text):
    return [each for each in yaml.safe_load_all(text) if each]


def test_unsafe_values_are_refused():
    assert helm({}).stdout == helm({"console": None}).stdout and "9645" not in helm({}).stdout
    assert "needs scram" in helm({"console": {"enabled": True}}).stderr
    assert "need console.enabled" in helm({"console": {"secretName": "s"}}).stderr
    assert "ConfigMap" in helm(SECURE | {"console": {"enabled": True}, "settings": {"dohle.console.oidc.client.secret": "s"}}).stderr


def test_single_sign_on_with_the_values_of_the_manual(tmp_path):
    (basic,), (sso,) = (documents(manual.blocks(page, "yaml", "Web console")[0]) for page in ("docs/kubernetes.md", "docs/reference/helm.md"))
    rendered = helm(SECURE | sso | {"console": basic["console"] | sso["console"]})
    assert rendered.returncode == 0, rendered.stderr
    manifests = {each["kind"]: each for each in documents(rendered.stdout) if each["kind"] != "Service" or each["metadata"]["name"] == "birds-console"}
    (container,), (port,) = manifests["StatefulSet"]["spec"]["template"]["spec"]["containers"], manifests["Service"]["spec"]["ports"]
    (route,) = manifests["Ingress"]["spec"]["rules"][0]["http"]["paths"]
    assert route["path"] == "/kafka" and route["backend"]["service"] == {"name": "birds-console", "port": {"name": port["name"]}}
    assert {"name": port["targetPort"], "containerPort": 9645} in container["ports"]
    assert container["envFrom"] == [{"secretRef": {"name": "console-secrets"}}]

    ca = Authority(tmp_path)
    identity, client = ca.issue("/CN=broker"), Client(f"127.0.0.1:{free_port()}", ca.context())
    for name, path in ("tls.key", identity.key), ("tls.crt", identity.certificate), ("ca.crt", ca.certificate):
        (tmp_path / name).write_text(path.read_text())
    (config := tmp_path / "mnt/shared/config").mkdir(parents=True)
    with OpenIdProvider(Key(tmp_path / "key"), "https://tools.example.com/kafka/", "hunter2") as provider:
        text, voter = manifests["ConfigMap"]["data"]["server.properties"], f"127.0.0.1:{free_port()}"
        for old, new in {"/etc/kafka/secrets": tmp_path, "/var/lib/kafka": tmp_path, "[::]:9645": client.address, "[::]:9644": "",
                         "https://login.example.com/": provider.url}.items():
            text = text.replace(old, str(new))
        (config / "server.properties").write_text(text)
        variables = {"DOHLE": str(DOHLE), "DOHLE_CONTAINER_ROOT": str(tmp_path), "KAFKA_DOHLE_CONSOLE_OIDC_CLIENT_SECRET": provider.secret,
                     "KAFKA_NODE_ID": "0", "KAFKA_PROCESS_ROLES": "broker,controller", "KAFKA_CONTROLLER_QUORUM_VOTERS": f"0@{voter}",
                     "KAFKA_LISTENERS": f"INTERNAL://127.0.0.1:{free_port()},CLIENT://127.0.0.1:{free_port()},CONTROLLER://{voter}"}
        with subprocess.Popen([ROOT / "packaging/container/run"], env=os.environ | variables) as node:
            try:
                client.headers = {"Host": "tools.example.com", "Origin": "https://tools.example.com"}
                wait_for("the console", lambda: node.poll() is not None or "production" in client.send("/kafka/console/api/status", "{}")[1])
                begun = client.call("sso-begin")
                client.headers |= client.call("sso-finish", ticket=begun["ticket"], **provider.authorize(begun["url"]))
                assert client.kafka("Metadata", 12, {})["body"]["brokers"]
            finally:
                node.terminate()
