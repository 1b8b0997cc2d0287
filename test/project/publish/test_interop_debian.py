"""A release's libraries beside Debian's archive as it is today."""
import json
import subprocess
import sys

import pytest
from debian_root import run
from dohle import ROOT

sys.path.append(str(ROOT / "packaging/cross"))
import download  # noqa: E402
import sbom  # noqa: E402


def test_a_replaced_source_is_built_from_its_replacement(tmp_path, monkeypatch, capfd):
    monkeypatch.setattr(download, "PINS", tmp_path / "sources.txt")
    download.PINS.write_text(f"xxhash 0.8.1-0 {'0' * 64}\n")
    download.unpack_sources(tmp_path)
    [used] = download.used_sources(tmp_path)
    assert f"replaced xxhash 0.8.1-0, so this build uses {used.version}." in capfd.readouterr().err and (tmp_path / "sources/xxhash/xxhash.h").exists()
    with monkeypatch.context() as offline:  # As from a release's source archive.
        offline.setenv("DOHLE_DEBIAN_MIRROR", f"file:{tmp_path}/none")
        download.unpack_sources(tmp_path)
    capfd.readouterr()
    download.pin()
    assert download.pinned_sources() == [used]
    download.unpack_sources(tmp_path)
    assert "replaced" not in capfd.readouterr().err
    download.PINS.write_text(f"xxhash {used.version} {'0' * 64}\n")
    with pytest.raises(SystemExit, match="does not have the checksum"):
        download.unpack_sources(tmp_path)


def test_a_security_update_is_reported(tmp_path):
    def check(openssl, **options):
        (tmp_path / "licenses").mkdir(exist_ok=True)
        (tmp_path / "licenses/README").write_text(f"The libraries of Debian 12.\n\nopenssl        {openssl}\n")
        (tmp_path / "platform").write_text("x86_64 musl\n")
        (tmp_path / "list.json").write_text(run(sys.executable, sbom.__file__, "write", "1.0.0", tmp_path))
        return subprocess.run([sys.executable, sbom.__file__, "check", tmp_path / "list.json"], capture_output=True, text=True, timeout=600, check=False, **options)

    old = check("3.0.9-1")
    assert old.returncode == 3 and "openssl 3.0.9-1: Debian has the security update 3.0." in old.stdout, old
    assert [component["name"] for component in json.loads((tmp_path / "list.json").read_text())["components"]] == ["openssl", "uplot", "zig"]
    new = check("1:3.0.9-1")
    assert new.returncode == 0 and "Not checked, because they are not from Debian 12: uplot" in new.stdout, new
    assert "nothing was checked" in check("unknown").stderr
    assert check("3.0.9-1", env={"PATH": "/usr/bin", "DOHLE_DEBIAN_MIRROR": f"file:{tmp_path}/none"}).returncode == 1
