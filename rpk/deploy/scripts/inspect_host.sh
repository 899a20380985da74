# shellcheck shell=sh
# Prints the state of a host. Each line is KEY=VALUE; a key that is repeated has a list of values.
: "${names?}" "${own?}" "${tools:?}" "${program:?}" "${packaged:?}" "${launcher:?}" "${directory:?}"
: "${unit:?}" "${unit_head:?}" "${packaged_units:?}" "${config:?}" "${first_properties:?}"
: "${unfinished:?}" "${removed:?}" "${first_start:?}" "${first_variables:?}"
echo "machine=$(uname -m)"
echo "time=$(date +%s)"
[ -e "$unfinished" ] && echo "unfinished=$(cat "$unfinished")"
[ -e "$removed" ] && echo removed=yes
[ -d /run/systemd/system ] && echo systemd=yes
used=$(sed -n 's/^ExecStart=\(.*\) redpanda start .*/\1/p' "$unit" 2>/dev/null)
[ -e "$unit" ] && echo "service=$used"
for path in "$program" "$packaged" "$launcher" "$used"; do
    [ -f "$path" ] || continue
    head -c 200 "$path" | grep -aq '^# rpk ' && kind=ours || kind=other
    echo "program=$kind $(sha256sum <"$path" | cut -c1-64) $path"
done
echo "state=$(systemctl is-active redpanda 2>/dev/null)"
pid=$(systemctl show --property MainPID --value redpanda 2>/dev/null)
command -v systemd-socket-activate >/dev/null && echo holds_ports=yes
echo "runs=$(tr '\0' '\n' 2>/dev/null <"/proc/$pid/cmdline" | head -n 1)"
echo "free=$(df -Pk /opt | awk 'END { print $4 }')"
for name in $names; do
    found=$(getent ahosts "$name") && echo "peer=$name ${found%% *}" || echo "unknown=$name"
done
for tool in $tools; do command -v "$tool" >/dev/null || echo "missing=$tool"; done
echo "libc=$(getconf GNU_LIBC_VERSION 2>/dev/null)"
awk '$1 == "MemTotal:" { print "memory=" $2 }' /proc/meminfo
for path in $packaged_units; do [ -e "$path" ] && echo "foreign_unit=$path"; done
[ -e "$unit" ] && ! grep -qF "$unit_head" "$unit" && echo "foreign_unit=$unit"
for path in "$directory" "${program%/*}" "${config%/*}" "${unit%/*}"; do
    at=$path; while [ ! -e "$at" ]; do at=$(dirname "$at"); done
    { [ -d "$at" ] && [ -w "$at" ]; } || echo "read_only=$path"
    findmnt --noheadings --output OPTIONS --target "$at" 2>/dev/null | tail -n 1 | grep -qw noexec && echo "noexec=$path"
done
command -v firewall-cmd >/dev/null && systemctl --quiet is-active firewalld && echo firewall=firewalld
grep -qs '^ENABLED=yes' /etc/ufw/ufw.conf && echo firewall=ufw
grep -qs . /proc/net/ip_tables_names && iptables -S INPUT 2>/dev/null | grep -qE 'DROP|REJECT' && echo firewall=iptables
nft list chains 2>/dev/null | awk '$1 == "table" { table = $2 " " $3 } $1 == "chain" { chain = $2 }
    /type filter hook input/ { print "firewall=" (chain == "INPUT" ? "iptables" : "nftables " table " " chain) }'
getent ahosts "$own" | awk '$2 == "STREAM" { print "resolved=" $1 }'
ip -o address show 2>/dev/null | awk '{ sub("/.*", "", $4); print "ip=" $4 }'
device=$({ ip route show default; ip -6 route show default; } 2>/dev/null | sed -n '1s/.* \(dev [^ ]*\).*/\1/p')
# shellcheck disable=SC2086  # two words or none
ip -o address show $device scope global 2>/dev/null | awk '{ sub("/.*", "", $4); print "main_ip=" $4 }'
echo "cpus=$(nproc)"
echo "cores=$(cat /sys/devices/system/cpu/cpu*/topology/thread_siblings_list 2>/dev/null | sort -u | wc -l)"
awk '{ print "config=" $0 }' "$config" 2>/dev/null
awk '{ print "first_properties=" $0 }' "$first_properties" 2>/dev/null
grep -E "^($first_variables)=" "$first_start" 2>/dev/null
true
