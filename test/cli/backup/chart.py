"""Renders the Helm chart, and runs the commands of its backup and mirror with their volumes as directories."""
import json
import os
import re
import shutil
import subprocess

from support import SMALL, contents, new_archive, restore, write

# isort: split
import manual
from dohle import ROOT, Node, Skip, build_lock, until
from pinned import yaml
from s3_mock import KEY_ID, SECRET, S3Mock
from topic_client import create


def helm(values):
    prefix = ROOT / "build/helm"
    with build_lock("helm"):
        if not shutil.which("helm") and not (prefix / "bin/helm").exists():
            if not shutil.which("micromamba"):
                raise Skip("needs Helm or micromamba")
            subprocess.run(["micromamba", "create", "-y", "-q", "-p", prefix, "--override-channels", "-c", "conda-forge", "kubernetes-helm"], check=True, timeout=900)
    return subprocess.run([shutil.which("helm") or prefix / "bin/helm", "template", "birds", ROOT / "packaging/helm/dohle", "-f", "-"],
                          input=json.dumps({"image": "dohle", **values}), capture_output=True, text=True, timeout=300, check=False)


def run_pod(manifests, node, secrets):
    """Runs the only Deployment until it is ready. Returns its root directory and its readiness probe."""
    (spec,) = (each["spec"]["template"]["spec"] for each in manifests if each["kind"] == "Deployment")
    (container,), root = spec["containers"], new_archive()
    files = secrets | {each["metadata"]["name"]: each["data"] for each in manifests if each["kind"] == "ConfigMap"}
    for mount in container["volumeMounts"]:
        (volume,) = (each for each in spec["volumes"] if each["name"] == mount["name"])
        (folder := root / mount["mountPath"][1:]).mkdir(parents=True)
        origin = volume.get("secret", {}).get("secretName") or volume.get("configMap", {}).get("name")
        for name, text in (files[origin] if origin else {}).items():
            (folder / name).write_text(re.sub(r"birds-broker-[^,\s]*:9091", node.address, text))
    variables = {"PATH": manual.ENVIRONMENT["PATH"], "HOME": os.devnull, **{each["name"]: each["value"] for each in container["env"]}}
    for each in container.get("envFrom", []):
        variables |= secrets[each["secretRef"]["name"]]

    def local(command):
        return [word.replace("/mnt/", f"{root}/mnt/") for word in command]

    def is_ready():
        return subprocess.run(local(container["readinessProbe"]["exec"]["command"]), capture_output=True, timeout=120, check=False).returncode == 0
    assert not is_ready()
    with subprocess.Popen(local(container["command"]), env=variables, stdout=subprocess.DEVNULL) as process:
        try:
            until(lambda: process.poll() is not None or is_ready(), "the readiness probe")
            process.terminate()
            assert process.wait(120) == 0
        finally:
            process.kill()
    return root, is_ready


def the_chart_runs_a_backup_and_a_mirror():
    def render(**values):
        done = helm(values)
        assert done.returncode == 0, done.stderr
        return [each for each in yaml.safe_load_all(done.stdout) if each]
    assert render() == render(backup=None, mirror=None) and "Deployment" not in str(render())
    for values, words in (({"backup": {"url": "s3://a", "claimName": "b"}}, "either"), ({"mirror": {"args": ["-tx"]}}, "need mirror.from"),
                          ({"backup": {"claimName": "b", "region": "c"}}, "need backup.url")):
        assert words in helm(values).stderr, values
    documented = yaml.safe_load(manual.blocks("docs/reference/backup.md", "yaml", "Kubernetes")[0])
    key = subprocess.check_output(["openssl", "genrsa", "2048"], text=True)
    secrets = {"s3": {"AWS_ACCESS_KEY_ID": KEY_ID, "AWS_SECRET_ACCESS_KEY": SECRET}, "prod-login": {"client.properties": "client.id=mirror\n"},
               "key": {"key.pem": key + subprocess.check_output(["openssl", "pkey", "-pubout"], input=key, text=True)}}
    with Node(SMALL) as prod, Node(SMALL) as standby, S3Mock() as store:
        create(prod, "t")
        write(prod, "t", b"v")
        run_pod(render(backup=documented["backup"] | {"endpoint": store.url}), prod, secrets)
        restore("s3://bucket/prod", standby, "--s3-endpoint", store.url, "--rename", "t=s3")
        root, _ = run_pod(render(backup={"claimName": "archive", "keySecretName": "key", "staleSeconds": 3600}), prod, secrets)
        restore(root / "mnt/backup/archive", standby, "--key-file", root / "mnt/secret/key.pem", "--rename", "t=claim")
        root, is_ready = run_pod(render(mirror=documented["mirror"] | {"from": prod.address, "args": ["--rename=t=mirror"]}), standby, secrets)
        assert [contents(standby, topic) for topic in ("s3", "claim", "mirror")] == [contents(prod, "t")] * 3
    healthy = (root / "mnt/status/metrics").read_text()
    for metric in ("stopped", "last_success"):
        (root / "mnt/status/metrics").write_text(re.sub(rf"(?m)^(dohle_copy_{metric}.*) \d+$", r"\1 1", healthy))
        assert not is_ready()
