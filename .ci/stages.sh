# Stages of .ci/run, for bash. The times of all are printed at the end.

logs=$(mktemp -d)
declare -A running

# stage NAME COMMAND... runs a command.
stage() {
  local name=$1 start=$SECONDS status=0 result=ok
  shift
  echo "==== $name"
  "$@" || { status=$? result=FAILED; }
  printf '==== %-10s began at %4d s, took %4d s: %s\n' "$name" $start $((SECONDS - start)) $result | tee -a "$logs/times"
  return $status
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
  cat "$logs/times" || true
  for group in "${running[@]}"; do
    kill -- "-$group" 2>/dev/null || true
  done
  rm -r "$logs"
}
trap finish EXIT
