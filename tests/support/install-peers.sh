#!/usr/bin/env bash
# Installs what tests talk to, where this user may: curl, kcat, ShellCheck, the shells that completion is made for, a browser, and a Kerberos KDC. Tests of
# what is missing are skipped, and fail in CI. Arguments are further packages of Debian, `seaweedfs` or `minio`.
set -u
export DEBIAN_FRONTEND=noninteractive
cache="${RPK_TEST_CACHE:-${XDG_CACHE_HOME:-$HOME/.cache}/rpk-tests}"
from_conda_forge() {
    local prefix="$cache/$1" package=$2 program=$3
    command -v "$program" >/dev/null || [ -x "$prefix/bin/$program" ] ||
        micromamba create -y -p "$prefix" -c conda-forge "$package" >/dev/null 2>&1 ||
        echo "$package could not be installed" >&2
}
missing=()
for peer in curl kcat zsh fish chromium shellcheck; do
    command -v "$peer" >/dev/null || missing+=("$peer")
done
for package; do
    case $package in
    seaweedfs) from_conda_forge seaweedfs seaweedfs weed ;;
    minio) from_conda_forge minio minio-server minio ;;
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
tools="$cache/prometheus"
if ! command -v promtool >/dev/null && [ ! -x "$tools/usr/bin/promtool" ]; then
    mkdir -p "$tools"
    { (cd "$tools" && apt-get -qq download prometheus) && dpkg-deb -x "$tools"/prometheus_*.deb "$tools"; } >/dev/null 2>&1 ||
        echo "promtool could not be fetched" >&2
    rm -f "$tools"/*.deb
fi
exit 0
