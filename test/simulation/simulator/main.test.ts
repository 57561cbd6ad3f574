import { join } from 'node:path'
import { expect, test } from 'vitest'
import { runProgram } from '../../support/processes/programs.ts'
import { PropertyViolation } from './checkers/checker.ts'
import { type Flag, presets, simulationOf } from './presets.ts'
import { expectCaught } from './series.ts'

const simulate = (...words: string[]) =>
  runProgram(process.execPath, [join(import.meta.dirname, '../main.ts'), ...words])

test('--help names the flags, and --list-presets gives flags that go together', async () => {
  expect(await simulate('--help')).toMatchObject({ exitCode: 0, output: expect.stringContaining('--seconds N') })
  expect((await simulate('--list-presets')).output).toContain(presets.join('\n'))
  for (const preset of presets) simulationOf(preset.replaceAll('--', '').split(' ') as Flag[])
})

test('flags that do not go together are refused by name', () => {
  expect(() => simulationOf(['tiered', 'zookeeper'])).toThrow('--zookeeper does not go with --tiered')
  expect(() => simulationOf(['node', 'cluster'])).toThrow('Choose one of --node and --cluster')
})

test('--seconds ends a series early, with exit code 0', async () => {
  const { exitCode, output } = await simulate('--raft-core', '--seeds', '1000000', '--seconds', '0.2')
  expect(output).toMatch(/^Not all was run.*\n[1-9]\d* seeds passed, 0 failed/m)
  expect(exitCode).toBe(0)
})

test('a planted bug counts as caught only by the property that it names', async () => {
  const run = (seed: number) => Promise.reject(new PropertyViolation(seed < 3 ? 'another' : 'its own', 'broken'))
  await expect(expectCaught({ property: 'its own' }, 2, run)).rejects.toThrow('seed 2: another: broken')
  expect(await expectCaught({ property: 'its own' }, 3, run)).toBe(3)
})
