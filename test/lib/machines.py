"""Turns the manual's commands for several machines under systemd into one Bash script for this machine.

Machine N has the address 127.0.0.N. Its files are in the script's directory: nodeN.properties, nodeN-data, etcN and homeN. `${pid[N]}` is its
node's process. test/project/systemd runs the commands under a real systemd. For the commands of Apache Kafka, begin the script with java().
"""
import re
import subprocess
import tempfile
from collections.abc import Iterable, Mapping
from pathlib import Path

import manual
from dohle import free_port

# As with Type=notify, a start returns when the node is ready. The functions return their status, because `set -e` is off in a && list.
STAND_INS = r"""
export work=$PWD
sudo() { "$@"; }
apt() { :; }
useradd() { :; }
usermod() { :; }
scp() { local host=${*: -1}; host=${host%:}; cp "${@:1:$#-1}" "$work/home${host##*.}/"; }
start_node() { dohle start --config "$work/node$1.properties" --data "$work/node$1-data" & pid[$1]=$!; }
stop_node() { if [ -n "${pid[$1]}" ] && kill "${pid[$1]}"; then wait "${pid[$1]}" || true; fi; pid[$1]=; }
systemctl() {
    case $* in
        "start --no-block dohle" | "enable --now --no-block dohle") start_node $machine ;;
        "start dohle" | "enable --now dohle") start_node $machine; dohle ready --data "$work/node$machine-data" --wait 60 ;;
        "enable --now kafka") $java kafka.Kafka "$work/etc$machine/server.properties" & pid[machine]=$! ;;
        "stop dohle" | "disable --now kafka") stop_node $machine ;;
        "disable --now dohle") kill "${pid[machine]}" && wait "${pid[machine]}" ;;
        "restart dohle") { [ -z "${pid[machine]}" ] || systemctl disable --now dohle; } && systemctl start dohle ;;
        "stop --no-block dohle") kill "${pid[machine]}" ;;
        "kill --signal=KILL dohle") kill -KILL "${pid[machine]}" ;;
        *) echo "no stand-in for systemctl $*"; false ;;
    esac
}
eventually() { local - end=$((SECONDS + ${wait_seconds:-60})); set +x; until "$@" > last 2>&1; do [ $SECONDS -lt $end ] || { cat last; exit 1; }; sleep 0.2; done; }
"""
# Waits until the brokers of Machines have all earlier metadata, which they apply in order. A script can use it once.
SETTLE = """
dohle topic create settled
for n in 1 2 3; do eventually sh -c "dohle topic list -b 127.0.0.$n:9092 -F home1/admin.properties | grep settled"; done
"""


def java(class_path: str) -> str:
    """Sets $java, and gives `eventually` the time for a JVM to start on a busy machine."""
    return f"export CLASSPATH='{class_path}'; java='java -Xmx512m -XX:+UseSerialGC -XX:TieredStopAtLevel=1'; wait_seconds=240\n"


def with_local_kafka(block: str, machine: int) -> str:
    """Replaces Kafka's scripts, directories and user."""
    for old, new in (("/opt/kafka/bin/kafka-storage.sh", "$java kafka.tools.StorageTool"),
                     ("/opt/kafka/bin/connect-distributed.sh", "$java org.apache.kafka.connect.cli.ConnectDistributed"),
                     ("/etc/kafka/", f"$work/etc{machine}/"), ("/var/lib/kafka", f"$work/kafka{machine}-data"),
                     ("-R kafka:", "-R $(id -u)"), ("-g kafka", "-g $(id -g)")):
        block = block.replace(old, new)
    return block


def filled_in(block: str, machine: int) -> str:
    """The block with the values that a reader enters: host names, the machine's number and the cluster id."""
    block = re.sub(r"kafka-(\d|\$n)\.example\.(com|net)", lambda host: f"127.0.{int(host[2] == 'net')}.{host[1]}", block)
    block = re.sub(r"^n=\d", f"n={machine}", block, flags=re.M).replace(r"s/example\.com/example.net/", r"s/127\.0\.0\./127.0.1./")
    return block.replace("://:", f"://127.0.0.{machine}:").replace("DNS:", "IP:").replace("CLUSTER_ID", '"$cluster_id"')


