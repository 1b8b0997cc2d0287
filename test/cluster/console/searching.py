"""Searches through the console's API, slice by slice, as web/console/search.js does."""
from __future__ import annotations

import time
from collections.abc import Iterator
from typing import Any


def one_slice(client: Any, topic: str, **request: object) -> Any:
    """Without a `cursor` if the node is busy with other searches."""
    return client.call("task", **{"name": "search", "topic": topic, "from": "Oldest", **request})["result"]


def slices(client: Any, topic: str, **request: object) -> Iterator[Any]:
    """All of them. A search from Newest goes backwards."""
    request.setdefault("direction", "earlier" if request.get("from") == "Newest" else "later")
    while True:
        result = one_slice(client, topic, **request)
        if "cursor" in result:
            yield result
            if not result["more"]:
                return
            request["cursor"] = result["cursor"]
        time.sleep(result["pauseMs"] / 1000)


def search(client: Any, topic: str, **request: object) -> tuple[list[Any], dict[int, str]]:
    """The records, and the problem of each partition that has failed."""
    results = list(slices(client, topic, **request))
    problems = {position["partition"]: position["problem"] for position in results[-1]["cursor"]["partitions"] if "problem" in position}
    return [record for result in results for record in result["records"]], problems
