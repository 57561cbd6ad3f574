import { maxCompilerShare } from './jit-compiler.ts'

/** A short run during a warm-up. */
export interface Window {
  /** The broker's processor time for a unit of work. */
  readonly cost: number
  /** Time that JIT compiler threads ran, as a share of the window's duration. */
  readonly compilerShare: number
}

/** Windows that are judged together. */
const recentCount = 2
/** A smaller fall of the cost is noise. */
const minGain = 0.05

/**
 * A broker is warm when its cost has stopped falling. A JVM's cost also stays level for a while during compilation,
 * so its compiler must be nearly idle too.
 */
export function isWarm(windows: readonly Window[]): boolean {
  if (windows.length <= recentCount) return false
  const [earlier, recent] = [windows.slice(0, -recentCount), windows.slice(-recentCount)]
  const lowestCost = (some: readonly Window[]) => Math.min(...some.map(({ cost }) => cost))
  return lowestCost(recent) > lowestCost(earlier) * (1 - minGain) && isCompiled(windows)
}

/** True if the compiler was nearly idle lately. That is enough for a broker that is warm for the same load in another mode. */
export function isCompiled(windows: readonly Window[]): boolean {
  const compilerShare = windows.slice(-recentCount).reduce((sum, window) => sum + window.compilerShare, 0) / recentCount
  return windows.length >= recentCount && compilerShare < maxCompilerShare
}
