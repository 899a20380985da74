# shellcheck shell=sh
# Deletes the installed programs that it recognizes, and warns of what it leaves. It can be repeated.
: "${program:?}" "${launcher:?}" "${packaged:?}" "${link:?}" "${directory:?}" "${copy:?}" "${units:?}"
warn() { echo "warning: $*" >&2; }
is_ours() { [ -f "$1" ] && [ ! -L "$1" ] && head -c 200 "$1" | grep -aq '^# rpk '; }
is_in_use() {
    # shellcheck disable=SC2013  # these paths have no spaces
    for process in $(grep -lsaF "$1/" /proc/[0-9]*/cmdline); do
        # shellcheck disable=SC3013  # every sh has -ef
        [ "${process%/cmdline}/root$1" -ef "$1" ] && return
    done
    return 1
}
for unit in "$units"/*.wants/*; do
    grep -s '^Exec' "$unit" | grep -qF -e "$program" -e "$packaged" -e "$directory/" || continue
    warn "the programs were kept, because ${unit##*/} runs them; disable it, and run the command again"
    exit 0
done
case $(readlink "$link") in
"$program" | "$launcher") if is_ours "$(readlink "$link")" || [ ! -e "$link" ]; then rm -f "$link"; fi ;;
esac
for path in "$program" "$launcher" "$copy"; do
    for file in "$path" "$path.new" "$path.next" "$path.next.new" "$path.former"; do
        ! is_ours "$file" || rm -f "$file" || exit
    done
done
for parent in "${copy%/*}" "$directory"; do
    for tree in "$parent"/*; do
        { [ -e "$tree/.done" ] && [ ! -L "$tree" ]; } || continue
        # Renamed first, so that an interrupted deletion leaves nothing that looks complete or foreign.
        is_in_use "$tree" || mv "$tree" "$parent/.new.${tree##*/}" || exit
    done
    rm -rf --one-file-system "$parent"/.new.* "$parent/.lock" || exit
    rmdir "${launcher%/*}" "$parent" 2>/dev/null
done
for path in "$directory"/*; do
    if [ -e "$path/.done" ] && [ ! -L "$path" ]; then warn "a process still runs from $path; delete it afterwards"
    elif [ -e "$path" ]; then warn "$path was kept, because rpk does not recognize it"; fi
done
! is_ours "$packaged" || warn "$packaged belongs to the Debian package; remove it with apt-get remove rpk"
