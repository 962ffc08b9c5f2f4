#!/bin/sh
# Deploys or upgrades a secured cluster over ssh: scripts/deploy_remote.sh HOST...
# See --help and docs/operations/deployment.md.
set -eu
root=$(cd "$(dirname "$0")/.." && pwd)
[ -d "$root/node_modules" ] || (cd "$root" && npm ci)
exec node "$root/scripts/deploy/main.js" remote "$@"
