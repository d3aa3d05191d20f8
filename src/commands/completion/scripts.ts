/**
 * The completion scripts for bash, zsh and fish. Like cobra's scripts, they call the program (`lockwarden complete`). Unlike cobra's, they
 * never `eval` the command line, so pressing Tab cannot run a command that is typed on it.
 */

const bash = `# bash completion for lockwarden. It needs no other package, such as bash-completion.

__lockwarden_complete() {
    local line=\${COMP_LINE:0:COMP_POINT} words=() kept=() word joined skip redirection out prefix typed reply i

    # Bash also splits words at = and :. Join them again, up to the cursor.
    for (( i = 0; i <= COMP_CWORD; i++ )); do
        joined=
        [[ $i -gt 0 && $line != [[:space:]]* ]] && joined=yes
        line=\${line#"\${line%%[![:space:]]*}"}
        word=\${COMP_WORDS[i]}
        [[ $i -eq $COMP_CWORD && $word == "$line"* ]] && word=$line
        line=\${line#"$word"}
        if [[ -n $joined ]]; then
            words[\${#words[@]}-1]+=$word
        else
            words+=("$word")
        fi
    done

    # Leave out redirections and their files.
    COMPREPLY=()
    skip=
    for word in "\${words[@]}"; do
        redirection=$skip
        skip=
        if [[ -z $redirection && $word =~ ^[0-9]*(\\&?\\>|\\<) ]]; then
            redirection=yes
            [[ $word == *[\\<\\>\\&\\|] ]] && skip=yes
        fi
        [[ -n $redirection ]] || kept+=("$word")
    done
    [[ -n $redirection ]] && return 0

    word=\${words[\${#words[@]}-1]}
    # If lockwarden is not installed, files are completed.
    out=$(lockwarden complete -- "\${kept[@]:1}" 2>/dev/null) || true

    # Values for --flag= come without that prefix, and bash replaces only the part in $2.
    prefix=
    [[ $word == -*=* ]] && prefix=\${word%%=*}=
    typed=\${word%"$2"}
    while IFS= read -r reply; do
        [[ -z $reply || $reply == :* ]] && continue
        reply=$prefix\${reply%%$'\\t'*}
        COMPREPLY+=("\${reply#"$typed"}")
    done <<< "$out"

    # Older versions of bash have no compopt, and offer files.
    [[ \${out##*:} != 4 ]] || compopt +o default 2>/dev/null || true
    return 0
}

# Without a candidate, bash completes files, unless compopt turns that off.
complete -o default -F __lockwarden_complete lockwarden
`;

const zsh = `#compdef lockwarden
# zsh completion for lockwarden.

_lockwarden() {
    local -a answer candidates
    local reply directive

    # Quotes are removed from the words. Nothing is evaluated.
    answer=("\${(@f)$(lockwarden complete -- "\${(@Q)words[2,CURRENT-1]}" "\${(Q)PREFIX}" 2>/dev/null)}")
    directive=$answer[-1]

    # Values for --flag= come without that prefix.
    if [[ $PREFIX == -*=* ]]; then
        IPREFIX+=\${PREFIX%%=*}=
        PREFIX=\${PREFIX#*=}
    fi
    for reply in "\${(@)answer[1,-2]}"; do
        # A colon separates value and description, so those in the value are quoted.
        candidates+=("\${\${reply%%$'\\t'*}//:/\\\\:}\${\${(M)reply%%$'\\t'*}/$'\\t'/:}")
    done
    (( $#candidates == 0 )) || _describe -V lockwarden candidates
    # If lockwarden is not installed, files are completed.
    [[ $directive == :4 ]] || _files
}

# This file is either autoloaded from fpath as a function, or sourced.
if [[ $funcstack[1] == _lockwarden ]]; then
    _lockwarden "$@"
else
    compdef _lockwarden lockwarden
fi
`;

const fish = `# fish completion for lockwarden.

function __lockwarden_complete
    set -l words (commandline -opc)
    set -l word (commandline -ct)
    set -q word[1]; or set word ''
    set -l answer (lockwarden complete -- $words[2..-1] "$word" 2>/dev/null)

    # Values for --flag= come without that prefix, and fish wants the whole word.
    set -l prefix ''
    string match -q -- '-*=*' "$word"; and set prefix (string replace -r -- '=.*' '=' "$word")
    for reply in $answer
        string match -q -- ':*' "$reply"; or printf '%s\\n' "$prefix$reply"
    end
    # If lockwarden is not installed, files are completed.
    test "$answer[-1]" = ':4'; and return
    for path in (__fish_complete_path (string replace -- "$prefix" '' "$word"))
        printf '%s\\n' "$prefix$path"
    end
end

complete -c lockwarden -f -a '(__lockwarden_complete)'
`;

export const completionScripts = { bash, zsh, fish };
