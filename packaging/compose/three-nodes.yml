# Three nodes on one machine, to try a cluster. After the first start, they wait for
# `rove-server cluster init`. docs/operating/containers.md has the steps.
name: rove-cluster

x-container: &container
  image: ${ROVE_IMAGE:-rove:0.2.0}
  read_only: true
  cap_drop: [ALL]
  security_opt: ["no-new-privileges:true"]

x-node: &node
  <<: *container
  command: [serve, --init, --shared, /etc/rove]
  depends_on:
    shared: { condition: service_completed_successfully }
  restart: unless-stopped
  stop_grace_period: 60s

x-peers: &peers
  ROVE_CLUSTER_PEERS: >-
    [{ node = 1, address = "rove-1:7684" },
    { node = 2, address = "rove-2:7684" },
    { node = 3, address = "rove-3:7684" }]

services:
  # Creates the keys that all nodes share, unless they exist.
  shared:
    <<: *container
    command: [pki, shared, --out, /etc/rove, --host, "${ROVE_HOST:-localhost}"]
    volumes: ["shared:/etc/rove", "${ROVE_BACKUPS:-backups}:/backups:ro"]
    healthcheck: { disable: true }

  rove-1:
    <<: *node
    hostname: rove-1
    environment:
      <<: *peers
      ROVE_ADVERTISE: ${ROVE_HOST:-localhost}:7683
    ports: ["7683:7683/tcp", "7683:7683/udp"]
    volumes: ["shared:/etc/rove:ro", "data-1:/var/lib/rove", "${ROVE_BACKUPS:-backups}:/backups"]

  rove-2:
    <<: *node
    hostname: rove-2
    environment:
      <<: *peers
      ROVE_ADVERTISE: ${ROVE_HOST:-localhost}:7693
    ports: ["7693:7683/tcp", "7693:7683/udp"]
    volumes: ["shared:/etc/rove:ro", "data-2:/var/lib/rove"]

  rove-3:
    <<: *node
    hostname: rove-3
    environment:
      <<: *peers
      ROVE_ADVERTISE: ${ROVE_HOST:-localhost}:7703
    ports: ["7703:7683/tcp", "7703:7683/udp"]
    volumes: ["shared:/etc/rove:ro", "data-3:/var/lib/rove"]

volumes:
  shared:
  data-1:
  data-2:
  data-3:
  backups:
