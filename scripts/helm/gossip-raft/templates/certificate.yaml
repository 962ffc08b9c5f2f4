{{- with .Values.tls.issuerRef -}}
apiVersion: cert-manager.io/v1
kind: Certificate
metadata: {{- include "gossip-raft.metadata" (list $ "") | nindent 2 }}
spec:
  secretName: {{ include "gossip-raft.tlsSecret" $ }}
  issuerRef: {{- toYaml . | nindent 4 }}
  commonName: {{ include "gossip-raft.name" $ }}-api
  uris: ["gossip-raft://server/*"]
  dnsNames: {{- append (include "gossip-raft.certificateHosts" $ | fromJsonArray) "localhost" | uniq | toYaml | nindent 4 }}
  ipAddresses: [127.0.0.1, "::1"]
  usages: [digital signature, server auth, client auth]
  privateKey: { algorithm: ECDSA, size: 256, rotationPolicy: Always }
{{- end }}
