"""The buggy client of the schema registry. Routes and parameters come from its source, and bodies from the recorded calls."""
import base64
import contextlib
import copy
import http.client
import json
import re
import urllib.parse

import odd_values
from dohle import DEADLINE_SECONDS, ROOT
from messages import brief, text_bytes
from players import EPISODE_REQUESTS
from registry_client import MEDIA_TYPE
from secured import PASSWORD

SOURCE = "".join(path.read_text() for path in sorted((ROOT / "src/registry").glob("*.c")))
ROUTES = re.findall(r'\{"(GET|POST|PUT|DELETE)", +"([^"]*)",', SOURCE)
PARAMETERS = sorted(set(re.findall(r'\(call, "([a-z][a-zA-Z]+)"', SOURCE)))
assert len(ROUTES) > 30 and "permanent" in PARAMETERS


def recorded(name):
    return [json.loads(line) for line in (ROOT / "test/golden/registry" / name).read_text().splitlines()]


PAIRS = [[{"schemaType": case["schemaType"], "schema": case[side]} for side in ("old", "new")] for case in recorded("compatibility.jsonl")]
SCHEMAS = [call["body"] for call in recorded("calls.jsonl") if isinstance(call.get("body"), dict) and "schema" in call["body"]]
LEVELS = ["NONE", "NONE", "BACKWARD", "FORWARD", "FULL", "FULL_TRANSITIVE"]


def login(user):
    return {"Authorization": "Basic " + base64.b64encode(f"{user}:{PASSWORD}".encode()).decode()}


def odd_json(rng, value):
    """Replaces one value at any depth, also inside a schema's text."""
    if isinstance(value, dict | list) and value and rng.random() < 0.85:
        key = rng.choice(list(value) if isinstance(value, dict) else range(len(value)))
        value[key] = odd_json(rng, value[key])
        return value
    if isinstance(value, str) and len(value) > 20 and rng.random() < 0.85:
        with contextlib.suppress(ValueError):
            return json.dumps(odd_json(rng, json.loads(value)))
        words = re.split(r"(\w+)", value)
        words[rng.randrange(len(words))] = rng.choice([rng.choice(words), odd_values.text(rng), str(odd_values.integer(rng, 32))])
        return "".join(words)
    if rng.random() < 0.6 and isinstance(value, str | int | list):
        return odd_values.text(rng, value) if isinstance(value, str) else odd_values.array(rng, value) if isinstance(value, list) else (
            odd_values.integer(rng, rng.choice([32, 32, 64]), value))
    return rng.choice([None, True, [], {}, [value], {"type": value}, 1e308, 10**30, -0.5, odd_values.text(rng), json.loads("[" * 200 + "]" * 200)])


