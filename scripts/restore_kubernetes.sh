#!/bin/sh
# Restores a backup on Kubernetes. See docs/operations/kubernetes.md.
set -eu
scripts=$(dirname "$0")
timeout_seconds=600
usage='usage: restore_kubernetes.sh [--namespace NAME] [--replace STATEFULSET [--replicas COUNT]] FILE

With --replace, verifies the file, and then DELETES THE VOLUMES of an installed cluster and restores it.
Otherwise, creates the cluster of kubernetes.yaml. Its Secret must exist, and its volumes must be
absent or empty. The default namespace is the current one of kubectl.'

fail() {
  echo "restore_kubernetes.sh: $1" >&2
  exit 1
}

namespace=
name=
replicas=
backup=
while [ $# -gt 0 ]; do
  case $1 in
    -h | --help) echo "$usage" && exit ;;
    -n | --namespace | --replace | --replicas)
      [ -n "${2:-}" ] || fail "$1 needs a value; $usage"
      case $1 in
        --replace) name=$2 ;;
        --replicas) replicas=$2 ;;
        *) namespace=$2 ;;
      esac
      shift
      ;;
    *)
      [ -z "$backup" ] && [ "${1#-}" = "$1" ] || fail "unexpected argument \"$1\"; $usage"
      backup=$1
      ;;
  esac
  shift
done
[ -n "$backup" ] || fail "expected a backup file; $usage"
[ -f "$backup" ] || fail "there is no file $backup; nothing was changed"

kubectl() {
  command kubectl ${namespace:+"--namespace=$namespace"} "$@"
}

read_field() {
  kubectl get "statefulset/$name" --output "jsonpath={$1}"
}

verify_backup() (
  work=$(mktemp -d)
  trap 'rm -rf "$work"' EXIT
  echo '{"nodes": {"check": "localhost:7051"}, "security": {"mode": "off"}}' > "$work/check.json"
  # The warnings of a successful trial would describe that configuration, not the cluster's.
  node "$scripts/../dist/main.js" restore - --config "$work/check.json" --data-dir "$work/data" \
    < "$backup" > /dev/null 2> "$work/errors" || { cat "$work/errors" >&2; exit 1; }
)

# Adds a copy of the server's container as an init container that never finishes. No server starts in
# such a pod, so no empty cluster forms. Unlike an edit, an addition can be undone without a trace,
# and takes no field away from Helm.
hold_new_pods() {
  release_new_pods
  index=$(read_field '.spec.template.spec.containers[*].name' | tr ' ' '\n' | awk '$0 == "server" { print NR - 1 }')
  pod=/spec/template/spec
  copy=$pod/initContainers/0
  {
    [ -n "$(read_field .spec.template.spec.initContainers)" ] ||
      echo "- { op: add, path: $pod/initContainers, value: [] }"
    echo "- { op: copy, from: $pod/containers/$index, path: $copy }"
    echo "- { op: add, path: $copy/name, value: restore }"
    echo "- { op: add, path: $copy/command, value: [node, -e, 'process.on(\"SIGTERM\", () => process.exit(1)); setInterval(() => {}, 1e9)'] }"
    for field in args ports lifecycle startupProbe livenessProbe readinessProbe; do
      echo "- { op: add, path: $copy/$field, value: null }"
    done
  } | kubectl patch "statefulset/$name" --type json --patch-file /dev/stdin
  await is_template_observed
}

release_new_pods() {
  # shellcheck disable=SC2016
  kubectl patch "statefulset/$name" \
    --patch '{"spec": {"template": {"spec": {"initContainers": [{"name": "restore", "$patch": "delete"}]}}}}' > /dev/null
  await is_template_observed
}

# The wait of "kubectl delete" never ends if the StatefulSet replaces a pod at the same moment.
replace_pods() {
  old_pods=$(list_pod_ids)
  kubectl delete pods --selector "app.kubernetes.io/name=$name" --wait=false
  [ -z "$old_pods" ] || await are_old_pods_gone
}

