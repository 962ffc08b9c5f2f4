#!/bin/sh
# Starts the client server (HTTP gateway): ./start-client.sh [PORT] [--config FILE]
root=$(cd "$(dirname "$0")" && pwd) || exit 1
node "$root/scripts/prepare-checkout.js" || exit 1
# Default to the configuration next to this script, regardless of the working directory.
export GOSSIP_RAFT_CONFIG="${GOSSIP_RAFT_CONFIG:-$root/cluster-configuration.json}"
exec node --initial-old-space-size=80 "$root/dist/main.js" client "$@"