class RegistryPlayer:
    """`judge(text)` returns the faults in a response. A foreign subject is one of the bystander."""

    def __init__(self, ports, rng, user, report, judge, foreign_subjects):
        self.ports, self.rng, self.report, self.judge, self.foreign = ports, rng, report, judge, foreign_subjects
        self.headers = {"Content-Type": MEDIA_TYPE, **login(user)}
        self.subjects, self.ids, self.guids, self.episodes = [], [1], ["0"], 0
        self.failures = 0  # Requests that the registry could not serve.

    def subject(self):
        return self.rng.choice(self.foreign if self.foreign and self.rng.random() < 0.2 else self.subjects)

    def argument(self, pattern):
        if "guids" in pattern:
            return self.rng.choice(self.guids[-3:])
        if "ids" in pattern:
            return str(self.rng.choice([*self.ids[-3:], 1, 2]))
        return ".own" if "contexts" in pattern else self.rng.choice(["1", "1", "2", "latest", "-1"])

    def body(self, pattern, pair):
        rng = self.rng
        if pattern.startswith("mode"):
            return {"mode": rng.choice(["READWRITE"] * 12 + ["IMPORT", "READONLY", "READONLY_OVERRIDE"])}
        metadata = {"properties": {"owner": "a"}, "tags": {"field": ["tag"]}, "sensitive": []}
        if pattern.startswith("config"):
            more = {"alias": self.subject(), "normalize": True, "compatibilityGroup": "owner", "defaultMetadata": metadata, "overrideMetadata": metadata}
            return {"compatibility": rng.choice(LEVELS), **dict(rng.sample(sorted(more.items()), rng.choice([0, 0, 1])))}
        more = {"id": rng.randrange(100, 200), "version": rng.randrange(4), "metadata": metadata,
                "references": [{"name": "other", "subject": self.subject(), "version": 1}]}
        return copy.deepcopy(rng.choice(pair if rng.random() < 0.8 else SCHEMAS)) | dict(rng.sample(sorted(more.items()), rng.choice([0, 0, 0, 0, 0, 1, 2])))

    def request(self, method, pattern, pair):
        rng = self.rng
        parts = [self.subject() if part == "S" else self.argument(pattern) if part == "A" else part for part in pattern.split("/")]
        query = {name: rng.choice([self.subject(), "own-"] if "ubject" in name else ["true", "true", "false", "1"])
                 for name in rng.sample(PARAMETERS, rng.choice([0, 1, 3]))}
        if method == "DELETE" and rng.random() < 0.3:
            query["permanent"] = "true"
        body = self.body(pattern, pair) if method in ("POST", "PUT") else None
        place = rng.choice([None] * 5 + ["path", "query"] + ["body"] * 4 * (body is not None))
        if place == "body":
            body = odd_json(rng, body)
        elif place == "query" or (place == "path" and not re.search(r"\b[SA]\b", pattern)):
            query[rng.choice(PARAMETERS)] = rng.choice([odd_values.text(rng)[:3000], str(odd_values.integer(rng, rng.choice([32, 64])))])
        elif place == "path":
            at = rng.choice([i for i, part in enumerate(pattern.split("/")) if part in ("S", "A")])
            parts[at] = rng.choice([odd_values.text(rng, parts[at])[:rng.choice([200, 3000])], str(odd_values.integer(rng, 32)), ":.own:", ":*:", "::"])
        path = "/" + "/".join(urllib.parse.quote(text_bytes(part), safe="") for part in parts)
        return path + ("?" + urllib.parse.urlencode({name: text_bytes(value) for name, value in query.items()})) * bool(query), body

    def play_episode(self):
        rng, self.episodes = self.rng, self.episodes + 1
        self.subjects = [f"own-{self.episodes}-value"] * 4 + [f"own-{rng.randrange(self.episodes)}-value", f":.own:own-{self.episodes}"]
        connection, pair = http.client.HTTPConnection("127.0.0.1", rng.choice(self.ports), timeout=DEADLINE_SECONDS), rng.choice(PAIRS)
        failures_before = self.failures
        with contextlib.closing(connection):
            for _ in range(EPISODE_REQUESTS):
                if self.failures > failures_before:  # Each further request might wait for the topic as long.
                    break
                method, pattern = ("POST", "subjects/S/versions") if rng.random() < 0.25 else rng.choice(ROUTES)
                self.call(connection, f"{method} /{pattern}", method, *self.request(method, pattern, pair))

    def call(self, connection, route, method, path, body):
        description = f"{method} {brief(path)} {brief(body)}"
        self.report.sent(route, description)
        try:
            connection.request(method, path, None if body is None else json.dumps(body).encode(), self.headers)
            response = connection.getresponse()
            data = response.read()
        except TimeoutError:
            self.report.fault(f"no response to {route}", description)
            self.failures += 1
            connection.close()
            return
        except (OSError, http.client.HTTPException):  # The caller checks that the node is up.
            connection.close()
            return
        self.report.responded(route, [response.status] * (response.status >= 300))
        self.failures += response.status >= 500
        faults, value = self.judge(data), None
        if "json" in response.headers.get("Content-Type", "") and response.status != 204 and not (route.endswith("/schema") and response.status == 200):
            try:
                value = json.loads(data.decode())
            except ValueError:
                faults.append(f"malformed response to {route}")
        for fault in faults:
            self.report.fault(fault, f"{description}\n    {brief(data)}")
        if method == "POST" and isinstance(value, dict) and "guid" in value:
            self.ids.append(value["id"])
            self.guids.append(value["guid"])
