# One server of the cluster with its agent, on this machine. build.sh starts it, stop.sh stops it.
services:
  server:
    image: gossip-raft
    container_name: gossip-raft-${RAFT_SERVER}
    # The image's own user cannot write to the mounted folder. Set RAFT_USER to its owner, UID:GID.
    user: ${RAFT_USER:-0:0}
    command:
      - server
      - ${RAFT_SERVER}
      - --config
      - /cluster/${RAFT_CONFIG}
      - --http
      - ${RAFT_HTTP_PORT:-8081}
    # Peers and clients must be able to reach the server at its configured address.
    network_mode: host
    restart: unless-stopped
    # Leaves time for the agent to stop its services.
    stop_grace_period: 40s
    labels:
      gossip-raft: server
    volumes:
      - ${RAFT_FOLDER}:/cluster
    environment:
      - RPC_PORT
      - GATEWAY_PORT
      - LOG_PATH
      - DEBUG
      - NET_IFACE
      - GOSSIP_RAFT_BIND
      - TIME
