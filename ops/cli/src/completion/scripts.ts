/**
 * Generates the bash, zsh and fish scripts that `patina completion` prints. Each script embeds the full table of
 * completions, so that pressing Tab does not have to start Node. Every script has the same two functions:
 *
 * - `_patina_words KEY` looks up the table, and fails for an unknown key.
 * - `_patina_offer` walks the typed words to build the key. It tracks `at`, the command so far; `flag`, a flag that
 *   still needs its value; and `place`, the number of arguments so far.
 *
 *   typed                          key                       offers
 *   patina apps <Tab>              patina apps 0             subcommands, or choices for the first argument
 *   patina apps --<Tab>            patina apps -             flags
 *   patina status --output <Tab>   patina status --output    the flag's values
 *
 * Every command has a `-` key, so looking up "$at WORD -" also tests whether WORD is a subcommand.
 */
import type { Words } from "./words.ts";

export const SCRIPTS = { bash, zsh, fish } as const;

/**
 * The functions that bash and zsh share. `_patina_offer` takes the words typed after `patina`, and sets `offered` to
 * the completions for the last word.
 */
function sharedFunctions(words: Words): string {
  const cases = [...words].map(([key, offered]) => `    '${key}') offered='${offered.join(" ")}' ;;`);
  return `_patina_words() {
  case $1 in
${cases.join("\n")}
    *) offered=; return 1 ;;
  esac
}

_patina_offer() {
  local at=patina flag= place=0
  while [ $# -gt 1 ]; do
    if [ -n "$flag" ]; then flag=
    elif [[ $1 == -* ]]; then if [[ $1 != - ]] && _patina_words "$at $1"; then flag=$1; fi
    elif _patina_words "$at $1 -"; then at="$at $1"
    else place=$((place + 1))
    fi
    shift
  done
  if [ -n "$flag" ]; then _patina_words "$at $flag"
  elif [[ $1 == --*=* ]]; then _patina_words "$at \${1%%=*}"
  elif [[ $1 == -* ]]; then _patina_words "$at -"
  else _patina_words "$at $place"
  fi
}
`;
}

function bash(words: Words): string {
  return `${sharedFunctions(words)}
_patina() {
  # COMP_WORDS would split a URL at its colons.
  local line=\${COMP_LINE:0:COMP_POINT} typed offered
  read -ra typed <<< "$line"
  [[ $line == *' ' ]] && typed+=('')
  _patina_offer "\${typed[@]:1}"
  COMPREPLY=($(compgen -W "$offered" -- "$2"))
}
complete -o default -F _patina patina
`;
}

function zsh(words: Words): string {
  return `#compdef patina
${sharedFunctions(words)}
_patina() {
  local offered
  _patina_offer "\${(@)words[2,CURRENT]}"
  compset -P '--*='
  if [ -n "$offered" ]; then compadd -- \${=offered}; else _files; fi
}
# As a file in $fpath, this script is itself the function.
if [ "$funcstack[1]" = _patina ]; then _patina; else compdef _patina patina; fi
`;
}

function fish(words: Words): string {
  const cases = [...words].map(
    ([key, offered]) =>
      `    case '${key}'\n      ${offered.length > 0 ? `printf '%s\\n' ${offered.join(" ")}` : "true"}`,
  );
  return `function __patina_words
  switch $argv[1]
${cases.join("\n")}
    case '*'
      return 1
  end
end

function __patina_offer
  set -l at patina
  set -l flag
  set -l place 0
  set -l current (commandline -ct)
  for word in (commandline -opc)[2..-1]
    if test -n "$flag"
      set flag
    else if string match -q -- '-*' $word
      test "$word" != -; and __patina_words "$at $word" >/dev/null; and set flag $word
    else if __patina_words "$at $word -" >/dev/null
      set at "$at $word"
    else
      set place (math $place + 1)
    end
  end
  set -l offered
  if test -n "$flag"
    set offered (__patina_words "$at $flag")
  else if string match -q -- '--*=*' "$current"
    set flag (string split -m1 = -- $current)[1]
    set offered $flag=(__patina_words "$at $flag")
  else if string match -q -- '-*' "$current"
    set offered (__patina_words "$at -")
  else
    set offered (__patina_words "$at $place")
  end
  set -q offered[1]; and printf '%s\\n' $offered
end

complete -c patina -e
complete -c patina -n '__patina_offer >/dev/null' -f -a '(__patina_offer)'
`;
}
