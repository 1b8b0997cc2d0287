"""A browser whose requests can go to any node, as behind a load balancer."""
from typing import Any

from fixture import Client
from nodes import wait_for

HOST = "localhost:9645"
REDIRECT_URL = f"http://{HOST}/kafka/"
METADATA = "/console/api/kafka", '{"api": "Metadata", "version": 12, "request": "{}"}'


def at(node: Any, token: str = "") -> Client:
    client = Client(node.http)
    client.headers = {"Host": HOST, "Origin": f"http://{HOST}", "Authorization": token}
    return client


def wait_for_consoles(nodes: list[Any]) -> None:
    wait_for("the consoles", lambda: all(at(node).send("/console/api/status", "{}")[0] == 200 for node in nodes))


def log_in(node: Any, user: str = "guest", mechanism: str = "PLAIN") -> str:
    return at(node).login(user, mechanism).headers["Authorization"]


def sign_on(provider: Any, first: Any, second: Any) -> str:
    begun = at(first).call("sso-begin")
    return str(at(second).call("sso-finish", ticket=begun["ticket"], **provider.authorize(begun["url"]))["authorization"])


def status_at(node: Any, token: str) -> int:
    """Repeats the request while the node is busy, or cannot reach another."""
    return int(wait_for("a decision", lambda: (status := at(node, token).send(*METADATA)[0]) not in (429, 502, 503) and status))


def statuses(nodes: list[Any], token: str) -> list[int]:
    return [status_at(node, token) for node in nodes]
