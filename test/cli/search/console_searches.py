"""Runs drawn searches through the web console's API, and compares each result with the oracle's."""
import base64
import collections
import math
import sys

import drawing
import hypothesis
import oracle
from dohle import ROOT
from hypothesis import strategies as st

sys.path.append(str(ROOT / "test/cluster/console"))
from fixture import Client  # noqa: E402
from searching import slices  # noqa: E402

TIMES = st.integers(drawing.START_MS, drawing.START_MS + 30000)
ORIGINS = st.one_of(st.just({"from": "Newest"}), st.just({"from": "Oldest"}), st.fixed_dictionaries({"from": st.just("Offset"), "at": st.integers(0, 60)}),
                    st.fixed_dictionaries({"from": st.just("Time"), "at": TIMES}))
OPTIONS = st.fixed_dictionaries({"limit": st.sampled_from([1000, 3, 10, 40])}, optional={"untilMs": TIMES, "isolation": st.just("read_uncommitted"), "cutoffMs": TIMES})
MARKS = {"aborted": "aborted", "open": "undecided"}


def as_in_the_form(conditions):
    """It has one field of each kind. Only Contains ignores case, and only it can be a regular expression."""
    return list({c.kind: c._replace(ignores_case=c.kind == "grep", is_regex=c.is_regex and c.kind == "grep") for c in conditions if c.text}.values())


def is_in_range(record, request):
    position = {"Offset": record.offset, "Time": record.timestamp}.get(request["from"], 0)
    return position >= request.get("at", 0) and record.timestamp < request.get("untilMs", math.inf)


def read_all(client, name, request):
    """A search that has paused at its cutoff goes on without one, as after Read more."""
    results = list(slices(client, name, **request))
    if "cutoffMs" in request:
        results += slices(client, name, **request | {"cutoffMs": None, "cursor": results[-1]["cursor"]})
    return results


def check_points(results, matches, direction):
    """After each slice, every match on this side of the time that it names has been returned. Returns how often that meant something."""
    missing, checked = dict(matches), 0
    for result in results:
        for record in result["records"]:
            del missing[record["partition"], record["offset"]]
        if (point := result[direction].get("pointMs")) is not None:
            assert not [place for place, r in missing.items() if (r.timestamp < point if direction == "later" else r.timestamp > point)], (point, result["cursor"])
            checked += 0 < len(missing) < len(matches)
    return checked


def check_record(shown, record, partition):
    assert shown["time"] == record.timestamp, shown
    assert [shown[part] and base64.b64decode(shown[part]["data"]) for part in ("key", "value")] == [record.key.data, record.value.data], shown
    assert shown.get("transaction") == ("undecided" if record.transaction and record.offset >= partition.stable else MARKS.get(record.transaction)), shown


def check_console(server, address, topic_count, search_count, seed):
    """`address` is that of a console whose registry has the drawn schemas. Returns how many searches had each kind of result."""
    drawn, counts, client = drawing.draw_topics(topic_count, seed), collections.Counter(), Client(address)
    drawing.store(server, drawn)

    @hypothesis.seed(seed)
    @drawing.settings(search_count)
    @hypothesis.given(st.sampled_from(list(drawn)), drawing.conditions().map(as_in_the_form), ORIGINS, OPTIONS)
    def search(name, conditions, origin, options):
        request = {**origin, **options, **{c.kind.replace("grep", "contains"): c.text for c in conditions}, "regex": any(c.is_regex for c in conditions)}
        direction = "earlier" if origin["from"] == "Newest" else "later"
        records = {(index, record.offset): record for index, partition in enumerate(drawn[name])
                   for record in partition.visible("isolation" not in options) if is_in_range(record, request)}
        verdicts = {place: oracle.judge(conditions, record) for place, record in records.items()}
        matches = {place: records[place] for place, verdict in verdicts.items() if verdict == oracle.MATCH}
        results = read_all(client, name, request)
        found = [record for result in results for record in result["records"]]
        assert sorted((r["partition"], r["offset"]) for r in found) == sorted(matches), request
        assert sum(result["undecoded"] for result in results) == list(verdicts.values()).count(oracle.UNDECIDED), request
        assert results[-1][direction]["left"] == 0 and not any("problem" in p for p in results[-1]["cursor"]["partitions"]), results[-1]
        assert all(len(result["records"]) <= options["limit"] for result in results)
        for shown in found:
            check_record(shown, matches[shown["partition"], shown["offset"]], drawn[name][shown["partition"]])
        if all((times := [r.timestamp for r in partition.records]) == sorted(times) for partition in drawn[name]):
            counts[f"points {direction}"] += check_points(results, matches, direction)
        counts.update({"searches": 1, "some match": 0 < len(matches) < len(records), "several slices": len(results) > 2})

    search()
    return counts
