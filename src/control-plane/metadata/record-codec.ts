import { Packr, Unpackr } from 'msgpackr'
import {
  type BrokerEpoch,
  type BrokerId,
  isUuid,
  type LeaderEpoch,
  messageOf,
  ownCopy,
  RookeryError,
  type Uuid,
} from '../../foundation/base/index.ts'
import type { ConfigResourceType, Endpoint, LeaderRecoveryState, MetadataRecord, SupportedFeature } from './records.ts'

/** Bytes that are no metadata records, or records of a newer Rookery than this one. */
export class MetadataFormatError extends RookeryError {
  override readonly code = 'METADATA_FORMAT'
}

/** First byte of every payload: how the rest is laid out. */
const payloadFormat = 1

// Plain mode only: msgpackr's shared structures depend on what was packed before, so nobody else could read them.
const packr = new Packr({ useRecords: false, variableMapSize: true })
const unpackr = new Unpackr({ useRecords: false, mapsAsObjects: true })

/**
 * The payload of one log entry, or of one chunk of a snapshot: a format byte and a msgpack array of records. Entries
 * stay in memory.
 */
export function encodeRecords(records: readonly MetadataRecord[]): Buffer {
  return ownCopy(Buffer.of(payloadFormat), packr.pack(records.map(encodeRecord)))
}

/** Throws `MetadataFormatError` for anything that `encodeRecords` of this version doesn't write. */
export function decodeRecords(payload: Uint8Array): MetadataRecord[] {
  if (payload[0] !== payloadFormat) {
    throw new MetadataFormatError(
      `Metadata format ${payload[0] ?? 'of an empty payload'} is not known; this version reads ${payloadFormat}`,
    )
  }
  return new Fields('Payload', [unpack(payload.subarray(1))]).lists(decodeRecord)
}

function unpack(bytes: Uint8Array): unknown {
  try {
    return unpackr.unpack(bytes)
  } catch (error) {
    throw new MetadataFormatError(`Metadata records can't be read: ${messageOf(error)}`, { cause: error })
  }
}

/** Kafka's numbers where Kafka has the record; Rookery's own begin at 1000. */
const typeNumbers = {
  RegisterBroker: 0,
  UnregisterBroker: 1,
  Topic: 2,
  Partition: 3,
  Config: 4,
  PartitionChange: 5,
  RemoveTopic: 9,
  UserScramCredential: 11,
  FeatureLevel: 12,
  ClientQuota: 14,
  ProducerIds: 15,
  BrokerRegistrationChange: 17,
  AccessControlEntry: 18,
  RemoveAccessControlEntry: 19,
  NoOp: 20,
  RemoveUserScramCredential: 22,
  RegisterController: 27,
  UnregisterController: 29,
  ClusterId: 1000,
} as const satisfies Record<MetadataRecord['type'], number>

const typeNames = new Map<number, MetadataRecord['type']>(
  Object.entries(typeNumbers).map(([name, number]) => [number, name as MetadataRecord['type']]),
)

/** Kafka's numbers for security protocols and config resources. */
const securityProtocols = ['PLAINTEXT', 'SSL', 'SASL_PLAINTEXT', 'SASL_SSL'] as const
const resourceTypes = { topic: 2, broker: 4, group: 32 } as const
const recoveryStates = ['recovered', 'recovering'] as const satisfies readonly LeaderRecoveryState[]

/**
 * The latest version of each record, 0 where it isn't here. A field is added at the end, in a new version, and is
 * optional: absent from every record of a version before. A record is written in the lowest version that holds what it
 * says, so that one that needs nothing new has the bytes it always had. An optional field that is absent is null.
 */
const latestVersions: Partial<Record<MetadataRecord['type'], number>> = {
  RegisterBroker: 1,
  BrokerRegistrationChange: 1,
  Partition: 1,
  PartitionChange: 2,
  Config: 1,
}

function encodeRecord(record: MetadataRecord): unknown[] {
  const added = addedFields(record)
  const fields = encodeFields(record)
  if (record.type === 'PartitionChange' && record.leaderEpoch !== undefined) {
    return [typeNumbers[record.type], 2, ...fields, ...encodeReplicaFields(record), record.leaderEpoch]
  }
  return added === undefined
    ? [typeNumbers[record.type], 0, ...fields]
    : [typeNumbers[record.type], 1, ...fields, ...added]
}

