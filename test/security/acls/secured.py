"""A cluster with the authorizer on. The nodes and the test's setup use the plaintext listeners as the super user ANONYMOUS;
everybody else logs in with SASL/PLAIN on a second broker or controller listener."""
import contextlib
import ipaddress
import itertools

import kmsg
from dohle import free_port
from nodes import Cluster, wait_for

AUTHORIZER = "org.apache.kafka.metadata.authorizer.StandardAuthorizer"
TYPES = dict(zip("Topic Group Cluster TransactionalId DelegationToken User".split(), itertools.count(2)))
OPERATIONS = dict(zip(("All Read Write Create Delete Alter Describe ClusterAction DescribeConfigs AlterConfigs IdempotentWrite "
                       "CreateTokens DescribeTokens TwoPhaseCommit").split(), itertools.count(2)))
ANY_ACL = {"ResourceTypeFilter": 1, "ResourceNameFilter": None, "PatternTypeFilter": 1, "PrincipalFilter": None, "HostFilter": None,
           "Operation": 1, "PermissionType": 1}
PASSWORD = "canary-of-the-jaas-line"


def acl(user, permission, deny=False, prefixed=False, host="*"):
    """`permission` is "Read Topic t" or "Alter Cluster"."""
    operation, kind, name = (permission.split(" ", 2) + ["kafka-cluster"])[:3]
    return {"ResourceType": TYPES[kind], "ResourceName": name, "ResourcePatternType": 4 if prefixed else 3, "Principal": f"User:{user}",
            "Host": host, "Operation": OPERATIONS[operation], "PermissionType": 2 if deny else 3}


def values(message, *suffixes):
    """The values of all fields whose name ends in one of the suffixes, at any depth."""
    if isinstance(message, list):
        return [value for item in message for value in values(item, *suffixes)]
    if not isinstance(message, dict):
        return []
    return [value for name, field in message.items() for value in ([field] if name.endswith(suffixes) else values(field, *suffixes))]


def errors(response):
    return sorted(set(values(response, "ErrorCode")) - {0})


def envelope(user, api, version, body, host="127.0.0.1", kind="User"):
    return {"RequestData": kmsg.request_bytes(api, version, body), "ClientHostAddress": ipaddress.ip_address(host).packed,
            "RequestPrincipal": b"\0\0" + kmsg.encode("DefaultPrincipalData", 0, {"Type": kind, "Name": user})}


class Secured(Cluster):
    def __init__(self, users=("alice", "bob", "carol"), settings=None, **nodes):
        jaas = "org.apache.kafka.common.security.plain.PlainLoginModule required " + " ".join(
            f'user_{user}="{PASSWORD}"' for user in ("admin", *users)) + ";"
        super().__init__(**(nodes or {"combined": ["dohle"]}), settings={
            "authorizer.class.name": AUTHORIZER, "super.users": "User:ANONYMOUS; User:admin", "sasl.enabled.mechanisms": "PLAIN",
            "controller.listener.names": "CONTROLLER,OPERATORS", "inter.broker.listener.name": "PLAINTEXT",
            "listener.security.protocol.map": "PLAINTEXT:PLAINTEXT,CONTROLLER:PLAINTEXT,CLIENTS:SASL_PLAINTEXT,OPERATORS:SASL_PLAINTEXT",
            **(settings or {})})
        self.markers = itertools.count()
        for node in self.nodes:
            node.sasl_ports, listeners = (free_port(), free_port()), []
            if node.is_broker:
                listeners += [f"PLAINTEXT://{node.address}", f"CLIENTS://127.0.0.1:{node.sasl_ports[0]}"]
                node.settings["listener.name.clients.plain.sasl.jaas.config"] = jaas
            if node.is_controller:
                listeners += [f"CONTROLLER://{node.controller_address}", f"OPERATORS://127.0.0.1:{node.sasl_ports[1]}"]
                node.settings["listener.name.operators.plain.sasl.jaas.config"] = jaas
            node.settings["listeners"] = ",".join(listeners)

    @contextlib.contextmanager
    def login(self, user, controller=False):
        node = self.controllers[0] if controller else self.brokers[0]
        with kmsg.Connection(node.sasl_ports[controller], 60) as connection:
            assert connection.ask("SaslHandshake", 1, {"Mechanism": "PLAIN"})["ErrorCode"] == 0
            assert connection.ask("SaslAuthenticate", 2, {"AuthBytes": f"\0{user}\0{PASSWORD}".encode()})["ErrorCode"] == 0
            yield connection

    def ask(self, user, *request, controller=False):
        with self.login(user, controller) as connection:
            return connection.ask(*request)

    def forward(self, user, api, version, body, **origin):
        """Sends the request to the controller as a broker would."""
        response = self.controllers[0].request("Envelope", 0, envelope(user, api, version, body, **origin), controller=True)
        assert response["ErrorCode"] == 0, response
        return kmsg.response_of(api, version, response["ResponseData"])[1]

    def acls_for(self, user, permissions):
        """The ACLs that give a user exactly these permissions."""
        return [acl(user, permission) for permission in sorted(permissions)]

    def grant(self, *acls):
        """Returns when the broker and the controller have these ACLs and all earlier metadata."""
        name = f"marker-{next(self.markers)}"
        for creations in (list(acls), [acl("nobody", f"Read Group {name}")]):
            assert not errors(self.request("CreateAcls", 3, {"Creations": creations}))
        query = "DescribeAcls", 3, {**ANY_ACL, "ResourceNameFilter": name}
        wait_for("the ACLs", lambda: self.request(*query)["Resources"] and self.controllers[0].request(*query, controller=True)["Resources"])

    def revoke(self, user):
        response = self.request("DeleteAcls", 3, {"Filters": [{**ANY_ACL, "PrincipalFilter": f"User:{user}"}]})
        self.grant()
        return response["FilterResults"][0]["MatchingAcls"]

    def until_accepted(self, *request):
        """Repeats a request as a super user until it has no error."""
        return wait_for(request[0], lambda: not errors(response := self.ask("admin", *request)) and response)
