"""What the clients observed, checked against the final logs for the anomalies of Jepsen's Kafka analyses.

A client prints one event per line. PARTITION is TOPIC-INDEX. A VALUE is PRODUCER.N, unique in its partition; N grows.
Transaction N writes the value txn.N to several partitions and commits the offset N.

    send PARTITION VALUE
    ack PARTITION VALUE OFFSET MILLISECONDS
    fail PARTITION VALUE REASON...
    end VALUE committed|aborted|unknown
    assign CONSUMER                               positions may now move back to the committed offsets
    poll CONSUMER PARTITION VALUE OFFSET
    commit CONSUMER PARTITION OFFSET ok|unknown   an unknown commit may take effect at any later time
    committed CONSUMER PARTITION OFFSET           the result of OffsetFetch
"""
from collections import Counter, defaultdict


def split(value):
    producer, number = value.split(".")
    return producer, int(number)


def transactional(value):
    return value.startswith("txn.")


class History:
    """`logs` maps each partition to the (offset, value) pairs of a final read_committed read."""

    def __init__(self, lines, logs):
        self.logs, self.anomalies, self.counts = logs, defaultdict(list), Counter()
        self.positions = {(partition, value): (index, offset) for partition, log in logs.items() for index, (offset, value) in enumerate(log)}
        self.sent, self.outcomes, self.failed_sends, self.longest_ms = defaultdict(set), {}, [], 0
        self.next_index, self.furthest = {}, Counter()
        self.commits, self.unknown_commits = {}, set()
        for line in lines:
            event, *fields = line.split()
            self.counts[event] += 1
            getattr(self, "on_" + event)(*fields)
        self.check_logs()
        self.check_transactions()

    def report(self, anomaly, *details):
        self.anomalies[anomaly].append(details)

    def locate(self, partition, value, offset):
        """The index of a record in its final log, or None."""
        index, stored = self.positions.get((partition, value), (None, None))
        if index is not None and stored != int(offset):
            self.report("inconsistent offset", partition, value, offset, stored)
        return index

    def on_send(self, partition, value):
        self.sent[value].add(partition)

    def on_ack(self, partition, value, offset, milliseconds):
        self.longest_ms = max(self.longest_ms, int(milliseconds))
        if (partition, value) not in self.positions and not transactional(value):
            self.report("lost write", partition, value, offset)
        if int(offset) >= 0:  # A client may infer success from a later response, without an offset.
            self.locate(partition, value, offset)

    def on_fail(self, *details):
        self.failed_sends.append(" ".join(details))

    def on_end(self, value, outcome):
        self.outcomes[value] = outcome

    def on_assign(self, consumer):
        self.next_index = {key: index for key, index in self.next_index.items() if key[0] != consumer}

    def on_poll(self, consumer, partition, value, offset):
        key, index = (consumer, partition), self.locate(partition, value, offset)
        if index is None:
            self.report("aborted read" if transactional(value) else "uncommitted read", *key, value, offset)
            return
        if index > self.next_index.get(key, self.furthest[key]):
            self.report("poll skip", *key, value, offset)
        if index < self.next_index.get(key, 0):
            self.report("nonmonotonic poll", *key, value, offset)
        self.next_index[key] = index + 1
        self.furthest[key] = max(self.furthest[key], index + 1)

    def on_commit(self, consumer, partition, offset, outcome):
        if outcome == "ok":
            self.commits[consumer, partition] = offset
        else:
            self.unknown_commits.add((consumer, partition, offset))

    def on_committed(self, consumer, partition, offset):
        expected = self.commits.get((consumer, partition), "-1")
        if offset != expected and (consumer, partition, offset) not in self.unknown_commits:
            self.report("lost offset commit", consumer, partition, offset, expected)

    def check_logs(self):
        for partition, log in self.logs.items():
            seen, last = set(), {}
            for offset, value in log:
                if partition not in self.sent.get(value, ()):
                    self.report("phantom record", partition, value, offset)
                    continue
                producer, number = split(value)
                if value in seen:
                    self.report("duplicate", partition, value, offset)
                elif number < last.get(producer, 0):
                    self.report("nonmonotonic send", partition, value, offset)
                seen.add(value)
                last[producer] = number

    def check_transactions(self):
        self.last_transaction = -1
        for value in filter(transactional, self.sent):
            visible = {partition for partition in self.sent[value] if (partition, value) in self.positions}
            if visible and self.outcomes.get(value) == "aborted":
                self.report("aborted read", value, visible)
            elif visible and visible != self.sent[value]:
                self.report("torn transaction", value, visible)
            elif not visible and self.outcomes.get(value) == "committed":
                self.report("lost write", value)
            if visible:
                self.last_transaction = max(self.last_transaction, split(value)[1])

    def __str__(self):
        return (f"{self.counts['ack']} records acknowledged, {len(self.failed_sends)} sends failed, longest send {self.longest_ms} ms, "
                f"{self.counts['poll']} polled, {self.counts['commit']} offset commits, transactions {dict(Counter(self.outcomes.values()))}")
