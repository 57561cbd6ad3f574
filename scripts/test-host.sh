#!/usr/bin/env bash
# Builds the disk of the machines that the tests of `rookery deploy` boot: Debian with systemd, sshd and sudo, and no Node.
# Needs mmdebstrap, and root or sudo. DEBIAN_MIRROR names another mirror. A second run returns at once.
set -euo pipefail
cd "$(dirname "${BASH_SOURCE[0]}")/.."

image=node_modules/.cache/test-host/bookworm-2.tar
[ ! -e "$image" ] || exit 0
as_root() {
  if [ "$(id -u)" -eq 0 ]; then "$@"; else sudo --preserve-env "$@"; fi
}
disk="$(mktemp -d)"
trap 'as_root rm -rf --one-file-system "$disk"; rm -f "$image.$$"' EXIT
chmod 755 "$disk"

# In a mount namespace, so that no mount of mmdebstrap outlives it.
as_root env PATH="$PATH:/usr/sbin:/sbin" unshare --mount mmdebstrap --variant=minbase \
  --include=systemd,systemd-sysv,dbus,sudo,openssh-server,libatomic1 bookworm "$disk" ${DEBIAN_MIRROR:+"$DEBIAN_MIRROR"} >/dev/null
mkdir -p "$(dirname "$image")"
as_root tar -c -C "$disk" --numeric-owner --exclude=./{dev,var/cache/apt,var/lib/apt/lists,usr/share/{doc,man,locale}}/* . >"$image.$$"
mv "$image.$$" "$image"
