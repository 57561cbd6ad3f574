#!/usr/bin/env bash
# Installs the programs that the tests run Rookery against, on Debian or Ubuntu. A second run returns at once.
# usage: scripts/install-peers.sh [--long]    --long adds those of `npm run test:long`. Needs micromamba.
set -euo pipefail
cd "$(dirname "${BASH_SOURCE[0]}")/.."

as_root() {
  if [ "$(id -u)" -eq 0 ]; then "$@"; else sudo "$@"; fi
}

# Debian keeps ip, nft and mkfs in sbin.
PATH="$PATH:/usr/sbin:/sbin"
packages=()
for need in kcat chromium:'chromium fonts-liberation' nginx prometheus protoc:protobuf-compiler zsh fish openssl ip:iproute2 \
  nft:nftables prlimit:util-linux mkfs.ext4:e2fsprogs nc:netcat-openbsd javac:default-jdk-headless mvn:maven \
  shellcheck go:golang-go cc:'gcc libc6-dev' ssh:openssh-client mmdebstrap:'mmdebstrap gpg debian-archive-keyring'; do
  command -v "${need%%:*}" >/dev/null || read -ra packages <<<"${packages[*]} ${need#*:}"
done
[ -f /usr/include/google/protobuf/empty.proto ] || packages+=(libprotobuf-dev)
[ -f /usr/include/librdkafka/rdkafka.h ] || packages+=(librdkafka-dev)
[ "${1:-}" != --long ] || command -v c++ >/dev/null || packages+=(g++)
[ "${1:-}" != --long ] || pkg-config --exists fuse3 2>/dev/null || packages+=(libfuse3-dev pkg-config)
[ "${1:-}" != --long ] || compgen -G '/usr/lib/postgresql/*/bin/initdb' >/dev/null || packages+=(postgresql)
python3 -m pip --version >/dev/null 2>&1 || packages+=(python3-pip)
if [ "${#packages[@]}" -gt 0 ]; then
  as_root apt-get update -qq
  as_root env DEBIAN_FRONTEND=noninteractive apt-get install -y -qq --no-install-recommends "${packages[@]}" >/dev/null
fi

scripts/kafka-jars.sh
scripts/kafka-jars.sh 3.9.1 # the last Kafka with ZooKeeper
[ "${1:-}" != --long ] || scripts/kafka-tests.sh 4.4.0 >/dev/null
[ "${1:-}" != --long ] || scripts/kafka-tests.sh 4.3.1 >/dev/null
scripts/seaweedfs.sh
scripts/helm.sh
scripts/test-host.sh
if [ "${1:-}" = --long ]; then scripts/build-apps.sh; else xargs scripts/build-apps.sh <test/apps/gate.txt; fi
