# Three nodes. From the root of the repository: docker compose -f docker/compose-three.yaml up --wait
# The image's health check asks /readyz, so other services can use depends_on with condition: service_healthy.
# Clients on this machine use localhost:9092,localhost:9094,localhost:9096, those in containers of the same network
# rookery-1:19092,rookery-2:19092,rookery-3:19092.
x-node: &node # The first node builds the image for all. Parallel builds of one tag collide.
  image: rookery
  pull_policy: never
  stop_grace_period: 2m
  restart: unless-stopped

x-settings: &settings
  ROOKERY_PROCESS_ROLES: broker,controller
  ROOKERY_CONTROLLER_QUORUM_VOTERS: 1@rookery-1:9093,2@rookery-2:9093,3@rookery-3:9093
  ROOKERY_CONTROLLER_LISTENER_NAMES: CONTROLLER
  ROOKERY_LISTENERS: INTERNAL://0.0.0.0:19092,HOST://0.0.0.0:9092,CONTROLLER://0.0.0.0:9093
  ROOKERY_LISTENER_SECURITY_PROTOCOL_MAP: INTERNAL:PLAINTEXT,HOST:PLAINTEXT,CONTROLLER:PLAINTEXT
  ROOKERY_INTER_BROKER_LISTENER_NAME: INTERNAL
  ROOKERY_DEFAULT_REPLICATION_FACTOR: 3
  ROOKERY_MIN_INSYNC_REPLICAS: 2

services:
  rookery-1:
    <<: *node
    build:
      context: ..
      dockerfile: docker/Dockerfile
    environment:
      <<: *settings
      ROOKERY_NODE_ID: 1
      ROOKERY_ADVERTISED_LISTENERS: INTERNAL://rookery-1:19092,HOST://localhost:9092
    ports:
      - "127.0.0.1:9092:9092"
    volumes:
      - data-1:/var/lib/rookery

  rookery-2:
    <<: *node
    environment:
      <<: *settings
      ROOKERY_NODE_ID: 2
      ROOKERY_ADVERTISED_LISTENERS: INTERNAL://rookery-2:19092,HOST://localhost:9094
    ports:
      - "127.0.0.1:9094:9092"
    volumes:
      - data-2:/var/lib/rookery

  rookery-3:
    <<: *node
    environment:
      <<: *settings
      ROOKERY_NODE_ID: 3
      ROOKERY_ADVERTISED_LISTENERS: INTERNAL://rookery-3:19092,HOST://localhost:9096
    ports:
      - "127.0.0.1:9096:9092"
    volumes:
      - data-3:/var/lib/rookery

volumes:
  data-1:
  data-2:
  data-3:
