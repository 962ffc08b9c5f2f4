#!/bin/sh
# Deploys or upgrades a secured cluster on this machine: scripts/deploy_local.sh [COUNT]
# See --help and docs/operations/deployment.md.
set -eu
root=$(cd "$(dirname "$0")/.." && pwd)
[ -d "$root/node_modules" ] || (cd "$root" && npm ci)
exec node "$root/scripts/deploy/main.js" local "$@"
