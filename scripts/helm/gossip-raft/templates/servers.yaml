{{- if eq (toString .Values.enabled) "false" -}}
{{- fail (printf "enabled is false, which only a parent chart can apply; add \"condition: %s.enabled\" to its dependency" .Chart.Name) -}}
{{- end -}}
{{- $name := include "gossip-raft.name" . -}}
{{- $replicas := .Values.replicas -}}
{{- if kindIs "invalid" $replicas -}}
{{- /* Kubernetes resets a field that an upgrade drops, which would shrink the cluster to one server. */ -}}
{{- $existing := lookup "apps/v1" "StatefulSet" .Release.Namespace $name -}}
{{- if not $existing -}}
{{- fail (printf "replicas is null, which keeps the size of the StatefulSet %s, but Helm finds none; set replicas to a number for an installation or for \"helm template\"" $name) -}}
{{- end -}}
{{- $replicas = $existing.spec.replicas -}}
{{- end -}}
apiVersion: apps/v1
kind: StatefulSet
metadata: {{- include "gossip-raft.metadata" (list . "") | nindent 2 }}
  annotations:
    gossip-raft/alias: {{ .Chart.Name | quote }}
spec:
  serviceName: {{ $name }}
  replicas: {{ $replicas }}
  # With the default policy, the first pod would wait forever for a quorum.
  podManagementPolicy: Parallel
  # Gives the other servers time to resolve a restarted one before the next one stops.
  minReadySeconds: 15
  persistentVolumeClaimRetentionPolicy: { whenDeleted: Retain, whenScaled: Retain }
  selector:
    matchLabels:
      app.kubernetes.io/name: {{ $name }}
  template:
    metadata:
      labels: {{- include "gossip-raft.podLabels" (list . dict "") | nindent 8 }}
      # A ConfigMap would reach any pod that restarts, also after a failed or stalled upgrade.
      annotations:
        {{- $configuration := include "gossip-raft.configuration" . }}
        {{- merge (dict "gossip-raft/configuration" $configuration) .Values.podAnnotations | toYaml | nindent 8 }}
    spec:
      {{- include "gossip-raft.podFields" . | nindent 6 }}
      serviceAccountName: {{ $name }}
      terminationGracePeriodSeconds: {{ .Values.terminationGracePeriodSeconds }}
      affinity:
        {{- with .Values.affinity }}
        {{- toYaml . | nindent 8 }}
        {{- else }}
        podAntiAffinity:
          preferredDuringSchedulingIgnoredDuringExecution:
            - weight: 100
              podAffinityTerm:
                topologyKey: kubernetes.io/hostname
                labelSelector:
                  matchLabels:
                    app.kubernetes.io/name: {{ $name }}
        {{- end }}
      topologySpreadConstraints:
        - topologyKey: topology.kubernetes.io/zone
          maxSkew: 1
          whenUnsatisfiable: ScheduleAnyway
          labelSelector:
            matchLabels:
              app.kubernetes.io/name: {{ $name }}
      containers:
        - name: server
          {{- include "gossip-raft.containerFields" . | nindent 10 }}
          args:
            - server
            - $(POD_NAME)
            - --allowed-hosts
            {{- range include "gossip-raft.dnsNames" (list . (printf "$(POD_NAME).%s" $name)) | fromJsonArray }}
            - {{ . }}
            {{- end }}
            - "--bind={{ .Values.listenAddress }}"
            - "--host={{ .Values.listenAddress }}"
            - --http=8081
            {{- if .Values.etcd.enabled }}
            - --etcd=2379
            {{- end }}
            - --log-format=json
            {{- range .Values.extraArgs }}
            - {{ quote . }}
            {{- end }}
          env:
            - name: POD_NAME
              valueFrom:
                fieldRef: { fieldPath: metadata.name }
            # Kubernetes 1.35 copies this label from the node. Without it, the variable is empty.
            - name: GOSSIP_RAFT_ZONE
              valueFrom:
                fieldRef: { fieldPath: "metadata.labels['topology.kubernetes.io/zone']" }
            - name: GOSSIP_RAFT_CONFIG
              value: /etc/gossip-raft/config/cluster-configuration.json
            # For commands under "kubectl exec". The server does not use it.
            - name: GOSSIP_RAFT_TOKEN
              valueFrom:
                secretKeyRef: { name: {{ include "gossip-raft.adminSecret" . | quote }}, key: token }
            {{- with .Values.extraEnv }}
            {{- toYaml . | nindent 12 }}
            {{- end }}
          ports:
            - { name: grpc, containerPort: 7051 }
            - { name: https, containerPort: 8081 }
            {{- if .Values.etcd.enabled }}
            - { name: etcd, containerPort: 2379 }
            {{- end }}
          # Allows ten minutes to load the data.
          startupProbe:
            httpGet: { path: /livez, port: https, scheme: HTTPS }
            periodSeconds: 2
            timeoutSeconds: 2
            failureThreshold: 300
          # Independent of the quorum: restarting the remaining servers would not restore it.
          livenessProbe:
            httpGet: { path: /livez, port: https, scheme: HTTPS }
            periodSeconds: 10
            timeoutSeconds: 5
            failureThreshold: 6
          readinessProbe:
            httpGet: { path: /readyz, port: https, scheme: HTTPS }
            periodSeconds: 5
            timeoutSeconds: 5
          # Keeps serving until the nodes have stopped sending new connections here.
          lifecycle:
            preStop:
              sleep: { seconds: 5 }
          resources: {{- toYaml .Values.resources | nindent 12 }}
          volumeMounts:
            - { name: data, mountPath: /data }
            - { name: config, mountPath: /etc/gossip-raft/config, readOnly: true }
            - { name: tls, mountPath: /etc/gossip-raft/tls, readOnly: true }
            - { name: admin, mountPath: /etc/gossip-raft/admin, readOnly: true }
            {{- with .Values.extraVolumeMounts }}
            {{- toYaml . | nindent 12 }}
            {{- end }}
      volumes:
        - name: config
          downwardAPI:
            items:
              - path: cluster-configuration.json
                fieldRef: { apiVersion: v1, fieldPath: "metadata.annotations['gossip-raft/configuration']" }
        - name: tls
          {{- with include "gossip-raft.trustBundle" . | fromJson }}
          # Servers prefer ca.pem to the Secret's ca.crt.
          projected:
            defaultMode: 288 # 0440
            sources:
              - secret: { name: {{ include "gossip-raft.tlsSecret" $ | quote }} }
              - configMap:
                  name: {{ quote .name }}
                  items: [{ key: {{ quote .key }}, path: ca.pem }]
          {{- else }}
          secret:
            secretName: {{ include "gossip-raft.tlsSecret" . | quote }}
            defaultMode: 288 # 0440
          {{- end }}
        - name: admin
          secret:
            secretName: {{ include "gossip-raft.adminSecret" . | quote }}
            defaultMode: 288 # 0440
            items: [{ key: token, path: token }]
        {{- with .Values.extraVolumes }}
        {{- include "gossip-raft.extraVolumes" (list "extraVolumes" . (list "data" "config" "tls" "admin")) | nindent 8 }}
        {{- end }}
  volumeClaimTemplates:
    - apiVersion: v1
      kind: PersistentVolumeClaim
      metadata:
        name: data
      spec:
        accessModes: [ReadWriteOnce]
        {{- with .Values.storage.className }}
        storageClassName: {{ quote . }}
        {{- end }}
        resources:
          requests: { storage: {{ .Values.storage.size }} }
