"""Evidence of a crash, true and misleading. No timeout can end while a case waits."""
import json
import socket
import time
from datetime import datetime

import pytest
from dohle import check_dohle, free_port
from namespaces import address
from nodes import Cluster, wait_for
from replicated import TWO_COPIES, write

NO_TIMEOUTS = TWO_COPIES | {"broker.session.timeout.ms": 900000, "replica.lag.time.max.ms": 900000, "controller.quorum.fetch.timeout.ms": 900000}
SHORT_SESSION = {"broker.session.timeout.ms": 4000, "broker.heartbeat.interval.ms": 200}
REFUSED = "its address refused connections before its session expired"
REJECT = "meta l4proto tcp reject with tcp reset"


def wait_for_line(node, text):
    wait_for(repr(text), lambda: text in node.output(10**7))


def start(cluster):
    """Returns when every controller knows an address of every other broker."""
    for controller in cluster.controllers:
        controller.start_options = ["--log-level", "debug"]
    for controller in cluster.start().controllers:
        for broker in set(cluster.brokers) - {controller}:
            wait_for_line(controller, f"broker {broker.id} accepts connections")
    return cluster


def explain(controller, broker, *options):
    return check_dohle("explain", "broker", broker.id, "--data", controller.directory, *options).stdout


@pytest.mark.parametrize("restart", ["stays_down", "restarts"])
@pytest.mark.parametrize("role", ["standby", "active"])
def test_writes_resume_after_a_kill(role, restart):
    with Cluster(combined=["dohle"] * 3, settings=NO_TIMEOUTS) as cluster:
        active = start(cluster).active_controller()
        victim = next(node for node in cluster.nodes if (node is active) == (role == "active"))
        second, third = (node for node in cluster.nodes if node is not victim)
        cluster.create_topic("t", assignment=[[victim.id, second.id, third.id], [second.id, third.id, victim.id]])
        write(victim, "t")
        victim.kill()
        if restart == "restarts":
            victim.launch()
        write(second, "t", [0, 1])
        if restart == "stays_down":
            active = cluster.active_controller()
            wait_for_line(active, f"broker {victim.id} is fenced: {REFUSED}")
            assert REFUSED in explain(active, victim)
            assert json.loads(explain(active, victim, "--json"))["crashEvidence"] == REFUSED
            victim.launch()
        victim.wait_ready()
        cluster.wait_in_sync()


def test_an_unreplicated_topic_delays_neither_the_others_nor_a_restart():
    with Cluster(controllers=["dohle"], brokers=["dohle"] * 3, settings=NO_TIMEOUTS) as cluster:
        start(cluster).create_topic("t", assignment=[[1, 2, 3]])
        cluster.create_topic("single", assignment=[[1]])
        cluster[1].kill()
        write(cluster[2], "t")
        wait_for_line(cluster[101], "broker 1 seems to have crashed")
        assert "left the ISRs that can spare it" in explain(cluster[101], cluster[1])
        cluster[1].start()
        write(cluster[1], "single")
        wait_for_line(cluster[101], "broker 1 is fenced: it restarted before its session expired")


def test_delete_records_ends_when_a_replica_outside_the_isr_is_fenced():
    with Cluster(combined=["dohle"], brokers=["dohle"], settings=SHORT_SESSION) as cluster:
        start(cluster).create_topic("t", assignment=[[1, 2]])
        cluster.create_topic("single", assignment=[[2]])
        cluster[2].kill()
        write(cluster[1], "t")
        request = {"Topics": [{"Name": "t", "Partitions": [{"PartitionIndex": 0, "Offset": 1}]}], "TimeoutMs": 900000}
        assert cluster[1].request("DeleteRecords", 2, request)["Topics"][0]["Partitions"][0]["LowWatermark"] == 1


@pytest.mark.parametrize("disabled_on", [1, 101])
def test_the_setting_restores_the_wait_for_the_session(disabled_on):
    with Cluster(controllers=["dohle"], brokers=["dohle"], settings={"broker.session.timeout.ms": 3000, "broker.heartbeat.interval.ms": 200}) as cluster:
        cluster[disabled_on].settings["dohle.fast.failover.enable"] = "false"
        cluster.start()[1].kill()
        wait_for_line(cluster[101], "broker 1 is fenced: its heartbeat session timed out")
        assert REFUSED not in cluster[101].output(10**7)


def test_an_address_that_never_worked_is_no_evidence(network):
    with Cluster(controllers=["dohle"], brokers=["dohle"], network=network, settings=SHORT_SESSION) as cluster:
        network.firewall(1, f"ip saddr {address(101)} tcp flags == syn {REJECT}")
        cluster.start()[1].kill()
        wait_for_line(cluster[101], "broker 1 is fenced: its heartbeat session timed out")
        assert REFUSED not in cluster[101].output(10**7)


def test_a_restart_needs_no_refusal(network):
    with Cluster(controllers=["dohle"], brokers=["dohle"] * 3, network=network, settings=NO_TIMEOUTS) as cluster:
        network.firewall(1, f"ip saddr {address(101)} tcp flags == syn drop")
        cluster.start().create_topic("t", assignment=[[1, 2, 3]])
        cluster[1].kill()
        cluster[1].start()
        write(cluster[2], "t")


