"""Single sign-on with the manual's settings for each provider. Only the hosts of its URLs are replaced."""
import contextlib
import re
import sys
import time
from pathlib import Path
from urllib.parse import urlencode, urlsplit

sys.path.insert(0, str(Path(__file__).resolve().parents[2] / "cluster/console"))
import hosted
import kmsg
import manual
import pytest
import sasl
from dohle import check_dohle
from fixture import SECURED, Client, SecuredCluster
from nodes import wait_for
from services import LOGIN_TIMEOUTS, Key

METADATA = "/console/api/kafka", '{"api": "Metadata", "version": 12, "request": "{}"}'
ISSUER, AUDIENCE, KEYS = (f"sasl.oauthbearer.{name}" for name in ("expected.issuer", "expected.audience", "jwks.endpoint.url"))
NO_SSO = {f"dohle.console.oidc.{name}": None for name in ("client.id", "client.secret", "redirect.url", "scope", "authorization.parameters")}


@contextlib.contextmanager
def console(mock, heading, block=0, changes=None):
    text = manual.blocks("docs/reference/identity-providers.md", "properties", heading)[block]
    settings = dict(line.split("=", 1) for line in text.replace("CLIENT_ID", hosted.CLIENT_ID).replace("DOMAIN", "example.com").splitlines())
    with SecuredCluster(combined=["dohle"], settings=SECURED | LOGIN_TIMEOUTS | {"dohle.shards": 1}) as cluster, \
            mock(Key(cluster.directory / "key"), f"http://{cluster[1].http}/", urlsplit(settings[ISSUER]).path) as provider:
        cluster.settings |= {**provider.settings(), **settings, ISSUER: provider.issuer, KEYS: provider.url, **(changes or {}),
                             "sasl.enabled.mechanisms": "PLAIN,OAUTHBEARER", "sasl.oauthbearer.clock.skew.seconds": 600}
        cluster.settings["listener.security.protocol.map"] += ",APPS:SASL_PLAINTEXT"  # Cognito's settings have its prefix.
        yield cluster.start(), provider, Client(cluster[1].http)


def sign_on(client, provider, status=200):
    begun = client.call("sso-begin")
    callback = provider.authorize(begun["url"])
    assert client.send(f"/?{urlencode(callback)}")[0] == 200
    result = client.call("sso-finish", status, ticket=begun["ticket"], **callback)
    if status == 200:
        client.headers["Authorization"] = result["authorization"]
    return result


@pytest.mark.parametrize(("mock", "heading", "block"), [
    (hosted.Keycloak, "Keycloak", 0), (hosted.Entra, "Entra ID", 0), (hosted.Okta, "Okta", 0), (hosted.OktaOrg, "Okta", 1),
    (hosted.Google, "Google", 0), (hosted.Auth0, "Auth0", 0), (hosted.Cognito, "Cognito", 0), (hosted.Strict, "Okta", 0)])
def test_a_login_has_its_permissions_after_two_renewals(mock, heading, block):
    with console(mock, heading, block) as (cluster, provider, client):
        sign_on(client, provider)
        wait_for("two renewals", lambda: client.send(*METADATA)[0] == 200 and provider.renewals == 2)
        assert client.call("status")["user"] == provider.name

        def allowed():
            return client.kafka("ListPartitionReassignments", 0, {"topics": None})["body"]["errorCode"] == 0

        assert not allowed()
        principal = "Group:ops" if "dohle.oauthbearer.groups.claim" in cluster.settings else f"User:{provider.name}"
        describe = {"ResourceType": 4, "ResourceName": "kafka-cluster", "Principal": principal, "Host": "*", "Operation": 8, "PermissionType": 3}
        assert cluster.request("CreateAcls", 3, {"Creations": [describe]})["Results"][0]["ErrorCode"] == 0
        wait_for("the permission", allowed)


def test_the_id_token_is_checked_at_the_login_and_at_each_renewal():
    with console(hosted.Google, "Google", changes={AUDIENCE: f"kafka,{hosted.CLIENT_ID}"}) as (_, provider, client):
        for value in False, "false":
            provider.overrides = {"id": {"email_verified": value}}
            assert "has not verified the email" in sign_on(client, provider, 403)
        for change in {"id": {"aud": "kafka"}}, {"id": {"email": "bob@example.com"}}, {"response": {"id_token": None}}:
            provider.overrides, provider.renewals = {}, 0
            sign_on(client, provider)
            provider.overrides = change
            wait_for("the session to end", lambda: client.send(*METADATA)[0] == 401)


@pytest.mark.parametrize("changes", [{}, NO_SSO], ids=["sso", "no_sso"])
def test_a_kafka_client_cannot_use_a_token_with_an_unverified_email(changes):
    with console(hosted.Google, "Google", changes={AUDIENCE: f"kafka,{hosted.CLIENT_ID}"} | changes) as (cluster, provider, _):
        def accepted(**changes):
            claims = {"iss": provider.issuer, "aud": hosted.CLIENT_ID, "sub": "1", "email": "bob@example.com", "hd": "example.com", "iat": int(time.time()),
                      "exp": int(time.time()) + 3600}
            with kmsg.Connection(cluster[1].port) as connection:
                response = sasl.bearer(connection, provider.keys[0].sign(claims | changes))
                return response["ErrorCode"] == 0 and not response["AuthBytes"]

        def restart(settings):
            assert cluster[1].stop() == 0
            cluster[1].settings = settings
            cluster[1].start()

        assert accepted() and accepted(email_verified=True) and accepted(email_verified="true")
        assert not accepted(aud="other") and not accepted(iss=provider.issuer + "/other")
        assert not accepted(email_verified=False, aud="kafka") and not accepted(email_verified=False, scope="email")
        assert not accepted(email_verified=False) and not accepted(email_verified="false")

        value, name = re.search(r"verify it there, or add (\S+) to ([\w.]+)", cluster[1].output(10**6)).groups()
        restart({name: value})
        assert accepted(email_verified=False) and accepted(email_verified=True)
        restart({"sasl.oauthbearer.sub.claim.name": "sub"})
        assert accepted(email_verified=False)


def test_the_id_token_does_not_replace_an_invalid_token_for_the_listener():
    with console(hosted.Okta, "Okta", changes={AUDIENCE: f"api://default,{hosted.CLIENT_ID}"}) as (_, provider, client):
        provider.overrides = {"access": {"sub": None}}
        assert "the access token is invalid: the subject" in sign_on(client, provider, 403)


def test_wrong_settings_are_named():
    with console(hosted.Cognito, "Cognito", changes={AUDIENCE: "kafka"}) as (cluster, provider, client):
        assert f"add the console's client id to {AUDIENCE}" in sign_on(client, provider, 403)
        assert cluster[1].stop() == 0
        name = "dohle.console.oidc.authorization.parameters"
        for value in "audience", "a=b c", "a=b#c", "a=b&state=c":
            assert name in check_dohle("start", cluster[1].config, "--set", f"{name}={value}", status=1).stderr
