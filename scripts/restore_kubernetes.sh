#!/bin/sh
# Creates the cluster of kubernetes.yaml from a backup: scripts/restore_kubernetes.sh FILE
# The Secret must exist, and the volumes must be absent or empty. See docs/operations/backup-and-restore.md.
set -eu
manifest=$(dirname "$0")/kubernetes.yaml
fail() {
  echo "restore_kubernetes.sh: $1" >&2
  exit 1
}
[ $# = 1 ] && [ -f "$1" ] || fail 'expected a backup file; usage: restore_kubernetes.sh FILE'
backup=$1
replicas=$(sed -n 's/^  replicas: \([0-9]*\).*/\1/p' "$manifest")
[ -n "$replicas" ] || fail "$manifest has no line \"  replicas: COUNT\""
kubectl get secret/gossip-raft > /dev/null
existing=$(kubectl get statefulset/gossip-raft --ignore-not-found --output name)
[ -z "$existing" ] || fail 'the StatefulSet gossip-raft exists; nothing was changed. Delete it and its volume claims first'

# The pods first run without a server, so that no empty cluster forms. They have the manifest's
# image, user, volumes and placement.
trap 'fail "no server was started; fix the cause, delete the StatefulSet and its volume claims, and try again"' EXIT
sed 's/^  replicas: .*/  replicas: 0/' "$manifest" | kubectl apply --filename -
kubectl patch statefulset/gossip-raft --patch "
spec:
  replicas: $replicas
  persistentVolumeClaimRetentionPolicy: { whenDeleted: Retain }
  template:
    spec:
      terminationGracePeriodSeconds: 1
      containers:
        - name: server
          command: [node, -e, 'setInterval(() => {}, 1e9)']
          args: null
          startupProbe: null
          livenessProbe: null
          readinessProbe: null"
kubectl rollout status statefulset/gossip-raft --timeout 10m
for pod in $(seq -f gossip-raft-%g 0 $((replicas - 1))); do
  kubectl exec --stdin "$pod" --container server -- node dist/main.js restore - --server "$pod" \
    --config /etc/gossip-raft/cluster-configuration.json --data-dir /data < "$backup"
done

# A rolling update would stall, because the first server is not ready without the others.
kubectl delete statefulset/gossip-raft --cascade=foreground
trap - EXIT
kubectl apply --filename "$manifest"
kubectl rollout status statefulset/gossip-raft --timeout 10m
