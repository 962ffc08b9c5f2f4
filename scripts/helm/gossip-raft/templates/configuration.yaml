apiVersion: v1
kind: ConfigMap
metadata: {{- include "gossip-raft.metadata" (list . "") | nindent 2 }}
data:
  cluster-configuration.json: |
    {{- include "gossip-raft.configuration" . | nindent 4 }}
