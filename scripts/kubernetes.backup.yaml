# Adds a continuous backup to kubernetes.yaml; see docs/operations/continuous-backup.md. Set the image.
# Write BACKUP_TARGET, GOSSIP_RAFT_TOKEN and the AWS_* variables to backup.env, one NAME=VALUE per line.
#
#   kubectl create secret generic gossip-raft-backup --from-env-file backup.env
#   kubectl apply --filename scripts/kubernetes.backup.yaml
apiVersion: apps/v1
kind: Deployment
metadata:
  name: gossip-raft-backup
spec:
  replicas: 1
  selector:
    matchLabels:
      app.kubernetes.io/name: gossip-raft-backup
  template:
    metadata:
      labels:
        app.kubernetes.io/name: gossip-raft-backup
    spec:
      automountServiceAccountToken: false
      # Service links would add GOSSIP_RAFT_* variables to the environment.
      enableServiceLinks: false
      securityContext:
        runAsNonRoot: true
        runAsUser: 10001
        runAsGroup: 10001
        seccompProfile: { type: RuntimeDefault }
      containers:
        - name: backup
          image: localhost/gossip-raft
          imagePullPolicy: IfNotPresent
          args:
            - backup
            - $(BACKUP_TARGET)
            - --follow
            - --keep=7d
            - --url=https://gossip-raft-api:8081
            - --ca=/etc/gossip-raft/ca.pem
          envFrom:
            - secretRef: { name: gossip-raft-backup }
          resources:
            requests: { cpu: 100m, memory: 512Mi }
            limits: { memory: 512Mi }
          securityContext:
            allowPrivilegeEscalation: false
            readOnlyRootFilesystem: true
            capabilities: { drop: [ALL] }
          volumeMounts:
            - { name: ca, mountPath: /etc/gossip-raft, readOnly: true }
      volumes:
        - name: ca
          secret:
            secretName: gossip-raft
            items:
              - { key: ca.pem, path: ca.pem }
