# shellcheck shell=sh
# Prints the real path of the data directory, and the mount table.
printf 'real=%s\n' "$(readlink -m "${data?}")"
sed 's/^/mount=/' /proc/self/mountinfo || exit
