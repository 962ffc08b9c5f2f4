# Three secured servers with a fixed membership. Create the Secret "gossip-raft" and set the image
# first, as described in docs/operations/kubernetes.md. The chart in helm/ can also be resized.
apiVersion: v1
kind: Service
metadata:
  name: gossip-raft
spec:
  clusterIP: None
  # A server is ready only once there is a quorum, so peers must resolve each other before that.
  publishNotReadyAddresses: true
  selector:
    app.kubernetes.io/name: gossip-raft
  ports:
    - { name: grpc, port: 7051, targetPort: grpc, appProtocol: tcp }
---
apiVersion: v1
kind: Service
metadata:
  name: gossip-raft-api
spec:
  selector:
    app.kubernetes.io/name: gossip-raft
  ports:
    - { name: https, port: 8081, targetPort: https }
---
apiVersion: policy/v1
kind: PodDisruptionBudget
metadata:
  name: gossip-raft
spec:
  maxUnavailable: 1
  selector:
    matchLabels:
      app.kubernetes.io/name: gossip-raft
---
apiVersion: apps/v1
kind: StatefulSet
metadata:
  name: gossip-raft
spec:
  serviceName: gossip-raft
  replicas: 3
  # With the default policy, the first pod would wait forever for a quorum.
  podManagementPolicy: Parallel
  # Gives a restarted server time to catch up before the next one stops.
  minReadySeconds: 15
  selector:
    matchLabels:
      app.kubernetes.io/name: gossip-raft
  template:
    metadata:
      labels:
        app.kubernetes.io/name: gossip-raft
    spec:
      automountServiceAccountToken: false
      # Service links would add GOSSIP_RAFT_* variables to the environment.
      enableServiceLinks: false
      terminationGracePeriodSeconds: 60
      securityContext:
        runAsNonRoot: true
        runAsUser: 10001
        runAsGroup: 10001
        fsGroup: 10001
        fsGroupChangePolicy: OnRootMismatch
        seccompProfile: { type: RuntimeDefault }
      affinity:
        podAntiAffinity:
          preferredDuringSchedulingIgnoredDuringExecution:
            - weight: 100
              podAffinityTerm:
                topologyKey: kubernetes.io/hostname
                labelSelector:
                  matchLabels:
                    app.kubernetes.io/name: gossip-raft
      containers:
        - name: server
          image: localhost/gossip-raft
          imagePullPolicy: IfNotPresent
          args:
            - server
            - $(POD_NAME)
            - --config=/etc/gossip-raft/cluster-configuration.json
            - --data-dir=/data
            - --bind=0.0.0.0
            - --http=8081
            - --host=0.0.0.0
            - --log-format=json
            - --allowed-hosts
            - gossip-raft-api
            - gossip-raft-api.$(POD_NAMESPACE)
            - gossip-raft-api.$(POD_NAMESPACE).svc
            - gossip-raft-api.$(POD_NAMESPACE).svc.cluster.local
            - $(POD_NAME).gossip-raft
          env:
            - name: POD_NAME
              valueFrom:
                fieldRef: { fieldPath: metadata.name }
            - name: POD_NAMESPACE
              valueFrom:
                fieldRef: { fieldPath: metadata.namespace }
            # For commands under "kubectl exec".
            - name: GOSSIP_RAFT_CONFIG
              value: /etc/gossip-raft/cluster-configuration.json
          ports:
            - { name: grpc, containerPort: 7051 }
            - { name: https, containerPort: 8081 }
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
          resources:
            requests: { cpu: 500m, memory: 2Gi }
            limits: { memory: 2Gi }
          securityContext:
            allowPrivilegeEscalation: false
            readOnlyRootFilesystem: true
            capabilities: { drop: [ALL] }
          volumeMounts:
            - { name: data, mountPath: /data }
            - { name: config, mountPath: /etc/gossip-raft, readOnly: true }
      volumes:
        - name: config
          secret:
            secretName: gossip-raft
            defaultMode: 288 # 0440
            items:
              - { key: cluster-configuration.json, path: cluster-configuration.json }
              - { key: ca.pem, path: tls/ca.pem }
              - { key: gossip-raft-0.pem, path: tls/servers/gossip-raft-0.pem }
              - { key: gossip-raft-0.key, path: tls/servers/gossip-raft-0.key }
              - { key: gossip-raft-1.pem, path: tls/servers/gossip-raft-1.pem }
              - { key: gossip-raft-1.key, path: tls/servers/gossip-raft-1.key }
              - { key: gossip-raft-2.pem, path: tls/servers/gossip-raft-2.pem }
              - { key: gossip-raft-2.key, path: tls/servers/gossip-raft-2.key }
  volumeClaimTemplates:
    - metadata:
        name: data
      spec:
        accessModes: [ReadWriteOnce]
        resources:
          requests: { storage: 10Gi }
