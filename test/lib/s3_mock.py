"""A strict S3 server on loopback, with STS, a container endpoint and an instance metadata service.

    with S3Mock() as s3:
        environment = s3.environment()       # points every AWS endpoint at the mock
        s3.inject("GetObject", "short")      # the next such request fails in this way

It checks what Amazon documents: the signature of every header that matters, the payload hash, Content-MD5, the clock and the
size of parts. As Cloudflare R2 does, it also requires one size of all parts but the last.
"""
from __future__ import annotations

import base64
import calendar
import hashlib
import hmac
import json
import re
import socket
import ssl
import struct
import sys
import threading
import time
import uuid
from http.server import BaseHTTPRequestHandler, ThreadingHTTPServer
from typing import Any
from urllib.parse import parse_qsl, quote, quote_plus, unquote
from xml.etree import ElementTree
from xml.sax.saxutils import escape

BUCKET, KEY_ID, SECRET = "bucket", "AKIDEXAMPLE", "static/secret+key"
WEB_TOKEN, CONTAINER_TOKEN, INSTANCE_TOKEN = "web.identity+token", "container-token", "instance-token"
PART_MIN_BYTES = 5 << 20
NAMESPACE = "http://s3.amazonaws.com/doc/2006-03-01/"
Reply = tuple[int, bytes, dict[str, str]]


class S3Error(Exception):
    def __init__(self, status: int, code: str, message: str = "", headers: dict[str, str] | None = None) -> None:
        self.reply: Reply = (status, f"<Error><Code>{code}</Code><Message>{escape(message)}</Message></Error>".encode(), headers or {})


def document(root: str, content: str) -> Reply:
    return 200, f'<?xml version="1.0" encoding="UTF-8"?>\n<{root} xmlns="{NAMESPACE}">{content}</{root}>'.encode(), {}


def etag(data: bytes) -> str:
    return f'"{hashlib.md5(data).hexdigest()}"'


class Handler(BaseHTTPRequestHandler):
    protocol_version = "HTTP/1.1"
    disable_nagle_algorithm = True
    server: S3Mock

    def log_message(self, *unused: Any) -> None:
        pass

    def respond(self) -> None:
        size = int(self.headers.get("Content-Length", 0))
        self.body = self.rfile.read(size)
        path, _, query = self.path.partition("?")
        self.query = dict(parse_qsl(query, keep_blank_values=True))
        self.fault = ""
        if len(self.body) < size:
            return
        try:
            status, body, headers = self.credentials(path) if path.startswith("/-/") else self.s3(unquote(path))
        except S3Error as error:
            status, body, headers = error.reply
        if self.fault in ("reset", "lost response"):
            self.connection.setsockopt(socket.SOL_SOCKET, socket.SO_LINGER, struct.pack("ii", 1, 0))
        elif self.fault == "slow":
            self.send_response(status)
            self.send_header("Content-Length", str(self.server.slow_seconds // 5 + len(body)))
            self.end_headers()
            for _ in range(self.server.slow_seconds // 5):
                time.sleep(5)
                self.wfile.write(b" ")
            self.wfile.write(body)
        else:
            self.send_response(status)
            for name, value in {**headers, "Content-Length": str(len(body))}.items():
                self.send_header(name, value)
            self.end_headers()
            self.wfile.write(body[:len(body) // 2] if self.fault == "short" else body)
        self.close_connection |= self.fault in ("reset", "short", "lost response")

    do_GET = do_PUT = do_POST = do_DELETE = respond  # noqa: N815

    def credentials(self, path: str) -> Reply:
        mock = self.server
        mock.requests.append(path)
        if path == "/-/sts":
            form = dict(parse_qsl(self.body.decode()))
            if (form["Action"], form["WebIdentityToken"]) != ("AssumeRoleWithWebIdentity", WEB_TOKEN) or not form["RoleArn"]:
                error = S3Error(400, "InvalidIdentityToken", form["WebIdentityToken"]).reply[1]
                return 400, b"<ErrorResponse>" + error + b"</ErrorResponse>", {}
            fields = "".join(f"<{name}>{value}</{name}>" for name, value in mock.issue("SessionToken").items())
            return document("AssumeRoleWithWebIdentityResponse",
                            f"<AssumeRoleWithWebIdentityResult><Credentials>{fields}</Credentials></AssumeRoleWithWebIdentityResult>")
        if path == "/-/latest/api/token" and self.command == "PUT" and "X-aws-ec2-metadata-token-ttl-seconds" in self.headers:
            return 200, INSTANCE_TOKEN.encode(), {}
        roles = "/-/latest/meta-data/iam/security-credentials/"
        instance = self.headers.get("X-aws-ec2-metadata-token") == INSTANCE_TOKEN
        if instance and path == roles:
            return 200, b"role\n", {}
        if (instance and path == roles + "role") or (path == "/-/container" and self.headers.get("Authorization") == CONTAINER_TOKEN):
            return 200, json.dumps(mock.issue("Token")).encode(), {}
        return 401, b"", {}

    def authenticate(self, path: str) -> None:
        mock, headers = self.server, self.headers
        found = re.fullmatch(r"AWS4-HMAC-SHA256 Credential=(\w+)/(\d{8}/([\w-]+)/s3/aws4_request), ?SignedHeaders=(\S+), ?Signature=(\w+)",
                             headers.get("Authorization", ""))
        if not found or len(headers.keys()) != len({name.lower() for name in headers}):
            raise S3Error(400, "AuthorizationHeaderMalformed")
        key_id, scope, region, names, signature = found.groups()
        if region != mock.region:
            raise S3Error(400, "AuthorizationHeaderMalformed", "wrong region", {"x-amz-bucket-region": mock.region})
        secret, token = mock.keys.get(key_id, ("", None))
        if not secret or headers.get("x-amz-security-token") != token:
            raise S3Error(403, "InvalidAccessKeyId")
        if key_id in mock.expired:
            raise S3Error(400, "ExpiredToken", f"The token {token} has expired.")
        stamp, payload = headers["x-amz-date"], headers["x-amz-content-sha256"]
        if abs(calendar.timegm(time.strptime(stamp, "%Y%m%dT%H%M%SZ")) - time.time() - mock.clock_skew) > 900:
            raise S3Error(403, "RequestTimeTooSkewed")
        required = {name for name in map(str.lower, headers) if name.startswith("x-amz-") or name in ("host", "content-md5")}
        query = "&".join(f"{quote(name, safe='')}={quote(value, safe='')}" for name, value in sorted(self.query.items()))
        lines = "".join(f"{name}:{headers[name].strip()}\n" for name in sorted(names.split(";")))
        canonical = "\n".join([self.command, quote(path), query, lines, names, payload])
        key = f"AWS4{secret}".encode()
        for part in [*scope.split("/"), "\n".join(["AWS4-HMAC-SHA256", stamp, scope, hashlib.sha256(canonical.encode()).hexdigest()])]:
            key = hmac.digest(key, part.encode(), "sha256")
        if key.hex() != signature or not required <= set(names.split(";")) or names.split(";") != sorted(names.split(";")):
            raise S3Error(403, "SignatureDoesNotMatch")
        if payload != hashlib.sha256(self.body).hexdigest() and not (payload == "UNSIGNED-PAYLOAD" and mock.tls):
            raise S3Error(400, "XAmzContentSHA256Mismatch")
        if self.command == "PUT" and headers.get("Content-MD5") != base64.b64encode(hashlib.md5(self.body).digest()).decode():
            raise S3Error(400, "InvalidDigest")
        mock.used_keys.add(key_id)

    def s3(self, path: str) -> Reply:
        mock, host = self.server, self.headers["Host"]
        hosted = ".localhost" in host
        bucket, _, key = (host.partition(".localhost")[0] + path if hosted else path[1:]).partition("/")
        upload = "uploadId" in self.query
        operation = {"GET": "GetObject" if key else "ListObjects", "PUT": "UploadPart" if upload else "PutObject",
                     "POST": "CompleteUpload" if upload else "CreateUpload", "DELETE": "AbortUpload" if upload else "DeleteObject"}[self.command]
        mock.requests.append(operation)
        mock.hosts.add(host)
        self.authenticate(path)
        mock.responding.wait()
        with mock.lock:
            self.fault = mock.faults[operation].pop(0) if mock.faults.get(operation) else ""
            if bucket != BUCKET:
                raise S3Error(404, "NoSuchBucket")
            if mock.redirect:
                raise S3Error(307, "TemporaryRedirect", headers={"Location": mock.redirect + self.path})
            if operation in mock.denied or key in mock.denied or (operation == "GetObject" and key not in mock.objects and mock.hides_absence):
                raise S3Error(403, "AccessDenied", "Access Denied")
            if self.fault == "503":
                raise S3Error(503, "SlowDown")
            if self.fault == "error in 200":
                return 200, b"  \n " + S3Error(200, "InternalError").reply[1], {}
            if self.fault == "web page":
                return 200, b"<html>It works!</html>", {}
            if self.fault == "static page":
                return 200, b"<html>" + b"It works! " * 200 + b"</html>", {"ETag": '"5f-1"', "Content-Type": "text/html; charset=utf-8"}
            if self.fault in ("reset", "short") and operation == "CompleteUpload":
                return document("CompleteMultipartUploadResult", "")
            if "x-amz-storage-class" in self.headers:
                mock.storage_classes[operation] = self.headers["x-amz-storage-class"]
            self.check_encryption(operation)
            return self.multipart(key) if "Upload" in operation else self.single(key) if key else self.listing()

    def check_encryption(self, operation: str) -> None:
        given = self.headers.get("x-amz-server-side-encryption"), self.headers.get("x-amz-server-side-encryption-aws-kms-key-id")
        if operation not in ("PutObject", "CreateUpload"):
            if any(given):
                raise S3Error(400, "InvalidArgument", "x-amz-server-side-encryption header is not supported for this operation.")
        elif self.server.required_encryption not in (None, given):
            raise S3Error(403, "AccessDenied", "Access Denied")

    def single(self, key: str) -> Reply:
        objects = self.server.objects
        if self.command == "PUT":
            objects[key] = self.body
            return 200, b"", {"ETag": etag(self.body)}
        if self.command == "DELETE":
            objects.pop(key, None)
            return 204, b"", {"x-amz-delete-marker": "true"} if self.server.versioned else {}
        if key not in objects:
            raise S3Error(404, "NoSuchKey")
        data = objects[key]
        self.server.keys_read.add(key)
        first, last = map(int, self.headers["Range"].removeprefix("bytes=").split("-"))
        if self.fault == "ignore range":
            return 200, data, {"ETag": etag(data)}
        if first >= len(data):
            raise S3Error(416, "InvalidRange", headers={"Content-Range": f"bytes */{len(data)}"})
        first -= self.fault == "other range"
        last = min(last, len(data) - 1) - (self.fault in ("other range", "part of range"))
        return 206, data[first:last + 1], {"Content-Range": f"bytes {first}-{last}/{len(data)}"}

    def multipart(self, key: str) -> Reply:
        uploads = self.server.uploads
        if "uploads" in self.query:
            upload_id = f"{uuid.uuid4()}+/&="
            uploads[upload_id] = {}
            return document("InitiateMultipartUploadResult", f"<UploadId>{escape(upload_id)}</UploadId>")
        if (upload_id := self.query["uploadId"]) not in uploads:
            raise S3Error(404, "NoSuchUpload")
        if self.command == "PUT":
            uploads[upload_id][self.query["partNumber"]] = self.body
            return 200, b"", {"ETag": etag(self.body)}
        stored = uploads.pop(upload_id)
        if self.command == "DELETE":
            return 204, b"", {}
        listed = [(part.findtext("{*}PartNumber", ""), part.findtext("{*}ETag")) for part in ElementTree.fromstring(self.body)]
        if listed != [(str(number), etag(stored[str(number)])) for number in range(1, len(stored) + 1)]:
            raise S3Error(400, "InvalidPart")
        parts = [stored[number] for number, _ in listed]
        if any(len(part) < PART_MIN_BYTES for part in parts[:-1]):
            raise S3Error(400, "EntityTooSmall")
        if len({len(part) for part in parts[:-1]}) > 1 or len(parts[-1]) > len(parts[0]):
            raise S3Error(400, "InvalidPart", "the parts differ in size")
        self.server.objects[key] = b"".join(parts)
        return document("CompleteMultipartUploadResult", f"<Key>{escape(key)}</Key>")

    def listing(self) -> Reply:
        mock, after = self.server, self.query.get("continuation-token", " " + self.query.get("start-after", ""))[1:]
        keys = sorted((key for key in mock.objects if key.startswith(self.query["prefix"]) and key.encode() > after.encode()), key=str.encode)
        page = [] if self.fault == "empty page" else keys[:mock.page_size]
        content = "".join(f"<Contents><Key>{quote_plus(key, safe='/')}</Key><LastModified>2026-01-02T03:04:05.000Z</LastModified>"
                          f"<Size>{len(mock.objects[key])}</Size></Contents>" for key in page)
        if len(page) < len(keys):
            content += f"<IsTruncated>true</IsTruncated><NextContinuationToken>={escape(page[-1] if page else after)}</NextContinuationToken>"
        return document("ListBucketResult", content + "<EncodingType>url</EncodingType>")


class S3Mock(ThreadingHTTPServer):
    request_queue_size = 128

    def __init__(self, tls: ssl.SSLContext | None = None, host: str = "127.0.0.1") -> None:
        super().__init__((host, 0), Handler)
        if tls:
            self.socket = tls.wrap_socket(self.socket, server_side=True, do_handshake_on_connect=False)
        self.tls = tls is not None
        self.url = f"http{'s' * self.tls}://{host}:{self.server_port}"
        self.lock = threading.Lock()
        self.objects: dict[str, bytes] = {}
        self.uploads: dict[str, dict[str, bytes]] = {}
        self.keys: dict[str, tuple[str, str | None]] = {KEY_ID: (SECRET, None)}  # The secret and the session token.
        self.expired: set[str] = set()
        self.denied: set[str] = set()  # Operations and keys.
        self.redirect, self.versioned, self.slow_seconds = "", False, 45
        self.hides_absence = False  # As without s3:ListBucket on the whole bucket.
        self.keys_read: set[str] = set()
        self.faults: dict[str, list[str]] = {}
        self.region, self.page_size, self.clock_skew, self.lifetime = "us-east-1", 1000, 0, 3600
        self.responding = threading.Event()  # Clear it, and requests hang.
        self.responding.set()
        self.requests: list[str] = []
        self.hosts: set[str] = set()
        self.used_keys: set[str] = set()
        self.storage_classes: dict[str, str] = {}
        self.required_encryption: tuple[str, str | None] | None = None  # A bucket policy: the server-side encryption, and its KMS key id.

    def handle_error(self, request: Any, client_address: Any) -> None:
        if not isinstance(sys.exc_info()[1], OSError):  # A client may hang up or refuse the certificate.
            super().handle_error(request, client_address)

    def inject(self, operation: str, *faults: str) -> None:
        """Faults: 503, reset, short, error in 200, web page, static page, ignore range, other range, part of range, empty page, lost response, slow."""
        with self.lock:
            self.faults.setdefault(operation, []).extend(faults)

    def issue(self, token_field: str) -> dict[str, str]:
        key_id, secret, token = (f"{name}{uuid.uuid4().hex}" for name in ("ASIA", "secret", "token/+"))
        self.keys[key_id] = (secret, token)
        expiration = time.strftime("%Y-%m-%dT%H:%M:%SZ", time.gmtime(time.time() + self.lifetime))
        return {"AccessKeyId": key_id, "SecretAccessKey": secret, token_field: token, "Expiration": expiration}

    def environment(self) -> dict[str, str]:
        return {"AWS_ENDPOINT_URL": self.url, "AWS_ENDPOINT_URL_STS": f"{self.url}/-/sts", "AWS_EC2_METADATA_SERVICE_ENDPOINT": f"{self.url}/-"}

    def __enter__(self) -> S3Mock:
        threading.Thread(target=self.serve_forever, args=(0.02,), daemon=True).start()
        return self

    def __exit__(self, *unused: object) -> None:
        self.responding.set()
        self.shutdown()
        self.server_close()
