/** The figures of one minute, by name. */
export type Sample = Readonly<Record<string, number>>

export interface Drift {
  readonly figure: string
  readonly first: number
  readonly last: number
  readonly hasGrown: boolean
}

export const windowMinutes = 20
const allowedGrowth = 1.1

/** Compares the medians of the first and the last 20 minutes. Empty if those overlap. */
export function driftOf(samples: readonly Sample[]): Drift[] {
  if (samples.length < 2 * windowMinutes) return []
  const atEnd = mediansOf(samples.slice(-windowMinutes))
  return Object.entries(mediansOf(samples.slice(0, windowMinutes))).map(([figure, first]) => {
    const last = atEnd[figure]!
    return { figure, first, last, hasGrown: !(last <= first * allowedGrowth) }
  })
}

export function mediansOf(samples: readonly Sample[]): Sample {
  const valuesOf = (figure: string) => samples.map((sample) => sample[figure]!)
  return Object.fromEntries(Object.keys(samples[0]!).map((figure) => [figure, quantile(valuesOf(figure), 0.5)]))
}

export function quantile(values: readonly number[], share: number): number {
  return values.toSorted((a, b) => a - b)[Math.floor(values.length * share)] ?? Number.NaN
}
