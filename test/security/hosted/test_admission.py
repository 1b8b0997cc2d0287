"""Whom the manual's settings admit, and the warnings about settings that admit too many."""
import sys
from pathlib import Path

sys.path.insert(0, str(Path(__file__).resolve().parents[2] / "cluster/console"))
import hosted
import kmsg
import manual
import problems
import pytest
import sasl
from dohle import check_dohle, free_port
from fixture import PASSWORD, SECURED
from nodes import wait_for
from registry_client import Registry
from services import claims
from test_providers import AUDIENCE, ISSUER, METADATA, console, sign_on

REQUIRED, REFUSE, SHARED = (f"dohle.oauthbearer.{name}" for name in ("required.claims", "refuse.local.users", "shared.users"))
UNENFORCED = "dohle.security.allow.unenforced"
LOGIN = [f"-X{option}" for option in ("security.protocol=SASL_PLAINTEXT", "sasl.mechanism=PLAIN", "sasl.username=admin", f"sasl.password={PASSWORD}")]


def token_of(provider, **changes):
    return provider.keys[0].sign(claims(**{"iss": provider.issuer, **changes}))


def accepts(port, token):
    with kmsg.Connection(port) as connection:
        return sasl.bearer(connection, token)["ErrorCode"] == 0


def admitted(node, registry_port, token):
    """The listener and the registry must agree."""
    registry = Registry(registry_port, {"Authorization": f"Bearer {token}"})
    status = wait_for("the registry", lambda: (code := registry.raw("GET", "/subjects")[0]) < 500 and code)
    assert status == (200 if accepts(node.port, token) else 401)
    return status == 200


def restart(node, settings):
    assert node.stop() == 0
    node.settings = settings
    node.start()


def test_google_admits_only_the_domain():
    port = free_port()
    with console(hosted.Google, "Google", changes={"dohle.registry.listener": f"127.0.0.1:{port}"}) as (cluster, provider, client):
        def admits(**changes):
            return admitted(cluster[1], port, token_of(provider, aud=hosted.CLIENT_ID, email="bob@example.com", **changes))

        assert admits(hd="example.com") and not admits()
        assert not any(admits(hd=other) for other in ("example.com.example", "example", "a example.com", {"example.com": 1}, [["example.com"]]))
        assert "the hd claim is missing" in cluster[1].output(10**6) and "oauth-too-open" not in cluster[1].output(10**6)
        provider.overrides = {"id": {"hd": "other.example"}}
        assert REQUIRED in sign_on(client, provider, 403)

        restart(cluster[1], {REQUIRED: "hd=a.example, realm.roles=kafka, hd=b.example, active=true, scope=read"})
        valid = {"hd": "b.example", "realm": {"roles": ["x", "kafka"]}, "active": True, "scope": "write read"}
        assert admits(**valid) and admits(**valid | {"hd": "a.example", "scope": ["read"]})
        assert not any(admits(**valid | change) for change in ({"hd": None}, {"realm": {"roles": []}}, {"realm": "kafka"}, {"active": False}, {"scope": "reader"}))

        for scope_claim in "scope", "rights":
            restart(cluster[1], {REQUIRED: "scp=write,scp=a b,scope=write,rights=write", "sasl.oauthbearer.scope.claim.name": scope_claim})
            valid = {"scp": "read write", "scope": "write read", "rights": "write"}
            assert admits(**valid) and admits(**valid | {"scp": ["read", "write"]}) and admits(**valid | {"scp": "a b"})
            assert not any(admits(**valid | {"scp": other}) for other in ("read", "read writer", "read,write", "b a", ["read write"]))
            assert admits(**valid | {"rights": "read write"}) == (scope_claim == "rights")

        assert cluster[1].stop() == 0
        for value in "hd", "hd=", "=example.com", 'hd="example.com"', "hd=example.com # ours", "hd=example.com;active=true":
            assert "NAME=VALUE" in check_dohle("start", cluster[1].config, "--set", f"{REQUIRED}={value}", status=1).stderr
        assert "semicolons" in check_dohle("start", cluster[1].config, "--set", f"{SHARED}=User:a,User:b", status=1).stderr


