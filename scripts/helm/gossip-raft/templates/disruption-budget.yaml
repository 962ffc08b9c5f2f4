apiVersion: policy/v1
kind: PodDisruptionBudget
metadata: {{- include "gossip-raft.metadata" (list . "") | nindent 2 }}
spec:
  maxUnavailable: 1
  selector:
    matchLabels:
      app.kubernetes.io/name: {{ include "gossip-raft.name" . }}
