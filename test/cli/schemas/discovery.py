"""`consume`, `produce` and `dohle schema` find the built-in registry through a broker."""
import contextlib
import json
import os
import pty
import select
import socket
import socketserver
import subprocess
import sys
import tempfile
import threading
from collections.abc import Iterator
from typing import Any

import sasl
from certificates import Authority
from dohle import DOHLE, ROOT, Node, Skip, Suite, free_port
from registry_client import RegistryNode
from schema_commands import Commands
from schema_registry import Registry, framed

AVSC = ROOT / "examples/schemas/order.avsc"
PRIVATE_ADDRESS = "192.0.2.1"
ORDER, ORDER_JSON = framed(1, b"\x02\x06tea\x00"), '{"id":1,"item":"tea","note":null}'


def dohle(*words: object, code: int = 0) -> str:
    """Both outputs. A broker's registry is reached without a proxy, like the broker."""
    proxy = {} if "--schema-registry" in words else dict.fromkeys(("http_proxy", "https_proxy"), f"http://127.0.0.1:{free_port()}") | {"no_proxy": ""}
    done = subprocess.run([DOHLE, *map(str, words), "--timeout", "60"], capture_output=True, timeout=180, env=os.environ | proxy, check=False)
    assert done.returncode == code, (words, done.returncode, done.stdout, done.stderr)
    return (done.stdout + done.stderr).decode(errors="replace")


def properties(given: dict[str, str]) -> list[str]:
    return [word for name, value in given.items() for word in ("-X", f"{name}={value}")]


def on_a_terminal(*words: str) -> bytes:
    master, terminal = pty.openpty()
    try:
        subprocess.run([DOHLE, *words, "--timeout", "60"], stdout=terminal, timeout=180, check=True)
        output = b""
        while not output.endswith(b"\n"):
            output += os.read(master, 4096)
        return output
    finally:
        os.close(master)
        os.close(terminal)


@contextlib.contextmanager
def started(*options: str) -> Iterator[Any]:
    """Yields the ready line of a test server."""
    with subprocess.Popen([DOHLE, "start", "--test", "--registry", *options], stdin=subprocess.PIPE, stdout=subprocess.PIPE,
                          stderr=subprocess.DEVNULL) as process:
        try:
            assert process.stdout
            yield json.loads(process.stdout.readline())
        finally:
            process.terminate()


def test_discovery_changes_no_record() -> None:
    with RegistryNode() as node, Registry() as other:
        commands = Commands(node)
        commands.run("schema", "register", "orders-value", AVSC)
        values = [ORDER, ORDER[:7], (5 << 24).to_bytes(8, "big"), b"text", None]
        topic = commands.topic(*values, key=b"k")
        assert commands.run("consume", topic, "-n", 1, "--decode")[0] == ORDER_JSON + "\n"
        assert commands.run("consume", topic, "-n", 1, "--format", "full")[0].endswith(f'"k" = {ORDER_JSON}\n')
        assert on_a_terminal("consume", topic, "-n", "1", "-b", node.address) == ORDER_JSON.encode() + b"\r\n"
        assert commands.run("consume", topic, "-n", 1) == (ORDER.decode() + "\n", "hint: a value seems to have schema id 1; --decode decodes it\n")
        assert commands.run("consume", topic, "-n", 1, "--print", "%v")[0] == ORDER.decode()

        # The property names the registry that the ids belong to, and alone it decodes nothing.
        decoded, plain = commands.records(topic), commands.records(topic, "-X", f"schema.registry.url={other.url}")
        assert decoded[0]["valueDecoded"] == json.loads(ORDER_JSON) and "valueDecoded" not in plain[0] and other.requests == []
        assert plain[0].items() < decoded[0].items() and decoded[1:] == plain[1:]
        copy = commands.topic()
        commands.run("produce", copy, "--format", "json", data=commands.run("consume", topic, "--json")[0])
        assert commands.stored(copy) == values

        edited, order = commands.topic(), decoded[0]["valueDecoded"]
        line = json.dumps(decoded[0] | {"valueDecoded": {"id": 2, "item": "tea"}}) + "\n"
        without_hash = {name: value for name, value in decoded[0].items() if name != "valueDecodedHash"}
        swapped = dict(zip(order, reversed(order.values()), strict=True))
        for field, text in (("value", line), ("value", json.dumps(without_hash)), ("value", json.dumps(decoded[0] | {"valueDecoded": swapped})),
                            ("value", json.dumps(decoded[0] | {"valueDecoded": None})), ("key", json.dumps(decoded[0] | {"keyDecoded": "j"}))):
            errors = commands.run("produce", edited, "--format", "json", data=text, code=1)[1]
            assert f'"{field}Decoded"' in errors and f"--{field}-schema" in errors and f"del(.{field}Decoded)" in errors, errors
        assert commands.stored(edited) == []
        assert decoded[0]["valueDecodedHash"] == "f6f2284d8767c27e", "saved lines must keep their hash"
        # Another program may reorder the members, and spell a number in its own way.
        rewritten = dict(reversed((order | {"id": float(order["id"])}).items()))
        for record in plain[0], decoded[0] | {"valueDecoded": rewritten}:
            assert "warning" not in commands.run("produce", edited, "--format", "json", data=json.dumps(record, indent=2))[1]
        commands.run("produce", edited, "--format", "json", data=json.dumps({name: value for name, value in json.loads(line).items() if name != "valueDecoded"}))
        commands.run("produce", edited, "--format", "json", "--value-schema", "orders-value", data=line)
        assert commands.stored(edited) == [ORDER] * 3 + [framed(1, b"\x04\x06tea\x00")]

        orders = commands.topic()
        assert "dohle schema list" in commands.run("produce", orders, "--value-schema", "ordres-value", code=1)[1]
        commands.run("produce", orders, "--value-schema", "orders-value", data=ORDER_JSON)
        commands.run("produce", orders, data=ORDER_JSON)
        assert commands.stored(orders) == [ORDER, ORDER_JSON.encode()]
        commands.run("schema", "delete", "orders-value", "--yes", "--schema-registry", "", code=1)
        assert node.registry.get("/subjects") == ["orders-value"]


def test_discovery_without_a_registry() -> None:
    with Node() as node:
        commands = Commands(node)
        topic = commands.topic(ORDER)
        assert commands.run("consume", topic)[1] == "hint: a value seems to have schema id 1; --schema-registry URL decodes it\n"
        output, errors = commands.run("consume", topic, "--json")
        assert "valueDecoded" not in output and errors == ""
        assert commands.run("consume", topic, "--decode", code=2)[1] == (
            "dohle consume: give --schema-registry URL, or schema.registry.url with -F or -X\n"
            "hint: `dohle start --registry` turns on the built-in schema registry\n")
        assert "dohle start --registry" in commands.run("produce", topic, "--value-schema", "orders-value", code=2)[1]
        assert "dohle start --registry" in commands.run("schema", "list", code=1)[1]


def test_discovery_without_legacy_protocols() -> None:
    with RegistryNode({"dohle.legacy.protocols": "false"}) as node:
        commands = Commands(node)
        commands.run("schema", "register", "orders-value", AVSC)
        assert commands.records(commands.topic(ORDER))[0]["valueDecoded"] == json.loads(ORDER_JSON)


@contextlib.contextmanager
def node_like_kafka() -> Iterator[RegistryNode]:
    """Advertises a proxy that replaces tag 10007 of ApiVersions with a tag that the node ignores."""
    class Relay(socketserver.BaseRequestHandler):
        def handle(self) -> None:
            with contextlib.suppress(ConnectionError), socket.create_connection(("127.0.0.1", node.port)) as broker:
                while data := (source := select.select([self.request, broker], [], [])[0][0]).recv(65536):
                    (self.request if source is broker else broker).sendall(data.replace(b"\x021\x01\x97\x4e\0", b"\x021\x01\x97\x7f\0"))

    with socketserver.ThreadingTCPServer(("127.0.0.1", 0), Relay) as proxy:
        node = RegistryNode({"dohle.legacy.protocols": "false", "advertised.listeners": f"PLAINTEXT://127.0.0.1:{proxy.server_address[1]}"})
        threading.Thread(target=proxy.serve_forever).start()
        try:
            with node:
                yield node
        finally:
            proxy.shutdown()


