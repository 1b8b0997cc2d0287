"""The wheels, in a Python package index."""
import functools
import hashlib
import html
import re
import sys
from pathlib import Path
from urllib.parse import urldefrag, urljoin, urlsplit

from channel import Item, Plan, Release, authorization, compare, fetch, run

HERE = Path(__file__).resolve().parent
VENV = HERE.parents[1] / "build/publish-venv"


def install_twine() -> None:
    pins, stamp = HERE / "requirements.txt", VENV / "installed"
    if not stamp.exists() or stamp.read_text() != pins.read_text():
        run(sys.executable, "-m", "venv", "--clear", VENV)
        run(VENV / "bin/python", "-m", "pip", "install", "-q", "--disable-pip-version-check", "--only-binary", ":all:", "-r", pins)
        stamp.write_text(pins.read_text())


def simple_index(upload_url: str) -> str:
    """PyPI takes uploads on a host and a path of their own. Other indexes serve simple/ below the URL for uploads."""
    if upload_url.rstrip("/").endswith("/legacy"):
        upload_url = upload_url.rstrip("/").removesuffix("/legacy").replace("://upload.", "://", 1)
    return f"{upload_url.rstrip('/')}/simple/"


def published_sha256(index: str, headers: dict[str, str], name: str, page: str) -> str | None:
    for href in re.findall(r"""href=["']([^"']*)""", page):
        url, fragment = urldefrag(urljoin(index, html.unescape(href)))
        if urlsplit(url).path.endswith(f"/{name}"):
            if fragment.startswith("sha256="):
                return fragment.removeprefix("sha256=")
            return hashlib.sha256(fetch(url, headers if urlsplit(url).netloc == urlsplit(index).netloc else {}) or b"").hexdigest()
    return None


def plan(release: Release, destination: str, work: Path) -> Plan:
    install_twine()
    url = f"{destination}/"
    if destination == "default":
        url = run(VENV / "bin/python", "-c", "import twine.utils; print(twine.utils.DEFAULT_REPOSITORY)").strip()
    index = simple_index(url)
    headers = authorization("Basic", "TWINE_USERNAME", "TWINE_PASSWORD") if urlsplit(index).netloc == urlsplit(url).netloc else {}
    page = (fetch(f"{index}dohle/", headers) or b"").decode(errors="replace")
    twine = functools.partial(run, VENV / "bin/twine", "--no-color", "upload", "--non-interactive", "--disable-progress-bar", "--repository-url", url)
    return [Item(name, compare(published_sha256(f"{index}dohle/", headers, name, page), sha256), functools.partial(twine, release.file(name)))
            for name, sha256 in release.sha256.items() if name.endswith(".whl")]
