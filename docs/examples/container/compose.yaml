# Three brokers and the console, without logins, for one machine. Clients on the host connect to
# localhost:9092, and those in other services to broker-1:19092.
name: pabal

x-broker: &broker
  image: pabal
  pull_policy: never
  restart: unless-stopped
  stop_grace_period: 1m

x-settings: &settings
  CLUSTER_ID: MkU3OEVBNTcwNTJENDM2Qg
  KAFKA_PROCESS_ROLES: broker,controller
  KAFKA_CONTROLLER_QUORUM_VOTERS: 1@broker-1:19093,2@broker-2:19093,3@broker-3:19093
  KAFKA_CONTROLLER_LISTENER_NAMES: CONTROLLER
  KAFKA_INTER_BROKER_LISTENER_NAME: INTERNAL
  KAFKA_LISTENER_SECURITY_PROTOCOL_MAP: HOST:PLAINTEXT,INTERNAL:PLAINTEXT,CONTROLLER:PLAINTEXT
  KAFKA_DEFAULT_REPLICATION_FACTOR: 3
  KAFKA_MIN_INSYNC_REPLICAS: 2

services:
  broker-1:
    <<: *broker
    ports: ["127.0.0.1:9092:9092"]
    volumes: ["data-1:/var/lib/kafka/data"]
    environment:
      <<: *settings
      KAFKA_NODE_ID: 1
      KAFKA_LISTENERS: HOST://:9092,INTERNAL://broker-1:19092,CONTROLLER://broker-1:19093
      KAFKA_ADVERTISED_LISTENERS: HOST://127.0.0.1:9092,INTERNAL://broker-1:19092

  broker-2:
    <<: *broker
    ports: ["127.0.0.1:9093:9093"]
    volumes: ["data-2:/var/lib/kafka/data"]
    environment:
      <<: *settings
      KAFKA_NODE_ID: 2
      KAFKA_LISTENERS: HOST://:9093,INTERNAL://broker-2:19092,CONTROLLER://broker-2:19093
      KAFKA_ADVERTISED_LISTENERS: HOST://127.0.0.1:9093,INTERNAL://broker-2:19092

  broker-3:
    <<: *broker
    ports: ["127.0.0.1:9094:9094"]
    volumes: ["data-3:/var/lib/kafka/data"]
    environment:
      <<: *settings
      KAFKA_NODE_ID: 3
      KAFKA_LISTENERS: HOST://:9094,INTERNAL://broker-3:19092,CONTROLLER://broker-3:19093
      KAFKA_ADVERTISED_LISTENERS: HOST://127.0.0.1:9094,INTERNAL://broker-3:19092

  # `docker compose logs console` shows its address, which contains the token for the login.
  console:
    image: pabal
    pull_policy: never
    restart: unless-stopped
    command: pabal console --host 0.0.0.0 --port 8080 --public-url http://127.0.0.1:8080 --no-browser
    ports: ["127.0.0.1:8080:8080"]
    environment:
      PABAL_BOOTSTRAP_SERVER: broker-1:19092,broker-2:19092,broker-3:19092
    healthcheck:
      test: nc -z 127.0.0.1 8080
    depends_on:
      broker-1: {condition: service_healthy}
      broker-2: {condition: service_healthy}
      broker-3: {condition: service_healthy}

volumes:
  data-1:
  data-2:
  data-3:
