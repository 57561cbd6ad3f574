/** Runs every command against three secured nodes, through a broker that is not the controller and leads no partition. */
import { writeFile } from 'node:fs/promises'
import { join } from 'node:path'
import { afterAll, beforeAll, expect, test, vi } from 'vitest'
import { cases } from './cases.ts'
import { Stage } from './stage.ts'

const stage = new Stage()
beforeAll(() => stage.start(), 120_000)
afterAll(() => stage.stop())

test.for(cases)('rookery %s', { timeout: 120_000 }, async ([line, output, options = {}]) => {
  const { input, before, saves, isPolled } = options
  await stage.chooseEntry()
  if (before !== undefined) {
    await before(stage)
    await stage.chooseEntry()
  }
  const check = async () => {
    const { stdout, stderr, code } = await stage.run(line, input)
    expect(code, stdout + stderr).toBe(0)
    expect(stdout + stderr).toMatch(output)
    if (saves !== undefined) await writeFile(join(stage.directory, saves), stdout)
  }
  await (isPolled ? vi.waitFor(check, { timeout: 10_000, interval: 200 }) : check())
})
