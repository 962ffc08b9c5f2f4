# Three secured servers on one machine, at https://localhost:8081 to 8083.
#
#   scripts/build_image.sh
#   node dist/main.js init --dir data/compose n0=n0:7051 n1=n1:7051 n2=n2:7051
#   docker compose --file scripts/compose.cluster.yaml up --detach
#
# Set RAFT_FOLDER to an absolute path to use a directory other than data/compose.
name: gossip-raft

x-server: &server
  image: gossip-raft
  pull_policy: never
  depends_on:
    credentials:
      condition: service_completed_successfully
  environment:
    GOSSIP_RAFT_CONFIG: /data/config/cluster-configuration.json
    GOSSIP_RAFT_DATA_DIR: /data
    GOSSIP_RAFT_BIND: 0.0.0.0
  restart: unless-stopped
  stop_grace_period: 40s
  read_only: true
  cap_drop: [ALL]
  security_opt: [no-new-privileges]
  healthcheck:
    # Podman splits the arguments at spaces, so the script has none.
    test:
      - CMD
      - node
      - -e
      - "https.get('https://127.0.0.1:8081/readyz',{ca:fs.readFileSync('/data/config/tls/ca.pem')},\
        ({statusCode})=>process.exit(statusCode===200?0:1))"
    interval: 10s
    timeout: 5s
    start_period: 60s

services:
  # The image's user cannot read the operator's keys. This step copies each server's own files to
  # its volume and exits, so no server sees the CA key or the admin token.
  credentials:
    image: gossip-raft
    pull_policy: never
    user: "0:0"
    network_mode: none
    volumes:
      - ${RAFT_FOLDER:-../data/compose}:/cluster:ro
      - n0:/volumes/n0
      - n1:/volumes/n1
      - n2:/volumes/n2
    entrypoint:
      - node
      - -e
      - |
        for (const name of fs.readdirSync('/volumes')) {
          const own = ['.pem', '.key'].map(extension => 'tls/servers/' + name + extension);
          const revoked = ['tls/revoked.jsonl', 'tls/revoked-access.jsonl'].filter(file => fs.existsSync('/cluster/' + file));
          for (const file of ['tls/ca.pem', ...own, ...revoked, 'cluster-configuration.json']) {
            const target = path.join('/volumes', name, 'config', file);
            fs.cpSync(path.join('/cluster', file), target + '.tmp', { dereference: true });
            fs.chownSync(target + '.tmp', 10001, 10001);
            fs.renameSync(target + '.tmp', target);
          }
          fs.chownSync(path.join('/volumes', name), 10001, 10001);
        }
  n0:
    <<: *server
    command: server n0 --http 8081 --host 0.0.0.0 --allowed-hosts n0
    ports: ["127.0.0.1:8081:8081"]
    volumes: ["n0:/data"]
  n1:
    <<: *server
    command: server n1 --http 8081 --host 0.0.0.0 --allowed-hosts n1
    ports: ["127.0.0.1:8082:8081"]
    volumes: ["n1:/data"]
  n2:
    <<: *server
    command: server n2 --http 8081 --host 0.0.0.0 --allowed-hosts n2
    ports: ["127.0.0.1:8083:8081"]
    volumes: ["n2:/data"]

volumes:
  n0:
  n1:
  n2:
