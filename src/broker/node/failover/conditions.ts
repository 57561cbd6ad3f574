import type { BrokerState } from '../../../control-plane/coordination/index.ts'
import { type BrokerCondition, type BrokerId, listText } from '../../../foundation/base/index.ts'

/** The conditions that hold for a broker now. `slowIds` are its slow followers. */
export function conditionsOf(
  isCutOff: boolean,
  { steppedBackFor, trouble, divergedIds = [] }: BrokerState,
  slowIds: readonly BrokerId[],
): BrokerCondition[] {
  const conditions: BrokerCondition[] = []
  const isCritical = steppedBackFor !== undefined
  const effect = isCritical ? ', so the broker has given up its partitions' : ''
  const cause = steppedBackFor ?? trouble
  if (isCutOff && !isCritical) {
    const message = 'The broker is cut off: no controller confirms it, and followers have stopped fetching'
    conditions.push({ kind: 'cut-off', message, isCritical: true })
  }
  if (cause === 'disk') conditions.push({ kind: 'stalled-disk', message: `A disk has stalled${effect}`, isCritical })
  if (cause === 'unreachable' && (isCritical || !isCutOff)) {
    conditions.push({
      kind: 'unreachable',
      message: `The broker reaches no other broker, or is unreachable for its followers${effect}`,
      isCritical,
    })
  }
  if (slowIds.length > 0) {
    const subject = slowIds.length === 1 ? `Follower ${slowIds[0]} is` : `Followers ${listText(slowIds)} are`
    conditions.push({
      kind: 'slow-follower',
      message: `${subject} slow or down, and kept out of ISRs`,
      isCritical: false,
    })
  }
  for (const id of divergedIds) {
    const message = `Node ${id} was stopped, because its metadata log has diverged from the majority's`
    conditions.push({ kind: 'diverged-node', message, isCritical: false })
  }
  return conditions
}
