import { describe, expect, test } from 'vitest'
import { conditionsOf } from '../../../../../src/broker/node/failover/conditions.ts'
import { checkHealth, type HealthCheck, type NodeState } from '../../../../../src/broker/node/monitoring/health.ts'
import {
  type Coordination,
  CoordinationError,
  type QuorumMember,
} from '../../../../../src/control-plane/coordination/index.ts'
import type { BrokerCondition, BrokerId, Uuid } from '../../../../../src/foundation/base/index.ts'
import { parseConfig } from '../../../../../src/foundation/config/index.ts'

/** Differences from a healthy node 1 of three, with one partition and min.insync.replicas=2. */
interface Situation {
  readonly state?: NodeState
  readonly controllerId?: null
  readonly minIsr?: number
  readonly isBroker?: boolean
  readonly isController?: boolean
  readonly unreachable?: readonly string[]
  readonly conditions?: readonly BrokerCondition[]
  readonly broker?: { readonly fenced?: boolean; readonly brokerEpoch?: number }
  readonly partition?: Partial<Record<'replicas' | 'isr' | 'addingReplicas', number[]>>
  readonly voters?: readonly object[] | 'no answer'
}

function voter(id: number, changes: Partial<QuorumMember> = {}) {
  return { id, directoryId: 'folder', logEndOffset: 100, lastContactMs: 50, lastCaughtUpMs: 50, ...changes }
}

const silent = { lastContactMs: 5000, lastCaughtUpMs: 5000 }
const behind = { logEndOffset: 10, lastCaughtUpMs: null }

function check(kind: HealthCheck, situation: Situation) {
  const { state = 'running', controllerId = 2, isBroker = true, voters = [voter(1), voter(2), voter(3)] } = situation
  const partition = { partition: 0, replicas: [1, 2, 3], isr: [1, 2, 3], addingReplicas: [], ...situation.partition }
  const coordination = {
    state: { controllerId },
    brokerEpoch: 7,
    image: {
      cluster: { broker: () => (isBroker ? { brokerEpoch: 7, fenced: false, ...situation.broker } : undefined) },
      topics: { onBroker: () => (isBroker ? [{ name: 'orders', partitions: [partition] }] : []) },
    },
    admin: {
      describeQuorum: async () => {
        if (voters === 'no answer') throw new CoordinationError('timed-out', 'Timed out')
        return { highWatermark: 100, voters }
      },
    },
  } as unknown as Coordination
  return checkHealth(kind, {
    config: { ...parseConfig(), roles: { broker: isBroker, controller: situation.isController ?? true } },
    state,
    recovery: { partitionsLeft: 3, segmentsLeft: 8 },
    membership: { coordination, metadataDirectoryId: 'folder' as Uuid },
    threads: { unresponsive: async () => [] },
    conditions: situation.conditions,
    unreachableBrokers: async () => situation.unreachable?.map((text) => ({ text, isOwn: false })) ?? [],
    minInSyncReplicas: () => situation.minIsr ?? 2,
  })
}

const failure = (text: string) => ({ ok: false, problems: [expect.stringContaining(text)] })

const well = { confirmedAtMs: 0, steppedBackFor: undefined, trouble: undefined }

describe('checkHealth', () => {
  test.each([
    ['is cut off', conditionsOf(true, { ...well, trouble: 'unreachable' }, [])],
    ['disk has stalled, so', conditionsOf(true, { ...well, steppedBackFor: 'disk' }, [])],
    ['unreachable for its followers, so', conditionsOf(true, { ...well, steppedBackFor: 'unreachable' }, [])],
  ])('names the condition of a broker that turns its clients away: %s', async (text, conditions) => {
    expect(await check('live', { conditions })).toMatchObject({ ok: true })
    expect(await check('ready', { conditions })).toMatchObject(failure(text))
  })

  test('keeps a serving broker ready while its separate controllers are lost', async () => {
    const situation = { isController: false, controllerId: null, voters: 'no answer' } as const
    expect(await check('ready', situation)).toMatchObject({
      ok: true,
      warnings: [expect.stringContaining('no controller')],
    })
    expect(await check('rolling', situation)).toMatchObject(failure('does not respond'))
    expect(await check('ready', { ...situation, state: 'joining' })).toMatchObject(failure('no controller'))
    expect(await check('ready', { ...situation, conditions: conditionsOf(true, well, []) })).toMatchObject(
      failure('cut off'),
    )
  })

  test('stops a rolling restart while a broker cannot be reached', async () => {
    const unreachable = ['Broker 3 cannot be reached']
    expect(await check('ready', { unreachable })).toMatchObject({ ok: true })
    expect(await check('rolling', { unreachable })).toMatchObject(failure('Broker 3'))
  })

  test('names a node whose metadata log has diverged', async () => {
    const { warnings } = await check('ready', { conditions: conditionsOf(false, { ...well, divergedIds: [3] }, []) })
    expect(warnings).toEqual(["Node 3 was stopped, because its metadata log has diverged from the majority's"])
  })

  test('only warns of conditions under which the broker serves', async () => {
    const conditions = conditionsOf(false, { ...well, trouble: 'disk' }, [3 as BrokerId])
    expect(await check('ready', { conditions })).toMatchObject({
      ok: true,
      warnings: ['A disk has stalled', 'Follower 3 is slow or down, and kept out of ISRs'],
    })
  })

  test.each<[string, Situation]>([
    ['partitions left: 3, segments left: 8', { state: 'recovering' }],
    ['joining the cluster', { state: 'joining' }],
    ['stopping', { state: 'stopping' }],
    ['no controller is known', { controllerId: null }],
    ['waiting for the metadata quorum', { controllerId: null, isBroker: false }],
    ['fenced', { broker: { fenced: true } }],
    ['not registered', { broker: { brokerEpoch: 8 } }],
  ])('is live but not ready: %s', async (text, situation) => {
    expect(await check('live', situation)).toMatchObject({ ok: true })
    expect(await check('ready', situation)).toMatchObject(failure(text))
    expect(await check('rolling', situation)).toMatchObject(failure(text))
  })

  test.each<[string, Situation]>([
    ['not in sync: orders-0', { partition: { isr: [2, 3] } }],
    ['below min.insync.replicas: orders-0', { partition: { isr: [1, 2] } }],
    ['below min.insync.replicas', { partition: { replicas: [1, 2], isr: [1] } }],
    ['down or behind: 3', { voters: [voter(1), voter(2), voter(3, silent)] }],
    ['down or behind: 2', { isBroker: false, voters: [voter(1), voter(2, behind), voter(3)] }],
    ['down or behind: 4', { voters: [voter(1), voter(2), voter(3), voter(4, silent)] }],
    ['catching up with the metadata log', { voters: [voter(1, behind), voter(2), voter(3)] }],
    ['add-voter 1 --replace', { voters: [voter(1, { directoryId: 'lost' as Uuid }), voter(2), voter(3)] }],
    ['controller does not respond', { voters: 'no answer' }],
  ])('is ready but holds up a rolling restart: %s', async (text, situation) => {
    expect(await check('ready', situation)).toMatchObject({ ok: true })
    expect(await check('rolling', situation)).toMatchObject(failure(text))
  })

  test.each<[string, Situation, number]>([
    ['a healthy node', {}, 0],
    ['a controller-only node', { isBroker: false }, 0],
    ['a node without a vote while a voter is down', { voters: [voter(2), voter(3), voter(4, silent)] }, 0],
    ['a second voter of five', { voters: [voter(1), voter(2), voter(3), voter(4), voter(5, silent)] }, 0],
    ['the target of a reassignment', { partition: { isr: [2, 3], addingReplicas: [1] } }, 0],
    ['the only replica', { partition: { replicas: [1], isr: [1] } }, 1],
    ['one of two required replicas', { partition: { replicas: [1, 2], isr: [1, 2] } }, 1],
    ['the only voter', { voters: [voter(1)] }, 1],
    ['one of two voters', { voters: [voter(1), voter(2)] }, 1],
  ])('allows the restart of %s', async (_name, situation, warningCount) => {
    const { problems, warnings } = await check('rolling', situation)
    expect(problems).toEqual([])
    expect(warnings).toHaveLength(warningCount)
  })
})

test('an unusable certificate fails the rolling check, and only warns in the readiness check', async () => {
  const message = 'The certificate of listener SSL expired'
  const conditions = [{ kind: 'unusable-certificate', message, isCritical: false }] as const
  expect(await check('rolling', { conditions })).toMatchObject(failure(message))
  expect(await check('ready', { conditions })).toMatchObject({ ok: true, warnings: [message] })
})

test.each<[string, Situation]>([
  ['not-ready', { state: 'joining' }],
  ['fenced', { broker: { fenced: true } }],
  ['no-controller', { voters: 'no answer' }],
  ['voter-unfit', { voters: [voter(1, { directoryId: 'lost' as Uuid }), voter(2), voter(3)] }],
  ['voter-behind', { voters: [voter(1, behind), voter(2), voter(3)] }],
  ['replicas-behind', { partition: { isr: [2, 3] } }],
  ['peer-unreachable', { unreachable: ['Broker 3 cannot be reached'] }],
  ['needed-by-quorum', { voters: [voter(1), voter(2), voter(3, silent)] }],
  ['needed-by-partitions', { partition: { isr: [1, 2] } }],
  ['only-in-sync-replica', { partition: { isr: [1] }, minIsr: 1 }],
  ['below-min-isr', { partition: { isr: [1] } }],
])('the rolling check has the code %s', async (code, situation) => {
  expect((await check('rolling', situation)).codes).toEqual([code])
})
