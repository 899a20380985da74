# shellcheck shell=sh
# Prints the state of the data directory. Each line is KEY=VALUE.
: "${data?}" "${secret:?}" "${fstab:?}" "${user:?}"
# shellcheck disable=SC2012  # only compared with known names
ls -A "$data" 2>/dev/null | head -n 100 | sed 's/^/entry=/'
cat "$data"/cluster_members* >/dev/null 2>&1 && echo member=yes
cat "$data"/cluster_members* 2>/dev/null | grep -ao '"cluster":"[0-9a-f]*"' | cut -d '"' -f 4 | sed 's/^/cluster=/'
cat "$data"/cluster_members* "$data"/shards/*/cluster_members* 2>/dev/null | grep -ao '"node":[0-9]*' | sed 's/.*:/node=/'
awk '{ print "secret=" $0 }' "$secret" 2>/dev/null
findmnt --fstab --tab-file "$fstab" --list --noheadings --output TARGET 2>/dev/null | while read -r target; do
    case "$(readlink -m "$data")/" in "${target%/}"/*) mountpoint -q "$target" || echo "unmounted=$target" ;; esac
done
at=$(readlink -m "$data"); while [ ! -e "$at" ]; do at=$(dirname "$at"); done
{ [ -d "$at" ] && [ -w "$at" ]; } || echo "unwritable=$at"
echo "free=$(df -Pk "$at" | awk 'END { print $4 }')"
for at in "${data%/}" "$(readlink -m "$data")"; do
    while [ "$at" != "${at%/*}" ] && at=${at%/*}; do
        [ -n "$(find -H "$at/" -maxdepth 0 ! -perm -o=x 2>/dev/null)" ] || continue
        # An existing user may be the directory's owner, or be in its group or ACL.
        if getent passwd "$user" >/dev/null; then
            setpriv --reuid "$user" --regid "$(id -g "$user")" --clear-groups test -x "$at/" 2>/dev/null
            [ $? = 1 ] || continue
        fi
        echo "closed=$at"
    done
done
true
