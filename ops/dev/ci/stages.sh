# Runs the stages of CI, and remembers each one's minutes and failures for the end. `.ci/run` reads this file.
stage_log=$(mktemp)
trap 'rm -f "$stage_log"' EXIT
stage_times=""
stage_failures=""
stage_unreached=""

# stage NAME COMMAND...: a program names what has failed in lines that begin with FAIL, and what it had no time for with NOT REACHED.
stage() {
  local name=$1 began=$SECONDS
  shift
  printf '\n== %s\n' "$name"
  "$@" 2>&1 | tee "$stage_log"
  local status=${PIPESTATUS[0]} took=$((SECONDS - began))
  stage_times+=$(printf '%3d:%02d  %s' $((took / 60)) $((took % 60)) "$name")$'\n'
  [[ $status -eq 0 ]] || stage_failures+="$name ended with status $status"$'\n'
  local line
  while IFS= read -r line; do
    [[ $status -eq 0 || $line != FAIL* ]] || stage_failures+="  $line"$'\n'
    [[ $line != "NOT REACHED"* ]] || stage_unreached+="$line"$'\n'
  done <"$stage_log"
}

# Fails if a stage has.
report() {
  printf '\n== minutes\n%s%3d:%02d  in all\n' "$stage_times" $((SECONDS / 60)) $((SECONDS % 60))
  printf '%s' "$stage_unreached"
  [[ -n $stage_failures ]] || return 0
  printf '\n== failed\n%s' "$stage_failures"
  return 1
}
