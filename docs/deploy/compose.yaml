# Three brokers for development, without authentication:
#   docker compose -f docs/deploy/compose.yaml up --build --wait
# Clients on the host use localhost:19092, and other containers broker-1:9092. The console is at localhost:19644.
name: highwater

x-broker: &broker
  build:
    context: ../..
    dockerfile: docs/deploy/Dockerfile
  restart: unless-stopped
  stop_grace_period: 2m
  healthcheck:
    test: [CMD, highwater, topic, list, --timeout, 3s]
    interval: 5s
    start_period: 1m

x-settings: &settings
  HIGHWATER_CONTROLLER_QUORUM_VOTERS: 1@broker-1:9093,2@broker-2:9093,3@broker-3:9093
  HIGHWATER_LISTENERS: INTERNAL://:9092,EXTERNAL://:9094,CONTROLLER://:9093
  HIGHWATER_LISTENER_SECURITY_PROTOCOL_MAP: INTERNAL:PLAINTEXT,EXTERNAL:PLAINTEXT
  HIGHWATER_HTTP_API_ENABLE: "true"
  HIGHWATER_MEMORY_MAX_BYTES: 512MiB
  HIGHWATER_NUM_SHARDS: "1"

services:
  broker-1:
    <<: *broker
    environment:
      <<: *settings
      HIGHWATER_NODE_ID: "1"
      HIGHWATER_ADVERTISED_LISTENERS: INTERNAL://broker-1:9092,EXTERNAL://localhost:19092
    ports: ["127.0.0.1:19092:9094", "127.0.0.1:19644:9644"]
    volumes: ["data-1:/var/lib/highwater"]
  broker-2:
    <<: *broker
    environment:
      <<: *settings
      HIGHWATER_NODE_ID: "2"
      HIGHWATER_ADVERTISED_LISTENERS: INTERNAL://broker-2:9092,EXTERNAL://localhost:29092
    ports: ["127.0.0.1:29092:9094", "127.0.0.1:29644:9644"]
    volumes: ["data-2:/var/lib/highwater"]
  broker-3:
    <<: *broker
    environment:
      <<: *settings
      HIGHWATER_NODE_ID: "3"
      HIGHWATER_ADVERTISED_LISTENERS: INTERNAL://broker-3:9092,EXTERNAL://localhost:39092
    ports: ["127.0.0.1:39092:9094", "127.0.0.1:39644:9644"]
    volumes: ["data-3:/var/lib/highwater"]

volumes:
  data-1:
  data-2:
  data-3:
