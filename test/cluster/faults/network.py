"""Network namespaces with nftables rules that drop packets between the nodes."""
from namespaces import CLIENTS, Namespaces, address

__all__ = ["CLIENTS", "Network", "address"]


class Network(Namespaces):
    def __init__(self):
        super().__init__()
        self.filtered = set()

    def drop(self, host, sources, ports=()):
        """Drops the packets that `host` receives from `sources`; with `ports`, only those sent to these ports."""
        rule = f"ip saddr {{ {', '.join(map(address, sources))} }}"
        if ports:
            rule += f" tcp dport {{ {', '.join(map(str, ports))} }}"
        self.firewall(host, f"{rule} drop")
        self.filtered.add(host)

    def heal(self):
        while self.filtered:
            self.remove_firewall(self.filtered.pop())
