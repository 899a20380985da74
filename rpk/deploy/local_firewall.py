"""Reads the firewall of the host that runs the command. No connection can test it: they all use loopback."""

import re
from collections.abc import Collection

RULES = """exec 2>/dev/null
# On Debian, firewalld depends on the Python library of nftables, but not on nft.
nft list ruleset || /usr/bin/python3 -I -c 'import nftables; print(nftables.Nftables().cmd("list ruleset")[1])'
grep -qs . /proc/net/ip_tables_names && iptables -S; true"""
"""Prints the rules, which include those of firewalld and ufw."""
_NFT_INPUT = re.compile(r"hook input\b.*?^\s*}\s*$", re.DOTALL | re.MULTILINE)
_NFT_CLOSES = re.compile(r"policy drop|^\s*(counter( packets \d+ bytes \d+)? )?(drop|reject)\b", re.MULTILINE)
_IPTABLES_CLOSES = re.compile(r"^-P INPUT DROP|^-A INPUT -j (DROP|REJECT)", re.MULTILINE)
_PORTS = re.compile(r"(?<!udp )(?:--dports?|\bdport) (\{[^}]*\}|[\d,:-]+)(.*)")


def closed_ports(rules: str, ports: Collection[int]) -> set[int]:
    """Return the TCP ports that `rules` close to every other machine, as far as port numbers tell."""
    is_closed = any(map(_NFT_CLOSES.search, _NFT_INPUT.findall(rules))) or _IPTABLES_CLOSES.search(rules)
    verdicts: dict[bool, set[int]] = {True: set(), False: set()}
    for line in rules.splitlines():
        if "-p udp" in line or not (match := _PORTS.search(line)):
            continue
        is_denied = bool(re.search(r"\b(drop|reject)\b", match[2], re.IGNORECASE))
        for first, last in re.findall(r"(\d+)(?:[-:](\d+))?", match[1]):
            verdicts[is_denied].update(port for port in ports if int(first) <= port <= int(last or first))
    return (set(ports) if is_closed else verdicts[True]) - verdicts[False]