/** The fields that version 1 added; undefined when the record has none of them. */
function addedFields(record: MetadataRecord): unknown[] | undefined {
  switch (record.type) {
    case 'RegisterBroker':
      return record.features === undefined ? undefined : [record.features.map(encodeFeature)]
    case 'BrokerRegistrationChange':
      return record.logDirs === undefined ? undefined : [record.logDirs]
    // No field was added. An older release reports an unknown version as newer data, but an unknown resource type as damage.
    case 'Config':
      return record.resourceType === 'group' ? [] : undefined
    case 'Partition':
    case 'PartitionChange': {
      const fields = encodeReplicaFields(record)
      return fields.every((field) => field === null) ? undefined : fields
    }
    default:
      return undefined
  }
}

function encodeReplicaFields(record: Extract<MetadataRecord, { type: 'Partition' | 'PartitionChange' }>): unknown[] {
  const { addingReplicas, removingReplicas, elr, lastKnownElr, leaderRecoveryState, directories } = record
  const recovery = leaderRecoveryState === undefined ? undefined : recoveryStates.indexOf(leaderRecoveryState)
  return [addingReplicas, removingReplicas, elr, lastKnownElr, recovery, directories].map((field) => field ?? null)
}

function encodeFields(record: MetadataRecord): unknown[] {
  switch (record.type) {
    case 'FeatureLevel':
      return [record.name, record.level]
    case 'ClusterId':
      return [record.clusterId]
    case 'RegisterBroker':
      return [
        record.brokerId,
        record.incarnationId,
        record.brokerEpoch,
        record.endpoints.map(encodeEndpoint),
        record.rack,
        record.logDirs,
        record.fenced,
      ]
    case 'RegisterController':
      return [
        record.controllerId,
        record.incarnationId,
        record.endpoints.map(encodeEndpoint),
        record.features.map(encodeFeature),
      ]
    case 'UnregisterController':
      return [record.controllerId]
    case 'UnregisterBroker':
      return [record.brokerId, record.brokerEpoch]
    case 'BrokerRegistrationChange':
      return [record.brokerId, record.brokerEpoch, record.fenced ?? null, record.inControlledShutdown ?? null]
    case 'Topic':
      return [record.name, record.topicId]
    case 'Partition':
      return [
        record.topicId,
        record.partition,
        record.replicas,
        record.isr,
        record.leader,
        record.leaderEpoch,
        record.partitionEpoch,
      ]
    case 'PartitionChange':
      return [record.topicId, record.partition, record.replicas ?? null, record.isr ?? null, record.leader ?? null]
    case 'RemoveTopic':
      return [record.topicId]
    case 'Config':
      return [resourceTypes[record.resourceType], record.resourceName, record.key, record.value]
    case 'ProducerIds':
      return [record.brokerId, record.brokerEpoch, record.nextProducerId]
    case 'UserScramCredential':
      return [record.name, record.mechanism, record.salt, record.storedKey, record.serverKey, record.iterations]
    case 'RemoveUserScramCredential':
      return [record.name, record.mechanism]
    case 'AccessControlEntry':
      return [
        record.id,
        record.resourceType,
        record.resourceName,
        record.patternType,
        record.principal,
        record.host,
        record.operation,
        record.permissionType,
      ]
    case 'RemoveAccessControlEntry':
      return [record.id]
    case 'ClientQuota':
      return [record.entity.map(({ entityType, entityName }) => [entityType, entityName]), record.key, record.value]
    case 'NoOp':
      return []
  }
}

function encodeEndpoint(endpoint: Endpoint): unknown[] {
  return [endpoint.name, endpoint.host, endpoint.port, securityProtocols.indexOf(endpoint.securityProtocol)]
}

function encodeFeature(feature: SupportedFeature): unknown[] {
  return [feature.name, feature.minLevel, feature.maxLevel]
}

function decodeRecord(all: Fields): MetadataRecord {
  const typeNumber = all.integer(0)
  const version = all.integer(0)
  const type = typeNames.get(typeNumber)
  if (type === undefined)
    throw new MetadataFormatError(
      `Metadata record type ${typeNumber} is not known: it was made by a newer version of Rookery`,
    )
  const latest = latestVersions[type] ?? 0
  if (version > latest) {
    throw new MetadataFormatError(
      `${type} record version ${version} is not known; this version reads up to ${latest}. It was made by a newer version of Rookery`,
    )
  }
  all.what = type
  const record = decodeFields(type, version, all)
  all.end()
  return record
}

