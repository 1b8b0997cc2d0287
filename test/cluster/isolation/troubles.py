"""Each function causes one kind of trouble (src/net/isolation.md), and has the bystanders advance while it lasts."""
import contextlib
import os
import select
import socket
import ssl
import time
from concurrent.futures import ThreadPoolExecutor

import kmsg
import topic_calls
import topic_client
from batches import batch
from bystanders import LARGE, MIB, PARTITIONS, RECEIVE_BUDGET, checked, records
from config_client import BROKER, describe, try_alter
from dohle import DEADLINE_SECONDS
from node_http import metric_sum, metrics
from nodes import wait_for

UNLIMITED = 2 ** 31 - 1
KAFKA_STALL_SECONDS = 20  # Less than the timeout of a bystander.
NOT_ENOUGH_REPLICAS, OUT_OF_ORDER_SEQUENCE_NUMBER, KAFKA_STORAGE_ERROR = 19, 45, 56


def stored_bytes(directory, topic):
    return sum(path.stat().st_size for path in directory.glob(f"{topic}-*/*.log"))


def wait_for_budget(stage, condition):
    if stage.kind == "dohle":
        wait_for("the receive budget", lambda: condition(metric_sum(stage.node, "receive_budget_bytes")), 60)


def stall_follower(stage, stack):
    """Node 3 replicates nothing until the returned function is called. Kafka is paused, because it would not wait for a hung disk."""
    follower = stage.cluster[3]
    stop, resume = (stage.disks[follower].hang, stage.disks[follower].heal) if stage.kind == "dohle" else (follower.pause, follower.resume)
    stack.callback(resume)
    stop()
    return resume


