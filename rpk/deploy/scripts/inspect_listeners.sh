# shellcheck shell=sh
# Prints each listening TCP socket with its process, and the local cluster that the process belongs to.
ss -Hltnp 2>/dev/null | while read -r _ _ _ endpoint _ users; do
    process=${users#*\"} holder=${users#*,pid=} cluster=
    # A broker of a local cluster runs in a subdirectory of the cluster's directory.
    at=/proc/${holder%%,*}/cwd
    [ -e "$at/../cluster.json" ] && [ -e "$at/broker.log" ] && cluster=$(readlink -f "$at/..")
    printf 'listener=%s\t%s\t%s\n' "$endpoint" "${process%%\"*}" "$cluster"
done
