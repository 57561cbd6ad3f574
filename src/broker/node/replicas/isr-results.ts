import type {
  AlterPartitionResult,
  Coordination,
  IsrChangeRefusal,
  IsrChangeResult,
} from '../../../control-plane/coordination/index.ts'
import type { AskForIsrs, IsrResult } from '../../replication/index.ts'

/** A leader's reaction to each refusal by the controller. */
const meanings: Readonly<Record<IsrChangeRefusal, 'outdated' | 'refused' | 'retry'>> = {
  'not-controller': 'retry',
  'unknown-topic-id': 'outdated',
  'unknown-partition': 'outdated',
  'fenced-leader-epoch': 'outdated',
  'invalid-update-version': 'outdated',
  'new-leader-elected': 'outdated',
  'invalid-request': 'refused',
  'ineligible-replica': 'refused',
}

/** Sends a leader's ISR changes to the controller. */
export function askForIsrs(coordination: Coordination): AskForIsrs {
  return async (changes) => {
    const result: AlterPartitionResult = await coordination.alterPartitions(
      changes.map((change) => ({ ...change, leaderRecoveryState: 'recovered' })),
    )
    // This run isn't registered (any more): the lifecycle registers it again.
    if (!result.ok) return changes.map(() => 'retry' as const)
    return result.results.map(responseOf)
  }
}

function responseOf(result: IsrChangeResult): IsrResult | 'retry' {
  if (result.ok) return { ok: true, isr: result.isr, partitionEpoch: result.partitionEpoch }
  const meaning = meanings[result.reason]
  return meaning === 'retry' ? meaning : { ok: false, reason: meaning }
}
