#!/usr/bin/env bash
# Installs what tests talk to, where this user may: curl, kcat, the shells that completion is made for, a browser, and a Kerberos KDC. Tests of
# what is missing are skipped, and fail in CI. Arguments are further packages of Debian, or `seaweedfs`.
set -u
export DEBIAN_FRONTEND=noninteractive
missing=()
s3_server=
for peer in curl kcat zsh fish chromium; do
    command -v "$peer" >/dev/null || missing+=("$peer")
done
for package; do
    case $package in
    seaweedfs) s3_server=1 ;;
    # Any installed version will do; the test runs a server of its own.
    postgresql) command -v initdb >/dev/null || compgen -G '/usr/lib/postgresql/*/bin/initdb' >/dev/null || missing+=(postgresql) ;;
    *) dpkg-query --show --showformat '${Status}' "$package" 2>/dev/null | grep -q " installed$" || missing+=("$package") ;;
    esac
done
[ -x /usr/sbin/krb5kdc ] || missing+=(krb5-kdc krb5-admin-server krb5-user libkrb5-dev)
if [ "${#missing[@]}" != 0 ] && [ "$(id -u)" = 0 ] && command -v apt-get >/dev/null; then
    { apt-get -qq -o DPkg::Lock::Timeout=120 update && apt-get -qq -o DPkg::Lock::Timeout=120 install -y "${missing[@]}"; } >/dev/null 2>&1 ||
        echo "${missing[*]} could not be installed" >&2
fi
# The extra `kerberos`. Unoptimized, it compiles much faster.
if command -v krb5-config >/dev/null && [ -x .venv/bin/python ] && ! .venv/bin/python -c "import gssapi" 2>/dev/null; then
    CFLAGS="-O0 -g0" .venv/bin/python -m pip install --quiet --disable-pip-version-check --constraint requirements.lock gssapi >/dev/null 2>&1 ||
        echo "gssapi could not be installed" >&2
fi
# promtool alone: Debian's package would run a server.
tools="${RPK_TEST_CACHE:-${XDG_CACHE_HOME:-$HOME/.cache}/rpk-tests}/prometheus"
if ! command -v promtool >/dev/null && [ ! -x "$tools/usr/bin/promtool" ]; then
    mkdir -p "$tools"
    { (cd "$tools" && apt-get -qq download prometheus) && dpkg-deb -x "$tools"/prometheus_*.deb "$tools"; } >/dev/null 2>&1 ||
        echo "promtool could not be fetched" >&2
    rm -f "$tools"/*.deb
fi
# An S3 server, for `make soak` only: it is large.
server="${RPK_TEST_CACHE:-${XDG_CACHE_HOME:-$HOME/.cache}/rpk-tests}/seaweedfs"
if [ -n "$s3_server" ] && ! command -v weed >/dev/null && [ ! -x "$server/bin/weed" ]; then
    { command -v micromamba && micromamba create -y -p "$server" -c conda-forge seaweedfs; } >/dev/null 2>&1 ||
        echo "SeaweedFS could not be installed" >&2
fi
exit 0