def test_a_token_cannot_take_the_name_of_a_local_user():
    port = free_port()
    changes = {"dohle.registry.listener": f"127.0.0.1:{port}", "super.users": f"{SECURED['super.users']};User:root;User:alice"}
    with console(hosted.Keycloak, "Keycloak", changes=changes) as (cluster, provider, client):
        def admits(name):
            return admitted(cluster[1], port, token_of(provider, preferred_username=name))

        assert admits("billing") and admits("Admin")
        cluster.request("AlterUserScramCredentials", 0, {"Upsertions": [
            {"Name": "billing", "Mechanism": 2, "Iterations": 4096, "Salt": b"salt", "SaltedPassword": bytes(64)}]})
        cluster.settle()
        assert not any(map(admits, ("admin", " admin ", "root", "guest", "billing", "ANONYMOUS", "alice")))
        assert SHARED in sign_on(client, provider, 403)

        (block,) = manual.blocks("docs/reference/identity-providers.md", "properties", "Who is admitted")
        restart(cluster[1], dict([block.strip().split("=", 1)]))
        assert admits("alice") and not admits("root")
        sign_on(client, provider)


@pytest.mark.parametrize(("mock", "heading"), [(hosted.Keycloak, "Keycloak"), (hosted.Okta, "Okta")])
def test_local_names_are_refused_by_default_where_people_choose_theirs(mock, heading):
    with console(mock, heading, changes={REFUSE: None}) as (cluster, provider, _):
        def admits(name):
            return accepts(cluster[1].port, token_of(provider, aud=cluster.settings[AUDIENCE], sub=name, preferred_username=name))

        assert admits("billing") and not admits("admin") and not admits("guest")
        assert SHARED in cluster[1].output(10**6) and "oauth-too-open" not in cluster[1].output(10**6)
        restart(cluster[1], {SHARED: "User:admin"})
        assert admits("admin") and not admits("guest")


def test_a_node_does_not_start_if_any_service_account_could_log_in():
    """The issuer is only compared with the tokens' here. The keys come from the mock."""
    with console(hosted.Google, "Google", changes={ISSUER: "https://accounts.google.com"}) as (cluster, provider, _):
        node, own = cluster[1], "app@own.iam.gserviceaccount.com"
        restart(node, {REQUIRED: f"email_verified=true,email={own}"})
        for email in own, "app@other.iam.gserviceaccount.com":
            token = token_of(provider, iss=cluster.settings[ISSUER], aud=hosted.CLIENT_ID, email=email, email_verified=True)
            assert accepts(node.port, token) == (email == own)
        assert node.stop() == 0
        for value in "", "email_verified=true", f"aud={hosted.CLIENT_ID}":
            errors = check_dohle("start", node.config, "--set", f"{REQUIRED}={value}", status=1).stderr
            assert f"{REQUIRED}=hd=DOMAIN" in errors and f"{UNENFORCED}=true" in errors


@pytest.mark.parametrize(("mock", "heading", "setting", "value", "more"), [
    (hosted.Keycloak, "Keycloak", REFUSE, "false", {}),
    (hosted.Google, "Google", REQUIRED, None, {ISSUER: "https://accounts.google.com", UNENFORCED: "true"})])
def test_open_settings_work_with_a_warning(mock, heading, setting, value, more):
    """The issuer is only compared with the tokens' here. The keys come from the mock."""
    with console(mock, heading, changes=more) as (cluster, provider, _):
        node, at = cluster[1], ["-b", cluster[1].address, *LOGIN]
        assert "oauth-too-open" not in node.output(10**6) + str(problems.findings(*at))
        restart(node, {setting: value})
        token = token_of(provider, iss=cluster.settings[ISSUER], aud=cluster.settings[AUDIENCE], sub="admin", preferred_username="admin", email="a@b.example")
        assert accepts(node.port, token) and problems.see("oauth-too-open") in node.output(10**6)
        assert setting in str(problems.await_present("oauth-too-open", *at))
        check_dohle("cluster", "health", *at)

        assert problems.command("oauth-too-open", FILE=node.config) == ["start", str(node.config)]
        restart(node, {})
        problems.await_ended("oauth-too-open", *at)
        assert not accepts(node.port, token)


def test_a_listener_for_applications_keeps_people_out_and_the_console_where_it_is():
    with console(hosted.Cognito, "Cognito") as (cluster, provider, client):
        node, port = cluster[1], free_port()
        restart(node, {"listeners": f"APPS://127.0.0.1:{port},CLIENT://{node.address},CONTROLLER://{node.controller_address}"})
        assert accepts(port, token_of(provider, sub="shop", aud=None, scope="kafka/write"))
        assert not accepts(port, token_of(provider, sub="aaaaaaaa", aud=None, scope="openid profile"))
        sign_on(client, provider)
        wait_for("the metadata", lambda: client.send(*METADATA)[0] == 200)
        assert client.call("status")["user"] == "alice" and "stays on the listener CLIENT" in node.output(10**6)

        restart(node, node.settings | {"dohle.console.listener.name": "APPS"})
        assert client.call("status")["mechanisms"] == "OAUTHBEARER"
