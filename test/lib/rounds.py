"""Wait for a node's background tasks, typically before asserting that they have left something alone.

    alter(node, TOPIC, "t", {"retention.ms": 10**9})
    rounds.wait(node, rounds.RETENTION)
    assert first_segment.exists()

`node` is anything that node_http accepts. Waiting starts no round, so give the node a short interval for the task.
docs/reference/monitoring.md lists the intervals, and what a round covers.
"""
from typing import Any, NamedTuple

import node_http
from nodes import wait_for

RETENTION, COMPACTION, CHECKPOINT, TIERING, HEALING = "retention", "compaction", "checkpoint", "tiering", "healing"


class Status(NamedTuple):
    finished: int
    active: bool


def status(node: Any, task: str) -> Status:
    values = node_http.metrics(node)
    return Status(int(values[f'background_rounds_total{{task="{task}"}}']), values[f'background_task_active{{task="{task}"}}'] == 1)


def wait(node: Any, task: str) -> None:
    """Returns when a round that began after this call has finished. Healing runs only on demand, so it may also have no work left."""
    wanted = status(node, task).finished + 2  # The current round began before this call.

    def has_finished() -> bool:
        now = status(node, task)
        return now.finished >= wanted or (task == HEALING and not now.active)
    wait_for(f"{task} round {wanted} to finish; the node needs a short interval for this task", has_finished)


def wait_for_tiered_storage(node: Any) -> None:
    """Waits for every step that deletes a segment of a tiered topic.

    Tiering verifies the copies, retention selects local segments, tiering checks their copies again, and retention deletes them.
    """
    for task in (TIERING, RETENTION, TIERING, RETENTION):
        wait(node, task)