function decodeFields(type: MetadataRecord['type'], version: number, fields: Fields): MetadataRecord {
  switch (type) {
    case 'FeatureLevel':
      return { type, name: fields.string(), level: fields.integer(0) }
    case 'ClusterId':
      return { type, clusterId: fields.string() }
    case 'RegisterBroker':
      return {
        type,
        brokerId: fields.integer(0),
        incarnationId: fields.uuid(),
        brokerEpoch: fields.integer(0),
        endpoints: fields.lists(decodeEndpoint),
        rack: fields.optional(() => fields.string()) ?? null,
        logDirs: fields.uuids(),
        fenced: fields.boolean(),
        ...(version === 0 ? {} : { features: fields.lists(decodeFeature) }),
      }
    case 'RegisterController':
      return {
        type,
        controllerId: fields.integer(0),
        incarnationId: fields.uuid(),
        endpoints: fields.lists(decodeEndpoint),
        features: fields.lists(decodeFeature),
      }
    case 'UnregisterController':
      return { type, controllerId: fields.integer(0) }
    case 'UnregisterBroker':
      return { type, brokerId: fields.integer(0), brokerEpoch: fields.integer(0) }
    case 'BrokerRegistrationChange': {
      const brokerId = fields.integer<BrokerId>(0)
      const brokerEpoch = fields.integer<BrokerEpoch>(0)
      const fenced = fields.optional(() => fields.boolean())
      const inControlledShutdown = fields.optional(() => fields.boolean())
      return {
        type,
        brokerId,
        brokerEpoch,
        ...(fenced === undefined ? {} : { fenced }),
        ...(inControlledShutdown === undefined ? {} : { inControlledShutdown }),
        ...(version === 0 ? {} : { logDirs: fields.uuids() }),
      }
    }
    case 'Topic':
      return { type, name: fields.string(), topicId: fields.uuid() }
    case 'Partition':
      return {
        type,
        topicId: fields.uuid(),
        partition: fields.integer(0),
        replicas: fields.integers(),
        isr: fields.integers(),
        leader: fields.integer(-1),
        leaderEpoch: fields.integer(0),
        partitionEpoch: fields.integer(0),
        ...(version === 0 ? {} : decodeReplicaFields(fields)),
      }
    case 'PartitionChange': {
      const topicId = fields.uuid()
      const partition = fields.integer(0)
      const replicas = fields.optional(() => fields.integers<BrokerId>())
      const isr = fields.optional(() => fields.integers<BrokerId>())
      const leader = fields.optional(() => fields.integer<BrokerId>(-1))
      return {
        type,
        topicId,
        partition,
        ...(replicas === undefined ? {} : { replicas }),
        ...(isr === undefined ? {} : { isr }),
        ...(leader === undefined ? {} : { leader }),
        ...(version === 0 ? {} : decodeReplicaFields(fields)),
        ...(version < 2 ? {} : { leaderEpoch: fields.integer<LeaderEpoch>(0) }),
      }
    }
    case 'RemoveTopic':
      return { type, topicId: fields.uuid() }
    case 'Config':
      return {
        type,
        resourceType: fields.resourceType(),
        resourceName: fields.string(),
        key: fields.string(),
        value: fields.optional(() => fields.string()) ?? null,
      }
    case 'ProducerIds':
      return {
        type,
        brokerId: fields.integer(-1),
        brokerEpoch: fields.integer(-1),
        nextProducerId: fields.integer(0),
      }
    case 'UserScramCredential':
      return {
        type,
        name: fields.string(),
        mechanism: fields.integer(0),
        salt: fields.string(),
        storedKey: fields.string(),
        serverKey: fields.string(),
        iterations: fields.integer(0),
      }
    case 'RemoveUserScramCredential':
      return { type, name: fields.string(), mechanism: fields.integer(0) }
    case 'AccessControlEntry':
      return {
        type,
        id: fields.uuid(),
        resourceType: fields.integer(0),
        resourceName: fields.string(),
        patternType: fields.integer(0),
        principal: fields.string(),
        host: fields.string(),
        operation: fields.integer(0),
        permissionType: fields.integer(0),
      }
    case 'RemoveAccessControlEntry':
      return { type, id: fields.uuid() }
    case 'ClientQuota':
      return {
        type,
        entity: fields.lists(decodeQuotaEntity),
        key: fields.string(),
        value: fields.optional(() => fields.number()) ?? null,
      }
    case 'NoOp':
      return { type }
  }
}

