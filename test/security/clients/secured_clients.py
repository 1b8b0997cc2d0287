"""A cluster with SCRAM, PLAIN, delegation tokens and ACLs, and its commands."""
import base64
import contextlib
import json

import kmsg
import sasl
from dohle import DOHLE, check_dohle
from nodes import Cluster

PASSWORD = "secret"
SETTINGS = {
    "sasl.enabled.mechanisms": "PLAIN,SCRAM-SHA-256,SCRAM-SHA-512", "sasl.mechanism.inter.broker.protocol": "PLAIN",
    "inter.broker.listener.name": "CLIENT", "listener.security.protocol.map": "CLIENT:SASL_PLAINTEXT,CONTROLLER:PLAINTEXT",
    "listener.name.client.plain.sasl.jaas.config": sasl.jaas(
        "PLAIN", username="node", password=PASSWORD, **{f"user_{user}": PASSWORD for user in ("admin", "node", "carol")}),
    **{f"listener.name.client.scram-sha-{bits}.sasl.jaas.config": sasl.jaas("SCRAM-SHA-256") for bits in (256, 512)},
    "authorizer.class.name": "org.apache.kafka.metadata.authorizer.StandardAuthorizer", "super.users": "User:admin;User:node;User:ANONYMOUS",
    "delegation.token.secret.key": "key", "connection.failed.authentication.delay.ms": 0}


class Secured(Cluster):
    protocol = "CLIENT"

    def __init__(self, settings=None, **roles):
        super().__init__(settings=SETTINGS | (settings or {}), **roles)
        self.links = contextlib.ExitStack()

    def __exit__(self, *failure):
        self.links.close()
        super().__exit__(*failure)

    def authenticate(self, connection, _host):
        if connection.socket.getpeername()[1] in [node.port for node in self.nodes]:
            assert sasl.plain(connection, "admin", PASSWORD)["ErrorCode"] == 0

    def dohle(self, *words, user="admin", **options):
        """A single word is split. Afterwards, every shard has seen the command's changes."""
        login = "security.protocol=SASL_PLAINTEXT", "sasl.mechanism=PLAIN", f"sasl.username={user}", f"sasl.password={PASSWORD}"
        words = words[0].split() if len(words) == 1 else words
        done = check_dohle(*words, "-b", self[1].address, *(f"-X{option}" for option in login), **options)
        if words[0] != "client" and "list" not in words:
            self.settle()
        return done

    def json(self, *words, **options):
        return [json.loads(line) for line in self.dohle(*(words[0].split() if len(words) == 1 else words), "--json", **options).stdout.splitlines()]

    def command(self, line, user):
        """The whole command line, with a SCRAM-SHA-256 login."""
        login = "security.protocol=SASL_PLAINTEXT", "sasl.mechanism=SCRAM-SHA-256", f"sasl.username={user}", f"sasl.password={PASSWORD}"
        return [DOHLE, *line.split(), "-b", self[1].address, *(f"-X{option}" for option in login)]

    def link(self, node=1, client="test"):
        link = self.links.enter_context(kmsg.Connection(self[node].port))
        link.client = client
        return link

    def login(self, user, node=1, client="test", password=PASSWORD, **options):
        link = self.link(node, client)
        reply = sasl.plain(link, user, password) if user == "carol" else sasl.scram(link, user, password, **options)
        assert reply["ErrorCode"] == 0, reply
        assert serves(link)
        return link

    def token(self, link, owner=None, renewers=()):
        token = link.ask("CreateDelegationToken", 3, {"OwnerPrincipalType": owner and "User", "OwnerPrincipalName": owner, "MaxLifetimeMs": -1,
                                                      "Renewers": [{"PrincipalType": "User", "PrincipalName": name} for name in renewers]})
        assert token["ErrorCode"] == 0, token
        self.settle()
        return token

    def token_login(self, token):
        return self.login(token["TokenId"], password=base64.b64encode(token["Hmac"]).decode(), extensions=",tokenauth=true")


def serves(link):
    return "Brokers" in link.ask("Metadata", 12, {"Topics": []})


def closes(*links):
    """Waits, without a request, until the server closes them."""
    for link in links:
        with contextlib.suppress(ConnectionError):
            if link.socket.recv(1):
                return False
    return True
