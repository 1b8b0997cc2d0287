"""A network namespace for each node, joined by a bridge, with nftables rules that drop packets between them.

The calling process moves into a new namespace as well, so the host's network is neither changed nor reachable.
Download everything first. The namespaces have no names and disappear with their processes.
"""
import ctypes
import os
import subprocess

from dohle import Skip

CLONE_NEWNET = 0x40000000
CLIENTS = 254  # The host number of this process and its children.


def address(host):
    return f"10.77.0.{host}"


def run(command, script):
    subprocess.run(command, input=script, text=True, check=True)


class Network:
    def __init__(self):
        if ctypes.CDLL(None, use_errno=True).unshare(CLONE_NEWNET) != 0:
            raise Skip(f"creating a network namespace needs root: {os.strerror(ctypes.get_errno())}")
        run(["ip", "-batch", "-"], "link set lo up\nlink add name hub address 02:00:00:00:00:fe type bridge\n"
            f"address add {address(CLIENTS)}/24 dev hub\nlink set hub up\n")
        self.holders, self.filtered = {}, set()

    def add(self, host):
        """Creates the namespace of a node and returns its address."""
        holder = subprocess.Popen(["unshare", "--net", "sh", "-c", "echo; exec cat"], stdin=subprocess.PIPE, stdout=subprocess.PIPE)
        holder.stdout.readline()
        self.holders[host] = holder
        run(["ip", "-batch", "-"], f"link add name node{host} type veth peer name eth0 netns {holder.pid}\nlink set node{host} master hub up\n")
        run([*self.enter(host), "ip", "-batch", "-"], f"link set lo up\naddress add {address(host)}/24 dev eth0\nlink set eth0 up\n")
        return address(host)

    def enter(self, host):
        """The command prefix that runs a program on a node."""
        return ["nsenter", f"--net=/proc/{self.holders[host].pid}/ns/net"]

    def drop(self, host, sources, ports=()):
        """Drops the packets that `host` receives from `sources`; with `ports`, only those sent to these ports."""
        rule = f"ip saddr {{ {', '.join(map(address, sources))} }}"
        if ports:
            rule += f" tcp dport {{ {', '.join(map(str, ports))} }}"
        run([*self.enter(host), "nft", "-f", "-"],
            f"table ip faults {{\nchain input {{\ntype filter hook input priority 0\n{rule} drop\n}}\n}}\n")
        self.filtered.add(host)

    def heal(self):
        while self.filtered:
            run([*self.enter(self.filtered.pop()), "nft", "-f", "-"], "delete table ip faults\n")
