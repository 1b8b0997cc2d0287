"""Read the HTTP listener of a node: a Member, or a Node with http=True."""
import urllib.error
import urllib.request
from typing import Any


def try_get(node: Any, path: str) -> tuple[int, str]:
    """Returns the status and the body."""
    try:
        response = urllib.request.build_opener(urllib.request.ProxyHandler({})).open(f"http://{node.http}{path}", timeout=60)
    except urllib.error.HTTPError as error:
        response = error
    with response:
        return response.status, response.read().decode()


def get(node: Any, path: str) -> str:
    status, body = try_get(node, path)
    assert status == 200, f"GET {path}: {status} {body}"
    return body


def metrics(node: Any, path: str = "/metrics") -> dict[str, float]:
    """The values by series, such as 'group_members{group="g"}', without the prefix dohle_."""
    samples = [line.rsplit(" ", 1) for line in get(node, path).splitlines() if not line.startswith("#")]
    values = {series.removeprefix("dohle_"): float(value) for series, value in samples}
    assert len(values) == len(samples), "a series is repeated"
    return values


def metric_sum(node: Any, name: str) -> float:
    """The sum of a metric's series, of which there must be at least one."""
    values = [value for series, value in metrics(node).items() if series.partition("{")[0] == name]
    assert values, f"no metric {name}"
    return sum(values)
