# Gates and stages of .ci/run, for bash. After a failed stage the others still run, and the script then exits with 1.

declare -A lanes chosen

# run_gate FUNCTION [STAGE...] runs the named stages of a function, or all of them.
run_gate() {
  local gate=$1 known name
  shift
  known=$(declare -f "$gate" | awk '$1 == "stage" { printf " %s", $2 }')
  for name in ${*:-$known}; do
    if [[ "$known " != *" $name "* ]]; then
      echo "the $gate gate has no stage $name; it has:$known" >&2
      exit 2
    fi
    chosen[$name]=1
  done
  logs=$(mktemp -d)
  trap finish EXIT
  trap 'exit 1' INT TERM
  "$gate"
}

# stage NAME COMMAND... runs a command if its stage is chosen.
stage() {
  [ -z "${chosen[$1]:-}" ] || measure "$@"
}

stop_if_failed() {
  [ ! -e "$logs/failed" ] || exit 1
}

# measure NAME COMMAND... runs a command, and records its time and result.
measure() {
  local name=$1 start=$SECONDS result=ok summary
  shift
  echo "==== $name"
  (TIMEFORMAT='%0U s in programs, %0S s in the kernel' && time "$@" 2>&1) > >(tee "$logs/$name.out") 2>"$logs/$name.cpu" || result=FAILED
  printf -v summary '==== %-11s began at %4d s, took %4d s (%s): %s' "$name" $start $((SECONDS - start)) "$(<"$logs/$name.cpu")" $result
  echo "$summary" | tee -a "$logs/times"
  [ $result = ok ] || echo "$name $summary" >>"$logs/failed"
}

# failures FILE prints the lines that name the tests and mutants that failed, or else the end of the output.
failures() {
  grep -E -m 20 -B 1 '^ +(SURVIVED|UNDECIDED)' "$1" ||
    grep -E -m 40 '^ *--- FAIL|^FAIL\s|^panic:|^fatal error:|^\s+(Test|Fuzz)\S+ \([0-9hms.]+\)$|\s(Error Trace|Error|Messages):\s' "$1" ||
    tail -n 15 "$1"
}

# lane FUNCTION runs the stages of a function in the background, as a process group.
lane() {
  set -m
  "$1" </dev/null >"$logs/$1.lane" 2>&1 &
  lanes[$1]=$!
  set +m
}

# await FUNCTION prints the output of those stages when they have ended.
await() {
  wait "${lanes[$1]}" || exit # they were killed
  unset "lanes[$1]"
  cat "$logs/$1.lane"
}

finish() {
  local status=$? group name summary
  for group in "${lanes[@]}"; do kill -- "-$group" 2>/dev/null; done
  echo "==== all stages: $SECONDS s"
  cat "$logs/times"
  if [ -e "$logs/failed" ]; then
    status=1
    while read -r name summary; do
      printf '\n%s\n' "$summary"
      failures "$logs/$name.out" | cut -c 1-300
    done <"$logs/failed"
  fi
  rm -r "$logs"
  exit $status
}
