#!/usr/bin/env bash
# Installs Helm from conda-forge into node_modules/.cache/helm, for the tests of docker/chart.
# usage: scripts/helm.sh    needs micromamba
set -euo pipefail

target="$(cd "$(dirname "${BASH_SOURCE[0]}")/.." && pwd)/node_modules/.cache/helm"
[ ! -x "$target/bin/helm" ] || exit 0
command -v micromamba >/dev/null || { echo 'micromamba is missing: see https://mamba.readthedocs.io' >&2; exit 1; }
micromamba create --yes --quiet --prefix "$target" --channel conda-forge kubernetes-helm
