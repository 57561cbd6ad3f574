#!/usr/bin/env bash
# Builds the programs of test/apps into node_modules/.cache/apps. A program is built again when its folder changes.
# usage: scripts/build-apps.sh [name...]    needs javac, mvn, Go 1.21 or newer, pip, cc and librdkafka's headers
set -euo pipefail

root="$(cd "$(dirname "${BASH_SOURCE[0]}")/.." && pwd)"
cache="$root/node_modules/.cache/apps"
cd "$root/test/apps"
[ "$#" -gt 0 ] || set -- */
set -- "${@%/}"

build_java() {
  if ! cmp -s jars.txt "$target/jars/jars.txt"; then
    rm -rf "$target/jars"
    xargs "$root/scripts/maven-jars.sh" "$target/jars" <jars.txt
    cp jars.txt "$target/jars"
  fi
  find . -name '*.java' -exec javac -J-XX:TieredStopAtLevel=1 -proc:none -cp "$target/jars/*" -d "$target" {} +
}

for name in "$@"; do
  cd "$root/test/apps/$name"
  target="$cache/$name"
  checksum="$(cat ./* | cksum)"
  [ "$checksum" != "$(cat "$target/.complete" 2>/dev/null)" ] || continue
  echo "Building $name"
  mkdir -p "$target"
  rm -f "$target/.complete"
  case "$name" in
    franz-go | franz-go-groups | go-producers) CGO_ENABLED=0 go build -buildvcs=false -o "$target/main" . ;;
    librdkafka) cc -Wall -o "$target/main" main.c -lrdkafka ;;
    registry-node | testcontainers)
      cp package.json main.cjs "$target"
      npm install --prefix "$target" --ignore-scripts --no-audit --no-fund --loglevel=error
      ;;
    kafka-python | registry-python | confluent-kafka)
      python3 -m pip install --quiet --disable-pip-version-check --upgrade --target "$target" -r requirements.txt
      cp main.py "$target"
      ;;
    *) build_java ;;
  esac
  echo "$checksum" >"$target/.complete"
done
