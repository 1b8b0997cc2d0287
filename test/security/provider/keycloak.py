"""A real Keycloak on loopback, with clients for nodes, tests and the console, and the user alice."""
import json
import os
import signal
import subprocess
import urllib.parse
import urllib.request
from pathlib import Path
from typing import Any

import kafka
from dohle import ROOT, Skip, free_port
from nodes import wait_for
from services import CLIENT_SECRET

TOKEN_SECONDS = 3600
AUDIENCE = {"name": "kafka", "protocol": "openid-connect", "protocolMapper": "oidc-audience-mapper",
            "config": {"included.custom.audience": "kafka", "access.token.claim": "true"}}


def realm(redirect_url: str, password: str) -> dict[str, Any]:
    common = {"secret": CLIENT_SECRET, "protocolMappers": [AUDIENCE]}
    return {"realm": "company", "enabled": True, "accessTokenLifespan": TOKEN_SECONDS,
            "clients": [{"clientId": "node", "serviceAccountsEnabled": True, **common},
                        {"clientId": "console", "redirectUris": [redirect_url], **common,
                         "attributes": {"pkce.code.challenge.method": "S256", "access.token.lifespan": "10"}}],
            "users": [{"username": "alice", "enabled": True, "email": "alice@example.com", "firstName": "Test", "lastName": "User",
                       "credentials": [{"type": "password", "value": password}]}]}


class Keycloak:
    def __init__(self, directory: Path) -> None:
        libs = ROOT / "build/keycloak"
        if reason := kafka.jars(Path(__file__).with_name("pom.xml"), libs):
            raise Skip(reason)
        directory.mkdir()
        subprocess.run(["tar", "-xf", max(libs.glob("*.tar.gz")), "-C", directory, "--strip-components=1"], check=True)
        os.environ["no_proxy"] = "127.0.0.1"
        self.directory, self.port = directory, free_port()
        self.url = f"http://127.0.0.1:{self.port}"
        self.issuer = f"{self.url}/realms/company"

    def start(self) -> None:
        environment = {**os.environ, "KC_BOOTSTRAP_ADMIN_USERNAME": "admin", "KC_BOOTSTRAP_ADMIN_PASSWORD": CLIENT_SECRET,
                       "JAVA_OPTS": "-Xmx512m -XX:+UseSerialGC -XX:TieredStopAtLevel=1"}
        log = self.directory / "output"
        with log.open("a") as output:
            self.process = subprocess.Popen([self.directory / "bin/kc.sh", "start-dev", "--http-host=127.0.0.1", f"--http-port={self.port}"],
                                            env=environment, stdout=output, stderr=output, start_new_session=True)
        wait_for("Keycloak", lambda: self.process.poll() is not None or self.send("/realms/master"), 900)
        assert self.process.poll() is None, log.read_text()[-3000:]

    def signal(self, number: int) -> None:
        if self.process.poll() is None:
            os.killpg(self.process.pid, number)

    def stop(self) -> None:
        self.signal(signal.SIGCONT)
        self.signal(signal.SIGTERM)
        self.process.wait(300)

    def send(self, path: str, data: bytes | None = None, headers: dict[str, str] | None = None, method: str | None = None) -> Any:
        with urllib.request.urlopen(urllib.request.Request(self.url + path, data, headers or {}, method=method), timeout=300) as response:
            return json.loads(response.read() or "null")

    def token(self, name: str = "company", **form: str) -> Any:
        form = form or {"grant_type": "client_credentials", "client_id": "node", "client_secret": CLIENT_SECRET}
        return self.send(f"/realms/{name}/protocol/openid-connect/token", urllib.parse.urlencode(form).encode())["access_token"]

    def create(self, path: str, body: object) -> None:
        self.admin("POST", path, json.dumps(body).encode())

    def admin(self, method: str, path: str, body: bytes | None = None) -> Any:
        token = self.token("master", grant_type="password", client_id="admin-cli", username="admin", password=CLIENT_SECRET)
        return self.send(f"/admin/realms{path}", body, {"Authorization": f"Bearer {token}", "Content-Type": "application/json"}, method)

    def rotate_key(self) -> None:
        self.create("/company/components", {"name": "next", "providerId": "rsa-generated", "providerType": "org.keycloak.keys.KeyProvider",
                                            "config": {"priority": ["1000"]}})
