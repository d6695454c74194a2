# Three hosts on one machine. docs/compose.md explains how to create the files in ./secrets and how to start a new cluster.
name: carillon

x-host: &host
  image: carillon:0.10.0
  # Only host-1 builds the image, because concurrent builds of the same tag can fail.
  pull_policy: never
  restart: unless-stopped
  stop_grace_period: 180s
  read_only: true
  cap_drop: [ALL]
  security_opt: ["no-new-privileges:true"]
  tmpfs: [/tmp]
  ulimits:
    nofile: 65536
  networks: [carillon]
  # Checks only whether this container can serve requests. If it also required a quorum, the containers would wait for each other.
  healthcheck:
    test:
      - CMD
      - node
      - -e
      - "fetch('https://' + process.env.CARILLON_ADVERTISE + ':7170/healthz?ready', { signal: AbortSignal.timeout(5000 + 2 * performance.now()) }).then(a => process.exit(a.ok ? 0 : 1), () => process.exit(1))"
    interval: 10s
    # Each check starts Node, which can take a while on a slow machine. The request's timeout grows with that startup time.
    timeout: 60s
    retries: 6
    start_period: 600s

x-settings: &settings
  CARILLON_BIND: 0.0.0.0
  # Port for the health check, metrics and the console. It stays responsive when applications overload port 7070.
  CARILLON_OPS_PORT: "7170"
  CARILLON_DATA: /var/lib/carillon
  CARILLON_JOIN: host-1:7620,host-2:7620,host-3:7620
  # Until this many hosts have joined for the first time, a write needs a quorum of them.
  CARILLON_FOUNDING_HOSTS: "3"
  CARILLON_TOKEN_FILE: /run/secrets/token
  CARILLON_CLUSTER_SECRET_FILE: /run/secrets/cluster-secret
  CARILLON_TLS_CA: /run/secrets/ca
  CARILLON_TLS_CERT: /run/secrets/certificate
  CARILLON_TLS_KEY: /run/secrets/key
  # Used by the health check above.
  NODE_EXTRA_CA_CERTS: /run/secrets/ca

services:
  host-1:
    <<: *host
    build:
      context: ../..
      dockerfile: deploy/compose/Dockerfile
    hostname: host-1
    environment:
      <<: *settings
      CARILLON_NAME: host-1
      CARILLON_ADVERTISE: host-1
      CARILLON_ZONE: zone-1
    ports: ["127.0.0.1:7071:7070", "127.0.0.1:7171:7170", "127.0.0.1:7421:7420"]
    volumes: ["host-1:/var/lib/carillon"]
    secrets:
      - token
      - cluster-secret
      - ca
      - { source: host-1-certificate, target: certificate }
      - { source: host-1-key, target: key }
  host-2:
    <<: *host
    hostname: host-2
    environment:
      <<: *settings
      CARILLON_NAME: host-2
      CARILLON_ADVERTISE: host-2
      CARILLON_ZONE: zone-2
    ports: ["127.0.0.1:7072:7070", "127.0.0.1:7172:7170", "127.0.0.1:7422:7420"]
    volumes: ["host-2:/var/lib/carillon"]
    secrets:
      - token
      - cluster-secret
      - ca
      - { source: host-2-certificate, target: certificate }
      - { source: host-2-key, target: key }
  host-3:
    <<: *host
    hostname: host-3
    environment:
      <<: *settings
      CARILLON_NAME: host-3
      CARILLON_ADVERTISE: host-3
      CARILLON_ZONE: zone-3
    ports: ["127.0.0.1:7073:7070", "127.0.0.1:7173:7170", "127.0.0.1:7423:7420"]
    volumes: ["host-3:/var/lib/carillon"]
    secrets:
      - token
      - cluster-secret
      - ca
      - { source: host-3-certificate, target: certificate }
      - { source: host-3-key, target: key }

networks:
  carillon:
    driver: bridge

volumes:
  host-1: {}
  host-2: {}
  host-3: {}

secrets:
  token: { file: ./secrets/token }
  cluster-secret: { file: ./secrets/cluster-secret }
  ca: { file: ./secrets/ca.pem }
  host-1-certificate: { file: ./secrets/host-1.pem }
  host-1-key: { file: ./secrets/host-1-key.pem }
  host-2-certificate: { file: ./secrets/host-2.pem }
  host-2-key: { file: ./secrets/host-2-key.pem }
  host-3-certificate: { file: ./secrets/host-3.pem }
  host-3-key: { file: ./secrets/host-3-key.pem }
