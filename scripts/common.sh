# Definitions shared by the shell scripts, which can be run from any directory.
root=$(cd "$(dirname "$0")/.." && pwd)
# Directory for the configuration, data, logs and PID files of the servers that run.sh starts.
run=${RAFT_RUN_DIR:-$root/data/run}
image=gossip-raft

# The first working container engine. Empty if there is none or RAFT_WITHOUT_CONTAINERS is set.
engine=
for name in ${RAFT_ENGINE:-docker podman}; do
  if [ -z "${RAFT_WITHOUT_CONTAINERS:-}" ] && "$name" info > /dev/null 2>&1; then
    engine=$name
    break
  fi
done

# Prints the IDs of the server containers, including stopped ones.
containers() {
  [ -z "$engine" ] || "$engine" ps --all --quiet --filter "label=$image"
}

# Prints the recorded PIDs that still belong to servers. The system may have reused the others.
processes() {
  for file in "$run"/*.pid; do
    [ -f "$file" ] || continue
    pid=$(cat "$file")
    case $(ps -o args= -p "$pid" 2> /dev/null) in
      *"main.js server "*) echo "$pid" ;;
    esac
  done
}
