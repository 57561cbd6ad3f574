import { expect, test } from 'vitest'
import { readmeExample, root } from '../../support/manual/readme.ts'
import { runProgram } from '../../support/processes/programs.ts'

test("README's simulated clusters, one of each, break no promise", async () => {
  const commands = readmeExample('simulate', '')
    .replaceAll(/--seeds \d+/g, '--seeds 1')
    .replace(/ --state \S+/, '')
  const { exitCode, output } = await runProgram('sh', ['-e', '-c', commands], { cwd: root, timeoutMs: 3_500_000 })
  expect(exitCode, output).toBe(0)
  expect(output.match(/^1 seeds passed, 0 failed/gm)).toHaveLength(4)
}, 3_600_000)