def test_a_wrong_suspicion_costs_one_election(network):
    with Cluster(controllers=["dohle"], brokers=["dohle"] * 3, network=network, settings=NO_TIMEOUTS | {"broker.heartbeat.interval.ms": 200}) as cluster:
        start(cluster).create_topic("t", assignment=[[1, 2, 3]])
        cluster.create_topic("single", assignment=[[1]])
        for attempt in (1, 2):
            failures = cluster[1].output(10**7).count("a heartbeat to the controller failed")
            network.firewall(1, f"ip saddr {address(101)} {REJECT}")
            wait_for("a failed heartbeat", lambda failures=failures: cluster[1].output(10**7).count("a heartbeat to the controller failed") > failures)
            write(cluster[2], "t")
            write(cluster[1], "single")
            network.remove_firewall(1)
            wait_for("a heartbeat", lambda attempt=attempt: cluster[1].output(10**7).count("heartbeats reach the controller again") >= attempt)
            wait_for_line(cluster[101], "broker 1 is running, although")
            cluster.wait_in_sync()
        assert cluster[101].output(10**7).count("broker 1 seems to have crashed") == 1
        assert "its refusals are ignored until" in explain(cluster[101], cluster[1])


def test_a_clone_does_not_take_the_only_replica_from_a_suspect(network):
    with Cluster(controllers=["dohle"], brokers=["dohle"], network=network, settings=NO_TIMEOUTS | {"broker.heartbeat.interval.ms": 200}) as cluster:
        start(cluster).create_topic("single", assignment=[[1]])
        original, clone = cluster[1], cluster.add()
        original.pause()
        original.copy_directory(clone.directory)
        original.resume()
        write(original, "single")
        network.firewall(1, f"ip saddr {address(101)} {REJECT}")
        wait_for_line(cluster[101], "broker 1 seems to have crashed")
        clone.settings |= {"node.id": 1, "advertised.listeners": f"PLAINTEXT://{original.address}"}
        clone.launch()
        wait_for_line(clone, "DUPLICATE_BROKER_REGISTRATION")
        network.remove_firewall(1)
        wait_for_line(cluster[101], "broker 1 is running, although")
        write(original, "single")


def test_a_dedicated_controller_probes_the_inter_broker_listener():
    """The first listener is behind a load balancer, which accepts connections for a broker that has crashed."""
    with socket.create_server(("127.0.0.1", 0)) as balancer, Cluster(controllers=["dohle"], brokers=["dohle"], settings=NO_TIMEOUTS) as cluster:
        broker = cluster[1]
        broker.settings |= {"listeners": f"EXTERNAL://127.0.0.1:{free_port()},INTERNAL://{broker.address}",
                            "advertised.listeners": f"EXTERNAL://127.0.0.1:{balancer.getsockname()[1]},INTERNAL://{broker.address}",
                            "listener.security.protocol.map": "EXTERNAL:PLAINTEXT,INTERNAL:PLAINTEXT,CONTROLLER:PLAINTEXT",
                            "inter.broker.listener.name": "INTERNAL"}
        start(cluster)
        assert f"accepts connections at 127.0.0.1 port {broker.port}" in cluster[101].output(10**7)
        broker.kill()
        wait_for_line(cluster[101], f"broker 1 is fenced: {REFUSED}")


def test_a_new_controller_does_not_renew_the_session_of_a_silent_broker(network):
    settings = NO_TIMEOUTS | {"replica.lag.time.max.ms": 1000}  # This shortens the interval of the brokers' probes.
    with Cluster(controllers=["dohle"], brokers=["dohle"] * 2, network=network, settings=settings) as cluster:
        def last_contact(broker):
            return datetime.fromisoformat(json.loads(explain(controller, broker, "--json"))["lastContact"]).timestamp()
        controller = cluster.start()[101]
        network.firewall(1, "drop")
        wait_for_line(cluster[2], "broker 1 is unreachable")
        noticed = time.time()
        # A heartbeat can wait 2 s for the new controller, and then understates the silence by that much.
        wait_for("a later heartbeat", lambda: last_contact(cluster[2]) > noticed + 3)
        before_restart = last_contact(cluster[2])
        controller.kill()
        controller.start()
        cluster.active_controller()
        wait_for("a heartbeat", lambda: json.loads(explain(controller, cluster[2], "--json"))["heartbeats"])
        assert last_contact(cluster[1]) < before_restart


def test_a_wrong_suspicion_respects_the_brokers_own_min_insync_replicas(network):
    with Cluster(controllers=["dohle"], brokers=["dohle"] * 2, network=network, settings=NO_TIMEOUTS | {"broker.heartbeat.interval.ms": 200}) as cluster:
        cluster[101].settings["min.insync.replicas"] = 1
        cluster[101].format("--release-version", "3.9")  # Without ELR, the cluster has no value of its own.
        start(cluster).create_topic("t", assignment=[[2, 1]])
        network.firewall(1, f"ip saddr {address(101)} {REJECT}")
        wait_for_line(cluster[101], REFUSED)
        cluster.settle([cluster[101], cluster[2]])
        assert cluster.partitions("t", cluster[2])[0]["IsrNodes"] == [2, 1]
        write(cluster[2], "t")
