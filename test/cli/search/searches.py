"""Runs drawn searches with `dohle consume`, and compares each result with the oracle's."""
import collections
import math
import re
import subprocess

import drawing
import hypothesis
import oracle
from dohle import DEADLINE_SECONDS, KCAT, run_dohle
from hypothesis import strategies as st
from schema_registry import Registry
from topic_client import list_offsets

OFFSETS = st.integers(0, 60).map(str)
TIMES = st.integers(drawing.START_MS, drawing.START_MS + 30000).map("@{}".format)
RANGES = st.one_of(st.just({}), st.fixed_dictionaries({}, optional={"from": OFFSETS | TIMES, "until": OFFSETS | TIMES, "count": st.integers(1, 5)}),
                   st.fixed_dictionaries({"tail": st.integers(1, 30)}), st.sampled_from([{}, {}, {"group": "g"}]))


def check_plain_read(server, name, topic):
    """Another client agrees on what the topic holds. It shows a missing timestamp as 0."""
    done = subprocess.run([*KCAT, "-b", server.address, "-C", "-t", name, "-e", "-q", "-X", "fetch.wait.max.ms=10", "-f", "%p %o %T %K %S\n"],
                          capture_output=True, text=True, timeout=DEADLINE_SECONDS, check=True)
    def size(part):
        return -1 if part.data is None else len(part.data)
    assert sorted(done.stdout.splitlines()) == sorted(f"{index} {r.offset} {max(r.timestamp, 0)} {size(r.key)} {size(r.value)}"
                                                      for index, partition in enumerate(topic) for r in partition.visible()), name


def in_range(server, name, index, partition, options, committed):
    def offset_of(text):
        found = list_offsets(server, name, [index], int(text[1:]))[0][1] if text.startswith("@") else int(text)
        return partition.end if found < 0 else found

    records = partition.visible(committed)[-options.get("tail", 0):]
    first, end = offset_of(options.get("from", "0")), offset_of(options.get("until", str(partition.end)))
    start_ms, end_ms = period_of(options)
    return [record for record in records if first <= record.offset < (partition.end if start_ms < end_ms < math.inf else end)]


def period_of(options):
    """Timestamps are compared only if --until is a time."""
    start, end = options.get("from", ""), options.get("until", "")
    return (int(start[1:]) if start.startswith("@") else -math.inf, int(end[1:])) if end.startswith("@") else (-math.inf, math.inf)


def check_searches(server, topic_count, search_count, seed, shrinks=False):
    """Returns how many searches had each kind of result."""
    drawn, counts = drawing.draw_topics(topic_count, seed), collections.Counter()
    drawing.store(server, drawn)
    for name, topic in drawn.items():
        check_plain_read(server, name, topic)

    @hypothesis.seed(seed)
    @drawing.settings(search_count, shrinks)
    @hypothesis.given(st.sampled_from(list(drawn)), drawing.conditions(), RANGES, st.sampled_from([True, True, False]), st.sampled_from([True, True, True, False]),
                      st.sampled_from([1000000, 300, 5000]))
    def search(name, conditions, options, committed, decodes, fetch_bytes):
        counts["searches"] += 1
        if "group" in options:
            options = {"group": f"group-{counts['searches']}"}
        done = run_dohle("consume", name, "-b", server.address, "--timeout", DEADLINE_SECONDS, "--print", "%p %o\\n", "-X", f"max.partition.fetch.bytes={fetch_bytes}",
                         "-X", "fetch.wait.max.ms=20", *(f"--{option}={value}" for option, value in options.items()), *(f"--{c.kind}={c.text}" for c in conditions),
                         *["--ignore-case"] * any(c.ignores_case for c in conditions), *["--regex"] * any(c.is_regex for c in conditions),
                         *["--isolation-level=read_uncommitted"] * (not committed), *[f"--schema-registry={registry.url}"] * decodes)
        found = [tuple(map(int, line.split())) for line in done.stdout.splitlines()]
        start_ms, end_ms = period_of(options)
        verdicts = {(index, record.offset): oracle.judge(conditions, record, decodes) if start_ms <= record.timestamp < end_ms else oracle.MISMATCH
                    for index, partition in enumerate(drawn[name]) for record in in_range(server, name, index, partition, options, committed)}
        matches = [position for position, verdict in verdicts.items() if verdict == oracle.MATCH]
        undecided = oracle.UNDECIDED in verdicts.values()
        for index in range(len(drawn[name])):
            own = [position for position in found if position[0] == index]
            assert own == [position for position in matches if position[0] == index][:len(own)], done
        assert len(found) == min(len(matches), options.get("count", len(matches))), (done, matches)
        if len(found) == options.get("count"):
            assert done.returncode in (0, undecided), done
            return
        assert done.returncode == undecided, done
        if conditions:
            assert re.search(rf"^searched {len(verdicts):,} records? .*; {len(matches):,} matched$", done.stderr, re.M), (done, len(verdicts))
        counts.update({"some match": 0 < len(matches) < len(verdicts), "undecided": undecided, **{c.kind: bool(matches) for c in conditions}})

    with Registry() as registry:
        drawing.register(registry.add)
        search()
    return counts
