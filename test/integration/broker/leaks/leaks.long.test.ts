import { execFile } from 'node:child_process'
import { readFileSync } from 'node:fs'
import { join } from 'node:path'
import { promisify } from 'node:util'
import { expect, test } from 'vitest'
import { temporaryFolder } from '../../../support/temporary-folder.ts'

/** Less than the smallest object for each step of a round. */
const maxGrowthBytes = 4000
const limit = { timeout: 600_000 }

/** The holders that grow in each round after the first, which warms up. */
async function leaksOf(...input: string[]): Promise<string[]> {
  await using folder = await temporaryFolder()
  await promisify(execFile)(process.execPath, [join(import.meta.dirname, 'main.ts'), folder.path, ...input], limit)
  const rounds: Record<string, number>[] = [0, 1, 2, 3].map((round) =>
    JSON.parse(readFileSync(join(folder.path, `${round}.json`), 'utf8')),
  )
  return Object.keys(rounds[3]!).flatMap((holder) => {
    const sizes = rounds.map((round) => round[holder] ?? 0)
    return sizes.slice(1).every((bytes, before) => bytes - sizes[before]! > maxGrowthBytes) ? `${holder}: ${sizes}` : []
  })
}

test.for(['records', 'jobs', 'connections'])(
  'neither broker nor client keeps memory for %s that have passed',
  limit,
  async (workload) => {
    expect(await leaksOf(workload)).toEqual([])
  },
)

test.for(['broker', 'client'])('the search for leaks finds one that is planted in the %s', limit, async (side) => {
  expect(await leaksOf('jobs', side)).toEqual([expect.stringContaining('plantedLeak')])
})
