# Runs a fleet for experiments on one host, with two regions of three agents each, and two routers:
#
#   docker compose -f infra/compose/compose.yaml up --build
#
# The first agent of each cluster publishes its API on the host: global-1 on port 8080, iad-1 on 8081, and fra-1 on
# 8082. Each region has its own network, which it shares only with the routers. The `certificates` service creates a CA
# for each cluster, and puts each agent's certificate in its own volume.

name: patina

x-agent: &agent
  image: patina
  restart: unless-stopped
  stop_grace_period: 30s
  depends_on:
    certificates: { condition: service_completed_successfully }

services:
  certificates:
    image: patina
    build:
      context: ../..
      dockerfile: infra/images/Dockerfile
    user: root
    entrypoint: ["sh", "/etc/patina/certificates.sh", "/tls"]
    network_mode: none
    volumes:
      - ./certificates.sh:/etc/patina/certificates.sh:ro
      - authority:/tls/authority
      - tls-global-1:/tls/global-1
      - tls-global-2:/tls/global-2
      - tls-iad-1:/tls/iad-1
      - tls-iad-2:/tls/iad-2
      - tls-iad-3:/tls/iad-3
      - tls-fra-1:/tls/fra-1
      - tls-fra-2:/tls/fra-2
      - tls-fra-3:/tls/fra-3
  global-1:
    <<: *agent
    command: ["global/bundle/main.js", "--config", "/etc/patina/patina.toml"]
    environment:
      PATINA__GOSSIP__ADVERTISE: global-1:7946
      PATINA__API__ADVERTISE: http://global-1:8080
    networks: [global, iad, fra]
    ports: ["127.0.0.1:8080:8080"]
    volumes:
      - ./global.toml:/etc/patina/patina.toml:ro
      - tls-global-1:/etc/patina/tls:ro
      - global-1:/var/lib/patina
      - checkpoints:/var/lib/patina-checkpoints

  global-2:
    <<: *agent
    command: ["global/bundle/main.js", "--config", "/etc/patina/patina.toml"]
    environment:
      PATINA__GOSSIP__ADVERTISE: global-2:7946
      PATINA__API__ADVERTISE: http://global-2:8080
    networks: [global, iad, fra]
    volumes:
      - ./global.toml:/etc/patina/patina.toml:ro
      - tls-global-2:/etc/patina/tls:ro
      - global-2:/var/lib/patina
      - checkpoints:/var/lib/patina-checkpoints

  iad-1:
    <<: *agent
    command: ["regional/bundle/main.js", "--config", "/etc/patina/patina.toml"]
    environment:
      PATINA__GOSSIP__ADVERTISE: iad-1:7946
      PATINA__API__ADVERTISE: http://iad-1:8080
    networks: [iad]
    ports: ["127.0.0.1:8081:8080"]
    volumes:
      - ./iad.toml:/etc/patina/patina.toml:ro
      - tls-iad-1:/etc/patina/tls:ro
      - iad-1:/var/lib/patina
      - checkpoints:/var/lib/patina-checkpoints

  iad-2:
    <<: *agent
    command: ["regional/bundle/main.js", "--config", "/etc/patina/patina.toml"]
    environment:
      PATINA__GOSSIP__ADVERTISE: iad-2:7946
      PATINA__API__ADVERTISE: http://iad-2:8080
    networks: [iad]
    volumes:
      - ./iad.toml:/etc/patina/patina.toml:ro
      - tls-iad-2:/etc/patina/tls:ro
      - iad-2:/var/lib/patina
      - checkpoints:/var/lib/patina-checkpoints

  iad-3:
    <<: *agent
    command: ["regional/bundle/main.js", "--config", "/etc/patina/patina.toml"]
    environment:
      PATINA__GOSSIP__ADVERTISE: iad-3:7946
      PATINA__API__ADVERTISE: http://iad-3:8080
    networks: [iad]
    volumes:
      - ./iad.toml:/etc/patina/patina.toml:ro
      - tls-iad-3:/etc/patina/tls:ro
      - iad-3:/var/lib/patina
      - checkpoints:/var/lib/patina-checkpoints

  fra-1:
    <<: *agent
    command: ["regional/bundle/main.js", "--config", "/etc/patina/patina.toml"]
    environment:
      PATINA__GOSSIP__ADVERTISE: fra-1:7946
      PATINA__API__ADVERTISE: http://fra-1:8080
    networks: [fra]
    ports: ["127.0.0.1:8082:8080"]
    volumes:
      - ./fra.toml:/etc/patina/patina.toml:ro
      - tls-fra-1:/etc/patina/tls:ro
      - fra-1:/var/lib/patina
      - checkpoints:/var/lib/patina-checkpoints

  fra-2:
    <<: *agent
    command: ["regional/bundle/main.js", "--config", "/etc/patina/patina.toml"]
    environment:
      PATINA__GOSSIP__ADVERTISE: fra-2:7946
      PATINA__API__ADVERTISE: http://fra-2:8080
    networks: [fra]
    volumes:
      - ./fra.toml:/etc/patina/patina.toml:ro
      - tls-fra-2:/etc/patina/tls:ro
      - fra-2:/var/lib/patina
      - checkpoints:/var/lib/patina-checkpoints

  fra-3:
    <<: *agent
    command: ["regional/bundle/main.js", "--config", "/etc/patina/patina.toml"]
    environment:
      PATINA__GOSSIP__ADVERTISE: fra-3:7946
      PATINA__API__ADVERTISE: http://fra-3:8080
    networks: [fra]
    volumes:
      - ./fra.toml:/etc/patina/patina.toml:ro
      - tls-fra-3:/etc/patina/tls:ro
      - fra-3:/var/lib/patina
      - checkpoints:/var/lib/patina-checkpoints

networks:
  global:
  iad:
  fra:

volumes:
  authority:
  tls-global-1:
  tls-global-2:
  tls-iad-1:
  tls-iad-2:
  tls-iad-3:
  tls-fra-1:
  tls-fra-2:
  tls-fra-3:
  checkpoints:
  global-1:
  global-2:
  iad-1:
  iad-2:
  iad-3:
  fra-1:
  fra-2:
  fra-3:
