#!/usr/bin/env bash
# Downloads Apache Kafka's published tests, lists them in tests.txt, and compiles test/upstream/adapter against them.
# usage: scripts/kafka-tests.sh VERSION    prints the adapter's directory; a second run returns at once
set -euo pipefail

version="$1"
cd "$(dirname "${BASH_SOURCE[0]}")/.."
jars="$PWD/node_modules/.cache/kafka-tests-$version"
adapter="$jars/adapter-$(cat test/upstream/adapter/*.java | cksum | cut -d' ' -f1)"
quick=(-XX:TieredStopAtLevel=1 -XX:+UseSerialGC)

# Kafka 4.4.0 has not published the tests of its clients, so those come from 4.3.1.
case "$version" in
  4.4.0) suites=(kafka_2.13 kafka-server kafka-tools) fixtures=(test test-fixtures) ;;
  4.3.1) suites=(kafka-clients-integration-tests) fixtures=(test) ;;
  *) echo "kafka-tests.sh: version $version: expected 4.4.0 or 4.3.1" >&2 && exit 2 ;;
esac

if [ ! -f "$jars/.complete" ]; then
  echo "Downloading the tests of Apache Kafka $version (once)" >&2
  artifacts=({kafka_2.13,kafka-tools,kafka-streams,kafka-test-common-runtime}:"$version" "kafka_2.13:$version:test")
  artifacts+=("${suites[@]/%/:$version:test}")
  for kind in "${fixtures[@]}"; do artifacts+=(kafka-{clients,server,server-common}:"$version:$kind"); done
  # Maven refuses an artifact that is named twice.
  mapfile -t artifacts < <(printf '%s\n' "${artifacts[@]}" | awk '!seen[$0]++')
  scripts/maven-jars.sh "$jars" "${artifacts[@]/#/org.apache.kafka:}" org.mockito:mockito-core:5.20.0 \
    org.bouncycastle:bcpkix-jdk18on:1.84 org.apache.logging.log4j:{log4j-slf4j-impl,log4j-core}:2.24.3 >&2
  touch "$jars/.complete"
fi

if [ ! -f "$adapter/.complete" ]; then
  rm -rf "$adapter"
  mkdir -p "$adapter/META-INF/services"
  echo adapter.Hooks >"$adapter/META-INF/services/org.junit.jupiter.api.extension.Extension"
  javac "${quick[@]/#/-J}" -proc:none -cp "$jars/*" -d "$adapter" test/upstream/adapter/*.java >&2
  cd "$jars"
  java "${quick[@]}" -cp "$adapter:*" adapter.Catalog "${suites[@]/%/-$version-test.jar}" >"$adapter/tests.txt"
  java "${quick[@]}" -cp "$adapter:*" adapter.Patcher "$adapter" >&2
  touch "$adapter/.complete"
fi
echo "$adapter"
