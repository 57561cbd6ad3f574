#!/usr/bin/env bash
# Installs the servers and clients that `npm run bench -- jobs` compares Rookery with, into node_modules/.cache/rivals.
# usage: scripts/install-rivals.sh    NATS needs Go, and Redis and RabbitMQ need micromamba. One that fails is left out.
set -euo pipefail

target="$(cd "$(dirname "${BASH_SOURCE[0]}")/.." && pwd)/node_modules/.cache/rivals"
mkdir -p "$target"
cd "$target"
missing=()

[ -x bin/nats-server ] || GOBIN="$target/bin" go install github.com/nats-io/nats-server/v2@v2.15.3 || missing+=(nats-server)
for package in redis-server=8.8.0 rabbitmq-server=4.2.5; do
  name="${package%=*}"
  [ -x "$name/bin/$name" ] ||
    micromamba create --yes --quiet --prefix "$target/$name" --channel conda-forge "$package" || missing+=("$name")
done
npm install --prefix "$target" --save-exact --ignore-scripts --no-audit --no-fund \
  @nats-io/transport-node@3.5.0 @nats-io/jetstream@3.4.0 ioredis@6.2.0 bullmq@6.9.0 amqplib@2.4.4

if [ "${#missing[@]}" -gt 0 ]; then
  echo "Not installed: ${missing[*]}" >&2
  exit 1
fi
