"""A release and today's build take turns on one backup archive. Each must restore, verify and prune what the other has written."""
import json
import random
import subprocess
import sys
from pathlib import Path
from typing import Any

sys.path.insert(0, str(Path(__file__).resolve().parents[2] / "cli/backup"))
from support import SMALL, accepted, contents, new_archive, write

# isort: split
import topic_calls
from dohle import DOHLE, SEED, Node
from history import released_program
from topic_client import create, delete

TOPICS = ["busy", "one", "other"]


def run(program: str, *arguments: object) -> str:
    done = subprocess.run([program, *map(str, arguments)], capture_output=True, text=True, check=False)
    assert done.returncode == 0, done
    return done.stdout


def change(rng: random.Random, node: Node, topic: str) -> None:
    write(node, "busy", b"v")
    last, chance = write(node, topic, rng.randbytes(rng.choice([5, 5, 5, 20000]))), rng.random()
    if chance < 0.1:
        accepted(node, *topic_calls.delete_records(topic, [0], last))
    elif chance < 0.15:
        delete(node, topic)
        create(node, topic)


def take_turns(commit: str) -> None:
    rng, archive, programs, renewed = random.Random(SEED), new_archive(), [released_program(commit), DOHLE], 0
    latest: dict[str, Any] = {}
    points = []
    with Node(SMALL) as source, Node(SMALL) as target:
        for topic in TOPICS:
            create(source, topic)
        for turn in range(60):
            change(rng, source, changed := rng.choice(TOPICS[1:]))
            is_released = turn % 25 < 2
            selected = TOPICS if is_released or rng.random() < 0.8 else [changed]
            point = json.loads(run(programs[not is_released], "backup", "create", archive, "-b", source.address, "-j", *(f"--topic={each}" for each in selected)))
            renewed += point.get("renewedPartitions", 0)
            latest = latest | {topic: contents(source, topic) for topic in selected}
            points.append((point, latest))
            if turn % 10 < 9:
                continue
            del points[:rng.randrange(len(points))]
            run(programs[turn // 10 % 2], "backup", "prune", archive, "--before", points[0][0]["timeMs"], "--yes")
            for program in programs:
                point, expected = rng.choice(points)
                run(program, "backup", "verify", archive)
                run(program, "restore", archive, "-b", target.address, "--yes", "--point", point["point"])
                assert {topic: contents(target, topic) for topic in TOPICS} == expected
                for topic in TOPICS:
                    delete(target, topic)
    assert renewed > 0


if __name__ == "__main__":
    take_turns(sys.argv[1])
