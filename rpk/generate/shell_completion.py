"""`rpk generate shell-completion`."""

from typing import Annotated

from typer import Argument

from rpk.config.run import current
from rpk.out.errors import UsageError

EXAMPLES = (
    ("source <(rpk generate shell-completion bash)", "in ~/.bashrc"),
    ("rpk generate shell-completion zsh > ~/.zfunc/_rpk", "for zsh, in a directory of fpath"),
    ("rpk generate shell-completion fish > ~/.config/fish/completions/rpk.fish", "for fish"),
)
OUTPUT = {"code": "string"}

_BASH = r"""# rpk completion for bash

# Splits the line up to the cursor and removes its quoting, without expanding anything. Sets words,
# quote (the one still open) and kept (the part of the last word before $1, the text that bash replaces).
_rpk_split() {
    local line="${COMP_LINE:0:COMP_POINT}" at char word="" begun="" escaped=""
    for ((at = 0; ; at++)); do
        ((at == ${#line} - ${#1})) && kept="$word"
        ((at < ${#line})) || break
        char="${line:at:1}"
        if [[ -n "$escaped" ]]; then
            [[ "$quote" == '"' && '"$`\' != *"$char"* ]] && word+='\'
            word+="$char" escaped=""
        elif [[ "$char" == '\' && "$quote" != "'" ]]; then
            escaped=yes begun=yes
        elif [[ "$char" == "$quote" ]]; then
            quote=""
        elif [[ -z "$quote" && "$char" == [\"\'] ]]; then
            quote="$char" begun=yes
        elif [[ -z "$quote" && "$char" == [[:blank:]] ]]; then
            [[ -n "$begun" ]] && words+=("$word")
            word="" begun=""
        else
            word+="$char" begun=yes
        fi
    done
    words+=("$word")
}

# Adds $1 to COMPREPLY, quoted for its place in the line: bash inserts a reply as it is.
_rpk_reply() {
    local at char reply="" special=' !"#$&'\''()*;<>?[\]^`{|}~'
    if [[ "$1" != *[![:alnum:]_.=-]* ]]; then
        COMPREPLY+=("$1")
        return
    fi
    for ((at = 0; at < ${#1}; at++)); do
        char="${1:at:1}"
        case "$quote$char" in
            "''" | '"!') reply+="$quote\\$char$quote" ;;
            '""' | '"$' | '"`' | '"\') reply+="\\$char" ;;
            *)
                [[ -z "$quote" && "$special" == *"$char"* ]] && reply+='\'
                reply+="$char"
                ;;
        esac
    done
    # readline takes a quote at either end of a reply for the one that opens or closes the word.
    [[ -n "$quote" && "$reply" == "$quote"* ]] && reply="$quote$reply"
    [[ -n "$quote" && "$reply" == *"$quote" ]] && reply+="$quote"
    COMPREPLY+=("$reply")
}

_rpk() {
    local line quote="" kept=""
    local -a words=()
    _rpk_split "$2"
    COMPREPLY=()
    while IFS= read -r line; do
        line="${line%%$'\t'*}"
        _rpk_reply "${line#"$kept"}"
    done < <("${words[0]}" __complete -- "${words[@]:1}" 2>/dev/null)
    if [[ ${#COMPREPLY[@]} -eq 1 && "${COMPREPLY[0]}" == *= ]]; then
        compopt -o nospace
    fi
}
complete -o default -F _rpk rpk
"""

_ZSH = r"""#compdef rpk
# rpk completion for zsh
_rpk() {
    local -a candidates settings
    local line name
    # rpk wants the words without their quoting; zsh quotes what it inserts.
    local current="$QIPREFIX$PREFIX$compstate[quote]"
    while IFS= read -r line; do
        name="${${${line%%$'\t'*}//\\/\\\\}//:/\\:}"
        if [[ "$name" == *= ]]; then
            settings+=("$name:${line#*$'\t'}")
        else
            candidates+=("$name:${line#*$'\t'}")
        fi
    done < <("${words[1]}" __complete -- "${(@Q)words[2,CURRENT-1]}" "${(Q)current}" 2>/dev/null)
    (( ${#settings} )) && _describe -t settings setting settings -S ''
    (( ${#candidates} )) && _describe -t candidates rpk candidates
    (( ${#settings} + ${#candidates} )) || _files
}
if [ "$funcstack[1]" = "_rpk" ]; then
    _rpk "$@"
else
    compdef _rpk rpk
fi
"""

_FISH = r"""# rpk completion for fish
function __rpk_complete
    # rpk wants the words without their quoting; fish quotes what it inserts.
    set -l current (commandline -ot)
    set -l tokens (commandline -opc) "$current"
    set -l found ($tokens[1] __complete -- $tokens[2..-1] 2>/dev/null)
    if test (count $found) -eq 0
        __fish_complete_path (commandline -ct)
    else
        printf '%s\n' $found
    end
end
complete -c rpk -f -a '(__rpk_complete)'
"""

SHELLS = {"bash": _BASH, "zsh": _ZSH, "fish": _FISH}


def command(
    shell: Annotated[str, Argument(metavar="SHELL", help="bash, zsh or fish.")] = "bash",
) -> None:
    """Print a script that completes commands, flags, settings, and live topic, group and profile names.

    Names are fetched from the cluster at most once a minute and for at most 300 ms; completion never waits longer and
    never prints an error. Names are quoted; those with control characters or a leading dash are not offered.
    """
    code = SHELLS.get(shell)
    if code is None:
        raise UsageError(f"no completion for {shell!r}", hint=f"use one of {', '.join(SHELLS)}")
    run = current()
    if run.out.structured:
        run.out.document({"code": code})
    else:
        run.out.raw(code)
