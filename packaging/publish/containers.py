"""The image and the chart, in a container registry."""
import functools
import os
import re
from pathlib import Path

from channel import Failure, Item, Plan, Release, State, attempt, compare, is_newest, output_of, parse_json, run

# Testcontainers for Node.js and Python read a tag as a version of Confluent's image, and use KRaft from this major version on.
CONFLUENT_MAJOR = 8
MOVING_TAGS = ("latest", f"{CONFLUENT_MAJOR}.0", f"{CONFLUENT_MAJOR}.0.0")
# How skopeo prints the errors MANIFEST_UNKNOWN and NAME_UNKNOWN. For an error with details, its later releases print only the message.
UNKNOWN = "manifest unknown|name unknown|repository name not known to registry"


class Registry:
    """Logs in if REGISTRY_PASSWORD is set. Otherwise, the tools use their own logins."""

    def __init__(self, host: str, work: Path) -> None:
        self.host = host
        self.tls = host.partition(":")[0] not in ("localhost", "127.0.0.1")  # As in Docker.
        self.verify = f"tls-verify={str(self.tls).lower()}"
        self.env: dict[str, str] = {}
        if password := os.environ.get("REGISTRY_PASSWORD"):
            self.env = dict.fromkeys(("REGISTRY_AUTH_FILE", "HELM_REGISTRY_CONFIG"), str(work / "auth.json"))
            run("skopeo", "login", f"--{self.verify}", "--username", os.environ.get("REGISTRY_USERNAME", ""), "--password-stdin", host,
                env=self.env, text=password)

    def inspect(self, reference: str, *options: str) -> str | None:
        """None if the tag or the package does not exist. A refusal is a failure, because it may hide a published one.

        GitHub refuses an anonymous client a token for a package that does not exist, so a first release needs a login even for a dry run.
        """
        done = attempt("skopeo", "inspect", f"--{self.verify}", *options, f"docker://{self.host}/{reference}", env=self.env)
        return None if done.returncode != 0 and re.search(UNKNOWN, done.stderr) else output_of(done)


def plan_image(release: Release, host: str, work: Path) -> Plan:
    if not release.names.registry:
        raise Failure("the release has no image; build it with --registry, or leave out --image")
    registry, name = Registry(host, work), release.names.image
    archive = f"oci-archive:{release.file(f'dohle-{release.version}-image.tar')}"
    built = run("skopeo", "inspect", "--raw", archive)

    def item(tag: str, state: State) -> Item:
        return Item(f"{host}/{name}:{tag}", state, functools.partial(
            run, "skopeo", "copy", "--quiet", "--all", "--preserve-digests", f"--dest-{registry.verify}", archive, f"docker://{host}/{name}:{tag}",
            env=registry.env))

    def may_move(tag: str) -> bool:
        """A repair of an older release must not take the tag from a newer one."""
        config = registry.inspect(f"{name}:{tag}", "--config")
        if config is None:
            return True
        version = (parse_json(config, host)["config"].get("Labels") or {}).get("org.opencontainers.image.version", "")
        return version != release.version and is_newest(release.version, [version])

    major, rest = release.version.split(".", 1)
    fixed = [item(tag, compare(registry.inspect(f"{name}:{tag}", "--raw"), built)) for tag in (release.version, f"{int(major) + CONFLUENT_MAJOR}.{rest}")]
    moving = [item(tag, State.ABSENT) for tag in MOVING_TAGS if may_move(tag)]
    return fixed + moving


def plan_chart(release: Release, host: str, work: Path) -> Plan:
    registry, chart = Registry(host, work), release.file(f"dohle-chart-{release.version}.tgz")
    folder = f"oci://{host}/{release.names.charts}"
    manifest = registry.inspect(f"{release.names.charts}/dohle:{release.version}", "--raw")
    # Helm puts the time of the upload into the manifest, so only the layer can be compared.
    published = None if manifest is None else [layer["digest"] for layer in parse_json(manifest, host).get("layers", [])]
    upload = functools.partial(run, "helm", "push", chart, folder, *([] if registry.tls else ["--plain-http"]), env=registry.env)
    state = compare(published, [f"sha256:{release.sha256[chart.name]}"])
    return [Item(f"{folder}/dohle:{release.version}", state, upload)]
