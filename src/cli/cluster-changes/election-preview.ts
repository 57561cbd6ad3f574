/** The preview of an unclean election. */

import type { WaitingPartition } from '../../client/engine/index.ts'
import { counted, partitionName } from '../../foundation/base/index.ts'
import { table } from '../terminal/output.ts'

interface ElectionPreview {
  readonly name: string
  /** Of the longest sound log that is not awaited. Null if no broker has reported one. */
  readonly endOffset: number | null
  /** The replicas that may have more. `offsetCount` is null if the length of the log is unknown. */
  readonly atStake: readonly {
    readonly brokerId: number
    readonly state: string
    readonly offsetCount: number | null
  }[]
}

/** `names` are partitions without a leader. `waiting` is empty if the controller cannot describe them. */
export function previewsOf(names: readonly string[], waiting: readonly WaitingPartition[]): ElectionPreview[] {
  const byName = new Map(waiting.map((each) => [partitionName(each), each]))
  return names.map((name) => {
    const { logs = [], brokerIds = [], reason } = byName.get(name) ?? {}
    const sound = logs.filter(({ state, brokerId }) => state === 'sound' && !brokerIds.includes(brokerId))
    const endOffset = sound.length === 0 ? null : Math.max(...sound.map((log) => log.endOffset))
    const faulty = logs.flatMap(({ state, brokerId }) => (state === 'sound' ? [] : brokerId))
    const atStake = [...new Set([...brokerIds, ...faulty])].map((brokerId) => {
      const log = logs.find((each) => each.brokerId === brokerId)
      const isKnown = log !== undefined && log.endOffset >= 0 && endOffset !== null
      const state = log?.state ?? (reason === 'report-due' ? 'not reported' : 'away')
      return { brokerId, state, offsetCount: isKnown ? Math.max(0, log.endOffset - endOffset) : null }
    })
    return { name, endOffset, atStake }
  })
}

export function previewText(previews: readonly ElectionPreview[]): string {
  if (previews.length === 0) return 'No election is needed\n'
  const replicaText = ({ brokerId, state, offsetCount }: ElectionPreview['atStake'][number]) =>
    `${offsetCount === null ? 'any later records' : `up to ${counted(offsetCount, 'record')}`} on broker ${brokerId} (${state})`
  return table(
    [
      { title: 'PARTITION', value: ({ name }) => name },
      { title: 'LONGEST RUNNING LOG ENDS AT', value: ({ endOffset }) => endOffset },
      { title: 'AT STAKE', value: ({ atStake }) => atStake.map(replicaText).join(', ') || 'unknown' },
    ],
    previews,
  )
}