def test_discovery_asks_a_broker_like_kafka_only_on_request() -> None:
    with node_like_kafka() as node:
        commands = Commands(node)
        commands.run("schema", "register", "orders-value", AVSC)
        topic = commands.topic(ORDER)
        for options, asked in ([], False), (["--json"], False), (["--decode"], True):
            output, errors = commands.run("consume", topic, *options, "-X", "debug=generic")
            assert ("DescribeConfigs to" in errors) == ('"tea"' in output) == asked, options


def test_discovery_under_test() -> None:
    for options in (), ("--secure",), ("--nodes", "3"):
        with started(*options) as ready:
            client = ("-F", ready["security"]["client_config"]) if "security" in ready else ("-b", ready["bootstrap"].split(",")[-1])
            dohle("schema", "register", "orders-value", AVSC, *client)
            assert dohle("schema", "list", *client) == "orders-value\n", options


def test_discovery_of_hosts() -> None:
    """The broker advertises 127.0.0.1."""
    port = free_port()
    for listener, more, code, text in [
        ("0.0.0.0", {}, 0, "no subjects"), ("127.0.0.2", {}, 0, "no subjects"),
        ("127.0.0.2", {"listeners": f"PLAINTEXT://127.0.0.1:{port},SASL_PLAINTEXT://127.0.0.1:{free_port()}", "sasl.enabled.mechanisms": "PLAIN",
                       "listener.name.sasl_plaintext.plain.sasl.jaas.config": sasl.jaas("PLAIN", user_ann="secret")}, 1, "not an address of its advertised host"),
    ]:
        with Node({"listeners": f"PLAINTEXT://127.0.0.1:{port}", "dohle.registry.listener": f"{listener}:0", **more}):
            assert text in dohle("schema", "list", "-b", f"127.0.0.1:{port}", code=code), listener


def test_discovery_refuses_another_clusters_registry() -> None:
    """As behind a port mapping, the broker's host has another server on the registry's port."""
    try:
        socket.create_server(("::1", 0), family=socket.AF_INET6).close()
    except OSError as error:
        raise Skip("no IPv6") from error
    port, shared = free_port(), free_port()
    with Node({"dohle.registry.listener": f"[::1]:{shared}"}), \
            Node({"listeners": f"PLAINTEXT://[::1]:{port}", "dohle.registry.listener": f"0.0.0.0:{shared}"}):
        assert "another registry" in dohle("schema", "list", "-b", f"[::1]:{port}", code=1)


