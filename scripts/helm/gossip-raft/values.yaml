# docs/operations/kubernetes.md describes the tasks that use these values.

# Under a parent chart, "enabled", "global.imageRegistry" and "global.imagePullSecrets" apply too.

# The number of servers, all of which vote. 0 stops the cluster and keeps its data. In an upgrade,
# null keeps the current number, such as one that "kubectl scale" has set.
replicas: 3

# Build it with scripts/build_image.sh, and push it to your registry.
image: localhost/gossip-raft
imagePullPolicy: IfNotPresent
imagePullSecrets: []

# The name of the StatefulSet, and the prefix of all other names. It cannot change later. Defaults
# to the release's name, followed by "-gossip-raft" unless it contains that, or by the alias.
fullnameOverride: ""
clusterDomain: cluster.local
# "::" also accepts IPv4. Use 0.0.0.0 on nodes whose kernel has no IPv6.
listenAddress: "::"

# The fields allowedHosts, clusterName, limits, retention, timing and workloads of
# docs/reference/configuration.md. clusterName cannot change after the installation.
settings: {}

# Without existingSecret or issuerRef, a Job creates a CA and the servers' certificate.
tls:
  # Raise it to have the Job issue a new certificate.
  revision: 1
  # A Secret with tls.crt, tls.key and ca.crt.
  existingSecret: ""
  # An issuer of cert-manager, such as { name: raft-ca, kind: Issuer }. Use its CA for nothing else.
  issuerRef: {}
  # A ConfigMap with all trusted CAs, such as { configMap: raft-trust, key: ca.crt }. It replaces the
  # Secret's ca.crt, and can hold both the old and the new CA. The key defaults to ca.crt.
  trustBundle: {}

adminToken:
  # A Secret with the first admin token under the key "token". By default, the Job creates one.
  existingSecret: ""

# Kubernetes allows no change to these after the installation.
storage:
  size: 10Gi
  # Defaults to the default storage class.
  className: ""

resources:
  requests: { cpu: 500m, memory: 2Gi }
  limits: { memory: 2Gi }

# A pod that is no longer wanted has this long to leave the membership.
terminationGracePeriodSeconds: 60
# Further flags and variables of the servers, such as --machine=/machines/counter.mjs.
extraArgs: []
extraEnv: []
# Further volumes of the servers and their mounts, as in a pod's specification.
extraVolumes: []
extraVolumeMounts: []
# Replaces the servers' preference for separate nodes.
affinity: {}

# These apply to all pods.
podAnnotations: {}
podLabels: {}
nodeSelector: {}
tolerations: []
priorityClassName: ""
podSecurityContext:
  runAsNonRoot: true
  runAsUser: 10001
  runAsGroup: 10001
  fsGroup: 10001
  fsGroupChangePolicy: OnRootMismatch
  seccompProfile: { type: RuntimeDefault }

# For the pod of the Job that creates the Secrets. These override podAnnotations and podLabels.
job:
  podAnnotations: {}
  podLabels: {}

etcd:
  # Serves the etcd API on port 2379.
  enabled: false

backup:
  # s3://BUCKET/PREFIX/ starts a continuous backup.
  target: ""
  keep: 7d
  # A Secret with GOSSIP_RAFT_TOKEN and the AWS_* variables.
  existingSecret: ""
  # A service account with a role of your cloud, in place of AWS keys.
  serviceAccountName: ""
  resources:
    requests: { cpu: 100m, memory: 512Mi }
    limits: { memory: 512Mi }
  extraVolumes: []
  extraVolumeMounts: []

# These objects need the Prometheus Operator.
monitoring:
  podMonitor:
    enabled: false
    # A Secret whose key "token" has a token with the role "monitor".
    existingSecret: ""
  alerts:
    # The rules cover all clusters, so enable them in one release only.
    enabled: false
  # The labels by which your Prometheus selects both objects.
  labels: {}
