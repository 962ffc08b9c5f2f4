#!/bin/sh
# Starts N servers in the background: scripts/run.sh [N]
# An existing cluster is resized to N and keeps its data. N defaults to its last size, or else 3.
# In containers when an engine answers and setup.sh has made the image, else as processes. Each has
# a door for people (HTTP, from 8081 on) and raft.db. RAFT_UNRELIABLE_RPC and
# RAFT_FORCE_MORE_REELECTION are handed on; RAFT_HTTP_PORT, RAFT_PORT and RAFT_RUN_DIR say where else
# the first doors and the data shall be, RAFT_WITHOUT_CONTAINERS=1 that processes are wanted.
set -eu
. "$(dirname "$0")/common.sh"
previous=$(grep -so '"port"' "$run/cluster-configuration.json" | grep -c .) || previous=3
count=${1:-$previous}
case $count in
  '' | 0* | *[!0-9]* | ???*)
    echo "run.sh: \"$count\" servers: expected a number from 1 to 99" >&2
    exit 2
    ;;
esac
if [ -n "$(containers)$(processes)" ]; then
  echo 'run.sh: servers are running already; end them with scripts/stop.sh' >&2
  exit 1
fi
main="$root/dist/main.js"
[ -f "$main" ] || (cd "$root" && npm run --silent build)

http=${RAFT_HTTP_PORT:-8081}
port=${RAFT_PORT:-50051}
mkdir -p "$run"
# An engine takes a relative path for the name of a volume.
run=$(cd "$run" && pwd)
nodes=
place=0
while [ "$place" -lt "$count" ]; do
  nodes="$nodes${nodes:+, }\"n$place\": {\"host\": \"localhost\", \"port\": $((port + place))}"
  place=$((place + 1))
done
echo "{\"dataDirectory\": \".\", \"nodes\": {$nodes}}" > "$run/cluster-configuration.json"

kind=processes
if [ -n "$engine" ] && "$engine" image inspect "$image" > /dev/null 2>&1; then
  kind="containers ($engine)"
fi

start() { # NAME PORT
  flags="--sqlite --http $2"
  if [ "$kind" = processes ]; then
    nohup node --enable-source-maps --initial-old-space-size=80 \
      "$main" server "$1" $flags --config "$run/cluster-configuration.json" > "$run/$1.out" 2>&1 &
    echo $! > "$run/$1.pid"
  else
    "$engine" run --detach --label "$image" --name "$image-$1" --network host --volume "$run:/data" \
      --env RAFT_UNRELIABLE_RPC --env RAFT_FORCE_MORE_REELECTION \
      "$image" server "$1" $flags --config /data/cluster-configuration.json > /dev/null
  fi
}

# Polls a URL for up to 60 s, in one process so that it does not slow down the starting servers.
poll='setTimeout(() => process.exit(1), 60_000);
const retry = () => setTimeout(poll, 100);
const poll = () => fetch(process.argv[1]).then(({ ok }) => (ok ? process.exit(0) : retry()), retry);
poll();'
await() { # NAME PORT PATH
  node -e "$poll" "http://127.0.0.1:$2/$3" && return
  echo "run.sh: $1 is not ready; its last words:" >&2
  if [ "$kind" = processes ]; then tail -n 2 "$run/$1.out" >&2
  else "$engine" logs --tail 2 "$image-$1" >&2; fi
  exit 1
}

place=0
while [ "$place" -lt "$count" ]; do
  start "n$place" $((http + place))
  place=$((place + 1))
done
place=0
while [ "$place" -lt "$count" ]; do
  await "n$place" $((http + place)) livez
  place=$((place + 1))
done

# The stored membership may differ from the file that was just written.
if [ "$kind" = processes ]; then
  members=$(node "$main" reconcile-local --config "$run/cluster-configuration.json")
else
  members=$("$engine" run --rm --network host --volume "$run:/data" \
    "$image" reconcile-local --config /data/cluster-configuration.json)
fi

place=0
echo "$count servers run as $kind, with their data and logs in $run"
[ "$members" = "$count" ] ||
  echo "The cluster has $members members: the others are not managed by this script."
while [ "$place" -lt "$count" ]; do
  await "n$place" $((http + place)) readyz
  echo "n$place  http://127.0.0.1:$((http + place))"
  place=$((place + 1))
done
echo 'End them with scripts/stop.sh'
