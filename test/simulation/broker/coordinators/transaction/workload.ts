import { judgeTransactions } from '../../../../jepsen/judge/transactions.ts'
import {
  ledger,
  readFinalState,
  type TransactionHistory,
  type Transport,
  table,
} from '../../../../jepsen/transactions/index.ts'
import { PropertyViolation } from '../../../simulator/checkers/checker.ts'
import { createTopic } from '../../../simulator/node/admin.ts'
import { Client } from '../../../simulator/node/client.ts'
import type { ClientWorld } from '../../../simulator/node/world.ts'

/** A healthy cluster ends a transaction within this time after its timeout. */
const graceMs = 10_000

/** Small segments make transactions span rolls, snapshots and compactions. */
export const transactionSettings = [
  'transaction.state.log.num.partitions=2',
  'transaction.state.log.segment.bytes=4000',
  'offsets.topic.segment.bytes=4000',
]

export async function createLedger(admin: Client, isCompacted: boolean): Promise<void> {
  await createTopic(admin, {
    name: ledger.topic,
    partitionCount: ledger.partitions.length,
    isDurable: true,
    hasRetention: false,
    isCompacted,
    configs: { 'internal.segment.bytes': '2000', 'cleanup.policy': isCompacted ? 'compact' : 'delete' },
  })
}

export async function createTable(admin: Client): Promise<void> {
  const plan = { partitionCount: 1, isDurable: true, hasRetention: false, isCompacted: true }
  await createTopic(admin, { ...plan, name: table.topic, configs: table.configs })
}

/** Connects a transactional client on the host `name`. `slowness` multiplies its pauses. */
export function simulatedTransport(world: ClientWorld, name: string, slowness = 1): Transport {
  const client = new Client(world, name)
  return {
    request: (...request) => client.request(...request),
    onRefused: (target) => client.onRefused(target),
    sleep: (delayMs) => client.sleep(delayMs * slowness),
    nowMs: () => client.platform.clock.now(),
    random: () => client.platform.random.float(),
    isDraining: () => world.isDraining,
    isOver: () => false,
  }
}

/** Waits for transactions with `timeoutMs` to end, and throws the first violation. */
export async function verifyTransactions(
  world: ClientWorld,
  history: TransactionHistory,
  timeoutMs: number,
): Promise<void> {
  await readFinalState(simulatedTransport(world, 'auditor'), history, timeoutMs + graceMs)
  const [violation] = judgeTransactions(history)
  if (violation !== undefined) throw new PropertyViolation(violation.property, violation.message)
}
