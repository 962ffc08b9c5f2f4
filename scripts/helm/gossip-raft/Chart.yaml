apiVersion: v2
name: gossip-raft
description: A secured Gossip-Raft cluster whose membership follows the number of replicas
version: 0.1.0
# The pods use the sleep action of preStop, because the image may have no shell.
kubeVersion: ">=1.30.0-0"
