#!/bin/sh
# Chooses the Python of every make target. It is a shell script because the host may have no Python, or only 3.6.
#
#   python.sh environment   make sure that .venv runs a supported Python
#   python.sh print         print the interpreter for a target that does not install into .venv
#
# Both run in the root of the clone, and read the variables PYTHON and VENV.
# shellcheck disable=SC2086  # make splits the path of the environment at spaces too
set -eu

# The oldest version that rpk runs on, and the newest for which every dependency has a wheel.
OLDEST=14 NEWEST=14
# The oldest py-rattler that is tested, and the oldest Python for which it has a wheel.
RATTLER=0.25 OLDEST_FOR_RATTLER=8
VENV=${VENV:-.venv} OWN=.rpk-python
PROBE='
import glob, sys, sysconfig
try:
    import ensurepip, venv
except ImportError:
    ensurepip = glob.glob("%s/pip-*.whl" % sysconfig.get_config_var("WHEEL_PKG_DIR"))
is_ordinary = sys.version_info[3] == "final" and sys.implementation.name == "cpython" and "t" not in sys.abiflags
print(sys.version_info[1], int(bool(ensurepip)), int(is_ordinary))'

say() { echo "$*" >&2; }

fail() {
    say "error: $1"
    say "hint: $2"
    exit 2
}

# Sets minor, has_pip and is_ordinary for an interpreter. Fails unless it runs, and is a Python 3.
probe() {
    facts=$("$1" -c "$PROBE" 2>/dev/null </dev/null) || return 1
    read -r minor has_pip is_ordinary <<END
$(printf '%s\n' "$facts" | tail -n 1)
END
    case $minor$has_pip$is_ordinary in '' | *[!0-9]*) return 1 ;; esac
}

is_new_enough() { probe "$1" && [ "$minor" -ge $OLDEST ]; }
# A prerelease, a free-threaded build or a newer version may be usable, although it is not supported.
is_usable() { is_new_enough "$1" && [ "$has_pip" = 1 ]; }
is_supported() { is_usable "$1" && [ "$minor" -le $NEWEST ] && [ "$is_ordinary" = 1 ]; }
runs_rattler() { probe "$1" && [ "$minor" -ge $OLDEST_FOR_RATTLER ] && [ "$has_pip" = 1 ]; }

# Prints every program of this name on the PATH, except in .venv: a version manager's shim may hide one that works.
on_path() (
    IFS=:
    set -f
    for directory in $PATH; do
        # shellcheck disable=SC3013  # every sh has -ef
        [ ! -x "$directory/$1" ] || [ "$directory" -ef $VENV/bin ] || echo "$directory/$1"
    done
)

# Environments contain their own path, so each records the clone in which it was completed.
was_made_here() {
    # shellcheck disable=SC3013
    [ -e "$1/.clone" ] && read -r clone <"$1/.clone" && [ "$clone" -ef . ]
}

# Prints python3, then the versioned names from the newest to the oldest.
candidates() {
    on_path python3 | head -n 1
    version=$NEWEST
    while [ $version -ge $OLDEST_FOR_RATTLER ]; do
        on_path python3.$version
        version=$((version - 1))
    done
    on_path python3 | tail -n +2
    ! was_made_here $OWN || echo "$PWD/$OWN/bin/python3"
}

# Prints the first candidate that passes a test.
first() {
    candidates | while IFS= read -r candidate; do
        if "$1" "$candidate"; then echo "$candidate" && break; fi
    done | grep .
}

has() { command -v "$1" >/dev/null; }

# Prints the next step for a host on which no supported Python could be found or installed.
advice() {
    if has dnf; then
        echo "sudo dnf install python3.$NEWEST"
    elif has apt-get && ! first runs_rattler >/dev/null; then
        echo "sudo apt-get update && sudo apt-get install python3-venv"
    elif has apt-get && package=$(apt-cache pkgnames python3.$NEWEST | grep -xF python3.$NEWEST-venv); then
        echo "sudo apt-get install $package"
    elif has zypper; then
        echo "sudo zypper install python3$NEWEST"
    elif has brew; then
        echo "brew install python@3.$NEWEST"
    else
        echo "install Python 3.$NEWEST, and pass its path to make in PYTHON="
    fi
}

# Installs conda-forge's Python into the clone, with py-rattler under an older Python.
install_own() (
    older=$(first runs_rattler) || exit 1
    say "No Python 3.$NEWEST with its venv module was found;"
    say "installing conda-forge's Python 3.$NEWEST into $OWN."
    # In the clone, because /tmp may be mounted noexec.
    scratch=build/python-download
    trap 'rm -rf $scratch' EXIT
    trap 'exit 130' INT TERM
    locked=$(sed -n 's/^py-rattler==\([^ ]*\).*/\1/p' requirements.lock)
    if ! output=$("$older" -m venv --clear $scratch 2>&1); then # captured, because Ctrl-C gives a traceback
        say "$output"
        exit 1
    fi
    PIP_USER=0 $scratch/bin/python -m pip install --quiet --disable-pip-version-check --no-compile --only-binary :all: \
            "py-rattler>=$RATTLER,<=$locked" &&
        $scratch/bin/python -m tools.conda_forge "$PWD/$OWN" "python 3.$NEWEST.*" "$PWD/$scratch/cache" &&
        $OWN/bin/python3 -c "$PROBE" >/dev/null && pwd >$OWN/.clone && exit
    say "That failed. It needs access to PyPI and conda-forge, and a clone whose path is short and has no quotes."
    exit 1
) >&2

is_musl() { ! getconf GNU_LIBC_VERSION >/dev/null 2>&1 && ls /lib/ld-musl-* >/dev/null 2>&1; }

# Prints the interpreter for a new environment or, with `print`, for a build. Installs one if the host has none.
choose() {
    if [ -n "${PYTHON:-}" ]; then
        probe "$PYTHON" || fail "PYTHON=$PYTHON does not run, or is not a Python 3" "omit PYTHON, so that make chooses one"
        [ "$minor" -ge $OLDEST ] ||
            fail "PYTHON=$PYTHON is Python 3.$minor, and 3.$OLDEST or later is needed" "omit PYTHON, so that make chooses one"
        [ "$has_pip" = 1 ] || [ "$1" = print ] ||
            fail "PYTHON=$PYTHON has no venv module" "on Debian and Ubuntu: sudo apt-get install python3.$minor-venv"
        echo "$PYTHON"
    elif [ "$1" = print ] && is_new_enough python3; then
        echo python3 # a wheel is for the host's Python, which need not be that of .venv
    elif [ "$1" = print ] && is_new_enough $VENV/bin/python; then
        echo $VENV/bin/python
    elif first is_supported; then
        :
    elif ! is_musl && install_own; then
        echo "$PWD/$OWN/bin/python3"
    elif first is_usable; then
        say "warning: this Python is not supported, so the installation may fail"
    elif is_musl; then
        fail "rpk needs glibc 2.28 or later, and this host has musl" "use a host or a container with glibc, such as Debian"
    else
        fail "no Python 3.$NEWEST with its venv module was found or installed" "$(advice)"
    fi
}

# Sets `obsolete` to the reason for which .venv must be replaced. It stays empty if .venv can be kept.
inspect_environment() {
    obsolete=''
    if [ ! -e $VENV/bin/python ]; then
        obsolete="its Python no longer exists"
        return
    fi
    if [ -e $VENV/.clone ] && [ ! -L $VENV ] && ! was_made_here $VENV; then
        obsolete="the clone was moved or copied"
        return
    fi
    probe $VENV/bin/python || fail "$VENV/bin/python does not run" "run it to see why, or delete the environment with make clean"
    present=$minor
    created=$(sed -n 's/^version[a-z_]* *= *3\.\([0-9]*\).*/\1/p' $VENV/pyvenv.cfg 2>/dev/null | head -n 1)
    if [ "$present" -lt $OLDEST ]; then
        obsolete="its Python 3.$present is too old"
    elif [ "${created:-$present}" != "$present" ]; then
        obsolete="its Python has changed from 3.$created to 3.$present"
    elif [ -n "${PYTHON:-}" ] && probe "$PYTHON" && [ "$minor" != "$present" ]; then
        if [ "$present" -gt $NEWEST ] && [ ! -e $VENV/bin/rpk ]; then
            obsolete="its Python 3.$present is not supported"
        elif [ "${MAKELEVEL:-1}" -le 1 ]; then
            say "note: $VENV keeps its Python 3.$present; PYTHON takes effect after make clean"
        fi
    fi
}

environment() {
    inspect_environment
    [ -n "$obsolete" ] || return 0
    # Only a virtual environment of this clone is emptied. Another directory may get one added.
    clear=''
    if [ -e $VENV/pyvenv.cfg ] && [ ! -L $VENV ]; then
        clear=--clear
    elif [ -e $VENV/pyvenv.cfg ] || [ -e $VENV/bin/python ]; then
        fail "$VENV cannot be used, because $obsolete" "it is a link or no virtual environment, so move it away yourself"
    fi
    python=$(choose environment)
    [ -z "$clear" ] || say "Replacing $VENV, because $obsolete."
    "$python" -m venv --without-pip $clear $VENV
    pwd >$VENV/.clone
}

case ${1:-} in
environment) environment ;;
print) choose print ;;
*) fail "the first argument is missing or unknown" "pass environment or print" ;;
esac
