# Adds a continuous backup to compose.cluster.yaml; see docs/operations/continuous-backup.md.
# Write GOSSIP_RAFT_TOKEN and the AWS_* variables to data/compose/backup.env, one NAME=VALUE per line.
#
#   export BACKUP_TARGET=s3://bucket/prod/
#   docker compose --file scripts/compose.cluster.yaml --file scripts/compose.backup.yaml up --detach
services:
  backup:
    image: gossip-raft
    pull_policy: never
    command: [backup, "${BACKUP_TARGET:?set it to s3://BUCKET/PREFIX/}", --follow, --keep=7d]
    env_file: ${RAFT_FOLDER:-../data/compose}/backup.env
    # With the configuration instead of one URL, the backup continues while any server is down.
    environment:
      GOSSIP_RAFT_CONFIG: /config/cluster-configuration.json
    volumes:
      - ${RAFT_FOLDER:-../data/compose}/cluster-configuration.json:/config/cluster-configuration.json:ro
      - ${RAFT_FOLDER:-../data/compose}/tls/ca.pem:/config/tls/ca.pem:ro
    # Compose then stops the backup first.
    depends_on: [n0, n1, n2]
    restart: unless-stopped
    stop_grace_period: 30s
    read_only: true
    cap_drop: [ALL]
    security_opt: [no-new-privileges]
