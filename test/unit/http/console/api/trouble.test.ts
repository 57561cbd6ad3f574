import { expect, test } from 'vitest'
import { diskCauses, metadataCauses, probedCauses, remarksOf } from '../../../../../src/http/console/api/trouble.ts'
import { imageOfTopics, settledReplicas } from '../../../../support/fakes/partition-image.ts'

/** Brokers 1 to 3. Each topic has `count` equal partitions, which are healthy unless `partition` says otherwise. */
function imageOf(
  brokers: Record<number, object>,
  topics: Record<string, [count: number, partition: object]>,
  minIsr = {},
) {
  const all = [1, 2, 3].map((brokerId) => ({ brokerId, fenced: false, logDirs: ['good'], ...brokers[brokerId] }))
  const images = Object.entries(topics).map(([name, [count, changes]]) => ({
    name,
    partitions: Array.from({ length: count }, (_, partition) => ({
      ...settledReplicas,
      partition,
      leader: 1,
      replicas: [1, 2, 3],
      isr: [1, 2, 3],
      ...changes,
    })),
  }))
  return {
    ...imageOfTopics(images as never),
    cluster: { brokers: () => all, broker: (id: number) => all[id - 1] },
    configs: {
      of: (_kind: string, name: keyof typeof minIsr) =>
        new Map(name in minIsr ? [['min.insync.replicas', minIsr[name]]] : []),
    },
  } as never
}

const down = { fenced: true }

test.each<[string[], Parameters<typeof imageOf>]>([
  [[], [{}, { a: [3, {}] }]],
  [[], [{}, { moving: [1, { isr: [1, 2], addingReplicas: [3] }] }]],
  [['Node 3 is down'], [{ 3: down }, {}]],
  [
    ['Node 3 is down: 134 partitions have 2 of 3 replicas, 1 is offline'],
    [{ 3: down }, { a: [134, { isr: [1, 2] }], b: [1, { leader: -1, replicas: [3], isr: [3] }] }],
  ],
  [
    [
      'Nodes 2 and 3 are down: 1,200 partitions have 1 of 3 replicas, 1 has 1 of 2 replicas, 1 of them rejects writes with acks=all',
    ],
    [{ 2: down, 3: down }, { a: [1200, { isr: [1] }], b: [1, { replicas: [1, 2], isr: [1] }] }, { b: '3' }],
  ],
  [
    ['Node 3 is down: 1 partition has 1 of 3 replicas', 'Node 2 is behind: 2 partitions have 1 of 2 replicas'],
    [{ 3: down }, { a: [1, { isr: [1] }], b: [2, { replicas: [1, 2], isr: [1] }] }],
  ],
  [
    ['A log directory of node 2 has failed: 1 partition has 2 of 3 replicas'],
    [{}, { a: [1, { isr: [1, 3], directories: ['good', 'lost', 'good'] }] }],
  ],
  [
    ['Node 2 is shutting down: 1 partition has 2 of 3 replicas'],
    [{ 2: { inControlledShutdown: true } }, { a: [1, { isr: [1, 3] }] }],
  ],
  [['Node 1 cannot lead: 2 partitions are offline'], [{}, { a: [2, { leader: -1, replicas: [1], isr: [1] }] }]],
  [['Node 9 is down: 1 partition has 1 of 2 replicas'], [{}, { a: [1, { replicas: [1, 9], isr: [1] }] }]],
])('the console groups trouble as %j', (summaries, cluster) => {
  expect(metadataCauses(imageOf(...cluster), 1).map(({ summary }) => summary)).toEqual(summaries)
})

test('the console suggests an unclean election only if another replica could lead', () => {
  const adviceFor = (replicas: number[]) =>
    metadataCauses(imageOf({ 3: down }, { a: [1, { leader: -1, replicas, isr: [3] }] }), 1)[0]!.advice.join(' ')
  expect(adviceFor([3, 1])).toContain('--unclean')
  expect(adviceFor([3])).not.toContain('--unclean')
  expect(adviceFor([3])).toContain('only copy')
})

test('the console groups unreadable partitions by their error, and names a silent controller', () => {
  const failed = ['a-b-0', 'a-b-1'].map((partition) => ({ partition, errorName: 'KAFKA_STORAGE_ERROR' }))
  const description = {
    quorumFault: null,
    nodes: [],
    downNodes: [3, 7],
    nodesWithoutVote: [2],
    overloadedLeader: { id: 1, leads: 6, partitions: 6 },
    partitions: { failed },
  }
  expect(remarksOf(description as never)).toMatchObject([{ summary: 'Node 1 leads all 6 replicated partitions' }])
  expect(probedCauses(description as never, imageOf({ 3: down }, { 'a-b': [2, {}] }))).toMatchObject([
    { summary: 'Node 7 is down: the metadata quorum lacks a voter' },
    { summary: 'Node 2 has no vote, because its data directory was replaced' },
    {
      summary: 'A disk or a log has failed on node 1: 2 partitions cannot be read',
      topics: [{ name: 'a-b', partitions: [0, 1] }],
    },
  ])
})

test('the console has one cause for a broker that is down and not fenced', () => {
  const summariesOf = (faults: (string | null)[], downNodes: number[]) => {
    const nodes = faults.map((fault, index) => ({ id: index + 1, fault }))
    const rest = { quorumFault: null, nodesWithoutVote: [], overloadedLeader: null, partitions: { failed: [] } }
    return probedCauses({ ...rest, nodes, downNodes } as never, imageOf({ 3: down }, {})).map(({ summary }) => summary)
  }
  expect(summariesOf([null, 'refused', 'refused'], [])).toEqual(['Node 2 cannot be reached'])
  expect(summariesOf([null, 'refused'], [2, 3])).toEqual(['Node 2 cannot be reached'])
  expect(summariesOf([null, null], [2, 3])).toEqual(['Node 2 is down: the metadata quorum lacks a voter'])
})

test('the console warns of a disk with less than 15% free', () => {
  const directories = [14e9, 15e9, null].map((freeBytes, brokerId) => ({
    brokerId,
    path: '/data',
    isOffline: false,
    totalBytes: 100e9,
    freeBytes,
  }))
  expect(diskCauses(directories)).toMatchObject([{ summary: 'Node 0 is low on disk space: 14% free in /data' }])
})
