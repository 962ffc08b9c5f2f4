#!/bin/sh
# Stops the servers started by run.sh or build.sh, and keeps their data.
set -eu
. "$(dirname "$0")/common.sh"
ids=$(containers)
if [ -n "$ids" ]; then
  "$engine" stop --time 20 $ids > /dev/null
  "$engine" rm $ids > /dev/null
fi
pids=$(processes)
[ -z "$pids" ] || kill $pids
while [ -n "$(processes)" ]; do sleep 0.1; done
rm -f "$run"/*.pid
[ -n "$ids$pids" ] && echo 'All servers have stopped.' || echo 'No server was running.'
