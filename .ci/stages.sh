# Stages of .ci/run, for bash. The times of all, and the tests that failed, are printed at the end.

logs=$(mktemp -d)
declare -A running

# stage NAME COMMAND... runs a command.
stage() {
  local name=$1 start=$SECONDS status=0 result=ok
  shift
  echo "==== $name"
  (TIMEFORMAT='%0U s in programs, %0S s in the kernel' && time "$@" 2>&1) > >(tee "$logs/$name.out") 2>"$logs/$name.cpu" || { status=$? result=FAILED; }
  [ $status = 0 ] || failures "$logs/$name.out" >>"$logs/failures"
  printf '==== %-11s began at %4d s, took %4d s (%s): %s\n' "$name" $start $((SECONDS - start)) "$(<"$logs/$name.cpu")" $result | tee -a "$logs/times"
  return $status
}

# failures FILE prints the lines of `go test` that name the tests that failed or did not end.
failures() {
  grep -E -m 12 '^ *--- FAIL|^FAIL\s|^panic:|^fatal error:|^\s+(Test|Fuzz)\S+ \([0-9hms.]+\)$|Error Trace:' "$1" || true
}

# begin NAME COMMAND... runs a stage in the background, as a process group.
begin() {
  set -m
  stage "$@" </dev/null >"$logs/$1.log" 2>&1 &
  running[$1]=$!
  set +m
}

# await NAME prints the output of such a stage when it has ended, and fails if it failed.
await() {
  local status=0
  wait "${running[$1]}" || status=$?
  unset "running[$1]"
  cat "$logs/$1.log"
  return $status
}

finish() {
  echo "==== all stages: $SECONDS s"
  cat "$logs/times" "$logs/failures" 2>/dev/null || true
  for group in "${running[@]}"; do
    kill -- "-$group" 2>/dev/null || true
  done
  rm -r "$logs"
}
trap finish EXIT
