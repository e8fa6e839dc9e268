# A broker for Kafka's clients, for development and tests. It has neither TLS nor tokens, so anyone who reaches it can
# read and delete all topics.
#
#     docker compose -f node/deploy/compose.yaml up --wait
#
# Other services use kafka:9092, and programs on this machine use 127.0.0.1:9092.
services:
  kafka:
    build:
      context: ../..
      dockerfile: node/deploy/Dockerfile
    command:
      - dev
      - --kafka
      - --nodes=1
      - --data-dir=/var/lib/rivven
      - --kafka-insecure-host=kafka # the name of this service
      - --kafka-mapped-address=127.0.0.1:9092 # the address that is published below
    ports:
      - "127.0.0.1:9092:19092"
    volumes:
      - kafka:/var/lib/rivven
    read_only: true
    healthcheck:
      test: [CMD, /usr/bin/rivven-node, wait, --nodes=1, --timeout=20s]
      interval: 5s

volumes:
  kafka:
