#!/bin/bash
# boot.sh CLEANROOT DIR HOSTNAME [OPTION...] boots a copy of the clean root, whose changes are in memory. It runs in
# namespaces of its own, so its mounts and processes end with it, and systemd sees only the machine's control group.
set -eu
clean=$1 dir=$2 name=$3
shift 3
mount -t cgroup2 cgroup2 /sys/fs/cgroup
mount -t tmpfs tmpfs /run
mount -t tmpfs tmpfs "$dir"
cd "$dir"
mkdir changes work root
mount -t overlay overlay -o "lowerdir=$clean,upperdir=changes,workdir=work" root

# A machine has no controllers, keyring or sysctls of its own to give to containers.
cat >root/etc/containers/containers.conf <<END
[containers]
cgroups = "disabled"
keyring = false
default_sysctls = []
default_ulimits = ["nofile=$(ulimit -Hn):$(ulimit -Hn)", "nproc=4096:4096"]
END
touch root/etc/containers/nodocker

exec systemd-nspawn --quiet --boot --directory=root --machine="$name" --register=no --keep-unit --link-journal=no \
  --resolv-conf=off --console=passive --tmpfs=/var/lib/containers \
  --rlimit="NOFILE=1024:$(ulimit -Hn)" "$@"
