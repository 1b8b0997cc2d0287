"""What dohle.memory.max costs: the same load on a node with that limit and on a node without one. See workloads.py."""
import time
from collections.abc import Iterator
from contextlib import ExitStack, closing, contextmanager

import cpu
from servers import Server, Setup
from warmup import Figures, Round
from workloads import Load

LIMIT_BYTES = 3 << 30  # What the Helm chart sets in a container of 4 GiB.


@contextmanager
def limited(server: Server, *, load: Load) -> Iterator[Round]:
    """The nodes take turns in the order ABBA, which cancels a drift. A node's CPU also counts in the other's turn, when its retention runs."""
    def run_round(seconds: float) -> Figures:
        before_s, records, elapsed_s = [cpu.process_s(node.pids) for node in nodes], [0.0, 0.0], [0.0, 0.0]
        for index in (0, 1, 1, 0):
            started = time.monotonic()
            per_s = loads[index](seconds / 4)["per_s"]
            turn_s = time.monotonic() - started
            records[index] += per_s * turn_s
            elapsed_s[index] += turn_s
        free_us, limited_us = ((cpu.process_s(node.pids) - before_s[index]) * 1e6 / records[index] for index, node in enumerate(nodes))
        return {"cost_ratio": limited_us / free_us, "rate_ratio": records[1] / elapsed_s[1] / (records[0] / elapsed_s[0]),
                "cpu_us_unlimited": free_us, "cpu_us_limited": limited_us}

    with ExitStack() as stack:
        nodes = [stack.enter_context(closing(Server(server.name, {**server.settings, "dohle.memory.max": limit}, server.small)))
                 for limit in (None, LIMIT_BYTES)]
        for node in nodes:
            node.start(Setup())
        loads = [stack.enter_context(load(node)) for node in nodes]
        yield run_round
