"""Records a secured node with sessions of the web console, and SCRAM users."""
import time

import fixture_files
import sasl
import state
from dohle import check_dohle
from fixture import PASSWORD, SECURED, SecuredCluster
from logins import at, log_in, wait_for_consoles
from nodes import wait_for

SETTINGS = {**SECURED, "sasl.enabled.mechanisms": "PLAIN,SCRAM-SHA-256,SCRAM-SHA-512",
            "listener.name.client.scram-sha-512.sasl.jaas.config": sasl.jaas("SCRAM-SHA-512")}
ADMIN = [f"-X{setting}" for setting in ("security.protocol=SASL_PLAINTEXT", "sasl.mechanism=PLAIN", "sasl.username=admin", f"sasl.password={PASSWORD}")]


def record_logins(name: str) -> None:
    """One session is in a snapshot, and one only in the log after it. A third has ended."""
    with SecuredCluster(combined=["dohle"], settings=SETTINGS | {"metadata.log.max.record.bytes.between.snapshots": 4096}) as cluster:
        node = cluster.start()[1]
        wait_for_consoles([node])
        check_dohle("user", "set", "bob", "-m", "SCRAM-SHA-256", "-b", node.address, *ADMIN, input=PASSWORD)
        check_dohle("user", "import", "-", "-b", node.address, *ADMIN, input=sasl.EXPORTED_USER)
        cluster.settle()
        sessions, ended = {"bob": log_in(node, "bob", "SCRAM-SHA-256")}, log_in(node, "admin")
        padding = {"ResourceType": 3, "ResourceName": "after-the-login".ljust(5000, "x"), "Principal": "User:guest", "Host": "*", "Operation": 8, "PermissionType": 3}
        cluster.request("CreateAcls", 3, {"Creations": [padding]})
        wait_for("a snapshot", lambda: any(b"after-the-login" in path.read_bytes() for path in node.directory.glob("*/*.checkpoint")))
        sessions["guest"] = log_in(node)
        at(node, ended).call("logout")
        state.shut_down(cluster)
        fixture_files.save(name, {"sessions": sessions, "ended": ended, "time": int(time.time())}, {"node": node.directory})
