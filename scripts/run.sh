#!/bin/sh
# Starts N servers in the background: scripts/run.sh [N]
# An existing cluster is resized to N and keeps its data. N defaults to its last size, or else 3.
# The first 31 servers vote, and any others are non-voters.
# The servers run in containers if setup.sh has built the image, otherwise as processes. Each one
# serves HTTP and writes raft.db. RAFT_UNRELIABLE_RPC and RAFT_FORCE_MORE_REELECTION are passed on.
#
#   RAFT_HTTP_PORT             HTTP port of the first server (default: 8081)
#   RAFT_PORT                  gRPC port of the first server (default: 50051)
#   RAFT_RUN_DIR               directory for data and logs (default: data/run)
#   RAFT_WITHOUT_CONTAINERS=1  always use processes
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
  echo 'run.sh: servers are already running; stop them with scripts/stop.sh' >&2
  exit 1
fi
main="$root/dist/main.js"
[ -f "$main" ] || (cd "$root" && npm run --silent build)

http=${RAFT_HTTP_PORT:-8081}
port=${RAFT_PORT:-50051}
mkdir -p "$run"
# A container engine would treat a relative path as a volume name.
run=$(cd "$run" && pwd)
nodes=
index=0
while [ "$index" -lt "$count" ]; do
  [ "$index" -lt 31 ] && role= || role=', "voter": false'
  nodes="$nodes${nodes:+, }\"n$index\": {\"host\": \"localhost\", \"port\": $((port + index))$role}"
  index=$((index + 1))
done
echo "{\"dataDirectory\": \".\", \"nodes\": {$nodes}}" > "$run/cluster-configuration.json"

kind=processes
if [ -n "$engine" ] && "$engine" image inspect "$image" > /dev/null 2>&1; then
  kind="containers ($engine)"
  # Run as the owner of the data, which is root if an older image wrote it. A container looks the
  # owner up, because a rootless engine maps user IDs.
  owner='const stats = [".", ...fs.readdirSync(".")].map(name => fs.lstatSync(name));
const { uid, gid } = stats.find(stat => stat.uid === 0) ?? stats[0];
uid + ":" + gid'
  user=$("$engine" run --rm --network none --user 0:0 --volume "$run:/data" --workdir /data \
    --entrypoint node "$image" -p "$owner")
fi

start() { # NAME PORT
  flags="--sqlite --http $2"
  if [ "$kind" = processes ]; then
    nohup node --initial-old-space-size=80 \
      "$main" server "$1" $flags --config "$run/cluster-configuration.json" > "$run/$1.out" 2>&1 &
    echo $! > "$run/$1.pid"
  else
    "$engine" run --detach --label "$image" --name "$image-$1" --network host --volume "$run:/data" \
      --user "$user" --env RAFT_UNRELIABLE_RPC --env RAFT_FORCE_MORE_REELECTION \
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
  echo "run.sh: $1 is not ready; its last output:" >&2
  if [ "$kind" = processes ]; then tail -n 2 "$run/$1.out" >&2
  else "$engine" logs --tail 2 "$image-$1" >&2; fi
  exit 1
}

index=0
while [ "$index" -lt "$count" ]; do
  start "n$index" $((http + index))
  index=$((index + 1))
done
index=0
while [ "$index" -lt "$count" ]; do
  await "n$index" $((http + index)) livez
  index=$((index + 1))
done

# The stored membership may differ from the file that was just written.
if [ "$kind" = processes ]; then
  members=$(node "$main" reconcile-local --config "$run/cluster-configuration.json")
else
  members=$("$engine" run --rm --user "$user" --network host --volume "$run:/data" \
    "$image" reconcile-local --config /data/cluster-configuration.json)
fi

index=0
echo "$count servers run as $kind, with their data and logs in $run"
[ "$members" = "$count" ] ||
  echo "The cluster has $members members: the others are not managed by this script."
while [ "$index" -lt "$count" ]; do
  await "n$index" $((http + index)) readyz
  echo "n$index  http://127.0.0.1:$((http + index))"
  index=$((index + 1))
done
echo 'Stop them with scripts/stop.sh'