list_pod_ids() {
  kubectl get pods --selector "app.kubernetes.io/name=$name" --no-headers --output custom-columns=:metadata.uid
}

are_old_pods_gone() {
  pods=$(list_pod_ids) && ! echo "$pods" | grep -qF "$old_pods"
}

is_template_observed() {
  [ "$(read_field .status.observedGeneration)" = "$(read_field .metadata.generation)" ]
}

is_held() {
  [ -n "$(kubectl get "pod/$1" --ignore-not-found \
    --output 'jsonpath={.status.initContainerStatuses[?(@.name=="restore")].state.running}')" ]
}

await() {
  deadline=$(($(date +%s) + timeout_seconds))
  until "$@"; do
    [ "$(date +%s)" -lt $deadline ] || fail "waited $timeout_seconds s for $*; see \"kubectl get pods\""
    sleep 1
  done
}

if [ -z "$name" ]; then
  [ -z "$replicas" ] || fail "--replicas needs --replace; $usage"
  name=gossip-raft
  manifest=$scripts/kubernetes.yaml
  replicas=$(sed -n 's/^  replicas: \([0-9]*\).*/\1/p' "$manifest")
  [ -n "$replicas" ] || fail "$manifest has no line \"  replicas: COUNT\""
  kubectl get secret/gossip-raft > /dev/null ||
    fail 'kubernetes.yaml needs that Secret; nothing was changed. For a cluster from the chart, pass --replace STATEFULSET'
  existing=$(kubectl get statefulset/gossip-raft --ignore-not-found --output name)
  [ -z "$existing" ] || fail 'the StatefulSet gossip-raft exists; nothing was changed. Delete it and its volume claims first, or pass --replace gossip-raft'
  trap 'fail "no server was started; fix the cause, delete the StatefulSet and its volume claims, and try again"' EXIT
  sed 's/^  replicas: .*/  replicas: 0/' "$manifest" | kubectl apply --filename -
  hold_new_pods
else
  manifest=
  identity=$(kubectl get "statefulset/$name" --output \
    'jsonpath={.spec.selector.matchLabels} {.spec.template.spec.containers[?(@.name=="server")].args[0]}') ||
    fail "cannot read the StatefulSet $name; nothing was changed. Check --namespace, and take the name from \"kubectl get statefulsets\""
  [ "$identity" = "{\"app.kubernetes.io/name\":\"$name\"} server" ] ||
    fail "the StatefulSet $name comes from neither the chart nor kubernetes.yaml; nothing was changed"
  replicas=${replicas:-$(read_field .spec.replicas)}
  case $replicas in
    0* | *[!0-9]*) fail "expected at least one replica, got \"$replicas\"; nothing was changed. Pass --replicas COUNT" ;;
  esac
  verify_backup || fail "$backup cannot be restored; nothing was changed"
  trap 'fail "the restore is incomplete; fix the cause, and run the same command again"' EXIT
  hold_new_pods
  # Kubernetes deletes a claim once its pod is gone, and then creates both again.
  kubectl delete persistentvolumeclaims --selector "app.kubernetes.io/name=$name" --wait=false
  replace_pods
fi

kubectl scale "statefulset/$name" --replicas "$replicas"
for pod in $(seq -f "$name-%g" 0 $((replicas - 1))); do
  await is_held "$pod"
  # The chart names its configuration in the environment.
  config=$(read_field '.spec.template.spec.initContainers[0].env[?(@.name=="GOSSIP_RAFT_CONFIG")].value')
  kubectl exec --stdin "$pod" --container restore -- node dist/main.js restore - --server "$pod" \
    --config "${config:-/etc/gossip-raft/cluster-configuration.json}" --data-dir /data < "$backup"
done

# A rolling update would stall, because the first server is not ready without the others.
release_new_pods
replace_pods
trap - EXIT
[ -z "$manifest" ] || kubectl apply --filename "$manifest"
kubectl rollout status "statefulset/$name" --timeout "${timeout_seconds}s"
