import { custom, type Key } from './keys.ts'

/** The offset at which a share group starts to read a partition. */
export type OffsetReset = 'earliest' | 'latest' | { readonly byDurationMs: number }

const allowed = 'earliest, latest, or by_duration: and an ISO 8601 duration, such as by_duration:PT1H'
const byDuration =
  /^by_duration:P(?:(\d{1,9})D)?(?:T(?=\d)(?:(\d{1,9})H)?(?:(\d{1,9})M)?(?:(\d{1,12}(?:\.\d{0,9})?)S)?)?$/i
const unitsMs = [86_400_000, 3_600_000, 60_000, 1000]

/** STRING: `earliest`, `latest` (the default) or `by_duration:PnDTnHnMn.nS`. */
export function offsetReset(name: string, { doc }: { readonly doc: string }): Key<OffsetReset> {
  return custom<OffsetReset>(name, { default: 'latest', doc }, allowed, (text) => {
    if (text === 'earliest' || text === 'latest') return text
    const amounts = byDuration.exec(text)?.slice(1) ?? []
    if (amounts.every((amount) => amount === undefined)) return undefined
    return { byDurationMs: Math.floor(unitsMs.reduce((sum, ms, i) => sum + ms * Number(amounts[i] ?? 0), 0)) }
  })
}