def test_discovery_of_logins() -> None:
    with tempfile.TemporaryDirectory() as directory:
        authority, port = Authority(directory), free_port()
        node = RegistryNode({
            **authority.issue("/CN=node").keystore(), **authority.truststore(), "listener.name.secure.ssl.client.auth": "required",
            "listener.security.protocol.map": "PLAINTEXT:PLAINTEXT, secure:SASL_SSL,CONTROLLER:PLAINTEXT", "sasl.enabled.mechanisms": "PLAIN,OAUTHBEARER",
            "listener.name.secure.plain.sasl.jaas.config": sasl.jaas("PLAIN", user_admin="se:cret", user_ann="secret"),
            "listener.name.secure.oauthbearer.sasl.jaas.config": sasl.jaas("OAUTHBEARER", unsecuredLoginStringClaim_sub="node"),
            "authorizer.class.name": "org.apache.kafka.metadata.authorizer.StandardAuthorizer", "super.users": "User:ANONYMOUS;User:admin",
            "connection.failed.authentication.delay.ms": "0"})
        node.settings["listeners"] += f",SECURE://127.0.0.1:{port}"
        stores = {**authority.truststore(), **authority.issue("/CN=client").keystore()}
        secure = ["-b", f"127.0.0.1:{port}", *properties({"security.protocol": "SASL_SSL", **stores})]
        admin, ann = ([*secure, *properties({"sasl.mechanism": "PLAIN", "sasl.username": user, "sasl.password": password})]
                      for user, password in (("admin", "se:cret"), ("ann", "secret")))
        with node:
            commands = Commands(node)
            topic = commands.topic(ORDER)
            dohle("schema", "register", f"{topic}-value", AVSC, *admin)
            assert dohle("consume", topic, "--decode", *admin) == ORDER_JSON + "\n"
            token = {"sasl.mechanism": "OAUTHBEARER", "sasl.jaas.config": sasl.jaas("OAUTHBEARER", unsecuredLoginStringClaim_sub="admin")}
            assert dohle("schema", "list", *secure, *properties(token)) == f"{topic}-value\n"
            assert "401" in dohle("schema", "list", *admin, "-X", "basic.auth.user.info=admin:wrong", code=1)

            # A client of the plaintext listener has no login for the registry.
            assert "basic.auth.user.info" in commands.run("consume", topic, "--decode", code=1)[1]
            output, errors = commands.run("consume", topic, "--json", "--group", "readers")
            assert "valueDecoded" not in output and json.loads(output)["valueSchemaId"] == 1 and "without decoding" in errors

            commands.run("acl", "add", "User:ann", "read", f"topic:{topic}")
            assert "DescribeConfigs" in dohle("schema", "list", *ann, code=1)
            assert "DescribeConfigs" in dohle("consume", topic, "--decode", *ann, code=2)
            assert "valueDecoded" not in json.loads(dohle("consume", topic, "--json", *ann))
            named = ["--schema-registry", f"https://127.0.0.1:{node.registry.port}", *properties({f"schema.registry.{k}": v for k, v in stores.items()})]
            assert "401" in dohle("schema", "list", *ann, *named, code=1)
            assert dohle("consume", topic, *ann, *named, "-X", "basic.auth.credentials.source=SASL_INHERIT") == ORDER_JSON + "\n"


def scram_without_tls() -> None:
    port, login = free_port(), {"security.protocol": "SASL_PLAINTEXT", "sasl.mechanism": "SCRAM-SHA-256", "sasl.username": "ann", "sasl.password": "secret"}
    node = Node({"dohle.registry.listener": "0.0.0.0:0", "sasl.enabled.mechanisms": "SCRAM-SHA-256",
                 "listener.name.sasl_plaintext.scram-sha-256.sasl.jaas.config": sasl.jaas("SCRAM-SHA-256")})
    node.settings["listeners"] += f",SASL_PLAINTEXT://{PRIVATE_ADDRESS}:{port}"
    client = ["-b", f"{PRIVATE_ADDRESS}:{port}", *properties(login)]
    with node:
        Commands(node).run("user", "set", "ann", "--mechanism", "SCRAM-SHA-256", data="secret")
        assert "clear text" in dohle("schema", "list", *client, code=1)
        assert dohle("schema", "list", *client, "-X", "basic.auth.credentials.source=SASL_INHERIT") == "no subjects\n"


def test_discovery_does_not_reveal_a_scram_password() -> None:
    """In a network namespace, which has an address that is not a loopback address."""
    user = [] if os.geteuid() == 0 else ["--map-root-user"]
    command = ["unshare", "--net", *user, "sh", "-c", f'ip link set lo up && ip address add {PRIVATE_ADDRESS}/32 dev lo && exec "$@"', "sh"]
    if subprocess.run([*command, "true"], capture_output=True, check=False).returncode != 0:
        raise Skip("cannot create a network namespace")
    subprocess.run([*command, sys.executable, "-c", "import discovery; discovery.scram_without_tls()"], timeout=300, check=True,
                   env=os.environ | {"PYTHONPATH": os.pathsep.join(sys.path)})


def run(suite: Suite) -> None:
    suite.run(*(test for name, test in globals().items() if name.startswith("test_")))
