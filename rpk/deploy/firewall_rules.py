"""The commands that open ports in the firewall that a host runs. Pure."""

from collections.abc import Sequence


def advice(firewall: str, sources: Sequence[str], ports: str) -> str:
    """Return how to admit `sources` to `ports`, such as 9092,9644-9694. `firewall` is that of a `Server`."""
    if not firewall:
        return f"allow TCP port {ports} from {', '.join(sources)} in the network's firewall or security group"
    commands = [command for source in sources for command in _commands(firewall, source, ports)]
    if firewall == "firewalld":
        commands.append("firewall-cmd --reload")
    saving = "" if firewall in ("firewalld", "ufw") else ", and save the rules for the next boot"
    return f"open them, for example with {' && '.join(commands)}{saving}"


def _commands(firewall: str, source: str, ports: str) -> list[str]:
    tool, _, chain = firewall.partition(" ")
    six = "6" if ":" in source else ""
    with_colons = ports.replace("-", ":")
    if tool == "firewalld":
        return [
            f"firewall-cmd --permanent --add-rich-rule='rule family=ipv{six or 4} source address={source} "
            f"port port={span} protocol=tcp accept'"
            for span in ports.split(",")
        ]
    if tool == "ufw":
        return [f"ufw allow proto tcp from {source} to any port {with_colons}"]
    if tool == "iptables":
        return [f"ip{six}tables -I INPUT -p tcp -s {source} -m multiport --dports {with_colons} -j ACCEPT"]
    return [f"nft 'insert rule {chain} ip{six} saddr {source} tcp dport {{ {ports} }} accept'"]
