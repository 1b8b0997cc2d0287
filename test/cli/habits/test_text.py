"""Files as Windows saves them, and suggested commands as shells read them."""
import json
import re
import shlex
import shutil
import subprocess

import pytest
import sasl
from certificates import Authority
from dohle import ROOT, Node, check_dohle, free_port, run_dohle
from registry_client import RegistryNode
from services import base64url, claims


def test_a_file_gives_the_clean_result_or_names_utf16(tmp_path, monkeypatch):
    path, authority = tmp_path / "saved", Authority(tmp_path)
    tls, plain, oauth = (f"127.0.0.1:{free_port()}" for _ in range(3))
    node = RegistryNode({**authority.issue("/CN=node").keystore(), "listener.name.p.sasl.enabled.mechanisms": "PLAIN,SCRAM-SHA-256",
                         "listener.name.p.plain.sasl.jaas.config": sasl.jaas("PLAIN", user_ann="secret"),
                         "listener.name.p.scram-sha-256.sasl.jaas.config": sasl.jaas("SCRAM-SHA-256"),
                         "listener.name.o.sasl.enabled.mechanisms": "OAUTHBEARER",
                         "listener.name.o.oauthbearer.sasl.jaas.config": sasl.jaas("OAUTHBEARER", unsecuredLoginStringClaim_sub="node"),
                         "listener.security.protocol.map": "PLAINTEXT:PLAINTEXT,CONTROLLER:PLAINTEXT,SSL:SSL,P:SASL_PLAINTEXT,O:SASL_PLAINTEXT"})
    node.settings["listeners"] += f",SSL://{tls},P://{plain},O://{oauth}"
    monkeypatch.setenv("DOHLE_BOOTSTRAP", node.address)
    token = f"{base64url({'alg': 'none'})}.{base64url(claims())}.\n"
    login = "topic list -X security.protocol=SASL_PLAINTEXT -X sasl.mechanism="
    kinds = [  # The command, the file, and a part of the result.
        (f"format -c {path} -d {tmp_path}/data -t id --standalone --ignore-formatted", "node.id=7\nnum.partitions=2\n", ""),
        (f"topic list -F {path}", f"bootstrap.servers={node.address}\nclient.id=a\n", "birds"),
        (f"topic list -b {tls} -X security.protocol=SSL -X ssl.ca.location={path}", authority.certificate.read_text(), "birds"),
        (f"{login}OAUTHBEARER -b {oauth} -X sasl.oauthbearer.token.endpoint.url=file://{path}", token, "birds"),
        (f"user set bob --password-file {path}", "secret\n", "bob"),
        (f"user import {path} --replace alice", sasl.EXPORTED_USER, "alice"),
        (f"schema register s {path} --format avro --json -X basic.auth.user.info=ann:secret", '{"type":\n"string"}\n', '"version":1'),
        (f"group reset-offsets g --from-file {path}", "birds,0,0\nbirds,1,0\n", "birds"),
        (f"cluster rebalance --apply {path}", json.dumps({"partitions": [{"topic": "birds", "partition": 0, "replicas": [1]}]}, indent=1), ""),
        (f"apply {path} --dry-run", "topics:\n  owls:\n    partitions: 3\n", "owls")]
    with node:
        check_dohle("topic", "create", "birds", "-p", 2)
        for command, text, part in kinds:
            for encoding in "utf-8", "utf-8-sig", "utf-16":
                path.write_text(text, encoding, newline="\n" if encoding == "utf-8" else "\r\n")
                done = run_dohle(*shlex.split(command))
                if encoding == "utf-16" and not command.startswith("apply"):
                    assert done.returncode != 0 and "UTF-16" in done.stderr, done
                else:
                    assert done.returncode == 0 and part in done.stdout + done.stderr, done
                if encoding != "utf-16" and command.startswith("user set"):
                    check_dohle(*f"{login}SCRAM-SHA-256 -b {plain} -X sasl.username=bob -X sasl.password=secret".split())


@pytest.mark.parametrize("shell", ["sh", "bash", "zsh"])
def test_a_shell_reads_a_suggested_command_as_meant(shell):
    if not shutil.which(shell):
        pytest.skip(f"no {shell}")
    with Node({"authorizer.class.name": "org.apache.kafka.metadata.authorizer.StandardAuthorizer"}) as node:
        for name in "it's $HOME `a` \\n !x ~ * {a,b} é", "=ls", "-%s\t'\"\\\x1b\x85\nb", "a\n\n":
            said = check_dohle("explain", "access", "User:ann", "read", f"group:{name}", "--data", node.directory).stdout
            command = said[said.rindex("dohle acl add"):]
            done = subprocess.run([shell, "-c", f"dohle() {{ printf %s \"$5\"; }}; {command}"], capture_output=True, check=True)
            assert done.stdout.decode() == f"group:{name}", said


def test_the_advice_for_utf16_gives_a_file_that_is_read(tmp_path):
    path = tmp_path / "saved"
    with Node() as node:
        path.write_text(f"bootstrap.servers={node.address}\n", "utf-16")
        [advice] = re.findall(r"`(.*)`", run_dohle("topic", "list", "-F", path).stderr)
        path.write_bytes(subprocess.check_output([*advice.split(), path]))
        check_dohle("topic", "list", "-F", path)


def test_no_command_crashes_on_client_settings_that_it_cannot_read(tmp_path, monkeypatch):
    monkeypatch.chdir(tmp_path)
    commands = re.findall(r"^## dohle (.*)", (ROOT / "docs/reference/commands.md").read_text(), re.MULTILINE)
    reading = set()
    for command in commands:
        for count in range(3):
            done = run_dohle(*command.split(), "--client-config", "missing", *["1"] * count)
            assert done.returncode in (1, 2), done
            if 'could not open "missing"' in done.stderr:
                reading.add(command)
    assert {"doctor", "topic create", "produce"} <= reading