/** The fields that version 1 added to Partition and PartitionChange. */
function decodeReplicaFields(fields: Fields) {
  const addingReplicas = fields.optional(() => fields.integers<BrokerId>())
  const removingReplicas = fields.optional(() => fields.integers<BrokerId>())
  const elr = fields.optional(() => fields.integers<BrokerId>())
  const lastKnownElr = fields.optional(() => fields.integers<BrokerId>())
  const leaderRecoveryState = fields.optional(() => fields.oneOf(recoveryStates))
  const directories = fields.optional(() => fields.uuids())
  return {
    ...(addingReplicas === undefined ? {} : { addingReplicas }),
    ...(removingReplicas === undefined ? {} : { removingReplicas }),
    ...(elr === undefined ? {} : { elr }),
    ...(lastKnownElr === undefined ? {} : { lastKnownElr }),
    ...(leaderRecoveryState === undefined ? {} : { leaderRecoveryState }),
    ...(directories === undefined ? {} : { directories }),
  }
}

function decodeQuotaEntity(fields: Fields) {
  const entity = { entityType: fields.string(), entityName: fields.optional(() => fields.string()) ?? null }
  fields.end()
  return entity
}

function decodeFeature(fields: Fields): SupportedFeature {
  const feature = {
    name: fields.string(),
    minLevel: fields.integer<number>(0),
    maxLevel: fields.integer<number>(0),
  }
  fields.end()
  return feature
}

function decodeEndpoint(fields: Fields): Endpoint {
  const endpoint = {
    name: fields.string(),
    host: fields.string(),
    port: fields.integer<number>(0),
    securityProtocol: fields.oneOf(securityProtocols),
  }
  fields.end()
  return endpoint
}

/** Reads the elements of one array in turn, each checked: a file or a peer is never trusted to hold what it should. */
class Fields {
  /** Record type, for messages. */
  what: string
  readonly #values: readonly unknown[]
  #next = 0

  constructor(what: string, values: readonly unknown[]) {
    this.what = what
    this.#values = values
  }

  end(): void {
    if (this.#next !== this.#values.length) this.#refuse('has too many fields')
  }

  /** A whole number of `min` or more, that a double holds exactly. */
  integer<T extends number>(min: number): T {
    const value = this.#take()
    if (typeof value !== 'number' || !Number.isSafeInteger(value) || value < min)
      this.#refuse('is not a number in range')
    return value as T
  }

  number(): number {
    const value = this.#take()
    if (typeof value !== 'number' || !Number.isFinite(value)) this.#refuse('is not a finite number')
    return value
  }

  string(): string {
    const value = this.#take()
    if (typeof value !== 'string') this.#refuse('is not a string')
    return value
  }

  boolean(): boolean {
    const value = this.#take()
    if (typeof value !== 'boolean') this.#refuse('is not a boolean')
    return value
  }

  uuid(): Uuid {
    const text = this.string()
    if (!isUuid(text)) this.#refuse('is not a UUID')
    return text as Uuid
  }

  uuids(): Uuid[] {
    const fields = this.#array()
    const uuids: Uuid[] = []
    while (fields.#next < fields.#values.length) uuids.push(fields.uuid())
    return uuids
  }

  integers<T extends number>(): T[] {
    const fields = this.#array()
    const integers: T[] = []
    while (fields.#next < fields.#values.length) integers.push(fields.integer<T>(0))
    return integers
  }

  /** An array of arrays. */
  lists<T>(decode: (fields: Fields) => T): T[] {
    const fields = this.#array()
    const decoded: T[] = []
    while (fields.#next < fields.#values.length) decoded.push(decode(fields.#array()))
    return decoded
  }

  /** Undefined for null. */
  optional<T>(read: () => T): T | undefined {
    if (this.#values[this.#next] !== null) return read()
    this.#next++
    return undefined
  }

  /** Reads an index into `values`, and returns that value. */
  oneOf<T>(values: readonly T[]): T {
    const value = values[this.integer<number>(0)]
    if (value === undefined) this.#refuse('is not a known value')
    return value
  }

  resourceType(): ConfigResourceType {
    const number = this.integer<number>(0)
    if (number === resourceTypes.topic) return 'topic'
    if (number === resourceTypes.broker) return 'broker'
    if (number === resourceTypes.group) return 'group'
    return this.#refuse('is not a known resource type')
  }

  #array(): Fields {
    const value = this.#take()
    if (!Array.isArray(value)) this.#refuse('is not a list')
    return new Fields(this.what, value)
  }

  #take(): unknown {
    if (this.#next >= this.#values.length) this.#refuse('is missing')
    return this.#values[this.#next++]
  }

  #refuse(problem: string): never {
    throw new MetadataFormatError(`${this.what}: metadata field ${this.#next} ${problem}`)
  }
}
