import {
  addressText,
  type BrokerId,
  type LeaderEpoch,
  RookeryError,
  type Shape,
  shapes,
  type Uuid,
} from '../../../foundation/base/index.ts'
import type { BrokerRegistration } from '../../controller/index.ts'
import type { BrokerImage, PartitionImage } from '../../metadata/index.ts'
import type { RpcTarget } from '../../rpc/index.ts'

const { arrayOf, flag, nullable, recordOf, struct, text, uuid, whole } = shapes

/** Kafka 3.9's paths. Rookery's additions are under /rookery, or in a JSON field named `rookery`. */
export const paths = {
  clusterId: '/cluster/id',
  controller: '/controller',
  controllerEpoch: '/controller_epoch',
  brokers: '/brokers/ids',
  broker: (brokerId: number | string) => `/brokers/ids/${brokerId}`,
  topics: '/brokers/topics',
  topic: (name: string) => `/brokers/topics/${name}`,
  partitions: (name: string) => `/brokers/topics/${name}/partitions`,
  partition: (name: string, index: number | string) => `/brokers/topics/${name}/partitions/${index}`,
  state: (name: string, index: number | string) => `/brokers/topics/${name}/partitions/${index}/state`,
  topicConfigs: '/config/topics',
  topicConfig: (name: string) => `/config/topics/${name}`,
  brokerConfigs: '/config/brokers',
  brokerConfig: (name: string) => `/config/brokers/${name || defaultEntity}`,
  deletions: '/admin/delete_topics',
  deletion: (name: string) => `/admin/delete_topics/${name}`,
  reassignments: '/admin/reassign_partitions',
  preferredElection: '/admin/preferred_replica_election',
  producerIds: '/latest_producer_id_block',
  /** Holds the version of this layout. */
  layout: '/rookery',
  /** Its version counts the multis of all controllers. Its data is the last writer's controller epoch. */
  writes: '/rookery/writes',
  /** Never exists. A write to it shows whether the servers take a request of its size. */
  missing: '/rookery/missing',
  /** Each broker's last registered run. It shows a new controller who died or restarted in the meantime. */
  runs: '/rookery/brokers',
  run: (brokerId: number | string) => `/rookery/brokers/${brokerId}`,
  /** Exists only while a group has settings. */
  groupConfigs: '/rookery/group-configs',
  /** A group id may be any text, and the name of a znode may not. */
  groupConfig: (groupId: string) => `/rookery/group-configs/${encodeURIComponent(groupId).replaceAll('.', '%2E')}`,
} as const

/** The name under which the cluster's default broker settings are stored. */
export const defaultEntity = '<default>'

/** A znode is missing or has unexpected content. */
export class ZnodeError extends RookeryError {
  override readonly code = 'ZNODE'
}

type Znode = { readonly data: Buffer | null } | undefined
type ByPartition = Readonly<Record<string, readonly BrokerId[]>>

export function json(value: unknown): Buffer {
  return Buffer.from(JSON.stringify(value))
}

/** Makes a parser that throws `ZnodeError`. */
function parser<Content>(expected: string, shape: Shape): (path: string, znode: Znode) => Content {
  return (path, znode) => {
    if (znode === undefined) throw new ZnodeError(`Znode ${path} is missing`)
    let content: unknown
    try {
      content = JSON.parse(znode.data?.toString() ?? '')
    } catch (cause) {
      throw new ZnodeError(`Znode ${path} is not JSON; expected ${expected}`, { cause })
    }
    if (!shape(content)) throw new ZnodeError(`Znode ${path} is not ${expected}`)
    return content as Content
  }
}

const ids = arrayOf(whole)

/**
 * Older releases refuse a later layout. A cluster has the second while a topic is tiered. It has the third for good once
 * `schedule.version` is 2, and that is how this level is stored.
 */
export const layouts = { plain: 1, tiered: 2, jobIds: 3 } as const

export const parseLayout = parser<{ version: number }>('a version', struct({ version: whole }))
export const parseClusterId = parser<{ id: string }>('a cluster id', struct({ id: text }))
export const parseControllerEpoch = parser<number>('a whole number', whole)

export interface ControllerFacts {
  readonly brokerId: BrokerId
  readonly controllerEpoch: number
  /** Its gRPC endpoint. */
  readonly target: RpcTarget
}

export function controllerData({ brokerId, controllerEpoch, target }: ControllerFacts, nowMs: number): Buffer {
  const rookery = { controllerEpoch, target }
  return json({ version: 2, brokerid: brokerId, timestamp: String(nowMs), kraftControllerEpoch: -1, rookery })
}

export const parseController = parser<{ brokerid: BrokerId; rookery: Omit<ControllerFacts, 'brokerId'> }>(
  'a controller of Rookery',
  struct({ brokerid: whole, rookery: struct({ controllerEpoch: whole, target: struct({ host: text, port: whole }) }) }),
)

export function endpointTexts({ endpoints }: BrokerRegistration): string[] {
  return endpoints.map((endpoint) => `${endpoint.name}://${addressText(endpoint)}`)
}

export function brokerData(registration: BrokerRegistration, directoryId: Uuid, nowMs: number): Buffer {
  const { endpoints, rack, incarnationId } = registration
  const plain = endpoints.find(({ securityProtocol }) => securityProtocol === 'PLAINTEXT')
  return json({
    version: 5,
    host: plain?.host ?? null,
    port: plain?.port ?? -1,
    jmx_port: -1,
    timestamp: String(nowMs),
    endpoints: endpointTexts(registration),
    ...(rack === null ? {} : { rack }),
    listener_security_protocol_map: Object.fromEntries(endpoints.map((each) => [each.name, each.securityProtocol])),
    features: {},
    rookery: { incarnationId, directoryId },
  })
}

/** A Kafka broker that was pointed at this ensemble has no `rookery` field. */
export const parseBroker = parser<{ endpoints: string[]; rookery?: { incarnationId: Uuid; directoryId: Uuid } }>(
  'a broker registration',
  struct({ endpoints: arrayOf(text) }, { rookery: struct({ incarnationId: uuid, directoryId: uuid }) }),
)

export const parseRun = parser<BrokerImage>(
  'a broker incarnation',
  struct({
    brokerId: whole,
    incarnationId: uuid,
    brokerEpoch: whole,
    endpoints: arrayOf(struct({ name: text, host: text, port: whole, securityProtocol: text })),
    rack: nullable(text),
    logDirs: arrayOf(uuid),
    fenced: flag,
    inControlledShutdown: flag,
    features: arrayOf(struct({ name: text, minLevel: whole, maxLevel: whole })),
  }),
)

export function topicData(topicId: Uuid, partitions: readonly PartitionImage[]): Buffer {
  const listed = (field: 'replicas' | 'addingReplicas' | 'removingReplicas') =>
    Object.fromEntries(partitions.filter((each) => each[field].length > 0).map((each) => [each.partition, each[field]]))
  return json({
    version: 3,
    topic_id: topicId,
    partitions: listed('replicas'),
    adding_replicas: listed('addingReplicas'),
    removing_replicas: listed('removingReplicas'),
  })
}

export const parseTopic = parser<
  { topic_id: Uuid } & Record<'partitions' | 'adding_replicas' | 'removing_replicas', ByPartition>
>(
  'a topic of version 3',
  struct({
    topic_id: uuid,
    partitions: recordOf(ids),
    adding_replicas: recordOf(ids),
    removing_replicas: recordOf(ids),
  }),
)

export type PartitionState = Pick<
  PartitionImage,
  'leader' | 'leaderEpoch' | 'isr' | 'leaderRecoveryState' | 'directories'
>

/** The partition epoch is the version of this znode. */
export function stateData(state: PartitionState, controllerEpoch: number): Buffer {
  const { leader, leaderEpoch, isr, leaderRecoveryState, directories } = state
  return json({
    version: 1,
    leader,
    leader_epoch: leaderEpoch,
    controller_epoch: controllerEpoch,
    isr,
    ...(leaderRecoveryState === 'recovering' ? { leader_recovery_state: 1 } : {}),
    ...(directories.length === 0 ? {} : { rookery: { directories } }),
  })
}

const parseStateJson = parser<{
  leader: BrokerId
  leader_epoch: LeaderEpoch
  isr: BrokerId[]
  leader_recovery_state?: number
  rookery?: { directories: Uuid[] }
}>(
  'a partition state',
  struct({ leader: whole, leader_epoch: whole, isr: ids }, { rookery: struct({ directories: arrayOf(uuid) }) }),
)

export function parseState(path: string, znode: Znode): PartitionState {
  const state = parseStateJson(path, znode)
  return {
    leader: state.leader,
    leaderEpoch: state.leader_epoch,
    isr: state.isr,
    leaderRecoveryState: state.leader_recovery_state === 1 ? 'recovering' : 'recovered',
    directories: state.rookery?.directories ?? [],
  }
}

export function configData(configs: ReadonlyMap<string, string>): Buffer {
  return json({ version: 1, config: Object.fromEntries(configs) })
}

export const parseConfigs = parser<{ config: Record<string, string> }>(
  'a set of settings',
  struct({ config: recordOf(text) }),
)

export function producerIdsData(brokerId: BrokerId, firstId: number, nextId: number): Buffer {
  return json({ version: 1, broker: brokerId, block_start: String(firstId), block_end: String(nextId - 1) })
}

export const parseProducerIds = parser<{ broker: BrokerId; block_end: string }>(
  'a block of producer ids',
  struct({ broker: whole, block_end: (value) => /^\d{1,15}$/.test(String(value)) }),
)

export const parseReassignments = parser<{ partitions: { topic: string; partition: number; replicas: BrokerId[] }[] }>(
  'a request like {"version":1,"partitions":[{"topic":"orders","partition":0,"replicas":[1,2]}]}',
  struct({ partitions: arrayOf(struct({ topic: text, partition: whole, replicas: ids })) }),
)

export const parsePreferredElection = parser<{ partitions: { topic: string; partition: number }[] }>(
  'a request like {"version":1,"partitions":[{"topic":"orders","partition":0}]}',
  struct({ partitions: arrayOf(struct({ topic: text, partition: whole })) }),
)
