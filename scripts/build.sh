#!/bin/sh
# Builds the project and starts one server with its agent: scripts/build.sh NAME [FILE]
# NAME is a server in the configuration FILE (default: cluster-configuration.json). It runs in a
# container if Docker or Podman supports compose, otherwise as a process. Stop it with stop.sh.
#
#   RAFT_HTTP_PORT        HTTP port (default: 8081)
#   RAFT_WITHOUT_SETUP=1  skip setup.sh
set -eu
. "$(dirname "$0")/common.sh"
name=${1:?'missing server name; usage: scripts/build.sh NAME [FILE]'}
file=${2:-$root/cluster-configuration.json}
if [ ! -f "$file" ]; then
  echo "build.sh: $file does not exist; pass a configuration: scripts/build.sh $name FILE" >&2
  exit 2
fi
folder=$(cd "$(dirname "$file")" && pwd)
file=$(basename "$file")
[ -n "${RAFT_WITHOUT_SETUP:-}" ] || sh "$root/scripts/setup.sh"

if [ -n "$engine" ] && "$engine" compose version > /dev/null 2>&1; then
  RAFT_SERVER=$name RAFT_FOLDER=$folder RAFT_CONFIG=$file \
    "$engine" compose --project-name "gossip-raft-$name" --file "$root/scripts/compose.yaml" up --detach
else
  mkdir -p "$run"
  nohup node --initial-old-space-size=80 \
    "$root/dist/main.js" server "$name" --config "$folder/$file" --http "${RAFT_HTTP_PORT:-8081}" > "$run/$name.out" 2>&1 &
  echo $! > "$run/$name.pid"
fi
echo "Started $name with its HTTP API at http://127.0.0.1:${RAFT_HTTP_PORT:-8081}"
