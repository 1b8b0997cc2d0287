"""What a trial has sent and found."""
import collections

# The kinds of fault that neither a busy machine nor a rightful effect of an odd request can cause.
CERTAIN = ("a node has stopped", "a command has crashed", "malformed ")


class Report:
    """A fault does not end the trial, so that one run shows all kinds. Each kind is kept once."""

    def __init__(self):
        self.requests, self.successes = collections.Counter(), collections.Counter()
        self.errors = collections.defaultdict(collections.Counter)
        self.faults, self.recent = {}, collections.deque(maxlen=12)

    def sent(self, api, description):
        self.requests[api] += 1
        self.recent.append(description)

    def responded(self, api, errors):
        self.successes[api] += not errors
        self.errors[api].update(errors[:1])

    def fault(self, kind, detail):
        self.faults.setdefault(kind, detail)

    def certain_faults(self):
        return [kind for kind in self.faults if kind.startswith(CERTAIN)]

    def add(self, other):
        self.requests += other.requests
        self.successes += other.successes
        for api, errors in other.errors.items():
            self.errors[api] += errors

    def share(self):
        return self.successes.total() / self.requests.total()

    def table(self):
        lines = [f"{'API':42}{'requests':>9}{'successes':>10}  most common errors"]
        for api, count in sorted(self.requests.items()):
            errors = ", ".join(f"{code} ({times})" for code, times in self.errors[api].most_common(3))
            lines.append(f"{api:42}{count:9}{self.successes[api] / count:10.0%}  {errors}")
        return "\n".join([*lines, f"{'all':42}{self.requests.total():9}{self.share():10.0%}"])
