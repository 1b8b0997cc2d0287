"""Mocks of the sites that cannot run here: GitHub's releases and its container registry, for the real gh and skopeo, and the Central Portal."""
import base64
import email
import hashlib
import io
import json
import re
import socketserver
import threading
import zipfile
from http.server import BaseHTTPRequestHandler
from urllib.parse import parse_qsl, urlsplit

from small_release import REPOSITORY

USER, PASSWORD = "owner", "password"
LOGIN = base64.b64encode(f"{USER}:{PASSWORD}".encode()).decode()


class Site:
    """A subclass has answer(method, path, query, headers, body), which returns the status and the content."""
    authorization = None  # If set, any other request is refused.
    challenge = None  # Of a response with the status 401.

    def serve(self, kind, address):
        site = self

        class Handler(BaseHTTPRequestHandler):
            def handle_any(self):
                url, body = urlsplit(self.path), self.rfile.read(int(self.headers.get("Content-Length", 0)))
                status, content = 401, {"message": "Bad credentials"}
                if site.authorization in (None, self.headers["Authorization"]):
                    status, content = site.answer(self.command, url.path, dict(parse_qsl(url.query)), self.headers, body)
                kind, content = ("octet-stream", content) if isinstance(content, bytes) else ("json", json.dumps(content).encode())
                self.send_response_only(status)
                if status == 401 and site.challenge:
                    self.send_header("WWW-Authenticate", site.challenge)
                self.send_header("Content-Type", f"application/{kind}")
                self.send_header("Content-Length", str(len(content)))
                self.end_headers()
                self.wfile.write(content)

            def log_message(self, *unused):
                """skopeo tries TLS first, which is logged as a bad request."""

            do_GET = do_POST = do_PATCH = do_DELETE = handle_any

        self.server = kind(address, Handler)
        threading.Thread(target=self.server.serve_forever, daemon=True).start()

    def __enter__(self):
        return self

    def __exit__(self, *unused):
        self.server.shutdown()
        self.server.server_close()


class GitHub(Site):
    """gh sends all requests to this socket, whatever their host."""
    url, authorization = REPOSITORY, "token secret"

    def __init__(self, folder):
        folder.mkdir()
        (folder / "config.yml").write_text(f'version: "1"\nhttp_unix_socket: {folder}/socket\n')
        self.env = {"GH_CONFIG_DIR": str(folder), "GH_TOKEN": "secret", "GH_NO_UPDATE_NOTIFIER": "1", "GH_TELEMETRY": "false", "DO_NOT_TRACK": "1"}
        self.releases, self.contents = [], {}
        self.breaks_upload_of = None
        self.serve(socketserver.ThreadingUnixStreamServer, str(folder / "socket"))

    def graphql(self, request):
        if "ref(" in request["query"]:
            return {"ref": {"id": "tag"}}
        found = [{"databaseId": release["id"], "isDraft": release["draft"]} for release in self.releases if release["tag_name"] == request["variables"]["tagName"]]
        return {"release": found[0] if found else None}

    def upload(self, release, name, body):
        if any(asset["name"] == name for asset in release["assets"]):
            return 422, {"message": "already_exists"}
        broken, url = name == self.breaks_upload_of, f"{release['url']}/assets/{name}"
        release["assets"].append({"name": name, "url": url, "state": "starter" if broken else "uploaded",
                                  "digest": None if broken else f"sha256:{hashlib.sha256(body).hexdigest()}"})
        self.contents[name] = body
        return (400, {"message": "interrupted"}) if broken else (201, release["assets"][-1])

    def answer(self, method, path, query, headers, body):
        if path == "/graphql":
            return 200, {"data": {"repository": self.graphql(json.loads(body))}}
        if path == "/packages/container-registry-url":
            return 200, {"url": "https://containers.example.test/"}
        base, rest = re.fullmatch(r"(/repos/[^/]+/[^/]+/releases)/?(.*)", path).groups()
        match method, rest.split("/"):
            case "GET", [""]:
                return 200, self.releases
            case "POST", [""]:
                url = f"https://{headers['Host']}{base}/{len(self.releases) + 1}"
                self.releases.append(json.loads(body) | {"id": len(self.releases) + 1, "url": url, "upload_url": f"{url}/assets", "assets": []})
                return 201, self.releases[-1]
            case "GET", ["tags", tag]:
                return next(((200, release) for release in self.releases if release["tag_name"] == tag and not release["draft"]), (404, {}))
            case "GET" | "PATCH", [number]:
                self.releases[int(number) - 1] |= json.loads(body or "{}")
                return 200, self.releases[int(number) - 1]
            case "POST", [number, "assets"]:
                return self.upload(self.releases[int(number) - 1], query["name"], body)
            case "GET", [_, "assets", name]:
                return 200, self.contents[name]
            case "DELETE", [number, "assets", name]:
                assets = self.releases[int(number) - 1]["assets"]
                assets[:] = [asset for asset in assets if asset["name"] != name]
                return 204, b""
        return 404, {}


class ContainerRegistry(Site):
    """Has no package. Without a valid login, it refuses a token. With one, it answers a request for a manifest with `error`."""

    def __init__(self, status, error):
        self.error = status, {"errors": [error]}
        self.serve(socketserver.ThreadingTCPServer, ("127.0.0.1", 0))
        self.host = f"127.0.0.1:{self.server.server_address[1]}"
        self.challenge = f'Bearer realm="http://{self.host}/token",service="{self.host}"'

    def answer(self, method, path, query, headers, body):
        if path == "/token":
            if headers["Authorization"] == f"Basic {LOGIN}":
                return 200, {"token": "token"}
            return 403, {"errors": [{"code": "DENIED", "message": "requested access to the resource is denied"}]}
        if headers["Authorization"] != "Bearer token":
            return 401, {"errors": [{"code": "UNAUTHORIZED", "message": "authentication required"}]}
        return (200, {}) if path == "/v2/" else self.error


class Central(Site):
    authorization = f"Bearer {LOGIN}"

    def __init__(self):
        self.files, self.published, self.refusal = {}, set(), None
        self.serve(socketserver.ThreadingTCPServer, ("127.0.0.1", 0))
        self.url = f"http://127.0.0.1:{self.server.server_address[1]}"

    def answer(self, method, path, query, headers, body):
        match method, path.removeprefix("/api/v1/publisher/"):
            case "GET", "published":
                return 200, {"published": f"{query['namespace']}:{query['name']}:{query['version']}" in self.published}
            case "POST", "upload" if query["publishingType"] == "AUTOMATIC":
                [part] = email.message_from_bytes(f"Content-Type: {headers['Content-Type']}\r\n\r\n".encode() + body).get_payload()
                with zipfile.ZipFile(io.BytesIO(part.get_payload(decode=True))) as bundle:
                    self.files = {name: bundle.read(name) for name in bundle.namelist() if not name.endswith("/")}
                self.published |= set() if self.refusal else {query["name"]}
                return 201, b"deployment"
            case "POST", "status" if query["id"] == "deployment":
                return 200, {"deploymentState": "FAILED" if self.refusal else "PUBLISHED", "errors": self.refusal}
        return 404, {}