def on(block: str, *machines: int) -> str:
    """Runs the block on each of the machines. The script needs STAND_INS and `set -e`."""
    script = ""
    for n in machines:
        text = filled_in(block, n).replace("/etc/dohle/server.properties", f"$work/node{n}.properties").replace("/etc/dohle/", f"$work/etc{n}/")
        text = re.sub(r"/var/lib/(private/)?dohle", f"$work/node{n}-data", text).replace("~/", f"$work/home{n}/").replace("-g dohle", "-g $(id -g)")
        script += f"machine={n}; mkdir -p etc{n} home{n}\n{with_local_kafka(text, n)}\n[ $? = 0 ]; cd $work\n"
    return script


def with_settings(block: str, settings: Mapping[str, object]) -> str:
    """Adds settings to a block that writes those of node $n."""
    assert "\nnode.id=$n\n" in block
    settings = {"log.dirs": "node$n-data", "dohle.http.listener": "", **settings}
    return block.replace("node.id=", "".join(f"{name}={value}\n" for name, value in settings.items()) + "node.id=")


def with_free_ports(text: str) -> str:
    ports = {port: str(free_port()) for port in set(re.findall(r"(?<=:)\d?909\d\b", text))}
    return re.sub(r"(?<=:)\d?909\d\b", lambda match: ports[match[0]], text)


def run_script(script: str) -> str:
    """Runs it in a new directory, ends the nodes that it has started, and returns the output."""
    script = re.sub(r"(?<!echo )log\.dirs=", "dohle.http.listener=\nlog.dirs=", script)
    with tempfile.TemporaryDirectory() as directory, open(f"{directory}/output", "w+") as output:
        command = ["bash", "-ec", "trap 'kill -9 $(jobs -p); wait' EXIT\n" + STAND_INS + with_free_ports(script)]
        status = subprocess.call(command, cwd=directory, env=manual.ENVIRONMENT, stdout=output, stderr=output)
        text = Path(output.name).read_text()
    assert status == 0, "\n".join(dict.fromkeys(line for line in text.splitlines() if " info " not in line))[-12000:]
    return text


def shell_steps(page: str, heading: str | None = None) -> str:
    return "".join(manual.blocks(f"docs/{page}", "sh", heading))


class Machines:
    """The cluster of docs/cluster.md. Unless it is `secure`, it follows "Without security" in docs/reference/cluster.md."""

    def __init__(self, settings: Mapping[str, object], *, secure: bool) -> None:
        (self.install, self.secrets, self.certificates, self.settings, self.login, self.start, self.ready,
         self.try_out) = manual.blocks("docs/cluster.md", "sh")
        self.settings = with_settings(self.settings, settings)
        if not secure:
            self.settings = self.settings.partition("\n\n")[0].replace("SASL_SSL", "PLAINTEXT") + "\nEND\n"
            self.login = re.sub(r"^(security|ssl|sasl)\..*\n", "", self.login, flags=re.M)

    def issue_certificates(self, machines: Iterable[int]) -> str:
        return on(self.certificates.replace("1 2 3", " ".join(map(str, machines))), 1)

    def prepare(self, *machines: int) -> str:
        return on(self.install, *machines) + self.issue_certificates(machines) + on(self.settings + self.login, *machines)

    def set_up(self) -> str:
        """Leaves three running nodes, $cluster_id, and the record "jackdaw" in the topic "birds"."""
        # The broker that created the topic knows it at once. The others learn of it a little later.
        try_out = self.try_out.replace("birds", "birds -b kafka-1.example.com:9092 -F ~/admin.properties")
        return on(self.secrets, 1) + self.prepare(1, 2, 3) + on(self.start, 1, 2, 3) + on(self.ready, 1, 2, 3) + on(try_out, 1)

    def add_broker(self) -> str:
        return self.prepare(4) + on("".join(manual.blocks("docs/cluster/add-node.md", "sh", "Add a broker")), 4)
