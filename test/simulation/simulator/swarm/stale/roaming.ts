import { apis, ErrorCode } from '../../../../../src/foundation/protocol/index.ts'
import {
  ledger,
  TransactionalProducer,
  TransactionHistory,
  writerTimeoutMs,
} from '../../../../jepsen/transactions/index.ts'
import { simulatedTransport } from '../../../broker/coordinators/transaction/workload.ts'
import { getOrMake } from '../../checkers/checker.ts'
import { transactionsWorkload, type Workload } from '../../cluster/workloads.ts'
import { nodeName, nodeNames } from '../../cluster/world.ts'
import { Client } from '../../node/client.ts'
import { commitOffset, fetchCommitted } from '../../node/offsets.ts'
import { numbered } from '../../node/run-clients.ts'
import type { Router } from '../../node/world.ts'
import { type Stage, withRouter } from './stage.ts'

/**
 * Clients that look their coordinator up for each request, at any node, as kafkajs does. They share the ledger with the
 * writers of the feature `transactions`, if the seed has those.
 */
export function roamingWorkload(stage: Stage, hasOtherWriters: boolean): Workload {
  const { random } = stage
  const relapses = new Set<string>()
  const world = withRouter(stage.world, roamingRouter(stage, relapses))
  const mayRelapse = (key: string) => random.chance(0.6) && relapses.add(key)
  const history = new TransactionHistory()
  const transactions = transactionsWorkload(stage.world, history)

  async function transact(transactionalId: string): Promise<void> {
    const transport = simulatedTransport(world, transactionalId, 4)
    const options = { transactionalId, version: random.pick([1, 1, 1, 2] as const), timeoutMs: writerTimeoutMs }
    while (!world.isDraining) {
      const producer = new TransactionalProducer(transport, history, options)
      for (let isUsable = await producer.init(); isUsable && !world.isDraining; await stage.rest(6000)) {
        const transaction = producer.begin()
        if (!(await producer.write(transaction, random.pick(ledger.partitions)))) break
        mayRelapse(transactionalId)
        isUsable = (await producer.end(transaction, random.chance(0.8) ? 'commit' : 'abort')) && !producer.needsNewEpoch
      }
    }
  }

  async function commit(group: string): Promise<void> {
    const client = new Client(world, group, 1000)
    const topicPartition = { topic: ledger.topic, partition: 0 }
    for (let offset = 1; !world.isDraining; await stage.rest(6000)) {
      await commitOffset(client, { group, memberId: '', generation: -1 }, topicPartition, offset, `commit ${offset++}`)
      mayRelapse(group)
      await fetchCommitted(client, group, topicPartition)
    }
  }

  return {
    ...transactions,
    async create(admin) {
      const others = await transactions.create(admin)
      const clients = [
        ...(hasOtherWriters ? others.clients : []),
        ...numbered('roaming-writer', 8, (name) => ({ run: () => transact(name) })),
        ...numbered('roaming-committer', 6, (name) => ({ run: () => commit(name) })),
      ]
      return { ...others, clients }
    },
  }
}

/** The next request about a key in `relapses` goes by an earlier lookup, as if its response had been delayed. */
function roamingRouter({ world, random, name }: Stage, relapses: Set<string>): Router {
  const leaders = world.routerOf(name)
  const anyNode: Router = {
    nodeFor: async () => random.pick(nodeNames),
    onRefused: (subject) => leaders.onRefused(subject),
    leaderEpochOf: () => -1,
  }
  const finder = new Client(withRouter(world, anyNode), name, 1000)
  const named = new Map<string, string[]>()
  return {
    ...anyNode,
    async nodeFor(subject) {
      if (subject === 'anything' || 'topic' in subject) return await leaders.nodeFor(subject)
      const body =
        'group' in subject ? { key: subject.group, keyType: 0 } : { key: subject.transactionalId, keyType: 1 }
      const earlier = getOrMake(named, body.key, () => [])
      if (relapses.delete(body.key) && earlier.length > 1) return earlier.at(-2)!
      for (; ; await finder.sleep(200)) {
        const found = await finder.request(apis.FindCoordinator, 3, body)
        if (found?.errorCode !== ErrorCode.NONE) continue
        const node = nodeName(found.nodeId)
        if (node !== earlier.at(-1)) earlier.push(node)
        return node
      }
    },
  }
}
