"""The Node.js package, in an npm registry."""
import base64
import functools
import os
from pathlib import Path
from typing import Any

from channel import Item, Plan, Release, attempt, compare, file_digest, is_newest, output_of, parse_json, run


def plan(release: Release, destination: str, work: Path) -> Plan:
    name, package = release.names.npm, release.file(f"dohle-{release.version}.tgz")
    url = (run("npm", "config", "get", "registry", cwd=work).strip() if destination == "default" else destination).rstrip("/") + "/"
    for_scope = f"--{name.partition('/')[0]}:registry={url}"
    # A cached response would hide an upload of the last minutes.
    options = [f"--registry={url}", for_scope, f"--cache={work}/cache", "--loglevel=error", "--logs-max=0", "--fetch-retries=1", "--fetch-retry-mintimeout=1000"]
    token = os.environ.get("NPM_TOKEN")
    env = {f"npm_config_{url.partition(':')[2]}:_authToken": token} if token else {}

    def view(selector: str, field: str) -> Any:
        done = attempt("npm", "view", "--json", *options, selector, field, env=env, cwd=work)
        value = None if done.returncode != 0 and "E404" in done.stdout else parse_json(output_of(done) or "null", "npm")
        return next(iter(value), None) if isinstance(value, list) else value  # From version 12 on, npm prints a list.

    built = f"sha512-{base64.b64encode(bytes.fromhex(file_digest(package, 'sha512'))).decode()}"
    tag = "latest" if is_newest(release.version, [view(name, "dist-tags.latest") or ""]) else f"release-{release.version.rpartition('.')[0]}"
    upload = functools.partial(run, "npm", "publish", *options, "--access=public", f"--tag={tag}", package, env=env, cwd=work)
    return [Item(f"{name}@{release.version}", compare(view(f"{name}@{release.version}", "dist.integrity"), built), upload)]
