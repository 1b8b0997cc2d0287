"""The cases of the tiered storage suites, for any S3 server. README.md has the table."""
import functools
import runpy
import sys
from collections.abc import Callable
from typing import Any
from pathlib import Path

sys.path.insert(0, str(Path(__file__).resolve().parents[2] / "lib"))
from stores import ALL_REMOTE, URL, check, copy_a_large_segment, doctor, dohle, partition_of, properties, tiered_node
from dohle import ROOT, Suite
from nodes import wait_for
from tier_stores import Factory, new_store, selected
from tiering import LOCAL_START, PER_SEGMENT


def load(folder: str) -> dict[str, Any]:
    sys.path.append(str(ROOT / folder))
    return runpy.run_path(str(ROOT / folder / "run-test"))


def multipart_uploads_and_encoded_keys() -> None:
    with new_store() as store:
        settings = store.settings()
        settings["dohle.tier.url"] += "/" + URL.split("/", 3)[3]
        wrong = doctor(settings | {"dohle.tier.s3.secret.access.key": "wrong"}, code=1)
        assert "SignatureDoesNotMatch" in wrong["cause"], wrong
        node, config = tiered_node("", shards=2), properties(settings)
        node.settings |= settings
        with node:
            copy_a_large_segment(node)
            partition = partition_of(node)
            partition.broker.create("t", ALL_REMOTE)
            partition.produce(3 * PER_SEGMENT)
            partition.await_offset(LOCAL_START, 3 * PER_SEGMENT)
            partition.verify(0, 3 * PER_SEGMENT)
            report = check(node, "--config", config)
            assert report["segments"] >= 4 and not [f for f in report["findings"] if f["kind"] != "unknown"], report
            for topic in ("t", "large"):
                dohle("topic", "delete", topic, "-b", node.address, "--timeout", 120)
                wait_for("its objects to be deleted", lambda topic=topic: not store.objects(topic), 600)


def run_against(suite: Suite, name: str, factory: Factory, *more: Callable[[], None], only: tuple[str, ...] = ()) -> None:
    """Runs `more`, and the shared cases: all, or those that `only` names."""
    left = set(only)

    def run(*cases: Any) -> None:
        for case in cases:
            if not only or case in more or case.__name__ in only:
                left.discard(case.__name__)
                renamed: Any = functools.partial(case)
                renamed.__name__ = f"{case.__name__}[{name}]"
                suite.run(renamed)

    with selected(factory):
        run(*more, *TIERING["CASES_FOR_EVERY_STORE"], *READS["CASES_FOR_EVERY_STORE"])
        if not only:
            CLUSTER["run_cases"](run)
    assert not left, left


TIERING, READS, CLUSTER = map(load, ("test/storage/tiering", "test/storage/tiered_reads", "test/cluster/tiering"))
