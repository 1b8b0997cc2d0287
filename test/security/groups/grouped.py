"""A cluster whose users log in with unsigned tokens that list their groups."""
import base64
import contextlib
import json
import time

import kmsg
import sasl
from cases import NEW_TOPIC, fetch, produce
from secured import TYPES, Secured, acl, envelope, errors

CLAIM = "dohle.oauthbearer.groups.claim"
LOGIN_GROUPS_TAG = 10081
SPLIT = {"controllers": ["dohle"], "brokers": ["dohle"]}
EVERYTHING = [f"All {kind}" + " *" * (kind != "Cluster") for kind in TYPES]
CREATE = "CreateTopics", 4, NEW_TOPIC


def token(user="alice", **claims):
    parts = {"alg": "none"}, {"sub": user, "exp": int(time.time()) + 3600, **claims}
    return "".join(base64.urlsafe_b64encode(json.dumps(part).encode()).decode().rstrip("=") + "." for part in parts)


def group_acl(group, permission, **options):
    return acl("", permission, **options) | {"Principal": f"Group:{group}"}


# Only staff may read. Everyone may write and create topics, except guests.
POLICY = [group_acl("staff", "Read Topic t"), *(each for permission in ("Write Topic t", "Create Topic new")
                                                for each in (acl("*", permission), group_acl("guests", permission, deny=True)))]
NO_GROUP, STAFF, UNKNOWN = {"write", "create"}, {"read", "write", "create"}, set()


def rights(connection):
    """What the login may do under POLICY."""
    requests = {"read": ("Fetch", 12, fetch()), "write": ("Produce", 9, produce()), "create": CREATE}
    codes = {name: errors(connection.ask(*request)) for name, request in requests.items()}
    assert all(code in ([], [29]) for code in codes.values()), codes
    return {name for name, code in codes.items() if not code}


class Grouped(Secured):
    """In the table's cases, each user gets its permissions through a group of its own."""

    def __init__(self, _users=(), settings=None, **nodes):
        super().__init__(settings={CLAIM: "groups", "sasl.enabled.mechanisms": "PLAIN,OAUTHBEARER,SCRAM-SHA-256", **{
            f"listener.name.{listener}.{mechanism.lower()}.sasl.jaas.config": sasl.jaas(mechanism, unsecuredLoginStringClaim_sub="node")
            for listener in ("clients", "operators") for mechanism in ("OAUTHBEARER", "SCRAM-SHA-256")}, **(settings or {})}, **nodes)

    def start_with_policy(self):
        self.start().create_topic("t", assignment=[[1]])
        self.until_accepted("Produce", 9, produce())
        self.grant(*POLICY)
        self.settle()
        return self

    def connect(self, controller=False):
        return kmsg.Connection((self.controllers if controller else self.brokers)[0].sasl_ports[controller])

    @contextlib.contextmanager
    def bearer(self, text, controller=False):
        with self.connect(controller) as connection:
            assert sasl.bearer(connection, text)["ErrorCode"] == 0
            yield connection

    def rights(self, **claims):
        with self.bearer(token(**claims)) as connection:
            return rights(connection)

    def login(self, user, controller=False):
        return self.bearer(token(user, groups=["z", f"of-{user}", "a"]), controller)

    def acls_for(self, user, permissions):
        """The user without permissions is allowed everything, and its group is denied everything."""
        return [group_acl(f"of-{user}", permission) for permission in sorted(permissions)] or [
            each for permission in EVERYTHING for each in (acl(user, permission), group_acl(f"of-{user}", permission, deny=True))]

    def forward(self, user, api, version, body, tags=None):
        tags = {LOGIN_GROUPS_TAG: f"a\0of-{user}\0".encode()} if tags is None else tags
        principal = b"\0\0" + kmsg.encode("DefaultPrincipalData", 0, {"Type": "User", "Name": user, "_tags": tags})
        response = self.controllers[0].request("Envelope", 0, envelope(user, api, version, body) | {"RequestPrincipal": principal}, controller=True)
        assert response["ErrorCode"] == 0, response
        return kmsg.response_of(api, version, response["ResponseData"])[1]
