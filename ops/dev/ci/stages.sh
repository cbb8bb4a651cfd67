# Runs the stages of CI, and remembers each one's minutes and failures for the end. `.ci/run` reads this file.
logs=$(mktemp -d)
stage_log=$logs/stage
trap 'rm -rf "$logs"' EXIT
stage_times=""
stage_failures=""
passed=0 failed=0 skipped=0

# stage NAME COMMAND...: a program names what has failed in lines that begin with FAIL.
stage() {
  local name=$1 began=${waiting_since:-$SECONDS}
  shift
  printf '\n== %s\n' "$name"
  "$@" 2>&1 | tee "$stage_log"
  local status=${PIPESTATUS[0]} took=$((SECONDS - began))
  stage_times+=$(printf '%3d:%02d  %s' $((took / 60)) $((took % 60)) "$name")$'\n'
  [[ $status -eq 0 ]] || stage_failures+="$name ended with status $status"$'\n'
  local line
  while IFS= read -r line; do
    [[ $status -eq 0 || $line != FAIL* ]] || stage_failures+="  $line"$'\n'
    if [[ $line =~ ^([0-9]+)\ passed,\ ([0-9]+)\ failed,\ ([0-9]+)\ skipped$ ]]; then
      ((passed += BASH_REMATCH[1], failed += BASH_REMATCH[2], skipped += BASH_REMATCH[3]))
    fi
  done <"$stage_log"
}

# start_background NAME NICENESS COMMAND...: runs a command beside the next stages, at a lower priority. Linux may share the
# processors among sessions first, so the command gets a session of its own with that priority.
start_background() {
  local name=$1 lowered=(nice -n "$2")
  # shellcheck disable=SC2016
  if [[ -w /proc/self/autogroup ]] && command -v setsid >/dev/null; then
    lowered=(setsid --wait sh -c 'echo "$0" >/proc/self/autogroup; exec "$@"' "$2" "${lowered[@]}")
  fi
  shift 2
  "${lowered[@]}" "$@" >"$logs/$name.log" 2>&1 &
  echo $! >"$logs/$name.pid"
}

# finish_background NAME: waits for that command, and reports it as a stage whose time is that of the wait.
finish_background() {
  local waiting_since=$SECONDS
  wait "$(<"$logs/$1.pid")"
  stage "$1" replay_background $? "$logs/$1.log"
}

replay_background() {
  cat "$2"
  return "$1"
}

# Fails if a stage has.
report() {
  printf '\n== minutes\n%s%3d:%02d  in all\n' "$stage_times" $((SECONDS / 60)) $((SECONDS % 60))
  [[ -z $stage_failures ]] || printf '\n== failed\n%s' "$stage_failures"
  ((passed + failed + skipped == 0)) || printf '\n%d passed, %d failed, %d skipped\n' "$passed" "$failed" "$skipped"
  [[ -z $stage_failures ]]
}
