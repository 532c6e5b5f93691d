# Not tested, because the project's test machines have no Docker engine.
# A cluster of three nodes on this machine. Start it in the project's folder:
#
#   docker compose --file packaging/docker/compose.yml up --build
#
# Clients use the ports 8081, 8082 and 8083. `docker compose exec n1 raftctl status` shows the cluster.
name: kvserver

x-node: &node
  image: kvserver
  build:
    context: ../..
    dockerfile: packaging/docker/Dockerfile
  restart: on-failure

x-settings: &settings
  PEERS: http://n1:9080,http://n2:9080,http://n3:9080
  PEER_IDS: n1,n2,n3
  # No TLS: the nodes have a network of their own, and only this machine reaches the published ports.
  KV_ALLOW_INSECURE: "1"
  # Change this to "existing" before the cluster grows to more than twice its first size.
  KV_CLUSTER_STATE: new

services:
  n1:
    <<: *node
    environment: {<<: *settings, NODE_ID: n1, KV_ADVERTISE: "http://localhost:8081"}
    ports: ["127.0.0.1:8081:8080"]
    volumes: ["n1:/var/lib/kvserver"]
  n2:
    <<: *node
    environment: {<<: *settings, NODE_ID: n2, KV_ADVERTISE: "http://localhost:8082"}
    ports: ["127.0.0.1:8082:8080"]
    volumes: ["n2:/var/lib/kvserver"]
  n3:
    <<: *node
    environment: {<<: *settings, NODE_ID: n3, KV_ADVERTISE: "http://localhost:8083"}
    ports: ["127.0.0.1:8083:8080"]
    volumes: ["n3:/var/lib/kvserver"]

volumes: {n1: , n2: , n3: }
