"""The JUnit extension, in a Maven repository or on Maven Central."""
import functools
import os
import secrets
import shutil
import time
from pathlib import Path
from urllib.parse import urlencode

from channel import TIMEOUT_S, Failure, Item, Plan, Release, State, authorization, compare, fetch, parse_json, run

ARTIFACT = "dohle-junit"
DEPLOY = "org.apache.maven.plugins:maven-deploy-plugin:3.2.0:deploy-file"
SIGN_AND_DEPLOY = "org.apache.maven.plugins:maven-gpg-plugin:3.2.8:sign-and-deploy-file"
SETTINGS = """<settings xmlns="http://maven.apache.org/SETTINGS/1.0.0">
  <servers><server><id>dohle</id><username>${env.MAVEN_USERNAME}</username><password>${env.MAVEN_PASSWORD}</password></server></servers>
</settings>
"""


def artifact(release: Release, suffix: str) -> Path:
    return release.file(f"{ARTIFACT}-{release.version}{suffix}")


def coordinates(release: Release) -> str:
    return f"{release.names.maven_group}:{ARTIFACT}:{release.version}"


def mvn(work: Path, goal: str, **properties: str | Path) -> None:
    (work / "settings.xml").write_text(SETTINGS)
    # As global settings, these leave the user's own mirrors and proxies in force.
    login = ["--global-settings", str(work / "settings.xml")] if os.environ.get("MAVEN_PASSWORD") else []
    run("mvn", "-q", "-B", *login, goal, "-DrepositoryId=dohle", *(f"-D{name}={value}" for name, value in properties.items()), cwd=work)


def plan_repository(release: Release, destination: str, work: Path) -> Plan:
    url = (destination if "://" in destination else Path(destination).resolve().as_uri()).rstrip("/")
    folder = f"{url}/{release.names.maven_group.replace('.', '/')}/{ARTIFACT}/{release.version}"

    def state(suffix: str) -> State:
        built = artifact(release, suffix).read_bytes()
        published = fetch(f"{folder}/{artifact(release, suffix).name}", authorization("Basic", "MAVEN_USERNAME", "MAVEN_PASSWORD"))
        # In a folder, an interrupted upload leaves the start of the file.
        return State.ABSENT if published is not None and published != built and built.startswith(published) else compare(published, built)

    def item(suffix: str, packaging: str, **more: str) -> Item:
        return Item(artifact(release, suffix).name, state(suffix), lambda: mvn(
            work, DEPLOY, url=url, file=artifact(release, suffix), groupId=release.names.maven_group, artifactId=ARTIFACT,
            version=release.version, packaging=packaging, generatePom="false", **more))

    # The POM is last, so that nobody resolves a version that is incomplete.
    return [item("-sources.jar", "jar", classifier="sources"), item("-javadoc.jar", "jar", classifier="javadoc"), item(".jar", "jar"), item(".pom", "pom")]


def signed_bundle(release: Release, work: Path) -> bytes:
    """A zip file of the artifacts with their signatures and checksums, in a repository's layout."""
    stage = work / "stage"
    # The plugin writes each signature beside its file.
    jar, pom, sources, javadoc = (shutil.copy(artifact(release, suffix), work) for suffix in (".jar", ".pom", "-sources.jar", "-javadoc.jar"))
    mvn(work, SIGN_AND_DEPLOY, url=stage.as_uri(), file=jar, pomFile=pom, sources=sources, javadoc=javadoc, **{"gpg.signer": "bc"})
    for metadata in list(stage.rglob("maven-metadata*")):
        metadata.unlink()
    return Path(shutil.make_archive(str(work / "bundle"), "zip", stage)).read_bytes()


def upload_to_central(release: Release, api: str, headers: dict[str, str], work: Path) -> None:
    boundary = secrets.token_hex(16)
    head = f'--{boundary}\r\nContent-Disposition: form-data; name="bundle"; filename="bundle.zip"\r\nContent-Type: application/octet-stream\r\n\r\n'
    deployment = fetch(f"{api}/upload?{urlencode({'name': coordinates(release), 'publishingType': 'AUTOMATIC'})}",
                       headers | {"Content-Type": f"multipart/form-data; boundary={boundary}"},
                       head.encode() + signed_bundle(release, work) + f"\r\n--{boundary}--\r\n".encode())
    if not deployment:
        raise Failure(f"{api} takes no uploads; give --maven-central the URL of the Central Portal")
    # Until the deployment is published, the next run would find the version absent.
    deadline = time.monotonic() + 2 * TIMEOUT_S
    while time.monotonic() < deadline:
        status = parse_json(fetch(f"{api}/status?{urlencode({'id': deployment.decode().strip()})}", headers, b""), api)
        if status["deploymentState"] == "PUBLISHED":
            return
        if status["deploymentState"] == "FAILED":
            raise Failure(f"Maven Central refused the artifacts: {status.get('errors')}")
        time.sleep(5)
    raise Failure(f"Maven Central is still processing the deployment {deployment.decode()}; look it up in the Central Portal")


def plan_central(release: Release, portal: str, work: Path) -> Plan:
    if missing := [name for name in ("MAVEN_USERNAME", "MAVEN_PASSWORD", "MAVEN_GPG_KEY") if not os.environ.get(name)]:
        raise Failure(f"set {' and '.join(missing)}, as docs/releasing.md describes")
    api, headers = f"{portal.rstrip('/')}/api/v1/publisher", authorization("Bearer", "MAVEN_USERNAME", "MAVEN_PASSWORD")
    query = urlencode({"namespace": release.names.maven_group, "name": ARTIFACT, "version": release.version})
    # The portal does not serve the files, so they cannot be compared. It never replaces a version.
    state = State.PUBLISHED if parse_json(fetch(f"{api}/published?{query}", headers), portal)["published"] else State.ABSENT
    return [Item(coordinates(release), state, functools.partial(upload_to_central, release, api, headers, work))]
