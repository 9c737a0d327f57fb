#!/bin/sh
# cleanroot.sh DIR makes the machine on which the install pages are tested: a minimal Debian with systemd, ssh, a container
# engine, and a user who may use sudo. The machines of the tests reach no mirror, so what the pages install from Debian is
# in apt's cache. It does nothing if DIR was made by this version of the script.
set -eu
root=$1
cmp -s "$0" "$root/cleanroot.sh" && exit
[ ! -e "$root" ] || { echo "$root is not a root made by this version of $0: remove it, or name another directory" >&2; exit 1; }
mkdir -p "$(dirname "$root")"
new=$(mktemp -d "$root.XXXXXX")
trap 'rm -rf --one-file-system "$new"' EXIT
chmod 755 "$new"
unshare --mount mmdebstrap --quiet --variant=apt --skip=cleanup/apt --dpkgopt=force-unsafe-io \
  --include=systemd-sysv,dbus,sudo,openssh-server,curl,man-db,bash-completion,podman,podman-docker,crun \
  --customize-hook='chroot "$1" sh -ec "
    apt-get clean
    apt-get update -qq
    apt-get install -qq --download-only --no-install-recommends prometheus
    useradd --create-home --shell /bin/bash ops
    echo \"ops ALL=(ALL) NOPASSWD: ALL\" >/etc/sudoers.d/ops
    runuser -u ops -- ssh-keygen -q -t ed25519 -N \"\" -f /home/ops/.ssh/id_ed25519
    cp -p /home/ops/.ssh/id_ed25519.pub /home/ops/.ssh/authorized_keys
    sed \"s/^/* /\" /etc/ssh/ssh_host_ed25519_key.pub >/etc/ssh/ssh_known_hosts
    rm -f /etc/hostname /etc/resolv.conf /etc/systemd/system/timers.target.wants/* /etc/systemd/system/*.wants/podman* /var/lib/man-db/auto-update
  "' bookworm "$new"
cp "$0" "$new/cleanroot.sh"
mv "$new" "$root"
