"""A package that GitHub's container registry does not have yet. The releases of skopeo word its errors differently."""
import shutil

import pytest
import registries
from debian_root import run
from dohle import ROOT, Skip, build_lock
from sites import PASSWORD, USER, ContainerRegistry
from small_release import CLEAN, VERSION, build, publish

LATEST_SKOPEO = "1.22.0"
LOGIN = {"REGISTRY_USERNAME": USER, "REGISTRY_PASSWORD": PASSWORD}
NAME_UNKNOWN = {"code": "NAME_UNKNOWN", "message": "repository name not known to registry"}
MANIFEST_UNKNOWN = {"code": "MANIFEST_UNKNOWN", "message": "manifest unknown"}
DENIED = {"code": "DENIED", "message": "requested access to the resource is denied"}


@pytest.fixture(params=["debian", "latest"])
def skopeo(request, tmp_path):
    """The variables that select one release of skopeo, and keep it from the machine's logins."""
    registries.need("skopeo")
    env = {"HOME": str(tmp_path), "REGISTRY_AUTH_FILE": str(tmp_path / "auth.json")}
    if request.param == "debian":
        return env
    if not shutil.which("micromamba"):
        raise Skip("needs micromamba")
    prefix = ROOT / f"build/skopeo-{LATEST_SKOPEO}"
    with build_lock("skopeo"):
        if not (prefix / "bin/skopeo").exists():
            run("micromamba", "create", "-y", "-q", "-p", prefix, "--override-channels", "-c", "conda-forge", "--no-deps", f"skopeo={LATEST_SKOPEO}")
    return env | {"PATH": f"{prefix}/bin:{CLEAN['PATH']}"}


def plan(work, status, error, env, code):
    with ContainerRegistry(status, error) as registry:
        return publish(build(work, "wheel", registry=registry.host), "--image", registry.host, "--dry-run", env=env, code=code)


@pytest.mark.parametrize("error", [MANIFEST_UNKNOWN, NAME_UNKNOWN, NAME_UNKNOWN | {"detail": {"name": "dohle"}}], ids=["manifest", "name", "detail"])
def test_an_unknown_package_is_absent(tmp_path, skopeo, error):
    planned = [line.rpartition(":")[2] for line in plan(tmp_path, 404, error, skopeo | LOGIN, 0).splitlines() if "would publish" in line]
    assert VERSION in planned and "latest" in planned, planned


@pytest.mark.parametrize("login", [{}, LOGIN | {"REGISTRY_PASSWORD": "wrong"}], ids=["anonymous", "wrong_password"])
def test_a_refused_token_is_not_taken_for_an_unknown_package(tmp_path, skopeo, login):
    output = plan(tmp_path, 404, MANIFEST_UNKNOWN, skopeo | login, 1)
    assert "would publish" not in output and "To log in, set REGISTRY_USERNAME" in output, output


def test_a_denied_manifest_is_not_taken_for_an_unknown_package(tmp_path, skopeo):
    output = plan(tmp_path, 403, DENIED, skopeo | LOGIN, 1)
    assert "would publish" not in output and "denied" in output, output
