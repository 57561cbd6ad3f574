/** Series of seeds in tests: those that must pass, and searches for a planted bug. */
import { spawnSync } from 'node:child_process'
import { join } from 'node:path'
import { expect } from 'vitest'
import { seedsOf } from '../../support/seeds.ts'
import { commandOf, type Flag, runSeed } from './presets.ts'
import { addUp } from './progress.ts'
import type { Choice } from './swarm/draw.ts'

/** A simulation may run beside other work, at a low priority. */
export const timeout = 3_600_000

interface Series extends Choice {
  /** The number of seeds, from `ROOKERY_FIRST_SEED` on. */
  readonly seeds: number
  /** Counts that the seeds must reach together: a run in which nothing happens shows nothing. */
  readonly least: Readonly<Record<string, number>>
  /** Each seed that this number divides gets data threads. */
  readonly threadsEvery?: number
}

/** Any change of the sources changes what a seed does. So a series that misses a count may go on for so many seeds. */
const spareSeeds = 12

export async function expectSeedsPass(flags: readonly Flag[], { seeds, least, threadsEvery = 0, ...choice }: Series) {
  const totals: Record<string, number> = {}
  const missing = () => Object.keys(least).filter((name) => !(totals[name]! >= least[name]!))
  for (const [index, seed] of seedsOf(seeds + spareSeeds).entries()) {
    if (index + 1 > seeds && missing().length === 0) break
    const all: readonly Flag[] = seed % threadsEvery === 0 ? [...flags, 'threads'] : flags
    const result = await runSeed(all, { seed, ...choice }).catch((cause: Error) => {
      const replay = `${commandOf(all, choice)} --seeds 1 --from ${seed}`
      throw new Error(`Seed ${seed} failed: ${cause.message}\nReplay it alone: ${replay}`, { cause })
    })
    addUp(totals, result)
  }
  expect(missing(), JSON.stringify(totals)).toEqual([])
}

export interface PlantedBug {
  /** The property that the bug breaks: the start of the violation's message, or a pattern in it. */
  readonly property: string | RegExp
  /** Makes every node of the process wrong. The result makes them right again. */
  readonly install?: () => () => void
}

/**
 * Plants the bug, and runs up to `seedCount` seeds until one breaks the property that the bug names. Returns that seed.
 * Any other failure may be of a real bug, so it doesn't count.
 */
export async function expectCaught(
  { property, install }: PlantedBug,
  seedCount: number,
  run: (seed: number) => unknown,
): Promise<number> {
  const takeBack = install?.()
  const others: string[] = []
  try {
    for (let seed = 1; seed <= seedCount; seed++) {
      try {
        await run(seed)
      } catch (error) {
        const { message } = error as Error
        if (typeof property === 'string' ? message.startsWith(`${property}: `) : property.test(message)) return seed
        others.push(`seed ${seed}: ${message.slice(0, 200)}`)
      }
    }
  } finally {
    takeBack?.()
  }
  return expect.fail([`None of ${seedCount} seeds broke "${property}"`, ...others.slice(0, 10)].join('\n'))
}

/** Runs `npm run simulate` with one fix taken out. Returns the line of the first failure, or else all of stderr. */
export function failureWithoutFix(name: string, args: readonly string[]): string {
  const [hook, main] = ['without-fix.ts', '../main.ts'].map((path) => join(import.meta.dirname, path))
  const { stderr } = spawnSync(process.execPath, ['--import', hook!, main!, ...args], {
    env: { ...process.env, ROOKERY_WITHOUT_FIX: name },
    encoding: 'utf8',
  })
  return /^Seed \d+ failed.*/m.exec(stderr)?.[0] ?? stderr
}
