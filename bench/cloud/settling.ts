/** A level is the mean of so many samples. There is a sample each second. */
export const levelSamples = 10
const tolerance = 0.15

export function mean(values: readonly number[]): number {
  return values.reduce((sum, value) => sum + value, 0) / values.length
}

/** The level at the end of a phase. */
export function levelOf(samples: readonly number[]): number {
  return mean(samples.slice(-levelSamples))
}

/**
 * The first second from which the means of the next 5 s, and of the 5 s after them, are within 15 % of `level`. With
 * `better`, any mean on that side of the level counts too.
 */
export function secondsToSettle(samples: readonly number[], level: number, better?: 'higher' | 'lower'): number {
  if (level === 0 || !Number.isFinite(level)) return Number.POSITIVE_INFINITY // Nothing got through.
  const half = levelSamples / 2
  const least = better === 'lower' ? 0 : (1 - tolerance) * level
  const most = better === 'higher' ? Number.POSITIVE_INFINITY : (1 + tolerance) * level
  const isNear = (start: number) => {
    const value = mean(samples.slice(start, start + half))
    return value >= least && value <= most
  }
  for (let start = 0; start + levelSamples <= samples.length; start++) {
    if (isNear(start) && isNear(start + half)) return start
  }
  return Number.POSITIVE_INFINITY
}
