{{- $name := include "gossip-raft.name" . -}}
apiVersion: v1
kind: Service
metadata: {{- include "gossip-raft.metadata" (list . "") | nindent 2 }}
spec:
  clusterIP: None
  # A server is ready only once there is a quorum, so peers must resolve each other before that.
  publishNotReadyAddresses: true
  selector:
    app.kubernetes.io/name: {{ $name }}
  ports:
    - { name: grpc, port: 7051, targetPort: grpc, appProtocol: tcp }
---
apiVersion: v1
kind: Service
metadata: {{- include "gossip-raft.metadata" (list . "-api") | nindent 2 }}
spec:
  selector:
    app.kubernetes.io/name: {{ $name }}
  ports:
    - { name: https, port: 8081, targetPort: https }
    {{- if .Values.etcd.enabled }}
    - { name: etcd, port: 2379, targetPort: etcd, appProtocol: tcp }
    {{- end }}
