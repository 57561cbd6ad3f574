/**
 * Rookery in a program: `startBroker` runs a Kafka-compatible broker in this process, for tests and small tools.
 *
 *     await using broker = await startBroker({ topics: ['orders'] })
 *     const kafka = new Kafka({ brokers: broker.brokers })
 *     const [order] = await broker.waitForRecords('orders', 1)
 *
 * A broker and a cluster have the `TestHelpers` (`produce`, `records` and the waits), `faults` and `reset`. The option
 * `clock` gives a broker a manual clock. `rookery/vitest` is one broker for a whole run.
 *
 * `startCluster` runs several nodes in this process, each of which can be killed, stopped, paused and cut off.
 *
 * Guarantees:
 * - The broker serves when `startBroker` resolves: no waiting, no retries, declared topics are there.
 * - Any number of brokers can run in one process; they share nothing.
 * - With `storage: 'memory'` nothing touches a disk, and neither Level nor gRPC nor pino is loaded.
 * - The test helpers open no connection and do not poll.
 * - A manual clock drives Kafka's time-based rules (retention, sessions, expirations); sockets, disk, Raft and the
 *   timeouts of clients stay real.
 * - After `stop` nothing of it is left: no socket, no timer, no temporary directory.
 */

export type { TopicDeclaration } from './broker/node/index.ts'
export {
  type AdvanceOptions,
  type AllowedOperation,
  type AllowRule,
  type Broker,
  type BrokerClock,
  type BrokerLogger,
  type BrokerOptions,
  BrokerRecord,
  type BrokerWithClock,
  type Cluster,
  type ClusterNode,
  type ClusterOptions,
  type Fault,
  type FaultMatch,
  type Faults,
  type FaultyApi,
  type GroupStateName,
  type InjectableError,
  type IsolationLevel,
  type ManualClockOption,
  ObservationError,
  type ObservedGroup,
  type ObservedMember,
  type ObservedQueue,
  type ProduceOptions,
  type RecordContent,
  type RecordPredicate,
  type RecordsOptions,
  type RecordToProduce,
  ResetError,
  type ResetOptions,
  type SchemaChoice,
  type SchemaRegistryOption,
  type SecurityOptions,
  startBroker,
  startCluster,
  type TestHelpers,
  type TlsOptions,
  type UserOptions,
  type WaitForCatchUpOptions,
  type WaitForConsumersOptions,
  type WaitForGroupOptions,
  type WaitForRecordsOptions,
  type WaitOptions,
  type WithSchemaRegistry,
} from './embedding/index.ts'
export { RookeryError } from './foundation/base/index.ts'
export { ConfigError, type ConfigProblem, type SettingValue } from './foundation/config/index.ts'
export { DirectoryLockedError, FileError, NetworkError } from './foundation/platform/index.ts'