def a_stalled_follower(stage, stack):
    """Requests for one partition and requests that span shards, together twice the receive budget. Finished ones wait behind one of them."""
    count = 9 * stage.scale
    wide = dict.fromkeys(range(PARTITIONS), records(LARGE // PARTITIONS))
    goal, producers = stored_bytes(stage.node.directory, "troubled"), []
    resume = stall_follower(stage, stack)
    for connections, all_acks, data in (1, (-1, 1, 1), wide), (count, (-1,), wide), (count, (-1,), {0: records(LARGE)}):
        producers += stage.flood(stack, connections, [topic_calls.produce("troubled", data, acks, TimeoutMs=600000) for acks in all_acks])
        goal += connections * LARGE
        wait_for("the leader's writes", lambda goal=goal: stored_bytes(stage.node.directory, "troubled") >= goal, 60)
    stage.bystanders.advance()
    wait_for_budget(stage, lambda held: held < 1.5 * LARGE)  # One request may have been read ahead.
    assert not select.select([producer.socket for producer in producers], [], [], 0)[0], "a write did not wait for the follower"
    resume()
    for producer in producers:
        while producer.waiting:
            assert checked(producer.receive())["Responses"][0]["Name"] == "troubled"


def a_slow_disk(stage, stack):
    """Writes to the other log directory overtake those that are queued for it."""
    stack.callback(stage.second_disk.heal)
    stage.second_disk.slow(800)
    producer = stack.enter_context(stage.node.connect(seconds=120))

    def appended_bytes():
        return metrics(stage.node)["produced_bytes_total"] if stage.kind == "dohle" else 0

    def overtakes(attempt):
        if attempt == 40 and stage.kind == "dohle":  # On a busy machine, this producer is too slow to fill the queue.
            stage.second_disk.slow(8000)
        goal = appended_bytes() + LARGE
        producer.send(*topic_calls.produce("second-disk", {0: records(LARGE)}))
        is_queued = not select.select([producer.socket], [], [], 0.1)[0]
        if is_queued:
            checked(stage.admin.ask(*topic_calls.produce("troubled", dict.fromkeys(range(PARTITIONS), records(1)))))
            is_queued = appended_bytes() < goal
        checked(producer.receive())
        return is_queued

    assert any(map(overtakes, range(100))) or stage.kind != "dohle"  # Kafka queues no writes.
    stage.bystanders.advance()


def a_hung_disk(stage, stack):
    """More than the receive budget and the limit on unsynced bytes together."""
    stack.callback(stage.second_disk.heal)
    stage.second_disk.hang()
    calls = [topic_calls.produce("second-disk", {0: records(LARGE)}, -1, TimeoutMs=600000)] * 16
    producers = stage.flood(stack, 2, calls)
    wait_for_budget(stage, lambda held: held > RECEIVE_BUDGET / 2)
    stage.bystanders.advance()
    stage.second_disk.heal()
    for producer in producers:
        for _ in calls:
            checked(producer.receive())


def until_one_is_refused(stage, producers, error, heal):
    """The producers' requests exceed the receive budget and its reserve. Some get a retriable error, and the others succeed after heal()."""
    if stage.kind == "dohle":
        assert select.select([producer.socket for producer in producers], [], [], 60)[0], "no request was refused"
    stage.bystanders.advance()
    heal()
    errors = [code for producer in producers for code in topic_calls.values_of(producer.receive(), "ErrorCode")]
    assert set(errors) == {0, error} or stage.kind != "dohle", errors
    return errors


def many_producers_of_a_hung_disk(stage, stack):
    """A new idempotent producer's second batch cannot overtake its refused first one. A write with acks=0 is not refused."""
    def write(data, acks=-1):
        return topic_calls.produce("second-disk", {0: data}, acks, TimeoutMs=600000)

    def idempotent(index, sequence, size=1):
        return write(batch(values=[bytes(size)], pid=10 ** 6 + index, producer_epoch=0, sequence=sequence, first_ms=int(time.time() * 1000)))

    def refuse_a_first_batch():
        """The log may still have room for it, so each attempt has a new producer."""
        indexes.append(len(producers))
        producers.extend(stage.flood(stack, 1, [idempotent(indexes[-1], 0, LARGE)]) + stage.flood(stack, 14, [write(records(LARGE))]))
        return select.select([producers[index].socket for index in indexes], [], [], 2)[0]

    def heal():
        stage.flood(stack, 1, [write(records(LARGE), 0)])
        wait_for("a refused first batch", refuse_a_first_batch, 60)
        stage.second_disk.heal()

    [(_, start)] = topic_client.list_offsets(stage.admin, "second-disk")
    stack.callback(stage.second_disk.heal)
    stage.second_disk.hang()
    producers, indexes = stage.flood(stack, 36, [write(records(LARGE))]), []
    errors = until_one_is_refused(stage, producers, KAFKA_STORAGE_ERROR, heal)
    if stage.kind == "dohle":
        refused = next(index for index in indexes if errors[index])
        responses = [stage.admin.ask(*idempotent(refused, sequence)) for sequence in (1, 0, 1)]
        assert [topic_calls.values_of(response, "ErrorCode") for response in responses] == [[OUT_OF_ORDER_SEQUENCE_NUMBER], [0], [0]], responses
        wait_for("the write with acks=0", lambda: topic_client.list_offsets(stage.admin, "second-disk")[0][1] == start + errors.count(0) + 3, 60)


def until_success(node, *call):
    return wait_for(call[0], lambda: not topic_calls.errors_of(response := node.request(*call)) and response)


def init_producer(coordinator, name):
    response = until_success(coordinator, "InitProducerId", 1, {"TransactionalId": name, "TransactionTimeoutMs": 900000})
    return {"TransactionalId": name, "ProducerId": response["ProducerId"], "ProducerEpoch": response["ProducerEpoch"]}


def commit_transaction(coordinator, name, topic, partition):
    """It has no records. The marker is sent after this returns."""
    producer = init_producer(coordinator, name)
    fields = {**producer, "Topics": [{"Name": topic, "Partitions": [partition]}]}
    until_success(coordinator, "AddPartitionsToTxn", 3, {f"V3AndBelow{key}": value for key, value in fields.items()})
    until_success(coordinator, "EndTxn", 3, {**producer, "Committed": True})


def transactional_id(number, partition):
    """A doubled character leaves the parity of Java's string hash as it is."""
    return chr(ord("A") + number) * 2 + str(partition)


def stalled_markers(stage, stack):
    """More transactions wait for a follower than their coordinator has requests in flight. Another one ends beside them.

    Kafka has one request for markers in flight, so there all wait for the first."""
    coordinator, names = stage.cluster[2], (transactional_id(number, 0) for number in range(26))
    resume = stall_follower(stage, stack)
    for partition in range(5):
        before = stored_bytes(stage.node.directory, "troubled")
        commit_transaction(coordinator, next(names), "troubled", partition)
        if stage.kind == "dohle" or partition == 0:
            wait_for("a marker", lambda before=before: stored_bytes(stage.node.directory, "troubled") > before)
    for _ in range(3):
        commit_transaction(coordinator, next(names), "troubled", 0)
    [(_, end)] = topic_client.list_offsets(stage.admin, "second-disk")
    commit_transaction(coordinator, next(names), "second-disk", 0)
    if stage.kind == "dohle":
        wait_for("the other marker", lambda: topic_client.list_offsets(stage.admin, "second-disk")[0][1] > end)
    stage.bystanders.advance()
    resume()
    wait_for("all to end", lambda: not coordinator.request("ListTransactions", 0, {"StateFilters": ["PrepareCommit"]})["TransactionStates"])


def a_stalled_transaction_coordinator(stage, stack):
    coordinator, calls = stage.cluster[2], []
    for producer in [init_producer(coordinator, transactional_id(number, 1)) for number in range(20)]:
        data = batch(values=[bytes(LARGE)], attributes=16, pid=producer["ProducerId"], producer_epoch=producer["ProducerEpoch"], sequence=0,
                     first_ms=int(time.time() * 1000))
        calls.append(topic_calls.produce("second-disk", {0: data}, -1, 12, TransactionalId=producer["TransactionalId"]))
    resume = stall_follower(stage, stack)
    until_one_is_refused(stage, [stage.flood(stack, 1, [call])[0] for call in calls], NOT_ENOUGH_REPLICAS, resume)


def slow_consumers(stage, stack):
    """Their full responses would exceed the memory limit. Each gets records, and responses grow again afterwards."""
    partitions = 320  # A full response exceeds what the kernel buffers.
    stage.create("wide", [[1]] * partitions, 8000)
    stage.write("wide", partitions, 8000)

    def filled(response):
        return sum(map(bool, topic_calls.values_of(checked(response), "Records")))

    consumers = [stack.enter_context(stage.node.connect()) for _ in range(22 * stage.scale)]
    for consumer in consumers:
        consumer.socket.setsockopt(socket.SOL_SOCKET, socket.SO_RCVBUF, 65536)
        consumer.send(*topic_calls.fetch("wide", range(partitions), MaxBytes=50 * MIB))
        assert consumer.socket.recv(1, socket.MSG_PEEK), "a consumer was disconnected"
    stage.bystanders.advance()
    assert all(filled(consumer.receive()) for consumer in consumers)
    wait_for("a whole response", lambda: filled(stage.admin.ask(*topic_calls.fetch("wide", range(20)))) == 20)


def unfinished_requests(stage, stack):
    for _ in range(4):
        stack.enter_context(stage.node.connect()).socket.sendall(MIB.to_bytes(4, "big") + bytes(LARGE))
    wait_for_budget(stage, lambda held: held > 4 * LARGE)
    stage.bystanders.advance()


def many_unfinished_requests(stage, stack):
    """They use up the receive budget, and one holds the right to exceed it, until the node closes their connections.

    Kafka keeps them until connections.max.idle.ms, so there the clients give up after KAFKA_STALL_SECONDS. Its figure is a lower bound."""
    pool = stack.enter_context(ThreadPoolExecutor(12))
    links = [stack.enter_context(stage.node.connect()).socket for _ in range(12)]
    for link in links:
        pool.submit(link.sendall, MIB.to_bytes(4, "big") + bytes(LARGE))
    if stage.kind != "dohle":
        time.sleep(KAFKA_STALL_SECONDS)
        for link in links:
            link.shutdown(socket.SHUT_RDWR)
        return
    wait_for_budget(stage, lambda held: held > RECEIVE_BUDGET)
    stage.bystanders.advance()
    assert select.select(links, [], [], 60)[0], "no connection was closed"


def client_hello(context):
    out = ssl.MemoryBIO()
    with contextlib.suppress(ssl.SSLWantReadError):
        context.wrap_bio(ssl.MemoryBIO(), out, server_hostname="localhost").do_handshake()
    return out.read()


def set_cpus(node, cpus):
    for thread in os.listdir(f"/proc/{node.process.pid}/task"):
        with contextlib.suppress(ProcessLookupError):
            os.sched_setaffinity(int(thread), cpus)


def many_handshakes(stage, stack):
    """A broker's hello arrives after all of the clients'. Some clients give up while they wait."""
    node, hello, count = stage.node, client_hello(stage.authority.context()), 120 * stage.scale
    stage.authority.wrap(stack.enter_context(kmsg.Connection(node.brokers_port)))  # This starts the worker thread.
    links = [stack.enter_context(socket.create_connection(("127.0.0.1", port), 60)) for port in [node.secure_port] * (count + 20) + [node.brokers_port]]
    answers = stack.enter_context(select.epoll())  # It reports sockets in the order in which they became readable.
    stage.bystanders.advance()
    node.pause()
    try:
        if stage.shards == stage.scale == 1:  # The broker's handshake has a worker of its own, whose CPU must not stall alone.
            cpus = os.sched_getaffinity(node.process.pid)
            stack.callback(set_cpus, node, cpus)
            set_cpus(node, {min(cpus)})
        for link in links:
            answers.register(link, select.EPOLLIN | select.EPOLLONESHOT)
            link.sendall(hello)
        for link in links[100:120]:
            link.close()
    finally:
        node.resume()
    stage.bystanders.advance()
    order = []
    wait_for("all handshakes", lambda: order.extend(fd for fd, _ in answers.poll(0)) or len(order) == count + 1)
    assert all(link.recv(1) == b"\x16" for link in links[:100] + links[120:])
    if stage.shards == 1:  # With more threads than cores, the order is the scheduler's.
        assert order.index(links[-1].fileno()) < count * 0.75


def follower_reconnects(stage):
    """It gets in once it has replicated a write to each partition."""
    assert stage.cluster[3].stop() == 0
    stage.cluster[3].start()
    wait_for("the ISR", lambda: all(len(p["IsrNodes"]) == 2 for p in stage.cluster.partitions("troubled", stage.cluster[3])), 60)
    stage.write("troubled", PARTITIONS)
    stage.bystanders.advance()


def too_many_connections(stage, stack):
    """Each inter-broker connection replaces one of the least active clients, whichever shard has it.

    One network thread of Kafka may make all of the room. At the soak's scale, each has enough idle clients to spare the bystanders."""
    idle = [stack.enter_context(stage.node.connect()) for _ in range(40 * stage.scale)]
    for connection in idle:
        connection.ask("ApiVersions", 0, {})
    stack.callback(stage.configure, {"max.connections": UNLIMITED})
    stage.bystanders.advance()
    stage.configure({"max.connections": len(idle)})
    for _ in range(12):
        checked(stage.authority.wrap(stack.enter_context(kmsg.Connection(stage.node.brokers_port))).ask("ApiVersions", 0, {}))
    wait_for("the evictions", lambda: len(select.select([connection.socket for connection in idle], [], [], 0)[0]) >= 12, 60)
    stage.bystanders.advance()


def a_low_limit_per_address_in_kafka(stage, stack):
    """The clients have another address, or the follower would stay out. It connects for a new fetcher: a restart would wait out its long session."""
    def is_refused():
        link = stack.enter_context(socket.create_connection((stage.node.host, stage.node.port), 60, ("127.0.0.2", 0)))
        return select.select([link], [], [], 0.05)[0]

    def set_fetchers(count):
        assert try_alter(follower, BROKER, "3", {name: count}) == 0
        wait_for("the config", lambda: describe(follower, BROKER, "3", [name])[name]["Value"] == str(count))
        stage.write("troubled", PARTITIONS)

    follower, name = stage.cluster[3], "num.replica.fetchers"
    stack.callback(stage.configure, {"max.connections.per.ip.overrides": f"127.0.0.2:{UNLIMITED}"})
    stage.configure({"max.connections.per.ip.overrides": "127.0.0.2:10"})
    wait_for("a refused client", is_refused, 60)
    stack.callback(set_fetchers, 1)
    set_fetchers(2)
    stage.bystanders.advance()


def a_low_limit_per_address(stage, stack):
    """Clients with the follower's address have used up its connections."""
    if stage.kind != "dohle":
        a_low_limit_per_address_in_kafka(stage, stack)
        return
    for _ in range(10):
        stack.enter_context(stage.node.connect()).ask("ApiVersions", 0, {})
    stack.callback(stage.configure, {"max.connections.per.ip": UNLIMITED})
    stage.configure({"max.connections.per.ip": 10})
    follower_reconnects(stage)


def too_many_new_connections(stage, stack):
    """Clients fill the line of max.connection.creation.rate."""
    stack.callback(stage.configure, {"max.connection.creation.rate": UNLIMITED})
    stage.configure({"max.connection.creation.rate": 1})
    stage.bystanders.advance()
    clients = [stack.enter_context(stage.node.connect()).socket for _ in range(45)]
    assert stage.kind != "dohle" or select.select(clients, [], [], DEADLINE_SECONDS)[0], "no client was turned away"
    checked(stage.authority.wrap(stack.enter_context(kmsg.Connection(stage.node.brokers_port))).ask("ApiVersions", 0, {}))
    stage.bystanders.advance()


def throttled_producers(stage, stack):
    """Their next requests would fill the receive budget. The node keeps their connections until the throttle ends, so this comes last."""
    quota = {"Entity": [{"EntityType": "client-id", "EntityName": "limited"}], "Ops": [{"Key": "producer_byte_rate", "Value": 1000.0}]}
    checked(stage.admin.ask("AlterClientQuotas", 1, {"Entries": [quota]}))
    wait_for("the quota", lambda: stage.admin.ask("DescribeClientQuotas", 1, {})["Entries"])
    stage.bystanders.advance()
    before = stored_bytes(stage.node.directory, "troubled")
    [first] = stage.flood(stack, 1, [topic_calls.produce("troubled", {0: records(100_000)}, -1)] * 25, "limited")
    assert 0 < checked(first.receive())["ThrottleTimeMs"] < 100_000
    for _ in range(20 * stage.scale):  # In turn, because shards that read at the same moment may each take one more frame.
        [producer] = stage.flood(stack, 1, [topic_calls.produce("missing", {0: records(size)}) for size in (1, LARGE)], "limited")
        assert producer.receive()["ThrottleTimeMs"] > 0
    stage.bystanders.advance()
    wait_for_budget(stage, lambda held: held < RECEIVE_BUDGET * 3 / 4)  # A quarter, the frames that crossed it, and 16 KiB each.
    assert stored_bytes(stage.node.directory, "troubled") - before < 200_000, "a request passed after the quota was exceeded"


ALL = (too_many_connections, a_low_limit_per_address, a_stalled_follower, a_slow_disk, a_hung_disk, slow_consumers, unfinished_requests,
       many_producers_of_a_hung_disk, stalled_markers, many_handshakes, too_many_new_connections, throttled_producers)
# Only run-soak has these, because they depend on the node's timeouts.
LONG = (a_stalled_transaction_coordinator, many_unfinished_requests)
