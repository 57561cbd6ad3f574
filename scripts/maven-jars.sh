#!/usr/bin/env bash
# Copies artifacts from Maven Central into one folder, with their runtime dependencies.
# usage: scripts/maven-jars.sh FOLDER GROUP:ARTIFACT:VERSION[:CLASSIFIER]...
set -euo pipefail

target="$1"
shift
project="$(mktemp -d)"
trap 'rm -rf "$project"' EXIT

dependencies=''
for coordinates in "$@"; do
  IFS=: read -r group artifact version classifier <<<"$coordinates"
  dependencies+="<dependency><groupId>$group</groupId><artifactId>$artifact</artifactId><version>$version</version>"
  dependencies+="${classifier:+<classifier>$classifier</classifier>}</dependency>"
done

cat >"$project/pom.xml" <<POM
<project xmlns="http://maven.apache.org/POM/4.0.0">
  <modelVersion>4.0.0</modelVersion>
  <groupId>rookery</groupId>
  <artifactId>jars</artifactId>
  <version>1</version>
  <dependencies>$dependencies</dependencies>
</project>
POM

mkdir -p "$target"
# Maven runs for seconds, so the optimizing compiler would only double its processor time.
MAVEN_OPTS="-XX:TieredStopAtLevel=1 ${MAVEN_OPTS:-}" mvn --batch-mode --quiet --file "$project/pom.xml" \
  org.apache.maven.plugins:maven-dependency-plugin:3.6.1:copy-dependencies \
  -DincludeScope=runtime -DoutputDirectory="$target"
