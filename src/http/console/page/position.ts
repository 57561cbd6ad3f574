import { type From, fromsText, parsePositions } from '../../../foundation/base/typed-input/index.ts'
import { counted, numberText, timeText, visible } from './format.ts'

export const positionHint = 'Offset, 15m, 2026-01-31 12:00'

interface Position {
  /** It means the same in every time zone and at every time, so it suits a link and the node. */
  readonly text: string
  /** Says what was understood. */
  readonly meaning: string
}

/** Reads a position as the command line does, in the browser's time zone. `label` begins the message of a refusal. */
export function readPosition(label: string, typed: string): Position | { readonly error: string } {
  const froms = parsePositions(typed, Date.now())
  if ('reason' in froms) return { error: `${`${label} ${visible(typed)}`.trim()}: ${froms.reason}` }
  const meaning =
    'all' in froms
      ? meaningOf(froms.all)
      : Array.from(froms.byPartition, ([partition, from]) => `${meaningOf(from)} in partition ${partition}`).join(', ')
  return { text: fromsText(froms), meaning }
}

function meaningOf(from: From): string {
  switch (from.kind) {
    case 'latest':
      return 'the end'
    case 'beginning':
      return 'the beginning'
    case 'offset':
      return `offset ${numberText(from.offset)}`
    case 'last':
      return `${counted(from.count, 'offset')} before the end`
    case 'time':
      return `${timeText(from.timestamp).replace(/\.000$/, '')} (${Intl.DateTimeFormat().resolvedOptions().timeZone})`
  }
}
