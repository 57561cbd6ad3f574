// The Kafka service of three public Node projects, as facts from their compose files. Each service is named `kafka`.

export interface PublicService {
  readonly source: string
  readonly image: string
  readonly environment: Readonly<Record<string, string | number>>
  /** A shell command. Without one, Docker runs the image's own health check. */
  readonly healthCheck?: string
  readonly volume?: string
  /** The addresses that the project's clients use, in other containers and on the host. */
  readonly addresses: readonly string[]
  /** The path of a tool in the replaced image, with * for its name. */
  readonly toolPath: string
  readonly partitionCount: number
}

const oneReplica = {
  KAFKA_OFFSETS_TOPIC_REPLICATION_FACTOR: 1,
  KAFKA_TRANSACTION_STATE_LOG_MIN_ISR: 1,
  KAFKA_TRANSACTION_STATE_LOG_REPLICATION_FACTOR: 1,
}

export const publicServices: readonly PublicService[] = [
  {
    source: 'github.com/huuhop-ho-IT/nestjs-kafka-pipeline, docker-compose.yml at d138225',
    image: 'confluentinc/cp-kafka:7.5.0',
    environment: {
      ...oneReplica,
      KAFKA_ADVERTISED_LISTENERS: 'PLAINTEXT://kafka:29092,PLAINTEXT_HOST://localhost:9092',
      KAFKA_AUTO_CREATE_TOPICS_ENABLE: 'true',
      KAFKA_BROKER_ID: 1,
      KAFKA_INTER_BROKER_LISTENER_NAME: 'PLAINTEXT',
      KAFKA_LISTENER_SECURITY_PROTOCOL_MAP: 'PLAINTEXT:PLAINTEXT,PLAINTEXT_HOST:PLAINTEXT',
      KAFKA_LOG_RETENTION_HOURS: 24,
      KAFKA_ZOOKEEPER_CONNECT: 'zookeeper:2181',
    },
    healthCheck: 'kafka-broker-api-versions --bootstrap-server localhost:9092',
    addresses: ['kafka:29092', 'localhost:9092'],
    toolPath: '/usr/bin/kafka-*',
    partitionCount: 1,
  },
  {
    source: 'github.com/jitsucom/jitsu, docker/docker-compose.yml at 015a632',
    image: 'bitnami/kafka:3.6.0',
    environment: {
      KAFKA_CFG_CONTROLLER_LISTENER_NAMES: 'CONTROLLER',
      KAFKA_CFG_CONTROLLER_QUORUM_VOTERS: '0@kafka:9093',
      KAFKA_CFG_LISTENERS: 'PLAINTEXT://:9092,CONTROLLER://:9093',
      KAFKA_CFG_LISTENER_SECURITY_PROTOCOL_MAP: 'CONTROLLER:PLAINTEXT,PLAINTEXT:PLAINTEXT',
      KAFKA_CFG_NODE_ID: 0,
      KAFKA_CFG_PROCESS_ROLES: 'controller,broker',
      TERM: 'xterm-256color',
    },
    healthCheck: 'kafka-topics.sh --bootstrap-server 127.0.0.1:9092 --describe',
    volume: '/bitnami/kafka',
    addresses: ['kafka:9092'],
    toolPath: '/opt/bitnami/kafka/bin/kafka-*.sh',
    partitionCount: 1,
  },
  {
    source: 'github.com/mhmd-aashik/nestjs-kafka-learning, docker-compose.yml at 6340847',
    image: 'apache/kafka:4.1.2',
    environment: {
      ...oneReplica,
      KAFKA_ADVERTISED_LISTENERS: 'INTERNAL://kafka:9092,EXTERNAL://localhost:29092',
      KAFKA_CONTROLLER_LISTENER_NAMES: 'CONTROLLER',
      KAFKA_CONTROLLER_QUORUM_VOTERS: '1@kafka:9093',
      KAFKA_GROUP_INITIAL_REBALANCE_DELAY_MS: 0,
      KAFKA_INTER_BROKER_LISTENER_NAME: 'INTERNAL',
      KAFKA_LISTENERS: 'INTERNAL://:9092,CONTROLLER://:9093,EXTERNAL://:29092',
      KAFKA_LISTENER_SECURITY_PROTOCOL_MAP: 'INTERNAL:PLAINTEXT,CONTROLLER:PLAINTEXT,EXTERNAL:PLAINTEXT',
      KAFKA_NODE_ID: 1,
      KAFKA_NUM_PARTITIONS: 3,
      KAFKA_PROCESS_ROLES: 'broker,controller',
    },
    volume: '/var/lib/kafka/data',
    addresses: ['kafka:9092', 'localhost:29092'],
    toolPath: '/opt/kafka/bin/kafka-*.sh',
    partitionCount: 3,
  },
]
