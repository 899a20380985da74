#!/bin/sh
# rpk @VERSION@ for Linux on @MACHINE@, including its own Python. This script is followed by an archive: the first run
# unpacks it, and later runs reuse it. The directory is RPK_UNPACK_DIR, or else the first usable one of /opt/rpk,
# ~/.local/share/rpk and /var/tmp/rpk-UID.
me=$(readlink -f "$0") version=@VERSION@ size=@SIZE@ found='' place=''

fail() {
    echo "error: rpk cannot be unpacked: $1" >&2
    echo "hint: $2" >&2
    exit 1
}

places() {
    [ -n "$RPK_UNPACK_DIR" ] && echo "$RPK_UNPACK_DIR" && return
    echo /opt/rpk
    [ -n "$HOME" ] && echo "${XDG_DATA_HOME:-$HOME/.local/share}/rpk"
    echo "/var/tmp/rpk-$(id -u)"
}

# Trust a directory only if no other user could have created it; /opt belongs to root.
is_ours() { [ ! -L "$1" ] && [ -O "$1" ] || [ "$1" = /opt/rpk ] || [ "$1" = "$RPK_UNPACK_DIR" ]; }

# Check that programs can run in the directory, which fails on a noexec mount.
is_usable() {
    (umask 022 && mkdir -p "$1") 2>/dev/null && is_ours "$1" && [ -w "$1" ] || return 1
    (printf '#!/bin/sh\n' >"$1/.try.$$" && chmod 700 "$1/.try.$$") 2>/dev/null
    "$1/.try.$$" 2>/dev/null
    set -- "$1" $?
    rm -f "$1/.try.$$"
    return "$2"
}

# Deletes versions that are older than a day and that no process runs from.
clean() {
    for old in "$1"/*/.done; do
        old=${old%/.done}
        [ "$old" != "$1/$version" ] && [ -n "$(find "$old/.done" -mtime +0 2>/dev/null)" ] || continue
        ls -l /proc/[0-9]*/exe 2>/dev/null | grep -qF "$old/" || rm -rf "$old"
    done
}

# Explains a Python that does not start on this host. The shell would only say "not found".
check_host() {
    "$1" -I -S -c '' </dev/null >/dev/null 2>&1 && return
    if [ "$(uname -m)" != @MACHINE@ ]; then
        echo "error: this rpk is built for @MACHINE@, and this host is $(uname -m)"
        echo "hint: run make dist on a host with that architecture"
    elif ! getconf GNU_LIBC_VERSION >/dev/null 2>&1; then
        echo "error: rpk needs glibc @GLIBC@ or later, and this host has another C library, such as musl"
        echo "hint: use a distribution or a container image with glibc, such as Debian, Ubuntu or RHEL"
    else
        return 0
    fi
    return 1
}

unpack() {
    umask 022
    for program in flock tar gzip; do
        command -v "$program" >/dev/null || fail "$program is not installed" "install util-linux (for flock), tar and gzip"
    done
    exec 9>"$1/.lock"
    flock 9
    [ -e "$1/$version/.done" ] && return
    [ "$(wc -c <"$me")" -eq "$size" ] || fail "$me is not complete" "copy the file again"
    new=$1/.new.$$
    rm -rf "$1/$version" "$1"/.new.*
    if (
        mkdir "$new" || exit
        { tail -n +@LINE@ "$me" | gzip -dc || : >"$new.damaged"; } | tar -x --no-same-owner -C "$new" || exit
        [ ! -e "$new.damaged" ] || exit
        check_host "$new/bin/python" >&8 || exit 99
        # Sync before renaming, so that after a power failure the directory is either complete or absent.
        : >"$new/.done" && { sync -f "$new" || sync; } && mv "$new" "$1/$version"
    ) 8>&2 2>/dev/null; then
        clean "$1"
        return
    elif [ $? -eq 99 ]; then
        rm -rf "$new"
        exit 1
    fi
    free=$(df -Pk "$1" | awk 'END { print $4 }')
    rm -rf "$1"/.new.*
    [ "$free" -lt 20000 ] && fail "$1 is full" "free @ROOM@ MB, or name another directory in RPK_UNPACK_DIR"
    fail "$me is damaged, or $1 cannot be written" "copy the file again, or name another directory in RPK_UNPACK_DIR"
}

IFS='
'
for place in $(places); do
    [ -e "$place/$version/.done" ] && is_ours "$place" && found=$place && break
done
if [ -z "$found" ]; then
    for place in $(places); do
        is_usable "$place" && found=$place && break
    done
    [ -n "$found" ] || fail "no directory for it can be written and run from" "name one in RPK_UNPACK_DIR"
    (unpack "$found") || exit 1
fi
unset IFS
if [ -z "$SSL_CERT_FILE" ]; then
    for file in /etc/ssl/certs/ca-certificates.crt /etc/pki/tls/certs/ca-bundle.crt /etc/ssl/ca-bundle.pem /etc/ssl/cert.pem; do
        [ -r "$file" ] && export SSL_CERT_FILE="$file" && break
    done
fi
export RPK_FILE="$me"
exec "$found/$version/bin/python" -I -m rpk.cli.main "$@"
exit 1
