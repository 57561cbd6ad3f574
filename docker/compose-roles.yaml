# Three controllers and three brokers. From the root of the repository: docker compose -f docker/compose-roles.yaml up --wait
# The image's health check asks /readyz, so other services can use depends_on with condition: service_healthy.
# Clients on this machine use localhost:9092,localhost:9094,localhost:9096, those in containers of the same network
# broker-1:19092,broker-2:19092,broker-3:19092. Controllers are reached by nodes only.
x-node: &node # The first node builds the image for all. Parallel builds of one tag collide.
  image: rookery
  pull_policy: never
  stop_grace_period: 2m
  restart: unless-stopped

x-quorum: &quorum
  ROOKERY_CONTROLLER_QUORUM_VOTERS: 1@controller-1:9093,2@controller-2:9093,3@controller-3:9093
  ROOKERY_CONTROLLER_LISTENER_NAMES: CONTROLLER
  ROOKERY_LISTENER_SECURITY_PROTOCOL_MAP: INTERNAL:PLAINTEXT,HOST:PLAINTEXT,CONTROLLER:PLAINTEXT
  # The controller that leads decides by its own: they are the same everywhere.
  ROOKERY_DEFAULT_REPLICATION_FACTOR: 3
  ROOKERY_MIN_INSYNC_REPLICAS: 2

x-controller-settings: &controller-settings
  <<: *quorum
  ROOKERY_PROCESS_ROLES: controller
  ROOKERY_LISTENERS: CONTROLLER://0.0.0.0:9093

x-broker-settings: &broker-settings
  <<: *quorum
  ROOKERY_PROCESS_ROLES: broker
  ROOKERY_LISTENERS: INTERNAL://0.0.0.0:19092,HOST://0.0.0.0:9092
  ROOKERY_INTER_BROKER_LISTENER_NAME: INTERNAL

services:
  controller-1:
    <<: *node
    build:
      context: ..
      dockerfile: docker/Dockerfile
    environment:
      <<: *controller-settings
      ROOKERY_NODE_ID: 1
      ROOKERY_ADVERTISED_LISTENERS: CONTROLLER://controller-1:9093
    volumes:
      - controller-1:/var/lib/rookery

  controller-2:
    <<: *node
    environment:
      <<: *controller-settings
      ROOKERY_NODE_ID: 2
      ROOKERY_ADVERTISED_LISTENERS: CONTROLLER://controller-2:9093
    volumes:
      - controller-2:/var/lib/rookery

  controller-3:
    <<: *node
    environment:
      <<: *controller-settings
      ROOKERY_NODE_ID: 3
      ROOKERY_ADVERTISED_LISTENERS: CONTROLLER://controller-3:9093
    volumes:
      - controller-3:/var/lib/rookery

  broker-1:
    <<: *node
    environment:
      <<: *broker-settings
      ROOKERY_NODE_ID: 11
      ROOKERY_ADVERTISED_LISTENERS: INTERNAL://broker-1:19092,HOST://localhost:9092
    ports:
      - "127.0.0.1:9092:9092"
    volumes:
      - broker-1:/var/lib/rookery

  broker-2:
    <<: *node
    environment:
      <<: *broker-settings
      ROOKERY_NODE_ID: 12
      ROOKERY_ADVERTISED_LISTENERS: INTERNAL://broker-2:19092,HOST://localhost:9094
    ports:
      - "127.0.0.1:9094:9092"
    volumes:
      - broker-2:/var/lib/rookery

  broker-3:
    <<: *node
    environment:
      <<: *broker-settings
      ROOKERY_NODE_ID: 13
      ROOKERY_ADVERTISED_LISTENERS: INTERNAL://broker-3:19092,HOST://localhost:9096
    ports:
      - "127.0.0.1:9096:9092"
    volumes:
      - broker-3:/var/lib/rookery

volumes:
  controller-1:
  controller-2:
  controller-3:
  broker-1:
  broker-2:
  broker-3:
