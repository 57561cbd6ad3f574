/**
 * Completion scripts. They know no commands: each passes the typed words to `rookery completion --complete`, so a saved script
 * stays right after an upgrade. The response has one candidate a line, with an optional tab and description.
 */

/** The line that tells the shell to complete file names itself. */
export const filesMarker = '<files>'

// bash splits words at `:` and `=`. The script splits the line again, and removes from each candidate the part before the colon.
const bash = `# Completion of rookery for bash: eval "$(rookery completion bash)"
_rookery() {
  local line=\${COMP_LINE:0:COMP_POINT} word description prefix=
  local -a words
  read -ra words <<< "$line"
  [[ $line == *[[:space:]] ]] && words+=('')
  local current=\${words[\${#words[@]}-1]#--*=}
  [[ $COMP_WORDBREAKS == *:* ]] && prefix=\${current%"\${current##*:}"}
  COMPREPLY=()
  while IFS=$'\\t' read -r word description; do
    if [[ $word == '${filesMarker}' ]]; then compopt -o default 2> /dev/null
    elif [[ -n $word ]]; then COMPREPLY+=("\${word#"$prefix"}")
    fi
  done <<< "$(printf '%s\\n' "\${words[@]:1}" | rookery completion --complete 2> /dev/null)"
}
complete -F _rookery rookery
`

const zsh = `#compdef rookery
# Completion of rookery for zsh: source <(rookery completion zsh), or a file _rookery in a directory of $fpath
_rookery() {
  local tab=$'\\t'
  local -a offered
  offered=(\${(f)"$(printf '%s\\n' "\${(@)words[2,CURRENT]}" | rookery completion --complete 2> /dev/null)"})
  [[ \${words[CURRENT]} == --*=* ]] && compset -P 1 '*='
  if [[ \${offered[1]} == '${filesMarker}' ]]; then _files
  elif [[ \${offered[1]} == *$tab* ]]; then
    offered=("\${(@)offered/$tab/:}")
    _describe rookery offered
  else compadd -- $offered
  fi
}
compdef _rookery rookery
`

const fish = `# Completion of rookery for fish: rookery completion fish | source
function __rookery
  set -l current (commandline -ct)
  set -l prefix (string match -r -- '^--[^=]*=' "$current")
  set -l offered (printf '%s\\n' (commandline -opc)[2..] "$current" | rookery completion --complete 2> /dev/null)
  if test "$offered" = '${filesMarker}'
    set offered (__fish_complete_path (string replace -r -- '^--[^=]*=' '' "$current"))
  end
  string join -- \\n "$prefix"$offered
end
complete -c rookery -f -a '(__rookery)'
`

export const scripts = { bash, zsh, fish } as const
