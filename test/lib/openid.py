"""An OpenID Connect provider on loopback. It logs `user` in without asking, and is strict about all else."""
import base64
import hashlib
import secrets
from typing import Any
from urllib.parse import parse_qsl, unquote, urlencode

from services import Handler, Key, Provider, base64url, claims

CLIENT_ID = "console"


class OpenIdProvider(Provider):
    def __init__(self, key: Key, redirect_url: str, secret: str = "") -> None:
        super().__init__(key)
        self.RequestHandlerClass = OpenIdHandler
        self.redirect_url, self.secret, self.user = redirect_url, secret, "alice"
        self.codes: dict[str, dict[str, str]] = {}
        self.refresh_tokens: set[str] = set()
        self.changes: dict[str, dict[str, Any]] = {}  # To the "configuration", the "id" and "access" tokens, and the "response".

    def settings(self) -> dict[str, str]:
        return {"sasl.oauthbearer.jwks.endpoint.url": self.url, "sasl.oauthbearer.expected.issuer": self.url,
                "sasl.oauthbearer.expected.audience": "kafka", "dohle.console.oidc.client.id": CLIENT_ID,
                "dohle.console.oidc.client.secret": self.secret, "dohle.console.oidc.redirect.url": self.redirect_url}

    def authorize(self, url: str) -> dict[str, str]:
        """The query with which a browser returns from this URL."""
        query, code = dict(parse_qsl(url.partition("?")[2])), secrets.token_hex()
        expected = {"response_type": "code", "client_id": CLIENT_ID, "redirect_uri": self.redirect_url, "code_challenge_method": "S256"}
        assert expected.items() <= query.items() and "openid" in query["scope"].split(), query
        self.codes[code] = query
        return {"code": code, "state": query["state"], "iss": self.url}

    def redeem(self, form: dict[str, str]) -> tuple[int, object]:
        query = self.codes.pop(form.get("code", ""), {})
        if form["grant_type"] == "refresh_token":
            valid = form["refresh_token"] in self.refresh_tokens
            self.refresh_tokens.discard(form["refresh_token"])
        else:
            challenge = base64url(hashlib.sha256(form["code_verifier"].encode()).digest())
            valid = query.get("code_challenge") == challenge and form["redirect_uri"] == self.redirect_url
        if not valid:
            return 400, {"error": "invalid_grant", "error_description": str(form)}
        refresh_token, user = f"hunter2+{secrets.token_hex()}", {"iss": self.url, "sub": self.user}
        self.refresh_tokens.add(refresh_token)
        identity = claims(**{**user, "aud": CLIENT_ID, "nonce": query.get("nonce"), **self.changes.get("id", {})})
        return 200, {"access_token": self.grant(**{**user, **self.changes.get("access", {})}), "id_token": self.keys[0].sign(identity),
                     "refresh_token": refresh_token, **self.changes.get("response", {})}


class OpenIdHandler(Handler):
    server: OpenIdProvider

    def do_GET(self) -> None:
        url = self.server.url
        if self.path == "/.well-known/openid-configuration":
            self.respond(self.server.status, {"issuer": url, "authorization_endpoint": f"{url}authorize?tenant=1", "token_endpoint": f"{url}token",
                                              **self.server.changes.get("configuration", {})})
        elif self.path.startswith("/authorize?"):
            self.send_response(302)
            self.send_header("Location", f"{self.server.redirect_url}?{urlencode(self.server.authorize(self.path))}")
            self.end_headers()
        else:
            super().do_GET()

    def do_POST(self) -> None:
        form = dict(parse_qsl(self.rfile.read(int(self.headers["Content-Length"])).decode()))
        client = [form.get("client_id"), form.get("client_secret", "")]
        if "Authorization" in self.headers:
            client = [unquote(part) for part in base64.b64decode(self.headers["Authorization"].split()[1]).decode().split(":")]
        self.respond(*(self.server.redeem(form) if client == [CLIENT_ID, self.server.secret] else (401, {"error": "invalid_client"})))
