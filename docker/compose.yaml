# One node. From the root of the repository: docker compose -f docker/compose.yaml up --wait
# The image's health check asks /readyz, so other services can use depends_on with condition: service_healthy.
# Clients on this machine use localhost:9092, those in containers of the same network rookery:19092.
services:
  rookery:
    build:
      context: ..
      dockerfile: docker/Dockerfile
    image: rookery
    environment:
      ROOKERY_LISTENERS: INTERNAL://0.0.0.0:19092,HOST://0.0.0.0:9092
      ROOKERY_ADVERTISED_LISTENERS: INTERNAL://rookery:19092,HOST://localhost:9092
      ROOKERY_LISTENER_SECURITY_PROTOCOL_MAP: INTERNAL:PLAINTEXT,HOST:PLAINTEXT
      ROOKERY_INTER_BROKER_LISTENER_NAME: INTERNAL
    ports:
      - "127.0.0.1:9092:9092"
    volumes:
      - data:/var/lib/rookery
    # A large node needs that long to hand over its partitions and close its logs.
    stop_grace_period: 2m
    restart: unless-stopped

volumes:
  data:
