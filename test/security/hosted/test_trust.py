"""Both users of libcurl find their CAs as OpenSSL does. The registry's client shares the code of the provider's."""
import ssl

import pytest
from dohle import free_port, run_dohle
from services import LOGIN_TIMEOUTS, Key, Provider, run, verification


@pytest.mark.parametrize(("variables", "trusted"), [
    ({}, False), ({"SSL_CERT_FILE": "cas/ca.pem"}, True), ({"SSL_CERT_DIR": "cas"}, True),
    ({"SSL_CERT_FILE": "other.pem", "SSL_CERT_DIR": "cas"}, True), ({"SSL_CERT_FILE": "absent", "SSL_CERT_DIR": "cas"}, True)])
def test_the_environment_names_the_cas(tmp_path, monkeypatch, variables, trusted):
    key, ca = Key(tmp_path / "key"), tmp_path / "cas/ca.pem"
    ca.parent.mkdir()
    for path in ca, tmp_path / "other.pem":
        run("openssl", "req", "-x509", "-key", key.path, "-subj", f"/CN={path.name}", "-addext", "subjectAltName=IP:127.0.0.1", "-out", path)
    run("openssl", "rehash", ca.parent)
    server, context = Provider(key), ssl.SSLContext(ssl.PROTOCOL_TLS_SERVER)
    context.load_cert_chain(ca, key.path)
    server.socket, url = context.wrap_socket(server.socket, server_side=True), server.url.replace("http", "https")
    for name in "SSL_CERT_FILE", "SSL_CERT_DIR", "AWS_CA_BUNDLE":
        monkeypatch.delenv(name, raising=False)
    for name, value in variables.items():
        monkeypatch.setenv(name, str(tmp_path / value))
    for name, value in ("ACCESS_KEY_ID", "id"), ("SECRET_ACCESS_KEY", "key"), ("REGION", "us-east-1"), ("EC2_METADATA_DISABLED", "true"):
        monkeypatch.setenv(f"AWS_{name}", value)
    server.status = 403  # Ends each command at its first request.
    settings = {**verification(url), **LOGIN_TIMEOUTS, "sasl.enabled.mechanisms": "OAUTHBEARER", "log.dirs": tmp_path / "data", "dohle.http.listener": "",
                "listeners": f"PLAINTEXT://127.0.0.1:{free_port()},SASL_PLAINTEXT://127.0.0.1:{free_port()}"}
    with server:
        for command in (["start", *(f"--set={name}={value}" for name, value in settings.items())], ["backup", "list", "s3://bucket/a", "--s3-endpoint", url]):
            server.requests.clear()
            errors = run_dohle(*command).stderr
            assert (bool(server.requests), "certificate" in errors) == (trusted, not trusted), errors
